// The newest events of the store or of one stream, as they come; with `to`, a page of older ones.
import {address, count, el, eventLink, fill, heading, link, state, streamLink, table, time, tokenNote, typeBadge} from './elements.js';
import {parseEvent} from './json_text.js';
import {batches, getLines, readableStreams, run} from './requests.js';

const ROWS = 100;
const DRAW_MS = 200; // between updates of the table, however fast events come
const HEARTBEAT_S = 10;
const COLUMNS = ['Position.number', 'Time.when.extra', 'Stream.name', 'Version.number.narrow.extra', 'Type.name', 'Data.extra'];
const FILTERS = {stream: ['Stream', 'order-*'], type: ['Type', 'Order*'], where: ['Metadata', 'key=value']};

function eventRow(line) {
  const e = parseEvent(line);
  return el('tr', el('td.number', eventLink(e, e.position)), el('td.quiet', time(e.epoch_us)), el('td', streamLink(e.stream_id)),
    el('td.number.quiet', e.version), el('td', typeBadge(e.event_type)),
    el('td.code.quiet', e.data_base64 ? el('i', 'binary data') : e.data?.slice(0, 200)));
}

function filterForm(view, parameters, names) {
  const inputs = names.map(name => el('input', {name, type: 'search', value: parameters[name] ?? '', placeholder: FILTERS[name][1],
    spellcheck: false, autocomplete: 'off'}));
  const onsubmit = event => {
    event.preventDefault();
    location.hash = address(view, {name: parameters.name, ...Object.fromEntries(inputs.map(i => [i.name, i.value]))});
  };
  return el('form.filters', {onsubmit}, inputs.map(i => el('label', FILTERS[i.name][0], i)), el('button', 'Filter'));
}

// Calls show() with the newest lines, first to last, once the answer has caught up and whenever more have come. Every connection
// begins with the last events, so there is no backlog after a pause, and a restored store is simply shown as it is now.
async function follow(query, signal, show) {
  const silence = new AbortController();
  let lines = [], caughtUp = false, drawing, watchdog;
  const draw = () => {
    drawing = null;
    show(lines);
  };
  try {
    for await (const batch of batches('events', {...query, follow: true, lines: ROWS, heartbeat: HEARTBEAT_S},
      AbortSignal.any([signal, silence.signal]))) {
      const events = batch.filter(line => !line.startsWith('{"heartbeat"')), first = !caughtUp;
      clearTimeout(watchdog);
      watchdog = setTimeout(() => silence.abort(), 3000 * HEARTBEAT_S);
      lines = lines.concat(events).slice(-ROWS);
      caughtUp ||= events.length < batch.length || lines.length === ROWS;
      if (caughtUp && (first || events.length > 0)) drawing ??= setTimeout(draw, first ? 0 : DRAW_MS);
    }
    draw();
  } finally {
    clearTimeout(drawing);
    clearTimeout(watchdog);
  }
}

// Returns the status and the button that pauses.
function liveControls(query, lifetime, show, failed) {
  const status = el('span', {role: 'status'}), button = el('button', {id: 'pause', onclick: toggle});
  let running = false, attempt;
  function connect(signal, recovered) {
    let live = false;
    return follow(query, signal, lines => {
      if (!live) {
        recovered();
        fill(status, state('good', 'Live'));
      }
      live = true;
      show(lines);
    });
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

function whenEmpty(parameters) {
  if (['stream', 'type', 'where', 'to'].some(name => parameters[name])) return ['No events match.'];
  if (parameters.name) return ['This stream has no events.'];
  return ['No events yet. Append one, and it appears here:', el('code', 'esdb-append -S STORE --type Greeted --no-data hello')];
}

// The stream is named in a parameter: browsers would resolve the names "." and ".." in a path.
function list(view, parameters, streams, lifetime, top, changed = () => {}) {
  const query = {...streams, type: parameters.type, where: parameters.where};
  let loaded = false;
  const rows = table(COLUMNS, line => {
    const row = eventRow(line);
    row.classList.toggle('fresh', loaded);
    return row;
  });
  const newest = parameters.to && link(view, {...parameters, to: ''}, '← Newest events');
  const older = el('a', {hidden: true}, 'Older events →');
  const failed = () => loaded || rows.show([], 'The events could not be read.');
  function show(newestFirst) {
    const oldest = newestFirst.length === ROWS ? BigInt(parseEvent(newestFirst.at(-1)).position) : 0n;
    rows.show(newestFirst, ...whenEmpty(parameters));
    Object.assign(older, {hidden: oldest === 0n, href: address(view, {...parameters, to: oldest - 1n})});
    loaded = true;
    changed(newestFirst);
  }
  if (parameters.to) {
    top.append(el('span.quiet', `up to position ${parameters.to}`));
    run(lifetime, async signal => show(await getLines('events', {...query, to: parameters.to, reverse: true, limit: ROWS}, signal)), {failed});
  } else {
    top.append(...liveControls(query, lifetime, lines => show(lines.toReversed()), failed));
  }
  const filters = Object.keys(FILTERS).filter(name => name !== 'stream' || view === 'events');
  return [top, filterForm(view, parameters, filters), rows, el('p.buttons', newest, older)];
}

export const eventsView = (parameters, lifetime) =>
  list('events', parameters, {stream: parameters.stream || readableStreams()}, lifetime,
    heading('Events', !parameters.stream && tokenNote(readableStreams())));

export function streamView(parameters, lifetime) {
  const streams = {stream: parameters.name, literal: true}, summary = el('span.quiet');
  let stale = true;
  run(lifetime, async signal => {
    if (!stale) return;
    const [line] = await getLines('streams', streams, signal), s = line && JSON.parse(line);
    fill(summary, s && `${count(s.count, 'event')}, version ${s.last_version}`);
    stale = false;
  }, {again: true});
  return list('stream', parameters, streams, lifetime, heading(parameters.name ?? '', summary), () => { stale = true; });
}
