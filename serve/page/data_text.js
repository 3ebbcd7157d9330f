// The data of an event as the text that the page shows, and the way back from that text to a search which finds it.
const LINE_BREAK = '↵'; // in a row of a list
const NOT_UTF8 = '\ufffd';
// eslint-disable-next-line no-control-regex -- these mark binary data, since even a log with colours does not have them
const CONTROLS = /[\0-\x06\x0e-\x1a]/;

const JSON_ESCAPES = /\\(u[\da-fA-F]{4}|["\\/bfnrt])/g;
const INVISIBLE_ESCAPES = /\\u[\da-f]{4}/g; // as visible() writes them
const decode = (text, escapes) => text.replace(escapes, escape => JSON.parse(`"${escape}"`));

// Each character of the argument is a byte, as in headers and in the result of atob().
export const decodeUtf8 = bytes => new TextDecoder().decode(Uint8Array.from(bytes, c => c.charCodeAt(0)));

function textOfBytes(json) {
  const base64 = json.replaceAll('"', '');
  return decodeUtf8(atob(base64.slice(0, base64.length - base64.length % 4)));
}

// Returns the kind of an event's data ('json', 'text', 'bytes' that read as text, or 'binary') and its text, which is made of at most
// `most` characters of the event. The event is from parseEvent(), and may have been cut short.
export function dataText({data = '', data_base64}, most = Infinity) {
  if (data_base64) {
    const text = textOfBytes(data_base64.slice(0, most));
    return {kind: CONTROLS.test(text) ? 'binary' : 'bytes', text};
  }
  if (data[0] !== '"') return {kind: 'json', text: data.slice(0, most)};
  return {kind: 'text', text: decode(data.slice(1, most).replace(/"$/, ''), JSON_ESCAPES)};
}

export const onOneLine = text => text.replaceAll('\n', LINE_BREAK);

// Returns a text as it was typed, and what it stands for if it was copied from the page.
function spellingsOf(search) {
  const copied = [decode(search, INVISIBLE_ESCAPES).replaceAll(LINE_BREAK, '\n'), decode(search, JSON_ESCAPES)];
  return [...new Set([search, ...copied])].filter(text => text.isWellFormed());
}

// Returns the parameters that find one text and leave out another. Either may be absent.
// Only a regular expression, which is slower, can stand for a NUL or a byte that is not UTF-8.
export function grepFor(sought, unwanted) {
  const [grep, exclude] = [sought, unwanted].map(text => text ? spellingsOf(text) : undefined);
  if (!grep && !exclude) return {};
  if (![...grep ?? [], ...exclude ?? []].some(text => text.includes(NOT_UTF8) || text.includes('\0'))) return {grep, exclude, 'ignore-case': true};
  const patternOf = text => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/\ufffd+/g, `${NOT_UTF8}+`).replaceAll('\0', '\\x00');
  return {grep: grep?.map(patternOf), exclude: exclude?.map(patternOf), 'ignore-case': true, 'extended-regexp': true};
}
