// The page of esdb-httpd, as a user sees it. See run.
import assert from 'node:assert/strict';
import {once} from 'node:events';
import {mkdirSync, renameSync, writeFileSync} from 'node:fs';
import {createServer, get} from 'node:http';
import {test} from 'node:test';
import {TIME_ZONE, append, eventually, newStore, open, serve, start, tool} from './page_setup.mjs';

const column = n => `tbody td:nth-child(${n})`;
const [POSITIONS, STREAMS, TYPES, DATA] = [1, 3, 4, 5].map(column);
const event = (stream_id, event_type, rest = {}) => ({stream_id, event_type, ...rest});
const caused = (stream, type, event_id, causation_id, data) =>
  event(stream, type, {event_id, data, metadata: {correlation_id: 'req-17', causation_id}});

// Returns the titles of the columns that fit into a narrow window.
async function onPhone(page) {
  const before = page.viewportSize();
  await page.setViewportSize({width: 360, height: 640});
  const titles = await page.$$eval('th', all => all.filter(th => th.offsetWidth > 60 && th.getBoundingClientRect().right <= innerWidth)
    .map(th => th.textContent));
  await page.shoot(`narrow-${titles.join('-')}`);
  await page.setViewportSize(before);
  return titles;
}

const shop = newStore('shop', [
  caused('cart-5', 'CheckedOut', 'e1', undefined, {items: 2}),
  caused('order-4', 'OrderPlaced', 'e/2', 'e1', {total: 59.9, gift: false, items: [{sku: 'A-113', quantity: 2}], notes: []}),
  caused('stock', 'Reserved', 'e3', 'e/2', {sku: 'A-113', quantity: 2}),
  caused('mail', 'MailSent', 'e4', 'e/2', {template: 'confirmation'}),
  caused('order-4', 'OrderShipped', 'e5', 'e3', {parcel: '0034043416'}),
  event('order-5', 'OrderPlaced', {data: {total: 12}, metadata: {causation_id: 'lost'}}),
]);

test('events appear as they come, on one connection that is closed while hidden or paused, and after a restart', async t => {
  const store = newStore('empty'), address = `127.0.0.1:${process.env.RESERVED_PORT}`;
  const server = await serve(t, ['-S', store], address), page = await open(t, server.url);
  const followers = async () => (await (await fetch(server.url + 'metrics')).text()).match(/^esdb_http_requests_waiting (\d+)/m)[1];
  const setHidden = value => page.evaluate(v => { // headless tabs are always visible
    Object.defineProperty(document, 'hidden', {value: v, configurable: true});
    document.dispatchEvent(new Event('visibilitychange'));
  }, value);
  await page.shows('.empty', /No events yet/);
  await page.shoot('empty');
  for (const [key, text] of [['2', /No streams yet/], ['3', /No subscriptions yet/], ['4', /not replicated/], ['1', /No events yet/]]) {
    await page.keyboard.press(key);
    await page.shows('.empty', text);
  }
  append(store, [event('s', 'A', {data_base64: 'AAH/'})]);
  await page.shows(`${TYPES}, ${DATA}`, ['A', 'binary data']);
  await page.shows('.total', ['1 event']);
  await eventually(followers, '1');

  const requests = page.urls.length;
  await setHidden(true);
  await eventually(followers, '0');
  append(store, [event('s', 'B')]);
  await page.shows(TYPES, ['A']);
  assert.deepEqual(page.urls.slice(requests), []);
  await setHidden(false);
  await page.shows(TYPES, ['B', 'A']);
  await page.keyboard.press('p');
  await eventually(followers, '0');
  await page.keyboard.press('p');
  await eventually(followers, '1');

  await server.stop();
  await page.shows('#problem:not([hidden])', /does not answer/);
  await page.shoot('away');
  append(store, [event('s', 'C')]);
  await serve(t, ['-S', store], address);
  await page.shows(TYPES, ['C', 'B', 'A']);
  await page.shows('.total, .names .chip', ['3 events', 'A 1', 'B 1', 'C 1', 's 3']);
  await page.shows('#problem:not([hidden]), [role=status]', ['Live']);

  tool('stream', ['-S', store, 'delete', '--hard', '--confirm', 's', 's']);
  await page.goto(server.url + '#/stream?name=s');
  await page.shows('#problem:not([hidden]), .empty', ['This stream has no events.']);
});

