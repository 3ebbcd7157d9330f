// Requests to the server. Paths are relative, so the page also works under /stores/NAME/ and behind a proxy.
import {decodeUtf8} from './data_text.js';
import {queryOf} from './elements.js';

export const LINE_MAX = 4096; // characters kept of each line of a list, however large its event
const POLL_MS = 3000;
const RETRY_MAX_MS = 5000;

// ---- the token ----

const tokenKey = `token ${location.pathname}`;
export let token = null;

// Browsers that block storage throw; the token then lasts until the page is reloaded.
try { token = sessionStorage.getItem(tokenKey); } catch {}

export function setToken(text) {
  token = text;
  try { text ? sessionStorage.setItem(tokenKey, text) : sessionStorage.removeItem(tokenKey); } catch {}
}

export const escapePattern = name => name.replace(/[*?\\]/g, '\\$&');

// Returns patterns for the streams that the token claims it may read; none if that is all of them. The server decides.
export function readableStreams() {
  try {
    const names = JSON.parse(decodeUtf8(atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/')))).att
      .filter(grant => ['*', 'stream/*', 'stream/read'].includes(grant.can))
      .map(grant => grant.with.match(/^esdb:\/\/[^/]+\/(?:stream\/(.+)|[^/]*\*)$/)).filter(Boolean).map(m => m[1] ?? '*');
    return names.includes('*') ? [] : names.map(n => n.endsWith('*') ? escapePattern(n.slice(0, -1)) + '*' : escapePattern(n));
  } catch {
    return [];
  }
}

// ---- requests ----

// Dispatches 'messages' with the warnings and hints of an answer, 'problem' when run() has failed, and 'recovered' when that is over.
export const reports = new EventTarget();

// A problem document. Status 0: there was no answer.
class Problem extends Error {
  constructor({status, detail, title, exit_status, output}) {
    super(detail || title);
    Object.assign(this, {status, exit_status, output});
  }
}

function fail() {
  throw new Problem({status: 0, detail: 'The server does not answer'});
}

const messagesOf = response => JSON.parse(decodeUtf8(response.headers.get('Esdb-Message') ?? '""'));

// Returns the response if it is a success.
export async function request(path, parameters, signal) {
  const headers = token ? {Authorization: `Bearer ${token}`} : {};
  const response = await fetch(`${path}?${queryOf(parameters)}`, {headers, signal, cache: 'no-store'}).catch(fail);
  const problem = response.ok ? {} : await response.json().catch(() => ({}));
  const text = `${messagesOf(response)}\n${problem.detail ?? ''}`;
  if (!signal?.aborted) reports.dispatchEvent(new CustomEvent('messages', {detail: {text, parameters}}));
  if (response.ok) return response;
  throw new Problem({title: `HTTP status ${response.status}`, ...problem, status: response.status});
}

// Yields the lines of an answer, each cut to lineMax, in arrays as they arrive. Leaving the loop ends the request.
export async function* batches(path, parameters, signal, lineMax = LINE_MAX) {
  const response = await request(path, parameters, signal);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  try {
    for (let part; !(part = await reader.read().catch(fail)).done;) {
      const lines = [];
      for (const [i, piece] of part.value.split('\n').entries()) {
        if (i > 0 && rest) lines.push(rest);
        if (i > 0) rest = '';
        rest += piece.slice(0, lineMax - rest.length);
      }
      if (lines.at(-1)?.startsWith('{"title":')) throw new Problem(JSON.parse(lines.at(-1))); // it failed midway
      yield lines;
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

// Returns the first `limit` lines that pass `keep`. The rest is not transferred.
export async function getLines(path, parameters, signal, {limit = Infinity, lineMax, keep = () => true} = {}) {
  let lines = [];
  for await (const batch of batches(path, parameters, signal, lineMax))
    if ((lines = lines.concat(batch.filter(keep))).length >= limit) break;
  return lines.slice(0, limit);
}

export const getWhole = (path, parameters, signal) => getLines(path, parameters, signal, {lineMax: Infinity});
export const getObject = async (path, parameters, signal) => JSON.parse((await getWhole(path, parameters, signal)).join(''));

// ---- repeating ----

function sleep(ms, signal) {
  return new Promise(resolve => {
    const timer = setTimeout(wake, ms);
    function wake() {
      clearTimeout(timer);
      signal.removeEventListener('abort', wake);
      resolve();
    }
    signal.addEventListener('abort', wake);
  });
}

// Runs load(signal, recovered) until it has succeeded, or with `again` until `lifetime` is aborted. It is retried while the server
// is away, and neither runs nor holds a connection while the page is hidden. A load that does not end calls recovered() itself.
export async function run(lifetime, load, {again = false, pollMs = POLL_MS, failed = () => {}} = {}) {
  let failing = false;
  function recovered() {
    if (failing) reports.dispatchEvent(new Event('recovered'));
    failing = false;
  }
  lifetime.addEventListener('abort', recovered);
  for (let delay = 250; !lifetime.aborted;) {
    const change = new AbortController(), signal = AbortSignal.any([lifetime, change.signal]), began = Date.now();
    document.addEventListener('visibilitychange', () => change.abort(), {signal});
    try {
      if (!document.hidden) {
        await load(signal, recovered);
        if (!signal.aborted) recovered();
        if (!again) return;
      }
      if (!signal.aborted) await sleep(pollMs, signal);
    } catch (problem) {
      if (signal.aborted) continue;
      const retries = [0, 502, 503, 504].includes(problem.status);
      failing = true;
      failed(problem, retries);
      reports.dispatchEvent(new CustomEvent('problem', {detail: {problem, retries}}));
      if (!retries) return;
      delay = Date.now() - began > RETRY_MAX_MS ? 250 : Math.min(2 * delay, RETRY_MAX_MS);
      await sleep(delay, signal);
    } finally {
      change.abort();
    }
  }
}
