// Members of the data that the user names, as in "status, user.name": as columns, and to count by.
import {members, stringOf} from './json_text.js';
import {getLines} from './requests.js';

const COLUMNS_MAX = 12;
const VALUES_MAX = 100000; // different ones, when counting

// Returns the different names of a list. The beginning that a path has in jq is optional.
export const namesIn = (list = '') => [...new Set(list.split(',').map(name => name.trim().replace(/^\.?data\.|^\./, '')).filter(Boolean))];

// Returns what is wrong with a list of names, or false.
export function faultOfNames(list, most = COLUMNS_MAX) {
  const names = namesIn(list), wrong = names.find(name => /["\\[\]\0-\x1f]/.test(name) || name.split('.').includes(''));
  if (wrong) return `"${wrong}" is not a member such as status or user.name`;
  return names.length > most && (most === 1 ? 'Name one member to count by' : `Name at most ${most} members`);
}

export const pathOf = name => '.data' + name.split('.').map(step => /^[A-Za-z_]\w*$/.test(step) ? `.${step}` : `."${step}"`).join('');

// Returns the JSON text of a member, or undefined.
export const memberOf = (data, name) => name.split('.').reduce((text, step) => members(text).get(step), data);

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
