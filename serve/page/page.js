// The frame of the page: which view the address names, problems, the token, the theme and the keys.
//
// A view is a function of its parameters and of a signal that is aborted when the user leaves it. It returns its elements at once
// and fills them as answers come.
import {RELOAD, address, fill, go, isList, keepLogTime} from './elements.js';
import {reports, setToken, token} from './requests.js';
import {TIME_ZONE} from './times.js';
import {eventView} from './view_event.js';
import {eventsView, streamView} from './view_events.js';
import {chooseStoreView, storeView} from './view_store.js';
import {streamsView} from './view_streams.js';
import {subscriptionView, subscriptionsView} from './view_subscriptions.js';
import {describeProblem, newWarningList} from './warnings.js';

// name: [view, its tab]
const VIEWS = new Map(Object.entries({
  events: [eventsView, 0], event: [eventView, 0], streams: [streamsView, 1], stream: [streamView, 1],
  subscriptions: [subscriptionsView, 2], subscription: [subscriptionView, 2], store: [storeView, 3],
}));

const $ = selector => document.querySelector(selector);
const tabs = [...document.querySelectorAll('nav a')];
let visit;

function showView() {
  const [, name, query] = location.hash.match(/^#\/(\w+)\??(.*)/) ?? [];
  const [view, tab] = VIEWS.get(name) ?? VIEWS.get('events'), parameters = Object.fromEntries(new URLSearchParams(query));
  const logTime = new URLSearchParams(parameters.in ?? query).get('log-time') ?? '';
  if (logTime || isList(name) || !VIEWS.has(name)) keepLogTime(logTime);
  tabs[0].href = address('events');
  visit?.abort();
  visit = new AbortController();
  tabs.forEach((a, i) => { a.ariaCurrent = i === tab ? 'page' : null; });
  fill($('main'), newWarningList(), view(parameters, visit.signal));
  $('main').focus({preventScroll: true});
  scrollTo(0, 0);
}

for (const a of [...tabs, $('.brand')]) a.onclick = event => {
  if (event.ctrlKey || event.metaKey || event.shiftKey) return; // it opens in another tab or window
  event.preventDefault();
  go(a.hash);
};

// ---- problems and the token ----

function askForToken(reason) {
  fill($('#token-reason'), reason);
  $('#forget-token').hidden = !token;
  if (!$('#token-dialog').open) $('#token-dialog').showModal();
}

function useToken(text) {
  setToken(text);
  $('#token-dialog').close();
  showView();
}

reports.addEventListener('recovered', () => { $('#problem').hidden = true; });
reports.addEventListener('problem', ({detail: {problem, retries}}) => {
  fill($('#problem'), describeProblem(problem), retries && '. Trying again…');
  $('#problem').hidden = false;
  if (problem.status === 401) askForToken(`The server says: ${problem.message}`);
});

$('#open-token').onclick = () => askForToken(token ? 'This tab has a token. A new one replaces it.' : 'This tab has no token.');
$('#forget-token').onclick = () => useToken(null);
$('#token-dialog').onclose = () => { $('#token').value = ''; };
$('#token-dialog form').onsubmit = event => {
  event.preventDefault();
  useToken($('#token').value.trim().replace(/^Bearer /, ''));
};
for (const button of document.querySelectorAll('[data-close]')) button.onclick = () => button.closest('dialog').close();

// ---- theme: that of the system, unless the user has chosen the other one ----

const root = document.documentElement;
try { root.dataset.theme = localStorage.getItem('theme') ?? ''; } catch {}

$('#theme').onclick = () => {
  root.dataset.theme = root.dataset.theme ? '' : matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
  try { localStorage.setItem('theme', root.dataset.theme); } catch {}
};

// ---- keys ----

function moveFocus(step) {
  const rows = [...document.querySelectorAll('main :is(tbody tr, .links li):has(a)')];
  const at = rows.findIndex(row => row.contains(document.activeElement));
  rows[at < 0 ? 0 : at + step]?.querySelector('a').focus();
}

// Stops the tasks that are running. If there are none, it continues the stopped ones.
function stopOrContinue() {
  const buttons = [...document.querySelectorAll('.task:not([hidden]) button')], running = buttons.filter(b => b.matches('.stop'));
  for (const button of running.length > 0 ? running : buttons) button.click();
}

const KEYS = new Map([
  ...tabs.map((a, i) => [String(i + 1), () => a.click()]),
  ['/', () => $('main input')?.focus()],
  ['j', () => moveFocus(1)],
  ['k', () => moveFocus(-1)],
  ['s', stopOrContinue],
  ['c', () => $('#chart')?.focus()],
  ['g', () => $('#jump')?.focus()],
  ...Object.entries({p: '#pause', h: '#previous', l: '#next', H: '#previous-in-stream', L: '#next-in-stream'})
    .map(([key, button]) => [key, () => $(button)?.click()]),
  ['?', () => $('#keys-dialog').showModal()],
]);

$('#open-keys').onclick = KEYS.get('?');
addEventListener('keydown', event => {
  if (event.ctrlKey || event.metaKey || event.altKey || $('dialog[open]')) return;
  if (event.target.matches('input:not([type=checkbox])')) {
    if (event.key === 'Escape') $('main').focus({preventScroll: true});
  } else if (KEYS.has(event.key)) {
    event.preventDefault();
    KEYS.get(event.key)();
  }
});

// ---- start ----

fill($('#time-zone'), `Times in ${TIME_ZONE}`);
fill($('#store-name'), location.pathname.match(/\/stores\/([^/]+)\/$/)?.[1]);
if ((await fetch('id').catch(() => null))?.status === 404) {
  fill($('main'), newWarningList(), chooseStoreView());
  $('nav').replaceChildren();
  $('#open-token').hidden = true;
  $('main input').focus();
} else {
  for (const name of ['hashchange', RELOAD]) addEventListener(name, showView);
  showView();
}
