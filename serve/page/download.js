// Saving to files. A link cannot carry the token, so the page fetches the answer and hands it to the browser when it is whole.
import {el, fill, size} from './elements.js';
import {request} from './requests.js';
import {locate} from './selection.js';

// The mark at the beginning tells Excel that the text is UTF-8.
const FORMATS = [
  {label: 'CSV', output: 'csv', name: 'events.csv', mark: '\ufeff'},
  {label: 'JSON lines', output: 'json', name: 'events.jsonl', mark: ''},
];
const FIELDS = ['position', 'time', 'stream_id', 'version', 'event_id', 'event_type']; // of CSV, before the chosen columns

export function save(name, blob) {
  const href = URL.createObjectURL(blob);
  el('a', {href, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

async function fetchAll(selection, form, signal, progress) {
  const extent = await locate(selection, signal);
  if (!extent) throw new Error('no events are selected');
  const response = await request('events', {...extent.query, ...form, order: extent.query['log-time'] && 'time'}, signal);
  let bytes = 0;
  const counter = new TransformStream({transform(chunk, controller) {
    progress(bytes += chunk.length);
    controller.enqueue(chunk);
  }});
  return new Response(response.body.pipeThrough(counter), {headers: {'Content-Type': response.headers.get('Content-Type')}}).blob()
    .catch(() => { throw new Error(`it broke off after ${size(bytes)}. esdb-read shows an error of the store, and saves any amount`); });
}

// It is shown in the frame of the page, and goes on while the user looks at other views.
async function download(selection, columns, {output, name, mark}) {
  const fields = output === 'csv' && columns.length > 0 ? [...FIELDS, ...columns.map(column => `data.${column}`)].join() : null;
  const stop = new AbortController(), text = el('span', `Fetching ${name}…`), button = el('button', 'Cancel'), line = el('p', text, button);
  button.onclick = () => {
    stop.abort();
    line.remove();
  };
  document.querySelector('#downloads').append(line);
  try {
    const whole = await fetchAll(selection, {output, fields}, stop.signal, bytes => fill(text, `Fetching ${name}: ${size(bytes)}`));
    save(name, new Blob([mark, whole], {type: whole.type}));
    line.remove();
  } catch (problem) {
    fill(text, el('span.bad', {role: 'alert'}, `${name} was not saved: ${problem.message}`));
    fill(button, 'Close');
  }
}

export const downloadButtons = (selection, columns) => el('span.download', el('span.quiet', 'Download selection'),
  FORMATS.map(format => el('button', {onclick: () => download(selection, columns, format), title: 'Save all selected events, oldest first'},
    format.label)));
