// The warnings and hints above the current view: those that come with any answer, and those that a selection is checked for.
import {el, fill} from './elements.js';
import {getLines, reports, run} from './requests.js';
import {task} from './task.js';

// The labels of hints and warnings; see libcore/base/warning.h.
const LABEL = /^(hint|warning): /;
const REMOVED = /( \([^()]*\))? \[removed-events\]$/; // with its advice, which names options
const LOG_TIME_ADVICE = /(?<=; for [\w ]+, )[\w ]+ (log-time=[^\s,]+)/; // see cmd/select/time_hints.c
const FAILURE_ADVICE = /; to accept it even so, add no-warn=([a-z,-]+)$/; // see libcore/base/warning.c
const INVALID_INPUT = 8, INCOMPLETE = 9; // exit statuses

let list, rows, addressWith, accepted;

// Returns an empty list, which replaces that of the previous view.
export function newWarningList() {
  [list, rows, addressWith] = [el('div.warnings', {ariaLive: 'polite'}), new Map(), undefined];
  return list;
}

// ---- the server's words, which are about options and parameters, in those of the page ----

const FIELDS = {
  select: 'Search', grep: 'Search', exclude: 'Exclude', type: 'Type', where: 'Metadata', since: 'From', until: 'Before',
  'log-time': 'Log time', 'no-archive': 'Leave out archives', fields: 'Columns', 'count-by': 'Count by',
};
const fromShellWord = word => word.replace(/^'(.*)'$/s, '$1').replaceAll("'\\''", "'");

// What is found, and what takes its place. The first rows are for single messages, the last for any. A message ends with its name.
const REWORDINGS = [
  [FAILURE_ADVICE, ''],
  [/(?<=; to select by type, )use type=.*$/, 'enter it under Type'],
  [/^select expression(?=, )/, 'Search'],
  [/^until (?=is )/, 'the end of the range '],
  [/^since (?=is )/, 'the beginning of the range '],
  [/use --select (.*?)(?=( \[[a-z-]+\])?$)/, (_, word) => `search for ${fromShellWord(word)}`],
  [/as in --log-time '([^']*)'/, 'as in $1 under Log time'],
  [/if it comes from --arg, use --argjson; otherwise |use --argjson instead of --arg, and |, or use --argjson instead of --arg/, ''],
  [/, or describe its time with log-time-format/, '; for other forms of time, use esdb-read'],
  [/; [^;]*(log-time-format|log-time-only).*?(?=( \[[a-z-]+\])?$)/, '; esdb-read can be told the form of the times'],
  [/; [^;]*(repeat the option|--type .* --type |--arg |--parse |--min |order=position)[^;]*?(?=( \[[a-z-]+\])?$)/, ''],
  [/^(select|grep|exclude|type|where|since|until|fields|count-by)(?=: )/, name => FIELDS[name]],
  [/(?<![^ (])(?:--([a-z-]+)|(log-time|no-archive))(?![\w=-])/g, (whole, option, parameter) => FIELDS[option ?? parameter] ?? whole],
];
const reworded = text => REWORDINGS.reduce((result, [found, words]) => result.replace(found, words), text);

// Advice to set the Log time becomes a link.
function inWordsOfPage(text) {
  const advice = text.match(LOG_TIME_ADVICE);
  if (!advice) return [reworded(text)];
  const paths = new URLSearchParams(advice[1]).getAll('log-time').join(', ');
  return [reworded(text.slice(0, advice.index)), 'set Log time to ',
    addressWith ? el('a', {href: addressWith({'log-time': paths})}, paths) : paths, text.slice(advice.index + advice[0].length)];
}

// Returns the address of the list that accepts the failures for which the server has refused an answer, if there is one.
function addressAccepting(problem) {
  const failures = problem?.exit_status === INCOMPLETE && problem.message.match(FAILURE_ADVICE)?.[1];
  return failures && addressWith?.({'no-warn': `${accepted},${failures}`});
}

const acceptingLink = href => [' ', el('a', {href}, 'Show the events even so')];

// Returns the text of a problem, and the link that accepts it.
export function describeProblem(problem) {
  const accepting = addressAccepting(problem);
  const lines = problem.message.split('\n').map((line, i) => [i > 0 && '\n', ...inWordsOfPage(line.replace(LABEL, ''))]);
  return [...lines.flat(), ...accepting ? acceptingLink(accepting) : []];
}

