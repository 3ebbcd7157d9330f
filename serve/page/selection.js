// The events that the filters in an address select, as requests to the server.
import {parseEvent} from './json_text.js';
import {faultOfNames, pathOf} from './members.js';
import {getLines, readableStreams} from './requests.js';
import {TIME_EXAMPLE, msOf, parseTime, timeRange, utcText} from './times.js';

const FILTERS = ['name', 'search', 'stream', 'category', 'type', 'where', 'since', 'before', 'value', 'columns', 'by'];
const DEPTH_MAX = 20; // of the values that are searched
const [WINDOW_MIN, WINDOW_MAX] = [20000, 500000]; // positions that one request searches

// Returns the parameters that select events and members of their data, without those that say which page of them is shown.
export const filtersOf = parameters => Object.fromEntries(FILTERS.filter(name => parameters[name]).map(name => [name, parameters[name]]));

// Another path is a condition only before an operator, because a text such as .html is searched for.
export const isCondition = search => /^\.((data|metadata)\b|[A-Za-z_][\w.]*(==|\s+([=<>|]|!=)))/.test(search);
export const lowerAscii = text => text.replace(/[A-Z]+/g, letters => letters.toLowerCase());

// The levels are written out because `..` is left to libjq, which is many times slower than the server's own evaluation.
function searchCondition(search) {
  if (isCondition(search)) return `${search}\n`; // it may end in a comment
  const values = '., (.[]? | '.repeat(DEPTH_MAX) + '.' + ')'.repeat(DEPTH_MAX);
  const scalar = /^(-?(0|[1-9]\d*)(\.\d+)?|true|false)$/.test(search) ? ` or . == ${search}` : '';
  return `any(.data | ${values}; type == "string" and (ascii_downcase | contains(${JSON.stringify(lowerAscii(search))}))` +
    ` or type == "object" and has(${JSON.stringify(search)})${scalar})`;
}

// A condition works within any grant, which a pattern for the category might exceed. "-" stands for the empty category.
function categoryCondition(category) {
  const name = category === '-' ? '' : category;
  return `.stream_id == ${JSON.stringify(name)} or (.stream_id | startswith(${JSON.stringify(name + '-')}))`;
}

// The filter is NAME=JSON. Where the data is not an object, the member counts as null, as it does when counting by it.
function valueCondition(filter) {
  const [, name, json] = filter.match(/^([^"]+)=(.+)$/s) ?? [];
  if (!name || faultOfNames(name, 1)) throw new Error(`"${filter}" is not a value such as status=200`);
  JSON.parse(json); // it throws unless the text is a value, and so cannot be code
  return `[(${pathOf(name)})?][0] == ${json}`;
}

export function timeOf(text) {
  const ms = parseTime(text);
  if (isNaN(ms)) throw new Error(`"${text}" is not a time such as ${TIME_EXAMPLE}`);
  return ms;
}

// Returns the parameters of the server in two parts: the scope, whose ends it finds at once, and the tests, which may take
// a scan. A stream is named in a parameter: browsers would resolve the names "." and ".." in a path.
export function selectionOf({name, search, stream, category, type, where, since, before, value, columns, by}) {
  const fault = faultOfNames(columns) || faultOfNames(by, 1);
  if (fault) throw new Error(fault);
  const [begin, end] = [since, before].map(text => text ? timeOf(text) : undefined);
  if (begin >= end) throw new Error('The range of time ends before it begins');
  const conditions = [category && categoryCondition(category), value && valueCondition(value), search && searchCondition(search)]
    .filter(Boolean);
  return {
    scope: {stream: name || stream || readableStreams(), literal: name && true, ...timeRange(begin, end)},
    tests: {type, where, select: conditions.map(condition => `(${condition})`).join(' and ')},
  };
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

// Returns the position at which a time begins in what locate() has found.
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

  async read(signal, progress) {
    while (!this.isAtEnd && this.lines.length < this.limit) {
      const width = this.query.select ? this.#window : Infinity, limit = this.limit - this.lines.length;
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
