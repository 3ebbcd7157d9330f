// Members of the data that the user names, as in "status, user.name": as columns, and to count by.
import {members, stringOf} from './json_text.js';
import {getLines} from './requests.js';

const COLUMNS_MAX = 12;
const VALUES_MAX = 100000; // different ones, when counting

// A name is made of keys with dots between them. A key that has a dot itself is in quotes, as in jq.
const KEY = /"[^"\\\0-\x1f]+"|[^."\\[\]\0-\x1f]+/g;
const NAME = `(?:${KEY.source})(?:\\.(?:${KEY.source}))*`;
const keysOf = name => name.match(KEY).map(key => key.replaceAll('"', ''));

// Returns the different names of a list. The beginning that a path has in jq is optional.
export const namesIn = (list = '') => [...new Set(list.split(',').map(name => name.trim().replace(/^\.?data\.|^\./, '')).filter(Boolean))];

// Returns what is wrong with a list of names, or false.
export function faultOfNames(list, most = COLUMNS_MAX) {
  const names = namesIn(list), wrong = names.find(name => !new RegExp(`^${NAME}$`).test(name));
  if (wrong) return `"${wrong}" is not a member such as status, user.name or "log.level"`;
  return names.length > most && (most === 1 ? 'Name one member to count by' : `Name at most ${most} members`);
}

const pathOf = name => '.data' + keysOf(name).map(step => /^[A-Za-z_]\w*$/.test(step) ? `.${step}` : `."${step}"`).join('');

// Returns the JSON text of a member, or undefined.
export const memberOf = (data, name) => keysOf(name).reduce((text, step) => members(text).get(step), data);

// Returns the name with quotes around some of its keys, if the data has the member only under that name.
export function quotedNameIn(data, name) {
  const keys = name.split('.');
  if (keys.length === 1 || name.includes('"') || memberOf(data, name) !== undefined) return undefined;
  return keys.flatMap((_, i) => keys.slice(i + 1).map((_, n) => keys.toSpliced(i, n + 2, `"${keys.slice(i, i + n + 2).join('.')}"`).join('.')))
    .find(quoted => memberOf(data, quoted) !== undefined);
}

// Returns the `select` or `match` for a filter NAME=JSON. Where the data is not an object, the member counts as null, as it does
// when counting by it. A long integer needs `match`, because jq would round it.
export function valueTest(filter) {
  const [, name, json] = filter.match(new RegExp(`^(${NAME})=(.+)$`, 's')) ?? [];
  if (!name) throw new Error(`"${filter}" is not a value such as status=200`);
  JSON.parse(json); // it throws unless the text is a value, and so cannot be code
  if (/^-?\d{16,}$/.test(json)) return {match: ['data', ...keysOf(name)].reduceRight((inner, key) => `{"${key}":${inner}}`, json)};
  return {select: `[(${pathOf(name)})?][0] == ${json}`};
}

export const valueText = json => stringOf(json) ?? json;

// Counts the events of a selection by the values of one member.
export class ValueCounts {
  counts = new Map(); // by JSON text; null: there are too many
  #from = 0;

  constructor(name) {
    this.path = pathOf(name);
  }

  // Counts the events that have not been counted yet. The first argument is from locate().
  async extend({query, last}, signal) {
    if (!this.counts || this.#from > last.position) return;
    const lines = await getLines('events', {...query, from: this.#from, to: last.position, 'count-by': this.path}, signal,
      {limit: VALUES_MAX + 1, lineMax: Infinity});
    for (const line of lines) {
      const [value, count] = members(line).values();
      this.counts.set(value, (this.counts.get(value) ?? 0) + Number(count));
    }
    this.#from = last.position + 1;
    if (this.counts.size > VALUES_MAX) this.counts = null;
  }
}
