// Building blocks of the views. Strings only ever become text nodes or attributes, never markup.
import {localText, msOf} from './times.js';

// Shows as escapes the characters that are invisible or reorder the text around them.
export const visible = text => text.replace(/[\0-\x08\v-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g,
  c => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'));

// el('a.quiet', {href}, 'text', node, …). The properties are optional; children that are null, undefined or false are left out.
export function el(name, ...children) {
  const [tag, ...classes] = name.split('.');
  const element = document.createElement(tag);
  element.classList.add(...classes);
  if (children[0]?.constructor === Object) Object.assign(element, children.shift());
  fill(element, ...children);
  return element;
}

export function fill(element, ...children) {
  element.replaceChildren(...children.flat().filter(c => c !== false && c != null)
    .map(c => c instanceof Node ? c : visible(String(c))));
}

// Parameters that are undefined or empty are left out; an array repeats its parameter.
export const queryOf = parameters => new URLSearchParams(Object.entries(parameters)
  .flatMap(([name, value]) => [value].flat().filter(v => v != null && v !== '').map(v => [name, v]))).toString();

// A log has its own time in every list, so the address of a list keeps the last Log time, unless its parameters say otherwise.
let keptLogTime = '';
export const isList = view => view === 'events' || view === 'stream';
export function keepLogTime(paths) { keptLogTime = paths; }

export function address(view, parameters = {}) {
  const kept = isList(view) && !('log-time' in parameters) && {'log-time': keptLogTime};
  return `#/${view}?${queryOf({...parameters, ...kept})}`.replace(/\?$/, '');
}

// The event that is sent to the window when the user asks for the current view again. Whatever was kept of earlier answers must go.
export const RELOAD = 'reload';

// Goes to an address, or reloads the view if it is there already. The order of the parameters does not matter.
export function go(target) {
  const sorted = hash => (hash || '#/events').split(/[?&]/).sort().join();
  if (sorted(target) === sorted(location.hash)) dispatchEvent(new Event(RELOAD));
  else location.hash = target;
}

export const link = (view, parameters, ...children) => el('a', {href: address(view, parameters)}, ...children);
export const streamLink = name => el('a', {href: address('stream', {name}), title: visible(name)}, name);

// `filters` select the events among which the event has a previous and a next one.
export const eventAddress = (e, filters = {}) => address('event', {stream: e.stream_id, position: e.position, in: queryOf(filters)});
export const eventLink = (e, ...children) => el('a', {href: eventAddress(e)}, ...children);

export function heading(title, ...rest) {
  document.title = `${visible(title)} – esdb`;
  return el('div.heading', el('h1', title), ...rest);
}

// Says so if a list leaves out streams; `patterns` as from readableStreams().
export const tokenNote = patterns => patterns.length > 0 && el('span.quiet.note', `The token shows only ${patterns.join(', ')}`);

export const state = (mood, text) => el(`span.state.${mood}`, text);

export const typeBadge = type => el('span.type', {title: visible(type)}, type);

// A list of [name, value], without those that have no value.
export const facts = pairs => el('dl.card', pairs.filter(([, value]) => value != null && value !== false)
  .flatMap(([name, value]) => [el('dt', name), el('dd', value)]));

// Makes the rows of `parent` those of the keys. Rows that stay are not touched, so they keep focus and selection.
export function updateRows(parent, keys, makeRow) {
  const focused = parent.contains(document.activeElement) && document.activeElement;
  const wanted = new Set(keys);
  for (const row of [...parent.children]) if (!wanted.has(row.key)) row.remove();
  keys.forEach((key, i) => {
    if (parent.children[i]?.key !== key) parent.insertBefore(Object.assign(makeRow(key), {key}), parent.children[i] ?? null);
  });
  while (parent.children.length > keys.length) parent.lastChild.remove();
  if (focused && !focused.isConnected)
    ([...parent.querySelectorAll('a')].find(a => a.href === focused.href) ?? parent.querySelector('a'))?.focus({preventScroll: true});
}

// A click on a row follows its first link, unless it was on another one or selected text.
function openRow({target}) {
  if (!target.closest('a') && getSelection().isCollapsed) target.closest('tr')?.querySelector('a')?.click();
}

// A table with the columns 'Title', 'Title.class' or [title, class]. Its show() takes a line of text for each row, and what to say
// if there is none. Columns of the class `extra` are left out in a narrow window.
export function table(columns, makeRow) {
  const titles = columns.map(c => Array.isArray(c) ? c : c.split('.'))
    .map(([title, ...classes]) => el(['th', ...classes].join('.'), title));
  const body = el('tbody', {onclick: openRow}), grid = el('table', {hidden: true}, el('thead', el('tr', titles)), body);
  const empty = el('p.empty', 'Loading…');
  function makeMarkedRow(line) {
    const row = makeRow(line);
    titles.forEach((th, i) => row.cells[i].classList.toggle('extra', th.matches('.extra')));
    return row;
  }
  return Object.assign(el('div.card', grid, empty), {
    show(lines, ...whenEmpty) {
      updateRows(body, lines, makeMarkedRow);
      grid.hidden = lines.length === 0;
      empty.hidden = !grid.hidden;
      fill(empty, ...whenEmpty);
    },
  });
}

// ---- numbers and times ----

export const number = n => String(n).replace(/\B(?=(\d{3})+$)/g, ',');
export const count = (n, noun) => `${number(n)} ${noun}${Number(n) === 1 ? '' : 's'}`;

export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return power ? `${(bytes / 1024 ** power).toFixed(1)} ${'KMGT'[power - 1]}iB` : `${bytes} bytes`;
}

export function duration(seconds) {
  const [length, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([s]) => seconds >= 2 * s) ?? [1, 's'];
  return `${Math.floor(seconds / length)} ${unit}`;
}

// Local time to the millisecond; the tooltip has UTC to the microsecond.
export function time(epochUs) {
  const date = new Date(msOf(epochUs));
  if (isNaN(date)) return el('span', `${epochUs} µs`);
  const utc = date.toISOString().replace('Z', String(BigInt(epochUs) % 1000n).padStart(3, '0') + 'Z');
  return el('time', {title: utc, dateTime: date.toISOString()}, localText(date.getTime()));
}
