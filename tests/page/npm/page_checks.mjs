// The page of esdb-httpd, as a user sees it. See run.
import assert from 'node:assert/strict';
import {mkdirSync, readFileSync, writeFileSync} from 'node:fs';
import {test} from 'node:test';
import {append, eventually, newStore, open, serve, start, tool} from './page_setup.mjs';

const column = n => `tbody td:nth-child(${n})`;
const [POSITIONS, STREAMS, TYPES, DATA] = [1, 3, 5, 6].map(column);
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
  assert.deepEqual(await onPhone(page), ['Position', 'Stream', 'Type']);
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
  await page.shoot('hostile');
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
  await page.shows(DATA, ['"' + 'x'.repeat(199), '{"2":9007199254740993,"1":1.10,"e":1e400}']);
  await page.activate('tbody td:first-child a', 1);
  await page.shows('pre.card', ['{\n  "2": 9007199254740993,\n  "1": 1.10,\n  "e": 1e400\n}']);
  await page.goto(url + '#/event?position=1');
  await page.shows('section', /beginning of 9.5 MiB[^]*"after": "the data"/);
  await page.shoot('large');
  const [download] = await Promise.all([page.waitForEvent('download'), page.activate('.heading button')]);
  assert.equal(JSON.parse(readFileSync(await download.path())).data.length, 10e6);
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
  assert.deepEqual(await onPhone(page), ['Position', 'Reason']);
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
