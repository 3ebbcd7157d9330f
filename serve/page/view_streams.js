// The list of streams. The server searches, and only the rows that are shown are transferred.
import {address, count, el, fill, heading, number, streamLink, table, tokenNote} from './elements.js';
import {escapePattern, getLines, getObject, readableStreams, run} from './requests.js';

const ROWS = 200;
const TYPING_MS = 200;

function streamRow(line) {
  const s = JSON.parse(line);
  const events = !s.archived ? number(s.count) : s.count > 0 ? `${number(s.count)} + archived` : 'archived';
  return el('tr', el('td', streamLink(s.stream_id)), el('td.number.wordy', events), el('td.number.quiet', s.last_version));
}

// The server counts only the events in the log. This adds the member `archived` to the lines of streams that have more.
// `lines` are the first of those that the search finds, so their archived streams are among the first too.
async function markArchived(lines, {stream, keep}, signal) {
  const streams = lines.map(line => JSON.parse(line)), limit = streams.filter(s => s.first_version > 0).length;
  const found = limit > 0 ? await getLines('streams', {stream, archived: true}, signal, {limit, keep}) : [];
  const archived = new Set(found.map(line => JSON.parse(line).stream_id));
  return streams.map(s => JSON.stringify({...s, archived: archived.has(s.stream_id)}));
}

// A text with * or ? is a pattern; any other is a part of the name. Within the patterns of a token, the page has to search itself.
function searchFor(text) {
  const readable = readableStreams();
  if (/[*?]/.test(text)) return {stream: text};
  if (!text) return {stream: readable};
  if (readable.length === 0) return {stream: `*${escapePattern(text)}*`};
  return {stream: readable, keep: line => JSON.parse(line).stream_id.includes(text)};
}

export function streamsView({search = ''}, lifetime) {
  const rows = table(['Stream', 'Events.number.wordy', 'Version.number'], streamRow), total = el('span.quiet', {role: 'status'});
  const more = el('button', {hidden: true, onclick: () => load(limit + ROWS)}, 'Show more');
  const input = el('input', {type: 'search', value: search, placeholder: 'Part of a name, or a pattern such as order-*',
    ariaLabel: 'Search streams', spellcheck: false, autocomplete: 'off', oninput});
  let limit, loading, typing;

  function load(newLimit) {
    const {stream, keep} = searchFor(input.value);
    limit = newLimit;
    loading?.abort();
    loading = new AbortController();
    run(AbortSignal.any([lifetime, loading.signal]), async signal => {
      const lines = await getLines('streams', {stream}, signal, {limit: limit + 1, keep});
      const shown = await markArchived(lines.slice(0, limit), {stream, keep}, signal);
      more.hidden = lines.length <= limit;
      rows.show(shown,
        input.value ? 'No stream matches. The search is case-sensitive.' : 'No streams yet. A stream begins with its first event.');
      fill(total, more.hidden ? count(lines.length, 'stream') : `the first ${number(limit)}`);
      if (!more.hidden && !keep)
        fill(total, `the first ${number(limit)} of ${number(await getObject('streams', {stream, count: true}, signal))}`);
    }, {failed: () => rows.show([], 'The streams could not be listed.')});
  }

  function oninput() {
    clearTimeout(typing);
    typing = setTimeout(() => {
      if (lifetime.aborted) return;
      history.replaceState(null, '', address('streams', {search: input.value}));
      load(ROWS);
    }, TYPING_MS);
  }

  const onsubmit = event => {
    event.preventDefault();
    rows.querySelector('a')?.focus();
  };
  load(ROWS);
  return [heading('Streams', total, tokenNote(readableStreams())), el('form.filters', {onsubmit}, input), rows, el('p.buttons', more)];
}
