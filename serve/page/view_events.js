// The events of the store or of one stream, below an overview of them: the newest as they come, or a page of others.
import {dataText, onOneLine} from './data_text.js';
import {downloadButtons} from './download.js';
import {address, count, el, eventAddress, fill, heading, link, streamLink, table, time, tokenNote, typeBadge} from './elements.js';
import {activeFilters, filterForm, isPosition, jumpForm, membersForm} from './filters.js';
import {parseEvent} from './json_text.js';
import {memberOf, namesIn, quotedNameIn, valueText} from './members.js';
import {overview} from './overview.js';
import {LINE_MAX, getLines, readableStreams, run} from './requests.js';
import {liveControls} from './live.js';
import {Scan, filtersOf, isCondition, locate, lowerAscii, needsArchives, positionAt, selectionOf, timeOf} from './selection.js';
import {task} from './task.js';
import {FIRST_PLACE, LAST_PLACE, TimeScan, parsePlace, placeAt, placeText} from './timeline.js';
import {epochUsOf, msOf, shortText} from './times.js';
import {checkMembers, checkSelection, explainEmptySelection, showMessage} from './warnings.js';

const ROWS = 100;
const ROWS_AFTER = 10; // of those, from the target of a jump on
const DATA_MAX = 200;  // characters in a row

const positionOf = line => Number(parseEvent(line).position);

// Returns the beginning of the data, or the part of it in which a search has found its text.
function excerpt(e, search = '') {
  const {kind, text: whole} = dataText(e), data = onOneLine(whole);
  const spellings = isCondition(search) ? [] : [search, JSON.stringify(search).slice(1, -1)];
  const text = spellings.find(spelling => lowerAscii(data).includes(lowerAscii(spelling)));
  if (!text) return kind === 'binary' ? el('i.quiet', 'binary data') : data.slice(0, DATA_MAX);
  const at = lowerAscii(data).indexOf(lowerAscii(text)), begin = at > 60 ? at - 30 : 0, end = at + text.length;
  return [begin > 0 && '…', data.slice(begin, at), el('mark', data.slice(at, end)), data.slice(end, begin + DATA_MAX)];
}

// Of a large event only the beginning is here, so a member may be in the rest, or reach into it.
function memberCell(line, data, name) {
  const json = memberOf(data, name) ?? '', text = valueText(json);
  const isCut = text.length > DATA_MAX || line.length >= LINE_MAX && line.endsWith(json);
  return el('td.member', text.slice(0, DATA_MAX), isCut && '…');
}

function hintAtQuotes(data, {columns, by}) {
  for (const name of [columns, by].flatMap(list => namesIn(list))) {
    const quoted = quotedNameIn(data, name);
    if (quoted) showMessage(`hint: a field with a dot in its name needs quotes; instead of ${name}, write ${quoted}`);
  }
}

function eventRow(line, filters) {
  const e = parseEvent(line), cells = namesIn(filters.columns).map(name => memberCell(line, e.data, name));
  hintAtQuotes(e.data, filters);
  return el('tr', el('td.number', el('a', {href: eventAddress(e, filters)}, e.position)),
    el('td.quiet', time(e.epoch_us ?? epochUsOf(JSON.parse(e.time)))),
    filters.name ? el('td.quiet', e.version) : el('td', streamLink(e.stream_id)), el('td', typeBadge(e.event_type)),
    cells.length > 0 ? cells : el('td.code', excerpt(e, filters.search)));
}

// ---- the newest events ----

// A follower sees only the log. If the selection has archived events, this reads its newest events from position `low` on.
// It calls show() with those found so far and whether that is all, and puts the control of its task into `place`.
function readWithArchives(selection, low, place, lifetime, show, failed) {
  let scan;
  async function load(signal, progress) {
    const extent = !scan && await locate(selection, signal);
    if (extent) scan = new Scan(extent.query, Math.max(low, extent.first.position), extent.last.position, {limit: ROWS, reverse: true});
    await scan?.read(signal, fraction => {
      progress(fraction);
      show(scan.lines, false);
    });
    show(scan?.lines ?? [], true);
  }
  run(lifetime, async signal => {
    if (await needsArchives(selection.scope, signal) === false) show([], true);
    else fill(place, task(lifetime, 'Reading archives', load, {failed}));
  }, {failed});
}

