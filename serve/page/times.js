// Times as milliseconds since 1970: as users read and type them, in the browser's time zone, and cut into periods for a chart.

export const TIME_EXAMPLE = '2025-11-23 15:04';
export const TIME_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;
const TIME = /^(\d{4}-\d\d)(?:-(\d\d)(?:[T ](\d\d?):(\d\d)(?::(\d\d)(?:\.(\d+))?)?\s*(Z|UTC|[+-]\d\d:\d\d)?)?)?$/;
const [SECOND, MINUTE, HOUR, DAY] = [1000, 60000, 3600000, 86400000];
const AGO = /^-(\d+)([smhdw])$/;
const UNITS = {s: SECOND, m: MINUTE, h: HOUR, d: DAY, w: 7 * DAY};

export const isRelative = text => AGO.test(text.trim());

const offsetAt = ms => -new Date(ms).getTimezoneOffset() * MINUTE;

export const msOf = epochUs => Number(BigInt(epochUs) / 1000n);
export const epochUsOf = text => BigInt(Date.parse(text.replace(/\.\d+/, ''))) * 1000n + BigInt(text.match(/\.(\d{6})/)[1]); // of the field time
export const localText = ms => new Date(ms + offsetAt(ms)).toISOString().replace('T', ' ').slice(0, -1);
export const shortText = ms => localText(ms).replace(/(( 00:00)?:00)?\.000$/, '');
export const utcText = ms => new Date(Math.max(ms, 0)).toISOString(); // no event is older

// Whole days are named from the first to the last, as people do.
export function rangeText(since, before) {
  const [first, end] = [since, before].map(shortText), last = localText(before - 1).slice(0, 10);
  if (first.includes(' ') || end.includes(' ')) return `${first} – ${end}`;
  return first === last ? first : `${first} – ${last}`;
}

// Returns the server's parameters for the times from `since` to just before `before`. Either may be undefined.
export const timeRange = (since, before) => ({since: since === undefined ? null : utcText(since),
  until: before === undefined ? null : utcText(before - 1).replace('Z', '999Z')});

// Returns NaN for what is not a time. Parts that are left out are the beginning of the month, day or minute.
export function parseTime(text) {
  const [, amount, unit] = text.trim().match(AGO) ?? [];
  if (unit) return Math.max(Date.now() - amount * UNITS[unit], 0);
  const [, month, day = '01', hour = '0', minute = '00', second = '00', fraction = '', zone = ''] = text.trim().match(TIME) ?? [];
  if (new Date(`${month}-${day}T00:00Z`).getUTCDate() !== Number(day)) return NaN;
  return Date.parse(`${month}-${day}T${hour.padStart(2, '0')}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}${zone.replace('UTC', 'Z')}`);
}

// ---- periods ----
//
// A period has a name, a typical length, the number of characters of localText() that tell its beginnings apart, and
// begin(ms, n): the beginning of the nth period after the one that contains ms.

const nameOf = (n, unit) => n === 1 ? unit : `${n} ${unit}s`;

const byClock = (unit, unitMs, characters, counts) => counts.map(count => {
  const length = count * unitMs;
  return {name: nameOf(count, unit), length, characters,
    begin: (ms, n) => (Math.floor((ms + offsetAt(ms)) / length) + n) * length - offsetAt(ms)};
});

// `start` returns the year, month and day. Days differ in length where clocks are changed.
const byCalendar = (name, days, characters, start) =>
  ({name, length: days * DAY, characters, begin: (ms, n) => new Date(...start(new Date(ms), n)).getTime()});

const PERIODS = [
  ...byClock('millisecond', 1, 23, [1, 2, 5, 10, 20, 50, 100, 200, 500]),
  ...byClock('second', SECOND, 19, [1, 2, 5, 10, 15, 30]),
  ...byClock('minute', MINUTE, 16, [1, 2, 5, 10, 15, 30]),
  ...byClock('hour', HOUR, 16, [1, 2, 3, 6]),
  byCalendar('day', 1, 10, (d, n) => [d.getFullYear(), d.getMonth(), d.getDate() + n]),
  byCalendar('week', 7, 10, (d, n) => [d.getFullYear(), d.getMonth(), d.getDate() - (d.getDay() + 6) % 7 + 7 * n]),
  byCalendar('month', 30, 7, (d, n) => [d.getFullYear(), d.getMonth() + n, 1]),
  byCalendar('quarter', 91, 7, (d, n) => [d.getFullYear(), d.getMonth() - d.getMonth() % 3 + 3 * n, 1]),
  ...[1, 10, 100].map(years => byCalendar(nameOf(years, 'year'), 365 * years, 4,
    (d, n) => [d.getFullYear() - d.getFullYear() % years + years * n, 0, 1])),
];

// Returns the shortest period of which about `count` cover the span.
export const periodFor = (spanMs, count) => PERIODS.find(period => spanMs < count * period.length) ?? PERIODS.at(-1);
