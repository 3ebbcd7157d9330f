// Hints at slips in a condition. They are those of esdb-read, which gives them when it is asked to explain a query.
import {el, fill} from './elements.js';
import {request} from './requests.js';
import {locate} from './selection.js';

// The labels of hints and warnings; see libcore/base/warning.h. Nothing here depends on what they say.
const LABEL = /^(hint|warning): /;

async function hintsFor(selection, signal) {
  const extent = await locate(selection, signal);
  if (!extent) return [];
  const response = await request('events', {...extent.query, limit: 0, explain: 'text'}, signal);
  const messages = JSON.parse(response.headers.get('Esdb-Message') ?? '""').split('\n');
  return messages.filter(line => LABEL.test(line)).map(line => line.replace(LABEL, ''));
}

// A failure is not shown here, because the list of events fails in the same way and reports it.
export function hints(selection, lifetime) {
  const list = el('div.hints.warn', {ariaLive: 'polite'});
  hintsFor(selection, lifetime).then(found => fill(list, found.map(text => el('p', el('b', 'Hint: '), text))), () => {});
  return list;
}
