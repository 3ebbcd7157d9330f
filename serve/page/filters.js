// The forms above a list of events: its filters, its columns, and the jump to a position or time.
import {address, el, go, visible} from './elements.js';
import {faultOfNames} from './members.js';
import {TIME_EXAMPLE, isRelative, parseTime, shortText, utcText} from './times.js';

// name: [label, placeholder]. One without a placeholder has no field.
const FILTERS = {
  search: ['Search in the data', 'text, or .data.n > 9'], exclude: ['Exclude', 'text'],
  stream: ['Stream', 'order-*'], category: ['Category'],
  type: ['Type', 'Order*'], where: ['Metadata', 'key=value'], since: ['From', '-7d, or a time'], before: ['Before', TIME_EXAMPLE],
  'log-time': ['Log time', '.data.time'], value: ['Value'], 'no-warn': ['Accepted warnings'],
};
const SEARCH_MAX = 500; // characters; the request contains them up to three times

// Addresses have times in UTC, so that they select the same events for everyone. A time such as -7d stays as it is,
// so that a bookmark always shows the last week.
const isTime = name => name === 'since' || name === 'before';
const isText = name => name === 'search' || name === 'exclude';
const isAbsolute = text => !isRelative(text) && !isNaN(parseTime(text));
const shownValue = (name, value = '') => isTime(name) && isAbsolute(value) ? shortText(parseTime(value)) : value;
const timeForAddress = text => isAbsolute(text) ? utcText(parseTime(text)) : text.trim();

// A field that refuses text for which faultOf() returns a message.
function field(properties, faultOf) {
  const input = el('input', {type: 'search', spellcheck: false, autocomplete: 'off', ...properties});
  input.oninput = () => input.setCustomValidity(input.value.trim() && faultOf(input.value.trim()) || '');
  return input;
}

const isMember = name => name === 'columns' || name === 'by';
const valueOf = ({name, value}) => isTime(name) ? timeForAddress(value) : isText(name) || isMember(name) ? value.trim() : value;

// Each form takes along what was typed in the others. What was not edited is kept as it was: a local time is ambiguous when clocks go back.
const onSubmit = addressWith => ({onsubmit(event) {
  const edited = [...document.querySelectorAll('main input[type=search][name]')].filter(i => i.value !== i.defaultValue);
  event.preventDefault();
  if (edited.every(i => i.reportValidity())) go(addressWith(Object.fromEntries(edited.map(i => [i.name, valueOf(i)]))));
}});

// In a narrow window, only the search is shown until the user asks for the other fields.
export function filterForm(view, filters) {
  const names = Object.keys(FILTERS).filter(name => FILTERS[name][1] && (name !== 'stream' || view === 'events'));
  const inputs = names.map(name => field({name, defaultValue: shownValue(name, filters[name]), placeholder: FILTERS[name][1],
    ...isText(name) && {maxLength: SEARCH_MAX}}, text => isTime(name) && isNaN(parseTime(text)) && `A time such as ${TIME_EXAMPLE} or -7d`));
  const more = el('button.more', {type: 'button', ariaExpanded: 'false',
    onclick: () => { more.ariaExpanded = more.ariaExpanded !== 'true'; }}, 'More');
  const noArchive = el('input', {type: 'checkbox', name: 'no-archive', checked: Boolean(filters['no-archive']),
    onchange: () => noArchive.form.requestSubmit()});
  return el('form.filters.of-events', onSubmit(typed => address(view, {...filters, ...typed, 'no-archive': noArchive.checked || null})),
    inputs.map(i => el('label', FILTERS[i.name][0], i)), el('label.switch', noArchive, 'Leave out archives'), el('button', 'Filter'), more);
}

// The filters that are set; a click removes one.
export function activeFilters(view, filters) {
  const chips = Object.keys(FILTERS).filter(name => filters[name]).map(name => {
    const text = `${name === 'search' ? 'Search' : FILTERS[name][0]}: ${shownValue(name, filters[name])}`;
    return el('a.chip', {href: address(view, {...filters, [name]: ''}), title: `Remove ${visible(text)}`}, el('span', text), el('b', '×'));
  });
  const {name, 'no-archive': noArchive, columns, by} = filters;
  return chips.length > 0 && el('p.active', chips,
    chips.length > 1 && el('a', {href: address(view, {name, 'no-archive': noArchive, columns, by, 'log-time': ''})}, 'Remove all'));
}

const FIRST_PAGE = {at: null, from: null, to: null};
const onlyMembers = typed => Object.keys(typed).every(isMember);

// The members of the data that are shown as columns, and the one by which events are counted. They keep the page, unless a filter changes too.
export function membersForm(view, parameters) {
  const columns = field({name: 'columns', defaultValue: parameters.columns ?? '', placeholder: 'status, user.name'}, faultOfNames);
  const by = field({name: 'by', defaultValue: parameters.by ?? '', placeholder: 'status'}, text => faultOfNames(text, 1));
  return el('form.members', onSubmit(typed => address(view, {...parameters, ...onlyMembers(typed) ? {} : FIRST_PAGE, ...typed})),
    el('label', 'Columns', columns), el('label', 'Count by', by), el('button', 'Show'));
}

export const isPosition = text => /^\d+$/.test(text);

export function jumpForm(view, filters) {
  const plain = text => text.trim().replace(/,(?=\d{3}\b)/g, '');
  const input = field({id: 'jump', required: true, placeholder: 'Position or time', ariaLabel: 'Go to a position or time'},
    text => !isPosition(plain(text)) && isNaN(parseTime(text)) && `A position, or a time such as ${TIME_EXAMPLE}`);
  const at = () => isNaN(parseTime(input.value)) ? plain(input.value) : utcText(parseTime(input.value));
  return el('form.jump', onSubmit(typed => address(view, {...filters, ...typed, at: at()})), input, el('button', 'Go'));
}
