// The events that the filters in an address select, as requests to the server.
import {grepFor} from './data_text.js';
import {parseEvent} from './json_text.js';
import {faultOfNames, valueTest} from './members.js';
import {getLines, readableStreams} from './requests.js';
import {TIME_EXAMPLE, msOf, parseTime, timeRange, utcText} from './times.js';

const FILTERS = ['name', 'search', 'exclude', 'stream', 'category', 'type', 'where', 'since', 'before', 'log-time', 'value', 'no-archive', 'columns', 'by', 'no-warn'];
const [WINDOW_MIN, WINDOW_MAX] = [20000, 500000]; // positions that one request searches

// Returns the parameters that select events and members of their data, without those that say which page of them is shown.
export const filtersOf = parameters => Object.fromEntries(FILTERS.filter(name => parameters[name]).map(name => [name, parameters[name]]));

// Another path is a condition only before an operator, because a text such as .html is searched for.
export const isCondition = search => /^\(*\.((data|metadata)\b|[A-Za-z_][\w.]*(==|\s+([=<>|]|!=)))/.test(search);
export const lowerAscii = text => text.replace(/[A-Z]+/g, letters => letters.toLowerCase());

// A condition works within any grant, which a pattern for the category might exceed. "-" stands for the empty category.
function categoryCondition(category) {
  const name = category === '-' ? '' : category;
  return `.stream_id == ${JSON.stringify(name)} or (.stream_id | startswith(${JSON.stringify(name + '-')}))`;
}

export function timeOf(text) {
  const ms = parseTime(text);
  if (isNaN(ms)) throw new Error(`"${text}" is not a time such as ${TIME_EXAMPLE}`);
  return ms;
}

// As under Columns, a bare name is that of a member of the data. The order of a date may precede it.
function fullPath(text) {
  const [, order = '', path] = text.match(/^((?:DMY|MDY|YMD) )?(.*)$/s);
  return /^\.?(data|metadata|epoch_us)($|[.[])/.test(path) ? text : `${order}data.${path.replace(/^\./, '')}`;
}

// A comma between quotes is a part of a name.
const pathsIn = list => (list.match(/(?:"[^"]*"|[^,])+/g) ?? []).map(path => path.trim()).filter(Boolean).map(fullPath);

// Returns the parameters of the server in two parts: the scope, whose ends it finds at once, and the tests, which may take
// a scan. A stream is named in a parameter: browsers would resolve the names "." and ".." in a path.
//
// Logged times are in no order, so their range is a test. It always has a beginning, so that counts leave out the events without a
// time, as the list does.
//
// The tests skip events on which the user's condition fails, and the scope accepts that events were removed. warnings.js asks about
// both, once for the whole selection; `unguardedSelect` is for that.
export function selectionOf({name, search, exclude, stream, category, type, where, since, before, 'log-time': logTime = '', value, columns, by,
  'no-archive': noArchive, 'no-warn': accepted}) {
  const fault = faultOfNames(columns) || faultOfNames(by, 1);
  if (fault) throw new Error(fault);
  const [begin, end] = [since, before].map(text => text ? timeOf(text) : undefined);
  if (begin >= end) throw new Error('The range of time ends before it begins');
  const {select, match} = value ? valueTest(value) : {};
  const condition = search && isCondition(search) ? `${search}\n` : undefined; // it may end in a comment
  const ending = condition?.match(/# may round(?=\s*$)/)?.[0] ?? ''; // which counts only at the end of the program
  const selectWith = last => [category && categoryCondition(category), select, last].filter(Boolean)
    .map(part => `(${part})`).join(' and ') + ending;
  const paths = pathsIn(logTime), logged = paths.length > 0 && {'log-time': paths, ...timeRange(begin ?? 0, end)};
  return {
    scope: {stream: name || stream || readableStreams(), literal: name && true, ...!logged && timeRange(begin, end),
      'no-archive': noArchive && true, 'no-warn': ['removed-events', accepted].filter(Boolean).join()},
    tests: {type, where, match, select: selectWith(condition && `(${condition})?`), ...grepFor(!condition && search, exclude), ...logged},
    unguardedSelect: condition && selectWith(condition),
  };
}

// Returns whether the streams of a query have archived events, which it does not leave out; null if the token may not ask.
export async function needsArchives({stream, literal, 'no-archive': noArchive}, signal) {
  try {
    return !noArchive && (await getLines('streams', {stream, literal, archived: true}, signal, {limit: 1})).length > 0;
  } catch (problem) {
    if (problem.status !== 403) throw problem;
    return null;
  }
}

// Returns the position and time of the first event of a query; undefined if there is none, null if a stream does not exist.
async function firstOf(query, signal) {
  try {
    const [line] = await getLines('events', {...query, limit: 1, fields: 'position,epoch_us'}, signal), e = line && parseEvent(line);
    return e && {position: Number(e.position), ms: msOf(e.epoch_us)};
  } catch (problem) {
    if (problem.status !== 404 && problem.status !== 410) throw problem;
    return null;
  }
}

// Returns the first and last event in the scope of a selection, and the query that reads it; nothing if the scope is empty.
export async function locate({scope, tests}, signal) {
  const [first, last] = await Promise.all([firstOf(scope, signal), firstOf({...scope, reverse: true}, signal)]);
  if (first === null && Array.isArray(scope.stream) && scope.stream.length > 1) { // a token may name streams that do not exist yet
    const found = await Promise.all(scope.stream.map(stream => firstOf({stream}, signal)));
    const stream = scope.stream.filter((_, i) => found[i]);
    return stream.length > 0 ? locate({scope: {...scope, stream}, tests}, signal) : undefined;
  }
  return first && last ? {first, last, scope, query: {...scope, ...tests}} : undefined;
}

// Gives the ends of what locate() has found the earliest and latest logged time, which takes a scan. Returns nothing if there is none.
export async function withLoggedTimes(extent, signal) {
  const {query, first, last} = extent;
  const [line] = await getLines('events', {...query, to: last.position, min: 'time', max: 'time'}, signal), {min, max} = JSON.parse(line);
  return min ? {...extent, first: {...first, ms: Date.parse(min)}, last: {...last, ms: Date.parse(max)}} : undefined;
}

// Returns the position at which a time of the append begins in what locate() has found.
export async function positionAt({first, last, scope}, ms, signal) {
  const found = ms <= first.ms ? first : ms <= last.ms && await firstOf({...scope, since: utcText(ms)}, signal);
  return found ? found.position : last.position + 1;
}

// Reads up to `limit` events between two positions, from one end. A search goes window by window, since the server would hold
// back a few matches until its end. After an abort, read() goes on where it was; `low` and `high` enclose what is unread.
export class Scan {
  lines = [];
  #window = WINDOW_MIN;

  constructor(query, low, high, {reverse = false, limit}) {
    Object.assign(this, {query, low, high, reverse, limit, size: high - low + 1});
  }

  get isAtEnd() { return this.low > this.high; }

  // Where the next page begins, for its address.
  get next() { return this.reverse ? this.high : this.low; }

  async read(signal, progress) {
    const maySearchLong = ['select', 'grep', 'exclude', 'match'].some(name => this.query[name]) ||
      this.size > WINDOW_MIN && await needsArchives(this.query, signal) !== false;
    while (!this.isAtEnd && this.lines.length < this.limit) {
      const width = maySearchLong ? this.#window : Infinity, limit = this.limit - this.lines.length;
      const from = this.reverse ? Math.max(this.low, this.high - width + 1) : this.low;
      const to = this.reverse ? this.high : Math.min(this.high, this.low + width - 1);
      const lines = await getLines('events', {...this.query, from, to, limit, reverse: this.reverse || null}, signal);
      const stop = lines.length === limit ? Number(parseEvent(lines.at(-1)).position) : null;
      this.lines.push(...lines);
      if (this.reverse) this.high = (stop ?? from) - 1;
      else this.low = (stop ?? to) + 1;
      this.#window = Math.min(4 * this.#window, WINDOW_MAX);
      progress(1 - (this.high - this.low + 1) / this.size);
    }
  }
}
