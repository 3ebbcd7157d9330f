// Counts the events of a selection by period, type and category, in one pass.
//
// Each period is a request of its own. So the periods are those of the browser's time zone and not the server's, the first
// numbers come at once however large the store is, and counting can be stopped, continued, and extended to new events.
// A range of logged times takes a scan however short it is, so those are counted in one request.
import {parseEvent} from './json_text.js';
import {getLines} from './requests.js';
import {msOf, periodFor, timeRange} from './times.js';

const PERIODS_MAX = 72;
const FEW = 5000;        // events that are cheaper to fetch in one request and count here
const GROUPS_MAX = 5000; // with more, as when names have no dash, categories say nothing
const REQUESTS = 3;      // at a time; browsers open six connections to a server

const periodOf = ({first, last}) => periodFor(last.ms - first.ms, PERIODS_MAX);

// Returns a jq expression for the index of the period in which an event was logged, if that is from `low` to before `high`.
function indexExpression(edges, low, high) {
  if (high - low === 1) return String(low);
  const middle = Math.floor((low + high) / 2);
  return `if .logged_us < ${edges[middle]}000 then ${indexExpression(edges, low, middle)} else ${indexExpression(edges, middle, high)} end`;
}

export class Tally {
  counts = [];            // of each period; edges[i] is its beginning, and edges[i + 1] its end
  types = new Map();
  categories = new Map(); // null: there are too many
  pending = new Set();    // of {from, to, index}: the events between two positions, in one period or in all
  beganMs = Date.now();   // what is deleted after this may have been counted already

  // `extent` is from locate() or withLoggedTimes().
  constructor(extent) {
    this.period = periodOf(extent);
    this.edges = [this.period.begin(extent.first.ms, 0)];
    this.first = extent.first;
    this.last = {position: extent.first.position - 1, ms: extent.first.ms};
  }

  // False if the chart needs longer periods by now, or events at either end are gone.
  canExtend(extent) {
    return periodOf(extent) === this.period && extent.first.ms >= this.edges[0] && extent.first.position === this.first.position &&
      extent.last.position >= this.last.position;
  }

  // Counts what has not been counted yet, newest first. `known`: the lines of all selected events, if the caller has them.
  async extend({query, last}, known, signal, progress) {
    const isLogged = Boolean(query['log-time']);
    this.#plan(last, isLogged || known);
    const parts = [...this.pending].reverse(), queue = parts.values();
    const work = async () => {
      for (const part of queue) {
        const groups = await (isLogged || part.index !== undefined ? this.#ask(query, part, signal) : this.#countHere(query, part, known, signal));
        if (this.pending.delete(part)) groups.forEach(group => this.#add(group));
        progress(1 - this.pending.size / parts.length);
      }
    };
    if (parts.length > 0) progress(0);
    await Promise.all(Array.from({length: REQUESTS}, work));
  }

  #indexOf(ms) {
    return Math.min(Math.max(this.edges.findLastIndex(edge => edge <= ms), 0), this.counts.length - 1);
  }

  #plan(last, inOnePart) {
    const from = this.last.position + 1, to = last.position;
    if (from > to) return;
    while (this.edges.at(-1) <= last.ms) {
      this.edges.push(this.period.begin(this.edges[0], this.edges.length));
      this.counts.push(0);
    }
    if (inOnePart || to - from < FEW) this.pending.add({from, to});
    else for (let index = this.#indexOf(this.last.ms); index < this.counts.length; index++) this.pending.add({from, to, index});
    this.last = last;
  }

  async #countHere(query, {from, to}, known, signal) {
    const lines = known ?? await getLines('events', {...query, from, to, fields: 'position,stream_id,event_type,epoch_us'}, signal);
    return lines.map(parseEvent).filter(e => Number(e.position) >= from && Number(e.position) <= to)
      .map(e => ({index: this.#indexOf(msOf(e.epoch_us)), type: e.event_type, category: e.stream_id.split('-')[0], count: 1}));
  }

  // The positions keep the first and the last period within the selection's range of time.
  async #ask(query, part, signal) {
    const {from, to, index} = part, periods = index === undefined ? this.counts.length : 1;
    const keys = this.categories ? 'type,category' : 'type', limit = this.categories ? periods * GROUPS_MAX + 1 : Infinity;
    const grouping = index === undefined ? {'count-by': `(${indexExpression(this.edges, 0, periods)}),${keys}`}
      : {'count-by': keys, ...timeRange(this.edges[index], this.edges[index + 1])};
    const lines = await getLines('events', {...query, from, to, ...grouping}, signal, {limit});
    if (lines.length < limit) return lines.map(line => JSON.parse(line)).map(group => ({...group, index: index ?? group.key1}));
    this.categories = null;
    return this.#ask(query, part, signal);
  }

  #add({index, type, category, count}) {
    this.counts[index] += count;
    this.types.set(type, (this.types.get(type) ?? 0) + count);
    this.categories?.set(category, (this.categories.get(category) ?? 0) + count);
    if (this.categories?.size > GROUPS_MAX) this.categories = null;
  }
}
