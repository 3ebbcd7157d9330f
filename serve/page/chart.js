// Events over time as bars. A range is selected by dragging, or with the arrow keys, Shift and Enter.
import {count, el, fill, number} from './elements.js';
import {localText, rangeText} from './times.js';

const TICKS = 6;
const HINT = 'Drag to select a range of time';
const KEYS_HINT = 'Arrow keys move, with Shift they select a range; Enter shows it';

function ticks({edges, counts, period}) {
  const step = Math.ceil(counts.length / TICKS), nodes = [];
  for (let i = 0; i + step <= counts.length; i += step) {
    const tick = el('span', localText(edges[i]).slice(0, period.characters));
    tick.style.setProperty('left', `${100 * i / counts.length}%`);
    nodes.push(tick);
  }
  return nodes;
}

// Calls select() with the beginning and end of the range that the user has chosen. The result's show() takes a Tally.
export function chart(select) {
  const scale = el('span'), readout = el('span.readout', {ariaLive: 'polite'}), axis = el('div.axis', {ariaHidden: 'true'});
  const bars = el('div.bars', {id: 'chart', tabIndex: 0, role: 'application', ariaLabel: `Events over time. ${KEYS_HINT}`});
  let tally, anchor = null, cursor = null, dragging = false;
  const range = () => [Math.min(anchor, cursor), Math.max(anchor, cursor) + 1];
  const within = index => Math.max(0, Math.min(index, tally.counts.length - 1));
  const isPending = (begin, end) => [...tally.pending].some(part => part.index >= begin && part.index < end);

  function mark(index, extend = false) {
    cursor = index === null ? null : within(index);
    if (!extend || anchor === null) anchor = cursor;
    const [begin, end] = cursor === null ? [0, 0] : range(), sum = tally.counts.slice(begin, end).reduce((a, b) => a + b, 0);
    [...bars.children].forEach((bar, i) => bar.classList.toggle('marked', i >= begin && i < end));
    const text = cursor === null ? bars.matches(':focus-visible') ? KEYS_HINT : HINT
      : `${rangeText(tally.edges[begin], tally.edges[end])}: ${isPending(begin, end) ? 'not counted yet' : count(sum, 'event')}`;
    if (readout.textContent !== text) fill(readout, text); // each change is read aloud
  }

  function indexAt({clientX}) {
    const {left, width} = bars.getBoundingClientRect();
    return Math.floor((clientX - left) / width * tally.counts.length);
  }

  function cancel() {
    dragging = false;
    mark(null);
  }

  const choose = () => cursor === null || select(...range().map(i => tally.edges[i]));
  const handlers = {
    onpointerdown(event) {
      if (event.button !== 0) return;
      bars.setPointerCapture(event.pointerId);
      dragging = true;
      mark(indexAt(event));
    },
    onpointermove: event => mark(indexAt(event), dragging),
    onpointerup() {
      if (dragging) choose();
      dragging = false;
    },
    onpointerleave: () => dragging || mark(null),
    onpointercancel: cancel,
    onfocus: () => mark(cursor, true),
    onblur: cancel,
    onkeydown(event) {
      const size = tally.counts.length;
      const to = {ArrowLeft: (cursor ?? size) - 1, ArrowRight: (cursor ?? -1) + 1, Home: 0, End: size - 1}[event.key];
      if (event.altKey || event.ctrlKey || event.metaKey) return;
      if (to !== undefined) mark(to, event.shiftKey);
      else if (event.key === 'Enter') choose();
      else if (event.key === 'Escape') cancel();
      else return;
      event.preventDefault();
    },
  };

  function show(shown) {
    const highest = Math.max(1, ...shown.counts);
    if (shown !== tally) anchor = cursor = null;
    tally = shown;
    Object.assign(bars, handlers);
    if (bars.children.length !== tally.counts.length) fill(bars, tally.counts.map(() => el('div')));
    tally.counts.forEach((n, i) => {
      bars.children[i].style.setProperty('--height', n === 0 ? '0px' : `max(2px, ${100 * n / highest}%)`);
      bars.children[i].classList.toggle('pending', isPending(i, i + 1));
    });
    fill(scale, `up to ${number(highest)} per ${tally.period.name}`);
    fill(axis, ticks(tally));
    mark(cursor, true);
  }
  return Object.assign(el('div.chart', el('div.legend', scale, readout), bars, axis), {show});
}
