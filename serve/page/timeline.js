// The events of a selection with a Log time, in the order of that time.
//
// A place in this order is a time and a position, {us, position}. It divides the events into older ones, and those from it on.
import {RELOAD} from './elements.js';
import {parseEvent} from './json_text.js';
import {getLines, token} from './requests.js';
import {epochUsOf} from './times.js';

const FIELDS = 'position,stream_id,version,event_type,time,data';
const LINES_AHEAD = 1000; // the server reads the whole selection for any number of lines, so one request serves several pages
const KEEP_MS = 60000;    // not for long: such lines miss what is appended or erased meanwhile

export const FIRST_PLACE = {us: 0n, position: 0};
export const LAST_PLACE = {us: Infinity, position: 0};

const isBefore = (a, b) => a.us < b.us || a.us === b.us && a.position < b.position;
const after = ({us, position}) => ({us, position: position + 1});

function placeOf(line) {
  const e = parseEvent(line);
  return {us: epochUsOf(JSON.parse(e.time)), position: Number(e.position)};
}

// In an address, a place is written as MICROSECONDS-POSITION. The second function returns undefined for any other text.
export const placeText = ({us, position}) => `${us}-${position}`;
export function parsePlace(text) {
  const [, us, position] = text.match(/^(\d+)-(\d+)$/) ?? [];
  return us && {us: BigInt(us), position: Number(position)};
}

// Returns the place of the first event between two positions that has a time, whether or not it passes the tests; undefined if none.
export async function placeAt({scope, tests}, from, to, signal) {
  const [line] = await getLines('events', {...scope, 'log-time': tests['log-time'], from, to, limit: 1, fields: 'position,time',
    'no-warn': `${scope['no-warn']},missing-time,unreadable-times`}, signal);
  return line && placeOf(line);
}

let kept; // the last answer: {key, start, lines, isWhole, endMs}
addEventListener(RELOAD, () => { kept = undefined; });

// Returns the kept lines beyond a place, if that lies inside them and they are enough to tell whether more follow the limit.
function keptLines(key, start, reverse, limit) {
  const isFurther = (a, b) => reverse ? isBefore(a, b) : isBefore(b, a);
  if (kept?.key !== key || Date.now() > kept.endMs || !isFurther(start, kept.start)) return undefined;
  const lines = kept.lines.filter(line => isBefore(placeOf(line), start) === reverse);
  return lines.length > (kept.isWhole ? 0 : limit) ? lines : undefined;
}

function selectFrom(start, reverse, select) {
  const {us, position} = start, [byTime, byPosition] = reverse ? ['<', '<'] : ['>', '>='];
  const condition = us > 0 && us < Infinity && `(.logged_us ${byTime} ${us} or (.logged_us == ${us} and .position ${byPosition} ${position}))`;
  return [condition, select].filter(Boolean).join(' and '); // the user's part may end in a comment
}

// Like Scan, in the order of time: reads up to `limit` events from a place on, or backwards from before it.
export class TimeScan {
  lines = [];
  #hasRead = false;

  constructor(query, start, {reverse = false, limit}) {
    Object.assign(this, {query, start, reverse, limit, isAtEnd: start.us === (reverse ? FIRST_PLACE : LAST_PLACE).us});
  }

  // Where the next page begins, for its address.
  get next() {
    const last = this.lines.length > 0 && placeOf(this.lines.at(-1));
    return placeText(!last ? this.start : this.reverse ? last : after(last));
  }

  async read(signal, progress) {
    if (this.#hasRead || this.isAtEnd || this.limit === 0) return;
    const {query, start, reverse, limit} = this, key = JSON.stringify([token, query, reverse]);
    let lines = keptLines(key, start, reverse, limit);
    if (!lines) {
      lines = await getLines('events', {...query, select: selectFrom(start, reverse, query.select), order: 'time',
        reverse: reverse || null, limit: LINES_AHEAD + 1, fields: FIELDS}, signal);
      kept = {key, start, lines, isWhole: lines.length <= LINES_AHEAD, endMs: Date.now() + KEEP_MS};
    }
    [this.lines, this.isAtEnd, this.#hasRead] = [lines.slice(0, limit), lines.length <= limit, true];
    progress(1);
  }
}