function showNewest({selection, rows, summary, showLinks}, lifetime) {
  const place = el('span');
  let loaded = false, followed, read, isWhole, reading, lines = [];
  function draw(areFresh) {
    const byPosition = new Map([...read, ...followed].map(line => [positionOf(line), line]));
    lines = [...byPosition].sort(([a], [b]) => b - a).slice(0, ROWS).map(([, line]) => line);
    if (lines.length === 0 && !isWhole) return rows.show([], 'Nothing found so far.');
    rows.showLines(lines, {areFresh});
    showLinks({to: isWhole && lines.length === ROWS && positionOf(lines.at(-1)) - 1});
    if (isWhole) summary.update(lines.length === 0 ? [] : undefined);
  }
  function begin() {
    reading?.abort();
    [read, isWhole, reading] = [[], false, new AbortController()];
    fill(place);
    const low = followed.length === ROWS ? positionOf(followed[0]) : 0;
    readWithArchives(selection, low, place, AbortSignal.any([lifetime, reading.signal]), (...found) => {
      [read, isWhole] = found;
      draw(false);
    }, (_, retries) => retries || rows.showFailure());
  }
  function show(newest, hasBegun) {
    followed = newest;
    if (hasBegun) begin();
    draw(loaded);
    loaded = true;
  }
  return [...liveControls(selection, lifetime, {count: ROWS, show, shown: () => lines, failed: () => loaded || rows.showFailure()}), place];
}

// ---- a page of events ----

function positionIn(text) {
  if (!isPosition(text)) throw new Error(`"${text}" is not a position`);
  return Number(text);
}

// Returns the position that divides a page into older and newer events, and how many of its rows are for the newer ones.
async function divide({at, from, to}, extent, signal) {
  if (at) return [isPosition(at) ? Number(at) : await positionAt(extent, timeOf(at), signal), ROWS_AFTER];
  if (from) return [positionIn(from), ROWS];
  return [to ? positionIn(to) + 1 : Infinity, 0];
}

async function scansFor(parameters, extent, signal) {
  const [position, limit] = await divide(parameters, extent, signal), {first, last, query} = extent;
  const middle = Math.max(first.position, Math.min(position, last.position + 1));
  return {newer: new Scan(query, middle, last.position, {limit}),
    older: new Scan(query, first.position, middle - 1, {limit: ROWS - limit, reverse: true})};
}

// The same as divide(), in the order of logged times. A position stands for the place of its event.
async function divideByTime({at, from, to}, selection, signal) {
  const placeIn = async (text, offset = 0) => parsePlace(text) ?? await placeAt(selection, positionIn(text) + offset, null, signal) ?? LAST_PLACE;
  if (at) return [isPosition(at) ? await placeIn(at) : {us: BigInt(Math.max(timeOf(at), 0)) * 1000n, position: 0}, ROWS_AFTER];
  if (from) return [await placeIn(from), ROWS];
  return [to ? await placeIn(to, 1) : LAST_PLACE, 0];
}

async function timeScansFor(parameters, selection, {scope, query}, signal) {
  const [place, limit] = await divideByTime(parameters, {...selection, scope}, signal);
  return {newer: new TimeScan(query, place, {limit}), older: new TimeScan(query, place, {limit: ROWS - limit, reverse: true})};
}

function describePage({at, from, to}, marked) {
  const place = !at && parsePlace(from || to || '');
  if (place) return place.us > 0 && `${from ? 'from' : 'up to'} ${shortText(msOf(place.us))}`;
  if (!at) return from ? `from position ${from}` : to && `up to position ${to}`;
  if (!isPosition(at)) return `around ${shortText(timeOf(at))}`;
  return marked && positionOf(marked) === Number(at) ? `at position ${at}` : `near position ${at}, which is not among them`;
}

// The overview is counted afterwards, so that the rows come first.
function showPage({parameters, selection, rows, summary, showLinks}, lifetime) {
  const note = el('span.quiet.place');
  let scans;
  async function load(signal, progress) {
    const extent = !scans && await locate(selection, signal);
    if (extent) scans = await (extent.query['log-time'] ? timeScansFor(parameters, selection, extent, signal) : scansFor(parameters, extent, signal));
    if (!scans) {
      rows.showLines([]);
      summary.update([]);
      return;
    }
    const {newer, older} = scans, lines = () => [...newer.lines.toReversed(), ...older.lines];
    for (const scan of [newer, older]) await scan.read(signal, fraction => {
      progress(fraction);
      if (lines().length > 0) rows.showLines(lines());
      else rows.show([], 'Nothing found so far.');
    });
    const marked = parameters.at && (newer.lines[0] ?? older.lines[0]);
    rows.showLines(lines(), {marked});
    fill(note, describePage(parameters, marked));
    showLinks({from: !newer.isAtEnd && newer.next, to: !older.isAtEnd && older.next});
    summary.update(newer.isAtEnd && older.isAtEnd ? lines() : undefined);
  }
  return [note, task(lifetime, parameters.search || parameters.exclude ? 'Searching' : 'Reading', load, {failed: (_, retries) => retries || rows.showFailure()})];
}

