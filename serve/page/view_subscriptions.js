// Subscriptions with their lag, and one subscription with its parked events.
import {duration, el, eventLink, facts, fill, heading, link, number, state, streamLink, table, time} from './elements.js';
import {members} from './json_text.js';
import {getLines, getWhole, run} from './requests.js';

const PARKED_MAX = 200;
const PARK_MODES = {
  event: 'event: after its last retry, an event is parked', stream: 'stream: a parked event holds back the rest of its stream',
  stop: 'stop: after the last retry of an event, the consumer stops',
};

const holderOf = s => s.held ? state('good', s.holder ? `${s.holder.host}, process ${s.holder.pid}` : 'running') : state('quiet', 'not running');
const lagOf = s => s.lag > 0 ? el('b', number(s.lag)) : el('span.quiet', 0);
const behind = s => s.lag > 0 ? duration(s.lag_seconds) : '';

function subscriptionRow(line) {
  const s = JSON.parse(line);
  return el('tr', el('td', link('subscription', {name: s.name}, s.name)), el('td', s.failing ? state('bad', 'failing') : holderOf(s)),
    el('td', el('progress', {value: s.lag > 0 ? s.checkpoint / s.head : 1, ariaLabel: 'Progress', title: `position ${s.checkpoint} of ${s.head}`})),
    el('td.number', lagOf(s)), el('td.number', behind(s)), el(`td.number.${s.parked > 0 ? 'bad' : 'quiet'}`, number(s.parked)));
}

export function subscriptionsView(_, lifetime) {
  const rows = table(['Subscription', 'Consumer.extra', 'Progress.name.extra', 'Lag.number', 'Behind by.number.extra', 'Parked.number'],
    subscriptionRow);
  run(lifetime, async signal => {
    const [list, lags] = await Promise.all(['subscriptions', 'lag'].map(path => getWhole(path, {}, signal)));
    const byName = new Map(list.map(line => JSON.parse(line)).map(s => [s.name, s]));
    rows.show(lags.map(line => JSON.parse(line)).map(lag => JSON.stringify({...byName.get(lag.name), ...lag})),
      'No subscriptions yet. A subscription remembers which events were handled:', el('code', 'esdb-tail -S STORE --name mailer --all'));
  }, {again: true, failed: (problem, retries) => retries || rows.show([], 'The subscriptions could not be listed.')});
  return [heading('Subscriptions'), rows];
}

function parkedRow(line) {
  const p = JSON.parse(line);
  return el('tr', el('td.number', eventLink(p, p.position)), el('td', p.stream_id && streamLink(p.stream_id)),
    el('td.number', p.attempts), el('td.lines', p.reason, p.stderr && el('pre.quiet', p.stderr.trimEnd())));
}

function failingFacts(f) {
  if (!f) return [];
  return [['Held up by', el('span', 'position ', f.stream_id ? eventLink(f, f.position) : f.position, `, after at least ${number(f.attempts)} attempts`)],
    ['Reason', f.reason ? el('div', f.reason, f.stderr && el('pre.quiet', f.stderr.trimEnd())) : null],
    ['To park it', el('span', 'Stop the consumer, and run: ', el('code', f.park_command))]];
}

function describe(line) {
  const s = JSON.parse(line);
  return facts([['Consumer', holderOf(s)], ...failingFacts(s.failing), ['Selects', el('code', members(line).get('selector'))],
    ['Checkpoint', `${s.checkpoint} of ${s.head}`], ['Lag', lagOf(s)], ['Behind by', behind(s) || null],
    ['Delivered', number(s.delivered)], ['Retried', number(s.retried)],
    ['Park mode', PARK_MODES[s.park ?? 'event']], ['Parked', number(s.parked)], ['Created', time(s.created_us)], ['Last saved', time(s.saved_us)]]);
}

export function subscriptionView({name = ''}, lifetime) {
  const path = `subscriptions/${encodeURIComponent(name)}`, summary = el('div'), note = el('p.quiet');
  const parked = table(['Position.number', 'Stream.name.extra', 'Attempts.number.extra', 'Reason'], parkedRow);
  let shown;
  run(lifetime, async signal => {
    const [line] = await getWhole(path, {}, signal);
    if (line !== shown) fill(summary, describe(shown = line));
    const lines = await getLines(`${path}/parked`, {}, signal, {limit: PARKED_MAX + 1, lineMax: Infinity});
    fill(note, lines.splice(PARKED_MAX).length > 0 && `Only the first ${PARKED_MAX} are shown.`);
    parked.show(lines, 'No events are parked.');
  }, {again: true, failed: (problem, retries) => retries || parked.show([], 'The parked events could not be listed.')});
  return [heading(name), summary, el('h2', 'Parked events'), parked, note];
}