test('the keyboard leads from a search to an event with its causes and effects, in light and dark', async t => {
  const page = await open(t, (await serve(t, ['-S', shop])).url), press = key => page.keyboard.press(key);
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  await page.shows(POSITIONS, ['5', '4', '3', '2', '1', '0']);
  await page.shoot('events');
  await press('2');
  await page.shows(column(1), ['cart-5', 'mail', 'order-4', 'order-5', 'stock']);
  await page.keyboard.type('/der');
  await page.shows(column(1), ['order-4', 'order-5']);
  await page.shoot('streams');
  assert.deepEqual(await onPhone(page), ['Stream', 'Events', 'Version']);
  for (const key of ['Enter', 'Enter']) await press(key);
  await page.shows('.heading', /order-4.*2 events, version 1/);
  await page.shows(TYPES, ['OrderShipped', 'OrderPlaced']);
  for (const key of ['j', 'j', 'Enter']) await press(key);
  await page.shows('.links .type', ['CheckedOut', 'OrderPlaced', 'Reserved', 'OrderShipped', 'MailSent']);
  assert.deepEqual(await page.$$eval('.links li', rows => rows.map(r => r.style.getPropertyValue('--depth'))), ['0', '1', '2', '3', '2']);
  const light = await background();
  await page.emulateMedia({colorScheme: 'dark'});
  assert.notEqual(await background(), light);
  await page.shoot('event');
  await page.activate('#theme');
  assert.equal(await background(), light);
  await page.activate('#theme');

  await page.activate('dd a', 1);
  await page.shows(POSITIONS, ['4', '3', '2', '1', '0']);
  await page.fill('[name=type]', 'Order*');
  await press('Enter');
  await page.shows(POSITIONS, ['4', '1']);
  await page.goto(page.url().replace(/#.*/, '#/event?position=5'));
  await page.shows('section', /OrderPlaced.*lost, is not in the store/);
});

test('names and data made of markup, quotes, escapes and control characters stay text', async t => {
  const markup = '<img src=x onerror=alert(1)>';
  const names = ['"\'`><script>alert(2)</script>', '%00', '-x &amp; +#?=', '..', markup, '\\*', 'a%2fb', 'a/b', 'z\u202eé😀'];
  const shown = text => text.replace('\u202e', '\\u202e');
  const data = {[markup]: '</pre>\0\x1b[31m\n\x7f\u2028"\\'};
  const store = newStore('hostile', names.map((name, i) =>
    event(name, name, {event_id: name, data, metadata: {correlation_id: name, causation_id: names[i - 1]}})));
  const {url} = await serve(t, ['-S', store]), page = await open(t, url);
  await page.shows(STREAMS, names.map(shown).reverse());
  await page.shows('.total', [`${names.length} events`]);
  await page.shoot('hostile');
  for (const kind of ['.types', '.categories']) await page.activate(`${kind} button`);
  assert.deepEqual((await page.texts('.types .chip span')).sort(), names.map(shown).sort());
  assert.deepEqual(await page.texts('main :is(img, script)'), []);
  const chips = await page.$$eval('.names .chip', all => all.map(a => [a.href, a.title]));
  for (const [href, name] of chips.filter(([, name]) => /^$|["<\\]/.test(name))) {
    await page.goto(href);
    await page.shows(STREAMS, [name || names[2]]);
  }
  await page.enter('[name=search]', markup);
  await page.shows('mark', [markup]);
  for (const [i, name] of names.entries()) {
    await page.keyboard.press('2');
    await page.shows(column(1), names.map(shown));
    await page.activate('tbody a', i);
    await page.shows(TYPES, [shown(name)]);
    await page.activate(DATA);
    await page.shows('dd code', [shown(name)]);
    await page.shows('.links .type', name === '..' ? [] : names.map(shown));
    assert.deepEqual(JSON.parse((await page.texts('pre.card'))[0]), data);
    assert.deepEqual(await page.texts('main :is(img, script), #problem:not([hidden])'), []);
  }
  await page.goto(`${url}#/stream?name=${encodeURIComponent(markup)}%00`);
  await page.shows('h1', [markup + '\\u0000']);
  await page.shows('#problem:not([hidden])', /invalid URL/);

  assert.deepEqual(page.mishaps, []);
  await assert.rejects(page.evaluate(text => { document.body.innerHTML = text; }, markup), /TrustedHTML/);
  await page.close();
  page.mishaps.length = 0;
  assert.match((await fetch(url)).headers.get('Content-Security-Policy'), /^default-src 'none'; script-src 'self';/);
});

test('large numbers keep their digits, and long lists and a 10 MB event are shown in part', async t => {
  const store = newStore('large', [
    '{"stream_id":"n","event_type":"N","data":{"2":9007199254740993,"1":1.10,"e":1e400}}',
    event('big', 'Big', {data: 'x'.repeat(10e6), metadata: {after: 'the data'}}),
    ...Array.from({length: 5000}, (_, i) => event(`s-${i}`, 'S'))]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/streams');
  const rows = async () => (await page.texts('tbody tr')).length;
  await page.shows('[role=status]', ['the first 200 of 5,002']);
  await page.activate('.buttons button');
  await eventually(rows, 400);
  await page.fill('main input', 's-499?');
  await page.shows('[role=status]', ['10 streams']);

  await page.keyboard.press('Escape');
  await page.keyboard.press('1');
  await page.shows(POSITIONS, /^5001\n[^]*\n4902$/);
  await page.activate('main .buttons a');
  await page.shows(POSITIONS, /^4901\n[^]*\n4802$/);
  await page.goto(url + '#/events?to=1');
  await page.shows(DATA, ['x'.repeat(200), '{"2":9007199254740993,"1":1.10,"e":1e400}']);
  await page.activate('tbody td:first-child a', 1);
  await page.shows('pre.card', ['{\n  "2": 9007199254740993,\n  "1": 1.10,\n  "e": 1e400\n}']);
  await page.goto(url + '#/event?position=1');
  await page.shows('section', /beginning of 9.5 MiB[^]*"after": "the data"/);
  await page.shoot('large');
  assert.equal(JSON.parse(await page.download('.heading button')).data.length, 10e6);
});

// ---- what is here, and what happened when ----

// Two months around the end of summer time, with gaps. They are too many to be counted in the browser, but a part of them is not.
const seed = Number(process.env.SEED ?? 1);
let state = seed;
const random = n => (state = (state * 48271) % 2147483647) % n;
const history = Array.from({length: 6000}, () => Date.UTC(2024, 2, 10) + random(20) * 3 * 86400000 + random(2 * 86400) * 1000)
  .concat(Date.parse('2024-04-08T00:00+09:30') - 1, Date.parse('2024-04-08T00:00+09:30')).sort((a, b) => a - b)
  .map((ms, position) => ({ms, position, day: new Date(ms).toLocaleDateString('sv', {timeZone: TIME_ZONE}),
    stream_id: ['order', `order-${random(40)}`, `order-${random(40)}`, `orders-${random(9)}`, `cart-${random(9)}`][random(5)],
    event_type: ['Placed', 'Placed', 'Placed', 'Paid', 'Paid', 'Ship*', 'Shipped'][random(7)],
    data: {total: random(500), customer: {city: random(900) ? 'Oslo' : 'São Paulo'}, items: [{sku: `A-${random(999)}`, quantity: 2}]}}));
const archive = newStore('archive', history.map(({stream_id, event_type, data, ms}) =>
  event(stream_id, event_type, {data, epoch_us: ms * 1000 + 999})), '--preserve');

const grouped = n => n.toLocaleString('en');
const newestOf = events => events.slice(-100).reverse().map(e => String(e.position));
const chipsOf = (events, nameOf) => [...new Set(events.map(nameOf))].sort().map(name => [name, events.filter(e => nameOf(e) === name).length])
  .sort((a, b) => b[1] - a[1]).map(([name, n]) => `${name} ${grouped(n)}`);

async function showsAllOf(page, events) {
  await page.shows('.total, .names .chip', [`${grouped(events.length)} events`,
    ...chipsOf(events, e => e.event_type), ...chipsOf(events, e => e.stream_id.split('-')[0])]);
  await page.shows(POSITIONS, newestOf(events));
}

// Returns what the chart says about each of its bars.
const readChart = page => page.$eval('#chart', chart => [...chart.children].map((_, i) => {
  chart.dispatchEvent(new KeyboardEvent('keydown', {key: i === 0 ? 'Home' : 'ArrowRight'}));
  return document.querySelector('.readout').textContent;
}));

test(`counts, the chart and downloads agree with the events, as the selection is narrowed (SEED=${seed})`, async t => {
  const page = await open(t, (await serve(t, ['-S', archive])).url), press = key => page.keyboard.press(key);
  await showsAllOf(page, history);
  await page.shoot('overview');
  const bars = (await readChart(page)).map(text => text.match(/^(\S+): ([\d,]+) events?$/).slice(1)), days = bars.map(([day]) => day);
  assert.deepEqual(bars, days.map(day => [day, grouped(history.filter(e => e.day === day).length)]));

  const box = await page.locator('#chart').boundingBox(), moveTo = i => page.mouse.move(box.x + (i + .5) * box.width / days.length, box.y + 9);
  await moveTo(40);
  await page.mouse.down();
  await moveTo(20);
  await page.shoot('dragging');
  await page.mouse.up();
  let events = history.filter(e => e.day >= days[20] && e.day <= days[40]);
  await showsAllOf(page, events);
  await page.shows('.active .chip span', [`From: ${days[20]}`, `Before: ${days[41]}`]);

  await page.mouse.move(0, 0);
  for (const key of ['c', 'Home', 'ArrowRight', 'Shift+End', 'Shift+ArrowLeft', 'Enter']) await press(key);
  events = events.filter((e, _, all) => e.day !== all[0].day && e.day !== all.at(-1).day);
  await showsAllOf(page, events);
  await page.activate('.categories .chip');
  await showsAllOf(page, events = events.filter(e => /^order(-|$)/.test(e.stream_id)));
  await page.activate('.types [title="Ship*"]');
  await showsAllOf(page, events = events.filter(e => e.event_type === 'Ship*'));

  const lines = tool('read', ['-S', archive, '--all']).split('\n');
  assert.equal(await page.download('.download button', 1), events.map(e => lines[e.position] + '\n').join(''));
  const csv = await page.download('.download button', 0), [header, ...rows] = csv.trim().split('\n').map(row => row.split(','));
  assert.equal(csv[0], '\ufeff');
  assert.deepEqual(rows.map(row => Number(row[header.indexOf('position')])), events.map(e => e.position));

  await page.activate('.active > :last-child');
  await showsAllOf(page, history);
  await page.enter('[name=before]', '2024-02-30');
  assert.match(await page.$eval('[name=before]', input => input.validationMessage), /A time such as/);
  await page.goto(page.url().replace(/#.*/, '#/events?since=2024-04-08&before=2024-04-07'));
  await page.shows('.empty', /ends before it begins/);
});

test('a search, a jump, and the previous and next event', async t => {
  const page = await open(t, (await serve(t, ['-S', archive])).url + '#/events?to=0'), press = key => page.keyboard.press(key);
  const marked = '[aria-current] td:first-child', position = 'main dd:nth-of-type(3)';
  await page.shows(POSITIONS, ['0']);
  await page.enter('#jump', '2024-04-08');
  await page.shows(marked, [String(history.find(e => e.day === '2024-04-08').position)]);
  await page.enter('#jump', '1970-01-02 12:00 UTC');
  await page.shows(marked, ['0']);
  await page.enter('#jump', '3,000');
  await page.shows(POSITIONS, newestOf(history.slice(0, 3010)));
  await page.activate('.buttons:has(a) a');
  await page.shows(POSITIONS, newestOf(history.slice(0, 3110)));

  for (const [search, test] of [['77', e => JSON.stringify(e.data).includes('77')],
    ['.data.total > 497 # large', e => e.data.total > 497], ['sãO pa', e => e.data.customer.city !== 'Oslo']]) {
    await page.enter('[name=search]', search);
    await showsAllOf(page, history.filter(test));
  }
  await page.shoot('search');
  const explained = await fetch(page.urls.findLast(url => url.includes('grep=')) + '&explain');
  assert.match(explained.headers.get('Esdb-Message'), /^"path: (?!.*select: jq)/);
  const found = history.filter(e => e.data.customer.city !== 'Oslo'), [before, last] = found.slice(-2);
  const earlier = history.findLast(e => e.position < before.position && e.stream_id === before.stream_id);
  assert.deepEqual([...new Set(await page.texts('mark'))], ['São Pa']);
  for (const key of ['j', 'Enter']) await press(key);
  await page.shows(position, [String(last.position)]);
  await press('l');
  await page.shows('.toolbar', /There is no later one/);
  await press('h');
  await page.shows(position, [String(before.position)]);
  await press('Shift+H');
  await page.shows(position, [String(earlier.position)]);
  await page.activate('.toolbar a');
  await page.shows(marked, [String(found.find(e => e.position >= earlier.position).position)]);
  await page.shows('.place', found.includes(earlier) ? /^at position/ : /not among them/);
});

test('the data has most of the width in any window, and types have no colours', async t => {
  const page = await open(t, (await serve(t, ['-S', archive])).url + '#/events?to=99&before=2024-03-20');
  await page.shows('.total', /^[\d,]+ events$/);
  assert.equal(await page.$$eval('.type', all => new Set(all.map(e => getComputedStyle(e).color + getComputedStyle(e).background)).size), 1);
  for (const [width, colorScheme] of [[1280, 'dark'], [700, 'light'], [360, 'dark']]) {
    await page.setViewportSize({width, height: 800});
    await page.emulateMedia({colorScheme});
    const [data, whole] = await page.$eval(DATA, cell => [cell.offsetWidth, document.documentElement.scrollWidth]);
    assert.ok(data > width / 2 && whole <= width, `in ${width} pixels, the data has ${data} and the page ${whole}`);
    assert.deepEqual(await page.$$eval('td:not(.code)', cells => cells.filter(td => td.scrollWidth > td.clientWidth).length), 0);
    assert.ok(await page.getByText(`Times in ${TIME_ZONE}`).isVisible());
    await page.shoot(`events-${width}-${colorScheme}`);
  }
});

test('rows do not wait for counts, and slow answers can be stopped and continued', async t => {
  const store = newStore('long', Array.from({length: 21000}, (_, i) =>
    event(`s${i}`, 'S', {data: i === 5 || i === 20990 ? 'needle' : 'hay', epoch_us: 17e14 + Math.floor(i / 10000) * 1000})), '--preserve');
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/store'), button = '.task:not([hidden]) button';
  const waiting = new Set();
  const hold = pattern => page.route(pattern, route => { waiting.add(route.request()); });
  page.on('requestfailed', request => waiting.delete(request));
  async function stopAndContinue() {
    await eventually(() => waiting.size > 0, true);
    await page.keyboard.press('s');
    await eventually(() => waiting.size, 0);
    await page.shows(button, ['Continue']);
    await page.unrouteAll();
    await page.keyboard.press('s');
  }
  await hold(/since=2023-11-14T22%3A13%3A20.00[01]Z.*count-by/);
  await page.keyboard.press('1');
  await page.shows('.total', ['1,000 events so far']);
  await page.shows(POSITIONS, /^20999\n/);
  await page.shoot('counting');
  await stopAndContinue();
  await page.shows('.total, .names .chip, .names .quiet:not(:empty)', ['21,000 events', 'S 21,000', 'too many to list']);

  await hold(/NEEDLE.*from=0&/);
  await page.enter('[name=search]', 'NEEDLE');
  await page.shows(POSITIONS, ['20990']);
  await stopAndContinue();
  await page.shows(`.total, ${POSITIONS}`, ['2 events', '20990', '5']);

  await page.route(/output=json/, route => route.abort());
  await page.activate('.download button', 1);
  await page.shows('#downloads', /events.jsonl was not saved/);
});

test('subscriptions show their lag and their parked events', async t => {
  const {url} = await serve(t, ['-S', shop]), mailer = url + 'subscriptions/mailer';
  const send = async (method, target) => assert.ok((await fetch(target, {method})).ok, target);
  await send('PUT', mailer + '?stream=order-*');
  await send('PUT', url + 'subscriptions/audit?from=end');
  await send('POST', mailer + '/take?client=me&limit=1');
  await send('POST', mailer + '/park?client=me&position=1&reason=<b>no+address</b>');
  const page = await open(t, url + '#/subscriptions');
  await page.shows(`${column(1)}, ${column(4)}, ${column(6)}`, ['audit', '0', '0', 'mailer', '2', '1']);
  await page.shoot('subscriptions');
  assert.deepEqual(await onPhone(page), ['Subscription', 'Lag', 'Parked']);
  await page.activate('tbody a', 1);
  await page.shows(`${column(1)}, ${column(2)}, ${column(4)}`, ['1', 'order-4', '<b>no address</b>']);
  await page.shoot('subscription');
  assert.throws(() => tool('tail', ['-S', shop, '--name', 'stock', 'stock', '--once', '--retries', '0', '--exec', '--',
    'sh', '-c', 'echo "<i>sold out" >&2; exit 3']), {status: 123});
  await page.goto(url + '#/subscription?name=stock');
  await page.shows(column(4), /exit status 3.*<i>sold out/);
  await page.shows('dl', /Park modeevent: /);
  assert.deepEqual(await onPhone(page), ['Position', 'Reason']);
  assert.throws(() => tool('tail', ['-S', shop, '--name', 'held', 'stock', '--once', '--backoff', '1ms', '--exec', '--', 'false']), {status: 123});
  await page.goto(url + '#/subscription?name=held');
  await page.shows('dl', /at least 6 attempts.*exit status 1.*echo nack/s);
  tool('tail', ['-S', shop, '--name', 'ordered', 'stock', '--once', '--park', 'stream', '--exec', '--', 'true']);
  await page.goto(url + '#/subscription?name=ordered');
  await page.shows('dl', /Park modestream: /);
});

test('a token is asked for, stays out of URLs, limits what is shown, and ends when it is revoked', async t => {
  mkdirSync('esdb');
  writeFileSync('esdb/config.yaml', `stores:\n  shop: ${process.cwd()}/shop\n  other: ${process.cwd()}/${newStore('other')}\n`);
  process.env.ESDB_CONFIG = `${process.cwd()}/esdb/config.yaml`;
  tool('token', ['-S', shop, 'trust', tool('token', ['keygen', 'admin.key'])]);
  const token = tool('token', ['-S', shop, 'issue', '--key', 'admin.key', '--allow', 'stream/read=order-*']);
  const {url} = await serve(t, ['--stores']), page = await open(t, url);
  assert.equal((await fetch(url + 'stores/shop')).url, url + 'stores/shop/');
  await page.setExtraHTTPHeaders({Via: '1.1 proxy'}); // the server's own user needs no token otherwise
  await page.fill('main input', 'shop');
  await page.keyboard.press('Enter');
  await page.shows('dialog[open]', /a token is required/);
  await page.shoot('token');
  await page.keyboard.insertText(token);
  await page.keyboard.press('Enter');
  await page.shows(STREAMS, ['order-5', 'order-4', 'order-4']);
  await page.shows('.heading', /The token shows only order-\*/);
  await page.shows('.total, .names .chip', ['3 events', 'OrderPlaced 2', 'OrderShipped 1', 'order 3']);
  await page.keyboard.press('3');
  await page.shows('#problem:not([hidden])', /does not allow subscription\/read/);
  await page.goto(url + 'stores/shop/#/streams?search=5');
  await page.reload();
  await page.shows(column(1), ['order-5']);
  await page.keyboard.press('1');
  await page.shows('[role=status]', ['Live']);
  writeFileSync('token', token);
  tool('token', ['-S', shop, 'revoke', 'token']);
  append(shop, [event('order-6', 'OrderPlaced')]);
  await page.shows('dialog[open]', /revoked/);
  assert.deepEqual([page.url(), ...page.urls].filter(u => !u.startsWith(url) || u.includes(token.split('.')[2])), []);
  assert.deepEqual(await page.evaluate(() => [document.cookie, Object.keys(localStorage).filter(key => key !== 'theme')]), ['', []]);
});

test('counts, steps and downloads stay within a grant of single streams, even if one does not exist', async t => {
  const store = newStore('granted', ['order-1', 'order-2', 'cart-1', 'order-3', 'order-1'].map(name => event(name, 'T', {data: name})));
  tool('token', ['-S', store, 'trust', tool('token', ['keygen', 'granted.key'])]);
  const token = tool('token', ['-S', store, 'issue', '--key', 'granted.key',
    ...['order-1', 'order-3', 'order-9', 'cart-*'].flatMap(name => ['--allow', `stream/read=${name}`])]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/store');
  await page.setExtraHTTPHeaders({Via: '1.1 proxy'});
  await page.activate('#open-token');
  await page.enter('#token', token);
  await page.goto(url + '#/events');
  await page.shows('.total, .categories .chip', ['4 events', 'order 3', 'cart 1']);
  await page.activate('.categories .chip');
  await page.shows(POSITIONS, ['4', '3', '0']);
  await page.enter('[name=search]', 'ORDER');
  await page.shows('mark', ['order', 'order', 'order']);
  assert.deepEqual((await page.download('.download button', 1)).trim().split('\n').map(line => JSON.parse(line).position), [0, 3, 4]);
  await page.activate('tbody td:first-child a', 2);
  await page.shows('pre.card', ['order-1']);
  await page.activate('#next');
  await page.shows('pre.card', ['order-3']);
});

test('the nodes of a cluster are listed', async t => {
  const [, b] = [['a.yaml', '--bootstrap'], ['b.yaml'], ['c.yaml']].map(args => start(t, 'raftd', ['-c', ...args], 'ignore'));
  await eventually(() => tool('cluster', ['members', '-S', 'a']).match(/ voter /g).length, 3);
  const page = await open(t, (await serve(t, ['-S', 'a'])).url + '#/store');
  await page.shows(`${column(1)}, ${column(3)}`, ['a', 'this node', 'b', 'connected', 'c', 'connected']);
  await b.stop();
  await page.shows(column(3), ['this node', 'unreachable', 'connected']);
  await page.shoot('store');
  assert.deepEqual(await onPhone(page), ['Node', 'Role', 'Connection']);
});

test('counts say that they miss deletions, and can be made again', async t => {
  const store = newStore('recounted', ['a', 'b', 'c'].map(stream => event(stream, 'A')));
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/events');
  await page.shows('.total', ['3 events']);
  tool('stream', ['delete', '-S', store, 'b']);
  await page.shows('.age:not([hidden])', /Events deleted since .* are still counted/);
  await page.activate('.age button');
  await page.shows('.total', ['2 events']);
  tool('stream', ['delete', '-S', store, 'a']);
  append(store, [event('c', 'B')]);
  await page.shows('.total, .types .chip', ['2 events', 'A 1', 'B 1']);
});

test('members of the data are columns and are counted, times may be relative, and slips get hints', async t => {
  const daysAgo = days => (Date.now() - days * 86400000) * 1000;
  const store = newStore('requests', [
    [9, {status: 500, user: {name: 'old'}}], [5, {status: 200, user: {name: 'ann'}, 'took ms': 12, count: 7}],
    [3, {status: 200, user: {name: '<b>bob'}}], [2, {status: 404}], [1, 'a line of text'],
  ].map(([days, data]) => event('web-1', 'Request', {data, epoch_us: daysAgo(days)})), '--preserve');
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/events');
  await page.enter('[name=since]', '-7d');
  await page.shows(POSITIONS, ['4', '3', '2', '1']);
  assert.match(page.url(), /since=-7d/);
  await page.enter('[name=columns]', 'status, .data.user.name, took ms');
  await page.shows(column(6), ['', '', '<b>bob', 'ann']);
  assert.match(await page.download('.download button', 0), /event_type,data.status,data.user.name,data.took ms\r?\n1,.*,200,ann,12\r?\n/);
  await page.enter('[name=by]', 'count');
  await page.shows('.values .chip', ['(none) 3', '7 1']);
  await page.enter('[name=by]', 'status');
  await page.shows('.values .chip', ['200 2', '404 1', '(none) 1']);
  await page.activate('.values .chip', 2);
  await page.shows(POSITIONS, ['4']);
  await page.goBack();
  await page.shows('.values .chip', ['200 2', '404 1', '(none) 1']);
  await page.activate('.values .chip');
  await page.shows(POSITIONS, ['2', '1']);
  await page.enter('[name=search]', '.status = 200');
  await page.shows('.warnings', /write ==/);
  await page.enter('[name=search]', '.status == 200');
  await page.shows('.warnings', /write \.data\.status/);
  await page.enter('[name=search]', '.data.count < 10');
  await page.shows('.warnings', /\.data\.count is missing in 1 of the newest 2/);
  await page.shows('.values .chip', ['200 2']);
  await page.shoot('members');
  await onPhone(page);
  await page.goto(url + '#/events?by=status');
  await page.shows('.values .chip', ['200 2', '404 1', '500 1', '(none) 1']);
  append(store, [event('web-1', 'Request', {data: {status: 200}})]);
  await page.shows('.values .chip', ['200 3', '404 1', '500 1', '(none) 1']);
});

// ---- logs ----

const WARNINGS = '.warnings p';
const eventsAt = (url, parameters) => `${url}#/events?${new URLSearchParams(parameters)}`;
const scavenge = (store, stream, version, ...options) =>
  tool('scavenge', ['-q', '-S', store, '--no-require-snapshot', '--before-version', version, ...options, stream]);

test('the messages for everybody, for strict jobs and for people all reach the page, with a narrow token too', async t => {
  const store = newStore('doubted', ['web-old', 'web-old', 'web-1', 'web-1'].map((stream, i) =>
    event(stream, 'Request', {data: {ms: i, status: '200', name: 'é'}})));
  scavenge(store, 'web-old', '1');
  tool('token', ['-S', store, 'trust', tool('token', ['keygen', 'doubted.key'])]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/streams');
  const audiences = {
    everybody: [[{search: '.data.ms = 5'}, /^Warning: .*write ==.*$/], [{search: '.ms > 9'}, /^Warning: .*write \.data\.ms.*$/],
      [{search: '.data.status >= 500'}, /^Warning: .*\[text-order\] Show the events even so$/]],
    strict: [[{stream: 'web-*', since: '-7d'}, /^Warning: web-old: retention has removed [^(\n]*\. $/]],
    person: [[{search: '.data.size < 9'}, /^Hint: \.data\.size is missing.*$/], [{where: 'name=é'}, /^Hint: .*only at the metadata.*é/]],
  };
  for (const grant of ['*', 'web-*']) {
    await page.activate('#open-token');
    await page.enter('#token', tool('token', ['-S', store, 'issue', '--key', 'doubted.key', '--allow', `stream/read=${grant}`]));
    for (const [filters, message] of Object.values(audiences).flat()) {
      await page.goto(eventsAt(url, {stream: 'web-1', ...filters}));
      await page.shows(WARNINGS, message);
    }
    await Promise.all([page.waitForResponse(/%3E\+2.*hints/), page.goto(eventsAt(url, {stream: 'web-1', since: '-7d', search: '.data.ms > 2'}))]);
    await page.shows(`${WARNINGS}, .task:not([hidden]), .total`, ['1 event']);
  }
});

test('the hint about an imported log sets Log time, which the list, the chart, ranges, jumps and the download follow', async t => {
  // The clocks go back on April 7. The last line is out of order, and a line of a trace inherits its time.
  const days = ['03-30', '04-07', '04-07', '04-08', '04-20', '04-01'], times = days.map(day => `2024-${day}T13:15:00Z`);
  const store = newStore('imported'), key = '<img src=x onerror=alert(1)>, &';
  append(store, times.map(time => `${time} started`).toSpliced(2, 0, '\tat main'), '--lines', '-t', 'Line', 'text');
  append(store, times.map(time => ({[key]: time})), '--json', '-t', 'Line', 'json');
  const {url} = await serve(t, ['-S', store]), page = await open(t, eventsAt(url, {stream: 'text'}));
  const fullBars = async () => (await readChart(page)).filter(text => !text.endsWith(' 0 events'));
  await page.shows(WARNINGS, /^Hint: times are those of the append.*; for the time in the log itself, set Log time to \.data$/);
  await page.activate('.warnings a');
  await page.shows('.active .chip span, .total', ['Stream: text', 'Log time: .data', '7 events']);
  await eventually(fullBars, ['2024-03-30: 1 event', '2024-04-01: 1 event', '2024-04-07: 3 events', '2024-04-08: 1 event', '2024-04-20: 1 event']);
  await page.shows(WARNINGS, []);
  await page.shoot('log-time');

  await page.enter('[name=since]', '2024-04-02');
  await page.shows(POSITIONS, ['5', '4', '3', '2', '1']);
  await page.enter('[name=before]', '2024-04-08');
  await page.shows(`${column(2)}, .total`, ['3 events', ...Array(3).fill('2024-04-07 22:45:00.000')]);
  assert.match(await page.download('.download button', 0), /^.*\n(\d,2024-04-0[78]T.*\n){3}$/);
  for (const [at, position] of [['2024-04-08', '4'], ['2020-01-01', '1'], ['2025-01-01', '4']]) {
    await page.goto(eventsAt(url, {stream: 'text', 'log-time': '.data', since: '2024-04-02', before: '2024-04-09', at}));
    await page.shows(`.place, [aria-current=true] td:first-child`, [`around ${at}`, position]);
  }

  await page.goto(eventsAt(url, {stream: 'json', since: '2024-04-02', before: '2024-04-08'}));
  await page.shows(WARNINGS, ['Warning: the end of the range is before the first event was appended, and applies to the times of the appends; ' +
    `for the time in the log itself, set Log time to .data."${key}" [append-time]`]);
  await page.activate('.warnings a');
  await page.shows(POSITIONS, ['9', '8']);
  assert.deepEqual(await page.texts('main img'), []);
  await page.enter('[name=log-time]', '.data.absent');
  await page.shows(`${WARNINGS}, .empty`, /^Warning: Log time: none of the events has a readable time.*\nThe events could not be read\.$/);
  await page.enter('[name=log-time]', 'a + b');
  await page.shows('#problem', /^Log time: the path/);
  await page.shoot('bad-log-time');
});

test('with Log time, pages and steps follow the time, give each event once, and share one scan', async t => {
  const lines = Array.from({length: 1250}, (_, position) => ({position, ms: Date.UTC(2024, 2, 5) + random(40) * 1000}));
  const store = newStore('timeline', lines.map(({position, ms}) =>
    event(position < 600 ? 'log-a' : 'log-b', 'Line', {data: {time: new Date(ms).toISOString()}})));
  const ordered = lines.toSorted((a, b) => a.ms - b.ms), positions = ordered.map(line => String(line.position));
  const {url} = await serve(t, ['-S', store]), page = await open(t, eventsAt(url, {'log-time': 'time'}));
  const turn = text => page.getByRole('link', {name: text}).dispatchEvent('click');
  const scans = () => page.urls.filter(u => u.includes('order=time')).length;
  for (let end = positions.length; end > 0; end -= 100) {
    await page.shows(POSITIONS, positions.slice(Math.max(end - 100, 0), end).reverse());
    if (end > 100) await turn('Older events');
  }
  await page.shows('.buttons a', ['← Newer events']);
  assert.equal(scans(), 2);
  await turn('Newer events');
  await page.shows(POSITIONS, positions.slice(50, 150).reverse());
  await turn('Oldest');
  await page.shows(POSITIONS, positions.slice(0, 100).reverse());
  await page.shows('.buttons a', ['← Newer events']);
  assert.deepEqual((await page.download('.download button', 1)).trim().split('\n').map(line => String(JSON.parse(line).position)), positions);

  const shownPosition = 'main dd:nth-of-type(3)';
  await page.activate('tbody td:first-child a');
  await page.shows(shownPosition, [positions[99]]);
  await page.shows('dt', /Log time\nAppended/);
  await eventually(() => page.$eval('dd time', time => time.dateTime), new Date(ordered[99].ms).toISOString());
  for (const [key, i] of [['l', 100], ['l', 101], ['h', 100]]) {
    await page.keyboard.press(key);
    await page.shows(shownPosition, [positions[i]]);
  }
  await turn('Show in the list');
  await page.shows(POSITIONS, positions.slice(10, 110).reverse());
  await page.shows('[aria-current=true] td:first-child', [positions[100]]);
});

test('a text can be excluded, and an event leads to the lines around it', async t => {
  const store = newStore('around', ['GET /cart', 'other', 'GET /Health', 'failed', 'GET /pay'].map(data =>
    event(data === 'other' ? 'db' : 'web', 'Line', {data})));
  const {url} = await serve(t, ['-S', store]), page = await open(t, url);
  await page.enter('[name=exclude]', 'health');
  await page.shows(`.total, ${POSITIONS}`, ['4 events', '4', '3', '1', '0']);
  await page.enter('[name=search]', 'get');
  await page.shows(`.active .chip span, ${POSITIONS}`, ['Search: get', 'Exclude: health', '4', '0']);
  await page.activate('tbody td:first-child a');
  await page.getByRole('link', {name: 'Show the lines around it'}).dispatchEvent('click');
  await page.shows(`h1, ${POSITIONS}`, ['web', '4', '3', '2', '0']);
  await page.shows('[aria-current=true] td:first-child', ['4']);
});

test('asking again gives a new answer, and each form takes along what was typed in the others', async t => {
  const store = newStore('again', [event('a', 'Failed', {data: {status: 500}})]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, eventsAt(url, {type: 'Failed', search: '500'}));
  await page.shows(`.total, ${POSITIONS}`, ['1 event', '0']);
  append(store, [event('a', 'Failed', {data: {status: 500}})]);
  await page.activate('.of-events button');
  await page.shows(`.total, ${POSITIONS}`, ['2 events', '1', '0']);
  await page.activate('nav a', 1);
  await page.shows(column(1), ['a']);
  append(store, [event('b', 'Served', {data: {status: 200}})]);
  await page.activate('nav a', 1);
  await page.shows(column(1), ['a', 'b']);

  await page.activate('nav a');
  await page.fill('[name=type]', 'Served');
  await page.fill('[name=columns]', 'status, stauts');
  await page.enter('[name=by]', 'status');
  await page.shows('.active .chip span, .values .chip', ['Type: Served', '200 1']);
  await page.shows(WARNINGS, /has \.data\.stauts; did you mean/);
});

test('a live list loses erased events and deleted streams, archived ones too', async t => {
  const store = newStore('shrinking', ['old', 'a', 'a', 'b', 'c'].map((stream, i) => event(stream, 'T', {event_id: `e${i}`})));
  scavenge(store, 'old', '1', '--archive');
  const {url} = await serve(t, ['-S', store]), page = await open(t, url);
  await page.shows(POSITIONS, ['4', '3', '2', '1', '0']);
  tool('scavenge', ['-q', '-S', store, '--no-require-snapshot', '--erase', 'e2']);
  await page.shows(POSITIONS, ['4', '3', '1', '0']);
  tool('stream', ['delete', '-S', store, 'b']);
  await page.shows(POSITIONS, ['4', '1', '0']);
  tool('stream', ['delete', '-S', store, 'old']);
  await page.shows(`#problem:not([hidden]), [role=status], ${POSITIONS}`, ['Live', '4', '1']);
});

test('messages name the fields of the page, and no options', async t => {
  const store = newStore('worded', [event('web', 'Request', {data: {status: '200', user: 'ann', at: '2024-03-05T10:00:00Z'}}),
    event('app', 'Line', {data: '2024-03-05 10:30:00 PM: suspend entry'}), event('dates', 'Line', {data: '05/03/2024 10:00:00 up'})]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/streams'), MESSAGES = `${WARNINGS}, #problem:not([hidden])`;
  for (const [filters, words] of [
    [{where: 'user=ann'}, /Metadata looks only at the metadata; for the data, search for \.data\.user\? \| tostring == "ann"/],
    [{where: 'data.user=ann'}, /Metadata /], [{where: 'user'}, /Metadata: /], [{search: '.data.status >= 500'}, /text-order/],
    [{search: '.data.status == 200'}, /quotes/], [{search: '.data.status >'}, /^Search, character/], [{type: 'Request,Line'}, /no event has the type Request,Line/],
    [{search: '.data.user == $ENV.USER'}, /environment/], [{'log-time': 'absent'}, /Log time: none of the events/],
    [{stream: 'dates', 'log-time': '.data'}, /Log time needs the order/], [{stream: 'app', 'log-time': '.data'}, /esdb-read can be told[^]*even so/],
  ]) {
    await page.goto(eventsAt(url, {stream: 'web', ...filters}));
    await page.shows(MESSAGES, words);
    assert.doesNotMatch((await page.texts(MESSAGES)).join('\n'), /--[a-z]|log-time|no-warn/);
  }
  await page.activate('#problem a');
  await page.shows(`#problem:not([hidden]), ${POSITIONS}`, ['1']);
});

test('Log time is kept from one view to the next, until the user removes it', async t => {
  const store = newStore('today'), time = new Date(Date.now() - 5.5 * 3600000).toISOString();
  append(store, [{time}], '--json', '-t', 'Line', 'app');
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/events');
  const CHIPS = '.active .chip span';
  await page.shows(WARNINGS, /^Hint: .* 5 hours earlier; .* set Log time to \.data\.time$/);
  await page.activate('.warnings a');
  await page.shows(CHIPS, ['Log time: .data.time']);
  await page.activate('nav a', 1);
  await page.shows('h1', ['Streams']);
  await page.activate('tbody a');
  await page.shows(`h1, ${CHIPS}`, ['app', 'Log time: .data.time']);
  await page.activate('tbody a');
  await page.shows('h1', ['Line']);
  await page.activate('nav a');
  await page.shows(`h1, ${CHIPS}`, ['Events', 'Log time: .data.time']);
  await page.activate('.active .chip');
  await page.shows(CHIPS, []);
  await page.activate(`${STREAMS} a`);
  await page.shows(`h1, ${CHIPS}`, ['app']);
});

test('an empty list and an empty column say why, and reveal only what the token may read', async t => {
  const store = newStore('misspelt', [event('web', 'error', {data: {status: 500}}), event('pay', 'Salary', {data: {secret: 1}})]);
  tool('token', ['-S', store, 'trust', tool('token', ['keygen', 'misspelt.key'])]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/streams');
  await page.activate('#open-token');
  await page.enter('#token', tool('token', ['-S', store, 'issue', '--key', 'misspelt.key', '--allow', 'stream/read=web']));
  for (const [filters, hint] of [
    [{search: 'Error'}, /^Hint: error is a type, .*; to select by type, enter it under Type$/],
    [{search: '.data.secrt or .data.staus'}, /^Hint: [^\n]* has \.data\.staus; did you mean \.data\.status\?$/],
    [{search: 'Salary', type: 'eror'}, /^Hint: [^\n]* the type eror; did you mean error\?$/],
    [{columns: 'secrt, stauts'}, /^Hint: [^\n]* has \.data\.stauts; did you mean \.data\.status\?$/],
  ]) {
    await page.goto(eventsAt(url, filters));
    await page.shows(WARNINGS, hint);
  }
});

test('archives are read for the list, the counts, an event and the download, unless the user leaves them out', async t => {
  const store = newStore('logs', Array.from({length: 21000}, (_, i) =>
    event('log-web', 'Line', {data: `"GET /item" request=R${i} done`, epoch_us: 17e14 + Math.floor(i / 10000) * 1000})), '--preserve');
  scavenge(store, 'log-web', '20900', '--archive');
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/streams');
  await page.shows(column(2), ['100 + archived']);

  await page.route(/from=0&to=/, () => {});
  await page.goto(eventsAt(url, {search: 'R7 done'}));
  await eventually(() => page.$eval('.heading progress', bar => bar.value > .9), true);
  await page.keyboard.press('s');
  await page.shows('.task button', ['Continue']);
  await page.unrouteAll();
  await page.keyboard.press('s');
  await page.shows(`${WARNINGS}, .total, ${POSITIONS}`, ['1 event', '7']);
  assert.equal(JSON.parse(await page.download('.download button', 1)).position, 7);
  await page.activate(DATA);
  await page.shows('pre.card', ['"GET /item" request=R7 done']);
  await page.activate('#next-in-stream');
  await page.shows('pre.card', ['"GET /item" request=R8 done']);
  await page.shows('section', /Some events are archived/);
  await page.shoot('archived-event');

  await page.goto(url + '#/events');
  await page.shows(`${WARNINGS}, .total`, ['21,000 events']);
  await page.shoot('with-archives');
  renameSync('logs/archive', 'away');
  await page.reload();
  await page.shows('#problem:not([hidden])', /archived/);
  await page.shoot('archive-away');
  await page.activate('[name=no-archive]');
  await page.shows(`#problem:not([hidden]), ${WARNINGS}, .total`, ['100 events']);
  renameSync('away', 'logs/archive');
  await page.goto(url + '#/event?position=7&in=no-archive%3Dtrue');
  await page.shows('.empty', /deleted or archived\. Include archives/);
  await page.activate('.empty a');
  await page.shows('pre.card', ['"GET /item" request=R7 done']);

  tool('stream', ['set', '-S', store, '--no-archive', 'log-web']);
  scavenge(store, 'log-web', '20950');
  await page.goto(url + '#/events');
  await page.reload();
  await page.shows(`${WARNINGS}, .total`, ['20,950 events']);
  await page.goto(eventsAt(url, {since: '2023-01-01'}));
  await page.shows(`${WARNINGS}, .total`, /^Warning: log-web: .*\n20,950 events$/);
});

test('a view that stays open during a scavenge keeps the archived events, and streams and effects are said to be archived', async t => {
  const store = newStore('scavenged', [caused('order-1', 'Placed', 'e1'), caused('mail', 'Sent', 'e2', 'e1'), caused('mail', 'Sent', 'e3')]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url + '#/event?position=0');
  await page.shows('.links .type', ['Placed', 'Sent']);
  await page.goto(url + '#/events');
  await page.shows(`.total, ${POSITIONS}`, ['3 events', '2', '1', '0']);
  scavenge(store, 'mail', '2', '--archive');
  append(store, [event('order-1', 'Paid')]);
  const all = ['4 events', 'Paid', 'Sent', 'Sent', 'Placed'];
  await page.shows(`${WARNINGS}, .total, ${TYPES}`, all);

  await page.route(/limit=100&reverse/, () => {});
  for (const key of ['p', 'p']) await page.keyboard.press(key);
  await page.shows('.heading .task:not([hidden])', /^Reading archives…Stop$/);
  await page.shoot('reading-archives');
  await page.keyboard.press('s');
  await page.shows('.heading .task button', ['Continue']);
  await page.unrouteAll();
  await page.keyboard.press('s');
  await page.shows(`${WARNINGS}, .task:not([hidden]), .total, ${TYPES}`, all);
  assert.equal((await page.download('.download button', 1)).trim().split('\n').length, 4);

  await page.keyboard.press('2');
  await page.shows(`${column(1)}, ${column(2)}`, ['mail', 'archived', 'order-1', '2']);
  await page.shoot('archived-streams');
  await page.activate('tbody a');
  await page.shows('.heading', /events archived, version 1/);
  await page.shows(`.total, ${POSITIONS}`, ['2 events', '2', '1']);
  await page.goto(url + '#/event?position=0');
  await page.shows('section p.quiet', /^Some events are archived[^\n]*$/);
  await page.activate('section p.quiet a');
  await page.shows(POSITIONS, ['1']);
});

test('lines appear as text, and what a row shows finds its event', async t => {
  const bytes = text => ({data_base64: Buffer.from(text, 'latin1').toString('base64')});
  const rows = [
    [{data: '"GET /cart" C:\\new\t<b>503'}, '"GET /cart" C:\\new\t<b>503'], [{data: '\x1b[31mfailed\n at C:\\t'}, '\\u001b[31mfailed↵ at C:\\t'],
    [bytes('caf\xe9 (payment) refused'), 'caf\ufffd (payment) refused'], [{data: 'nul\0here'}, 'nul\\u0000here'],
    [{data: {'log.level': 'say "no"'}}, '{"log.level":"say \\"no\\""}']];
  const ids = ['9007199254740992', '9007199254740993'], shown = [...rows.map(([, text]) => text), ...ids.map(id => `{"id":${id}}`)];
  const store = newStore('lines', [...rows.map(([data]) => event('log', 'Line', data)),
    ...ids.map(id => `{"stream_id":"log","event_type":"Line","data":{"id":${id}}}`)]);
  const {url} = await serve(t, ['-S', store]), page = await open(t, url);
  await page.shows(DATA, shown.toReversed());
  for (const [position, search] of [...shown.entries(), [2, 'PAYMENT'], [6, ids[1]], [4, 'log.level']]) {
    await page.goto(eventsAt(url, {search, category: 'log'}));
    await page.shows(POSITIONS, [String(position)]);
  }
  await page.goto(url + '#/event?position=2');
  await page.shows('pre.card', [shown[2]]);
  await page.goto(eventsAt(url, {search: `.data.id? == ${ids[1]}`}));
  await page.shows(`${WARNINGS}, .task:not([hidden]), .total`, ['1 event']);
  await page.goto(eventsAt(url, {by: 'id'}));
  await page.shows('.values .chip', ['(none) 5', ...ids.map(id => `${id} 1`)]);
  await page.activate('.values .chip', 2);
  await page.shows(POSITIONS, ['6']);

  await page.goto(eventsAt(url, {by: 'log.level'}));
  await page.shows(WARNINGS, /write "log\.level"$/);
  await page.shoot('lines');
  await page.goto(eventsAt(url, {by: '"log.level"', columns: '"log.level"'}));
  await page.shows('.values .chip', ['(none) 6', 'say "no" 1']);
  await page.activate('.values .chip', 1);
  await page.shows(DATA, ['say "no"']);
  assert.match(await page.download('.download button', 0), /,"say ""no"""\r?\n$/);
});

test('a condition that fails on some events lists, counts and saves the others, however large the answer', async t => {
  const store = newStore('mixed', Array.from({length: 300}, (_, i) =>
    i % 2 ? event('log', 'Line', {data: 'started'}) : event('order-1', 'Placed', {data: {total: '150', note: 'x'.repeat(3000)}})));
  const page = await open(t, eventsAt((await serve(t, ['-S', store])).url, {search: '.data.total > 100'}));
  await page.shows(WARNINGS, /^Warning: .*\[text-order\] Show the events even so\nWarning: events/);
  await page.activate('.warnings a');
  await page.shows(WARNINGS, /^Warning: events .* are left out: .*failed on 150 events \(first at position 1:.*$/);
  await page.shows('#problem:not([hidden]), .total', ['150 events']);
  await page.shows(POSITIONS, /^298\n296\n/);
  await page.shoot('failed-condition');
  assert.equal((await page.download('.download button', 1)).trim().split('\n').length, 150);
  await page.enter('[name=search]', '(.data.total? | tonumber?) > 100');
  await page.shows(`${WARNINGS}, .task:not([hidden]), .total`, ['150 events']);
  await page.enter('[name=search]', '.data.total >');
  await page.shows('#problem:not([hidden])', /missing value/);
});

test('behind a proxy that replaces Host, the page names two remedies, and both work', async t => {
  let server = await serve(t, ['-S', shop]), keepsHost = false;
  const proxy = createServer(({url, headers: {host, ...headers}}, response) => {
    get(server.url + url.slice(1), {headers: {...headers, ...keepsHost && {host}}},
      answer => answer.pipe(response.writeHead(answer.statusCode, answer.headers))).on('error', () => response.destroy());
  }).listen(0, '127.0.0.1');
  t.after(() => proxy.close().closeAllConnections());
  await once(proxy, 'listening');
  const origin = `http://127.0.0.1:${proxy.address().port}`, page = await open(t, origin + '/#/streams');
  await page.shows('main', /proxy_set_header Host[^]*--allow-origin/);
  await eventually(() => page.$eval('#not-started', note => getComputedStyle(note).opacity), '1');
  await page.shoot('proxy');
  keepsHost = true;
  await page.reload();
  await page.shows(column(1), /^cart-5/);
  [server, keepsHost] = [await serve(t, ['-S', shop, '--allow-origin', origin]), false];
  await page.reload();
  await page.shows(column(1), /^cart-5/);
});
