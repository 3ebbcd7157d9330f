// One event, with its causes and effects.
import {dataText} from './data_text.js';
import {save} from './download.js';
import {el, eventAddress, eventLink, facts, fill, heading, link, size, streamLink, time, typeBadge} from './elements.js';
import {members, parseEvent, pretty, stringOf} from './json_text.js';
import {getLines, getWhole, readableStreams, run} from './requests.js';
import {Scan, filtersOf, locate, needsArchives, selectionOf} from './selection.js';
import {task} from './task.js';
import {LAST_PLACE, TimeScan, placeAt} from './timeline.js';

const SHOWN_MAX = 50000; // characters of data or metadata
const CAUSES_MAX = 20;
const EFFECTS_MAX = 200;
const INDENT_MAX = 12;
const FIELDS = 'position,stream_id,event_id,event_type,epoch_us,metadata';
const DATA_TITLES = {json: 'Data', text: 'Data (text)', bytes: 'Data (bytes, shown as text)', binary: 'Data (binary, shown as text)'};

// `json` is the whole of which `content` shows the beginning.
function section(title, json, content) {
  const note = json.length > SHOWN_MAX && `This is the beginning of ${size(new Blob([json]).size)}. The download has all of it.`;
  return [el('h2', title), note && el('p.warn', note), content];
}

const jsonBox = text => el('pre.card.json', {tabIndex: 0}, pretty(text.slice(0, SHOWN_MAX)));

function dataSection(e) {
  const {kind, text} = dataText(e, SHOWN_MAX), json = e.data_base64 ?? e.data ?? 'null';
  return section(DATA_TITLES[kind], json, kind === 'json' ? jsonBox(json) : el('pre.card', {tabIndex: 0}, text));
}

// Returns the events of a trace. What keeps it from being complete is added to `notes`.
async function trace(command, id, parameters, signal, notes) {
  try {
    return (await getLines(`traces/${command}/${encodeURIComponent(id)}`, {...parameters, fields: FIELDS}, signal)).map(parseEvent);
  } catch (problem) {
    if (![403, 404, 409].includes(problem.status)) throw problem;
    notes.add(problem.status === 404 && !problem.output ? 'This event is no longer in the log, so it cannot be traced.' : problem.message);
    return (problem.output ?? '').split('\n').filter(Boolean).map(parseEvent);
  }
}

const causeOf = e => stringOf(members(e.metadata).get('causation_id'));

// Returns [event, depth] for the effects, each below its cause. One whose cause is not among them is put below the root.
function effectTree(root, effects) {
  const ids = new Set(effects.map(e => e.event_id)), rows = [], placed = new Set();
  const children = Map.groupBy(effects, e => ids.has(causeOf(e)) ? causeOf(e) : root.event_id);
  function place(e, depth) {
    if (placed.has(e)) return;
    placed.add(e);
    rows.push([e, depth]);
    for (const child of children.get(e.event_id) ?? []) place(child, depth + 1);
  }
  place(root, 0);
  for (const e of effects) place(e, 1);
  return rows;
}

function linkRow(e, depth, isCurrent) {
  const row = el('li', {ariaCurrent: isCurrent ? 'true' : null}, eventLink(e, typeBadge(e.event_type)), '  ', streamLink(e.stream_id),
    el('span.quiet', `  at ${e.position}`));
  row.style.setProperty('--depth', Math.min(depth, INDENT_MAX));
  return row;
}

async function causesAndEffects(e, signal) {
  if (/^\.\.?$/.test(e.event_id)) return [el('p.quiet', 'A browser cannot put this id in a path; use esdb-trace.')];
  const notes = new Set(), isOther = other => other.position !== e.position;
  const isArchived = await needsArchives({stream: readableStreams()}, signal), inLog = {'no-archive': isArchived || null};
  const causes = (await trace('chain', e.event_id, {...inLog, reverse: true, limit: CAUSES_MAX + 2}, signal, notes)).filter(isOther);
  const effects = (await trace('effects', e.event_id, {...inLog, all: true, limit: EFFECTS_MAX + 1}, signal, notes)).filter(isOther);
  const firstCause = causeOf(causes.at(-1) ?? e); // a chain is whole if it begins with the id of something else, such as a command
  if (firstCause && causes.length <= CAUSES_MAX && notes.size === 0) notes.add(`The first cause, ${firstCause}, is not in the ${isArchived ? 'log' : 'store'}.`);
  if (causes.splice(CAUSES_MAX).length > 0) notes.add(`Only the nearest ${CAUSES_MAX} causes are shown.`);
  if (effects.splice(EFFECTS_MAX).length > 0) notes.add(`Only the first ${EFFECTS_MAX} effects are shown.`);
  if (isArchived)
    notes.add(['Some events are archived, and causes and effects among them are not shown. ',
      link('events', {where: `causation_id=${e.event_id}`}, 'Search everywhere for its direct effects')]);
  if (causes.length + effects.length + notes.size === 0) notes.add('This event has no cause and no effects.');
  const rows = [...causes.reverse().map((cause, depth) => linkRow(cause, depth, false)),
    ...effectTree(e, effects).map(([effect, depth]) => linkRow(effect, causes.length + depth, effect === e))];
  return [el('ol.links.card', rows), ...[...notes].map(note => el('p.quiet', note))];
}

