// JSON as text. JSON.parse() would round large numbers, reorder members and drop repeated ones, so what users wrote is never
// parsed into values. All functions accept a text that was cut short.
import {el} from './elements.js';

// Returns the offset after the token that begins at `at`.
function tokenEnd(text, at) {
  if (text[at] === '"') {
    for (at++; at < text.length && text[at] !== '"'; at++) if (text[at] === '\\') at++;
    return at + 1;
  }
  const word = /[\w.+-]+/y;
  word.lastIndex = at;
  return word.test(text) ? word.lastIndex : at + 1;
}

function* tokens(text) {
  for (let at = 0, end; at < text.length; at = end) {
    end = tokenEnd(text, at);
    if (text[at] > ' ') yield [text.slice(at, end), at];
  }
}

// Returns the members of an object as a map from name to JSON text.
export function members(text = '') {
  const found = new Map();
  let depth = 0, previous, name, start;
  for (const [token, at] of tokens(text)) {
    if (depth === 1 && token === ':') [name, start] = [JSON.parse(previous), at + 1];
    if (depth === 1 && (token === ',' || token === '}') && name !== undefined) {
      found.set(name, text.slice(start, at).trim());
      name = undefined;
    }
    if (token === '{' || token === '[') depth++;
    if (token === '}' || token === ']') depth--;
    previous = token;
  }
  if (name !== undefined) found.set(name, text.slice(start));
  return found;
}

// Returns the value of a JSON text if that is a whole string.
export const stringOf = text => text?.[0] === '"' && tokenEnd(text, 0) === text.length ? JSON.parse(text) : undefined;

// Names are strings, numbers are their digits, data and metadata are JSON text.
export function parseEvent(line) {
  const e = Object.fromEntries(members(line));
  for (const name of ['stream_id', 'event_id', 'event_type']) e[name] = stringOf(e[name]);
  return e;
}

// Returns nodes that show the text indented, with the values in front.
export function pretty(text) {
  const all = [...tokens(text)].map(([token]) => token), nodes = [];
  const opens = token => token === '{' || token === '[', closes = token => token === '}' || token === ']';
  let depth = 0;
  const newline = () => '\n' + '  '.repeat(Math.min(depth, 32));
  all.forEach((token, i) => {
    if (opens(token)) depth++;
    if (closes(token)) depth--;
    if (opens(token) || token === ',') nodes.push(closes(all[i + 1]) ? token : token + newline());
    else if (closes(token)) nodes.push(opens(all[i - 1]) ? token : newline() + token);
    else if (token === ':') nodes.push(': ');
    else nodes.push(all[i + 1] === ':' ? token : el('span.json-value', token));
  });
  return nodes;
}
