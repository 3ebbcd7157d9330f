// The newest events of a selection, as they come and as they go.
import {el, fill, state} from './elements.js';
import {parseEvent} from './json_text.js';
import {batches, getLines, run} from './requests.js';

const DRAW_MS = 200; // between updates of the table, however fast events come
const HEARTBEAT_S = 2;
const SILENCE_MS = 30000;  // after which a connection counts as lost
const IDS_MAX = 25;        // in one request
const REST_FACTOR = 10;    // after a check for lost events, which may have read archives, the next waits so many times as long
const INCOMPLETE = 9;      // an exit status

const isHeartbeat = line => line.startsWith('{"heartbeat"');

// Returns whether one of these lines is of an event that was erased or deleted since. The server finds ids in its index.
async function hasLostEvent(lines, scope, signal) {
  for (let i = 0; i < lines.length; i += IDS_MAX) {
    const events = lines.slice(i, i + IDS_MAX).map(parseEvent), positions = events.map(e => Number(e.position));
    const query = {...scope, stream: [...new Set(events.map(e => e.stream_id))], literal: true, id: events.map(e => e.event_id),
      from: Math.min(...positions), to: Math.max(...positions), fields: 'position'};
    try {
      const found = new Set((await getLines('events', query, signal)).map(line => parseEvent(line).position));
      if (events.some(e => !found.has(e.position))) return true;
    } catch (problem) {
      if (problem.status === 404 || problem.status === 410) return true;
      if (problem.status !== 409 && problem.status !== 414) throw problem; // archives are away, or the ids are too long to ask
    }
  }
  return false;
}

// A follower is not told of deletions. But each takes a position in the store, so there was none as long as the events that have
// come account for all new positions.
class Losses {
  #end; // of the store, as far as the lines have shown
  #mayHaveAny = false;
  #nextMs = 0;

  take(line) {
    if (this.#end === undefined && !isHeartbeat(line)) return; // the last events from before the connection
    const position = Number(line.match(/"position":(\d+)/)[1]);
    this.#mayHaveAny ||= position > this.#end;
    this.#end = isHeartbeat(line) ? position : position + 1;
  }

  // Calls check() if that is due, and returns its result.
  async checkWith(check) {
    const began = Date.now();
    if (!this.#mayHaveAny || began < this.#nextMs) return false;
    this.#mayHaveAny = false;
    const hasAny = await check();
    this.#nextMs = Date.now() + Math.max(1000 * HEARTBEAT_S, REST_FACTOR * (Date.now() - began));
    return hasAny;
  }
}

// Calls show() with the newest lines, first to last, once the answer has caught up and whenever more have come. Every connection
// begins with the last events, so there is no backlog after a pause, and a restored store is simply shown as it is now.
// Returns true if it has ended the connection because an event is gone.
async function follow({scope, tests}, signal, {count, show, shown}) {
  const silence = new AbortController(), losses = new Losses();
  let lines = [], caughtUp = false, drawing, watchdog;
  const draw = () => {
    drawing = null;
    show(lines);
  };
  try {
    for await (const batch of batches('events', {...scope, ...tests, follow: true, lines: count, heartbeat: HEARTBEAT_S},
      AbortSignal.any([signal, silence.signal]))) {
      const events = batch.filter(line => !isHeartbeat(line)), first = !caughtUp;
      clearTimeout(watchdog);
      lines = lines.concat(events).slice(-count);
      caughtUp ||= events.length < batch.length || lines.length === count;
      if (caughtUp && (first || events.length > 0)) drawing ??= setTimeout(draw, first ? 0 : DRAW_MS);
      batch.forEach(line => losses.take(line));
      if (await losses.checkWith(() => hasLostEvent([...new Set([...lines, ...shown()])], scope, signal))) return true;
      watchdog = setTimeout(() => silence.abort(), SILENCE_MS);
    }
    draw();
    return false;
  } finally {
    clearTimeout(drawing);
    clearTimeout(watchdog);
  }
}

// Follows the newest `count` events of a selection, and returns the status and the button that pauses. The second argument of show()
// says whether a connection has just begun. shown() returns the lines of the list, which may include archived events.
export function liveControls(selection, lifetime, {count, show, shown, failed}) {
  const status = el('span', {role: 'status'}), button = el('button', {id: 'pause', onclick: toggle});
  let running = false, attempt;
  function connectOnce(signal, recovered) {
    let live = false;
    return follow(selection, signal, {count, shown, show(lines) {
      if (!live) {
        recovered();
        fill(status, state('good', 'Live'));
      }
      show(lines, !live);
      live = true;
    }}).catch(problem => {
      const isOvertaken = problem.status === 410 && problem.exit_status === INCOMPLETE; // by a scavenge; run() connects again
      if (!isOvertaken) throw problem;
    });
  }
  async function connect(signal, recovered) {
    while (await connectOnce(signal, recovered));
  }
  function toggle() {
    attempt?.abort();
    attempt = new AbortController();
    running = !running;
    fill(button, running ? 'Pause' : 'Resume');
    fill(status, state('quiet', running ? 'Connecting' : 'Paused'));
    if (running) run(AbortSignal.any([lifetime, attempt.signal]), connect, {again: true, failed(problem, retries) {
      fill(status, retries ? state('warn', 'Reconnecting') : state('bad', 'Stopped'));
      if (retries) return;
      running = false;
      fill(button, 'Resume');
      failed();
    }});
  }
  toggle();
  return [status, button];
}
