// What a selection contains: how many events and when, its types and categories, and the values of one member.
// Each part narrows the selection.
import {chart} from './chart.js';
import {RELOAD, address, count, el, fill, number, time, updateRows, visible} from './elements.js';
import {ValueCounts, namesIn, valueText} from './members.js';
import {escapePattern, token} from './requests.js';
import {locate, withLoggedTimes} from './selection.js';
import {Tally} from './tally.js';
import {task} from './task.js';
import {utcText} from './times.js';

const [NAMES_FIRST, NAMES_MAX] = [8, 500];
const UPDATE_MS = 1000;
const FRESH_MS = 5000; // after this, the page says how old its counts are
const KEEP_MS = 300000;

// Counts that took a while are kept, for the way back from an event or a narrower selection. Not for long: they miss deletions.
const kept = new Map();
addEventListener(RELOAD, () => kept.clear());

function keep(key, tally) {
  if (kept.get(key) === tally) return;
  kept.set(key, tally);
  setTimeout(() => kept.get(key) === tally && kept.delete(key), KEEP_MS);
}

// Names with their counts, the most frequent first. Its show() takes a map, or null if there are too many.
function names(title, addressOf, {kind = title.toLowerCase(), labelOf = name => name} = {}) {
  const list = el('span.list'), note = el('span.quiet'), more = el('button', {hidden: true, ariaExpanded: 'false', onclick: toggle});
  const chip = name => el('a.chip', {href: addressOf(name), title: visible(name)}, el('span', labelOf(name) || '(empty)'), ' ', el('b'));
  let counts, isOpen = false;
  function toggle() {
    more.ariaExpanded = isOpen = !isOpen;
    show(counts);
  }
  function show(shown) {
    const all = [...(counts = shown) ?? []].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1));
    updateRows(list, all.slice(0, isOpen ? NAMES_MAX : NAMES_FIRST).map(([name]) => name), chip);
    [...list.children].forEach((a, i) => fill(a.lastChild, number(all[i][1])));
    more.hidden = all.length <= NAMES_FIRST;
    fill(more, isOpen ? 'Fewer' : `${number(all.length - NAMES_FIRST)} more`);
    fill(note, !counts ? 'too many to list' : isOpen && all.length > NAMES_MAX && `${number(all.length - NAMES_MAX)} rarer ones are left out`);
  }
  return Object.assign(el(`div.names.${kind}`, el('h2', title), el('div', list, more, note)), {show});
}

// Nothing is counted until the result's update() is called; it is called again when there are new events. Its argument is
// the lines of all selected events, if the caller has them.
export function overview(view, filters, selection, lifetime) {
  const narrowed = more => address(view, {...filters, ...more}), key = `${token} ${JSON.stringify(selection)}`;
  const total = el('b.total'), began = el('span'), top = el('div.summary', total);
  const age = el('p.age.quiet', 'Events deleted since ', began, ' are still counted. ', el('button', {onclick: countAgain}, 'Count again'));
  const bars = chart((since, before) => { location.hash = narrowed({since: utcText(since), before: utcText(before)}); });
  const types = names('Types', name => narrowed({type: escapePattern(name)}));
  const categories = view === 'events' && names('Categories', name => narrowed({category: name || '-'}));
  const [member] = namesIn(filters.by);
  const values = member && names(member, json => narrowed({value: `${member}=${json}`}),
    {kind: 'values', labelOf: json => json === 'null' ? '(none)' : valueText(json)});
  const card = el('section.overview.card', {ariaLabel: 'Overview'}, top, bars, types, categories, values, age);
  let tally = kept.get(key), valueCounts, known, updates = 0, counted = 0, mustRestart = false;

  function show() {
    const sum = tally.counts.reduce((a, b) => a + b, 0);
    card.hidden = sum === 0 && tally.pending.size === 0;
    fill(total, count(sum, 'event'), tally.pending.size > 0 && ' so far');
    fill(began, time(tally.beganMs * 1000));
    bars.show(tally);
    types.show(tally.types);
    if (categories) categories.show(tally.categories);
  }

  async function load(signal, progress) {
    const update = updates;
    if (tally) age.hidden = Date.now() - tally.beganMs < FRESH_MS;
    if (counted === update) return;
    let extent = known?.length === 0 ? undefined : await locate(selection, signal);
    if (extent?.query['log-time']) extent = await withLoggedTimes(extent, signal);
    if (extent) {
      if (mustRestart || !tally?.canExtend(extent)) {
        mustRestart = false;
        kept.delete(key);
        tally = new Tally(extent);
        valueCounts = undefined;
      }
      await tally.extend(extent, known, signal, fraction => {
        if (tally.pending.size > 1) keep(key, tally);
        progress(fraction);
        show();
      });
      show();
      if (member) {
        valueCounts ??= new ValueCounts(member);
        await valueCounts.extend(extent, signal);
        values.show(valueCounts.counts);
      }
    } else {
      tally = undefined;
      card.hidden = true;
    }
    counted = update;
  }

  function countAgain() {
    mustRestart = true;
    update();
  }

  function update(lines) {
    known = lines;
    if (updates++ === 0) top.append(task(lifetime, 'Counting', load, {again: true, pollMs: UPDATE_MS}));
  }
  age.hidden = true;
  if (tally) show();
  return Object.assign(card, {update});
}