// ---- showing messages ----

// A selection is read in parts, which repeat a message with other numbers and examples. The first one stays, until one is
// about the whole.
export function showMessage(line, {isOfWhole = false, accepting} = {}) {
  const label = line.match(LABEL)?.[1];
  const key = [REMOVED, LOG_TIME_ADVICE].find(kind => kind.test(line)) ?? line.replace(/\b\d+( events?)?|"[^"]*"/g, '');
  if (!label || rows.has(key) && !isOfWhole) return;
  if (!rows.has(key)) rows.set(key, list.appendChild(el('p.card')));
  fill(rows.get(key), label === 'hint' ? el('b', 'Hint: ') : el('b.warn', 'Warning: '),
    inWordsOfPage(line.replace(LABEL, '').replace(REMOVED, '. ')),
    accepting && acceptingLink(accepting));
}

reports.addEventListener('messages', ({detail: {text, parameters}}) => {
  for (const line of text.split('\n')) showMessage(line, {isOfWhole: parameters.count || parameters.min});
});

// Makes a request only for its messages. A refusal is returned and not thrown, because the list of events reports its own.
async function ask(query, signal) {
  try {
    await getLines('events', query, signal, {limit: 1});
    return undefined;
  } catch (problem) {
    if (problem.status >= 400 && problem.status < 500) return problem;
    throw problem;
  }
}

// The time is given as `from`, since the server takes an early `since` for a slip, and cannot know that the user wrote -7d.
const withStart = ({since, ...query}) => ({...query, [query['log-time'] ? 'since' : 'from']: since});
const askingForHints = query => ({...withStart(query), hints: true});

// A range that has a start is meant to be whole. If it reaches destroyed events, the server refuses it before it sends any.
function checkStart(scope, {type, 'log-time': logTime, since = scope.since, until = scope.until}, lifetime) {
  const query = withStart({...scope, type, 'log-time': logTime, since, until, fields: 'position', 'no-warn': null});
  if (Date.parse(since) > 0) run(lifetime, signal => ask(query, signal));
}

// Shows the failures for which the server has refused an answer, with a link that accepts them.
function offerToAccept(problem) {
  const accepting = addressAccepting(problem);
  if (!accepting) return;
  for (const line of problem.message.split('\n')) showMessage(line, {isOfWhole: true, accepting});
}

// Asks what is doubtful about a selection, and about counting it by time, as the chart does. addressOf() returns the address of
// the view with further filters.
//
// A condition is also counted over all events, because only a short answer carries the warnings that arise at its end.
// Returns the control of that task, if there is one.
export function checkSelection({scope, tests, unguardedSelect}, addressOf, lifetime) {
  const query = {...scope, ...tests, select: unguardedSelect || tests.select};
  [addressWith, accepted] = [addressOf, scope['no-warn']];
  run(lifetime, signal => ask({...askingForHints(query), limit: 0, 'count-by': 'hour', 'no-warn': null}, signal));
  checkStart(scope, tests, lifetime);
  return unguardedSelect && task(lifetime, 'Checking the condition', async signal => {
    const problem = await ask({...query, count: true}, signal);
    const mayHideFailure = problem?.exit_status === INVALID_INPUT && /^warning: /m.test(problem.message);
    offerToAccept(mayHideFailure ? await ask({...scope, ...tests, count: true}, signal) : problem);
    if (problem?.exit_status !== INVALID_INPUT || !problem.output) return; // without a count, the condition has not run at all
    const reasons = problem.message.split('\n').filter(line => !LABEL.test(line)).map(line => line.replace(/^-*select: /, ''));
    showMessage(`warning: events that the condition cannot test are left out: ${reasons.join('; ')}`);
  });
}

// These two ask which names may be wrong. They want no events, so the server only looks at a sample.
export function explainEmptySelection({scope, tests, unguardedSelect}, lifetime) {
  const query = {...scope, ...tests, select: unguardedSelect || tests.select};
  run(lifetime, signal => ask({...askingForHints(query), limit: 0}, signal));
}

export function checkMembers({scope}, names, lifetime) {
  const fields = [...new Set(names)].map(name => `data.${name}`).join();
  if (fields) run(lifetime, signal => ask({...askingForHints(scope), fields, limit: 0}, signal));
}