// Returns the scan for the selected event before or after a position; undefined if nothing is selected.
async function scanBeside(position, selection, reverse, signal) {
  const extent = await locate(selection, signal), options = {reverse, limit: 1};
  if (!extent) return undefined;
  if (!extent.query['log-time'])
    return new Scan(extent.query, ...reverse ? [extent.first.position, position - 1] : [position + 1, extent.last.position], options);
  const place = await placeAt({...selection, scope: extent.scope}, position, null, signal) ?? LAST_PLACE;
  return new TimeScan(extent.query, reverse ? place : {...place, position: Math.max(place.position, position + 1)}, options);
}

// Returns the buttons that lead to the previous and next event. That is looked for only on a click, since it may take a search.
function steps(e, filters, lifetime) {
  const status = el('span.quiet', {ariaLive: 'polite'}), position = Number(e.position);
  let looking;
  function step(among, reverse) {
    let scan;
    looking?.abort();
    looking = new AbortController();
    fill(status, task(AbortSignal.any([lifetime, looking.signal]), 'Searching', async (signal, progress) => {
      scan ??= await scanBeside(position, selectionOf(among), reverse, signal);
      await scan?.read(signal, progress);
      if (scan?.lines[0]) location.hash = eventAddress(parseEvent(scan.lines[0]), filters);
      else fill(status, `There is no ${reverse ? 'earlier' : 'later'} one.`);
    }));
  }
  const pair = (id, among, text) => el('span.pair', el('span.quiet', text),
    el('button', {id: `previous${id}`, onclick: () => step(among, true)}, '← Previous'),
    el('button', {id: `next${id}`, onclick: () => step(among, false)}, 'Next →'));
  return el('p.toolbar', pair('', filters, Object.keys(filters).length > 0 ? 'In the selection' : 'In the store'),
    pair('-in-stream', {name: e.stream_id, 'no-archive': filters['no-archive']}, 'In its stream'),
    link(filters.name ? 'stream' : 'events', {...filters, at: position}, 'Show in the list'),
    link('stream', {name: e.stream_id, 'no-archive': filters['no-archive'], at: position}, 'Show the lines around it'), status);
}

// Returns an element that gets the time at which the event was logged.
function loggedTime(e, {'log-time': logTime, 'no-archive': noArchive, 'no-warn': accepted}, lifetime) {
  const shown = el('span', el('span.quiet', 'Loading…'));
  run(lifetime, async signal => {
    const selection = selectionOf({name: e.stream_id, 'log-time': logTime, 'no-archive': noArchive, 'no-warn': accepted});
    const place = await placeAt(selection, e.position, e.position, signal);
    fill(shown, place ? time(place.us) : el('span.quiet', 'none'));
  }, {failed: () => fill(shown)});
  return shown;
}

function details(line, filters, lifetime) {
  const e = parseEvent(line), metadata = members(e.metadata), links = el('div', el('p.quiet', 'Loading…'));
  const sameAs = key => {
    const id = stringOf(metadata.get(key));
    return id && link('events', {where: `${key}=${id}`, 'no-archive': filters['no-archive']}, id.slice(0, 255));
  };
  const download = () => save(`event-${e.position}.json`, new Blob([line, '\n'], {type: 'application/json'}));
  run(lifetime, async signal => fill(links, await causesAndEffects(e, signal)), {failed: () => fill(links)});
  return [
    heading(e.event_type, el('button', {onclick: download}, 'Download')),
    steps(e, filters, lifetime),
    el('div.columns', el('section', dataSection(e), e.metadata && section('Metadata', e.metadata, jsonBox(e.metadata))),
      el('section', el('h2', 'Event'),
        facts([['Stream', streamLink(e.stream_id)], ['Version', e.version], ['Position', e.position],
          ...filters['log-time'] ? [['Log time', loggedTime(e, filters, lifetime)], ['Appended', time(e.epoch_us)]] : [['Time', time(e.epoch_us)]],
          ['Id', el('code', e.event_id)], ['Correlation', sameAs('correlation_id')], ['Actor', sameAs('actor_id')]]),
        el('h2', 'Causes and effects'), links)),
  ];
}

export function eventView({stream, position = '0', in: among}, lifetime) {
  const filters = filtersOf(Object.fromEntries(new URLSearchParams(among)));
  const content = el('div', heading('Event'), el('p.empty', 'Loading…'));
  const missing = (...text) => [heading('Event'), el('p.empty.card', text)];
  const reason = !filters['no-archive'] ? ['It may have been deleted.'] : ['It may have been deleted or archived. ',
    el('a', {href: eventAddress({stream_id: stream, position}, {...filters, 'no-archive': null})}, 'Include archives')];
  run(lifetime, async signal => {
    const {scope} = selectionOf({name: stream, 'no-archive': filters['no-archive']});
    const [line] = await getWhole('events', {...scope, from: position, to: position}, signal);
    fill(content, line ? details(line, filters, lifetime) : missing(`There is no event at position ${position}. `, ...reason));
  }, {failed: () => fill(content, missing('The event could not be read.'))});
  return [content];
}