// ---- the views ----

function whenEmpty(parameters) {
  if (Object.keys(parameters).some(name => !['name', 'columns', 'by'].includes(name) && parameters[name])) return ['No events match.'];
  if (parameters.name) return ['This stream has no events.'];
  return ['No events yet. Append one, and it appears here:', el('code', 'esdb-append -S STORE --type Greeted --no-data hello')];
}

function eventTable(parameters, filters, summary, changed) {
  let isFresh = false;
  const columns = namesIn(filters.columns), titles = columns.length > 0 ? columns.map(name => [name, 'member']) : ['Data'];
  const timeTitle = filters['log-time'] ? 'Log time' : 'Time';
  const rows = table(['Position.number', timeTitle, filters.name ? 'Version' : 'Stream', 'Type', ...titles], line => {
    const row = eventRow(line, filters);
    row.classList.toggle('fresh', isFresh);
    return row;
  });
  rows.classList.add('events');
  rows.classList.toggle('with-members', columns.length > 0);
  rows.style.setProperty('--members', columns.length);
  return Object.assign(rows, {
    showLines(lines, {areFresh = false, marked} = {}) {
      isFresh = areFresh;
      rows.show(lines, ...whenEmpty(parameters));
      const row = rows.querySelector('tbody').children[lines.indexOf(marked)];
      row?.setAttribute('aria-current', 'true');
      row?.querySelector('a').focus();
      changed(lines);
    },
    showFailure() {
      rows.show([], 'The events could not be read.');
      summary.hidden = true;
    },
  });
}

function list(view, parameters, lifetime, top, changed = () => {}) {
  const filters = filtersOf(parameters), forms = [top, filterForm(view, filters), activeFilters(view, filters)];
  let selection;
  try {
    selection = selectionOf(filters);
  } catch (fault) {
    return [...forms, el('p.empty.card.bad', `${fault.message}.`)];
  }
  const summary = overview(view, filters, selection, lifetime);
  const rows = eventTable(parameters, filters, summary, lines => {
    if (lines.length === 0) explainEmptySelection(selection, lifetime);
    changed();
  });
  const links = el('p.buttons'), page = (place, text) => link(view, {...filters, ...place}, text);
  const isLive = !['at', 'from', 'to', 'search', 'exclude', 'value', 'since', 'before', 'log-time'].some(name => parameters[name]);
  const isPaged = ['at', 'from', 'to'].some(name => parameters[name]);

  // `from` and `to` are where the next newer and older pages begin, or false.
  function showLinks({from = false, to}) {
    const [hasNewer, hasOlder] = [from !== false, to !== false && to !== -1];
    fill(links, hasNewer && page({from}, '← Newer events'), hasOlder && page({to}, 'Older events →'));
    oldest.hidden = !hasOlder;
  }
  const oldest = Object.assign(page({from: selection.tests['log-time'] ? placeText(FIRST_PLACE) : 0}, 'Oldest'), {hidden: true});
  top.append(...(isLive ? showNewest : showPage)({parameters, selection, rows, summary, showLinks}, lifetime));
  const toolbar = el('div.toolbar', jumpForm(view, filters), isPaged && page({}, 'Newest'), oldest, membersForm(view, parameters),
    downloadButtons(selection, namesIn(filters.columns)));
  const checking = checkSelection(selection, more => address(view, {...parameters, ...more}), lifetime);
  checkMembers(selection, [filters.columns, filters.by].flatMap(names => namesIn(names)), lifetime);
  if (checking) top.append(checking);
  return [...forms, summary, toolbar, rows, links];
}

export const eventsView = (parameters, lifetime) =>
  list('events', parameters, lifetime, heading('Events', !parameters.stream && tokenNote(readableStreams())));

export function streamView(parameters, lifetime) {
  const streams = {stream: parameters.name, literal: true}, summary = el('span.quiet');
  let stale = true;
  run(lifetime, async signal => {
    if (!stale) return;
    const [line] = await getLines('streams', streams, signal), s = line && JSON.parse(line);
    const isArchived = s?.first_version > 0 && await needsArchives(streams, signal);
    const events = s && (!isArchived ? count(s.count, 'event') : s.count > 0 ? `${count(s.count, 'event')} in the log, others archived`
      : 'events archived');
    fill(summary, s && `${events}, version ${s.last_version}`);
    stale = false;
  }, {again: true});
  return list('stream', parameters, lifetime, heading(parameters.name ?? '', summary), () => { stale = true; });
}
