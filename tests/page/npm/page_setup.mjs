// Stores, servers and browser tabs for the checks of the page. What a test starts ends with it.
import assert from 'node:assert/strict';
import {execFileSync, spawn} from 'node:child_process';
import {once} from 'node:events';
import {readFileSync} from 'node:fs';
import {createInterface} from 'node:readline';
import {after} from 'node:test';
import {setTimeout as sleep} from 'node:timers/promises';
import {chromium} from 'playwright-core';

export const TIME_ZONE = 'Australia/Adelaide'; // of the browser: half an hour off, and with summer time
const PATIENCE_MS = 60000;
const browser = await chromium.launch({executablePath: process.env.CHROMIUM,
  args: ['--disable-gpu', '--disable-quic', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']});
const context = await browser.newContext({viewport: {width: 1280, height: 720}, reducedMotion: 'reduce', timezoneId: TIME_ZONE});
context.setDefaultTimeout(PATIENCE_MS);
after(() => browser.close());

export const tool = (name, args, input) => execFileSync(`esdb-${name}`, args, {input, encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 26}).trim();

// An event is an object, or a line of JSON.
export const append = (store, events, ...options) =>
  tool('append', ['-q', '-S', store, ...options], events.map(e => typeof e === 'string' ? e : JSON.stringify(e)).join('\n'));

export function newStore(name, events = [], ...options) {
  tool('init', [name]);
  if (events.length > 0) append(name, events, ...options);
  return name;
}

// Returns the child process, with a method that kills it.
export function start(t, name, args, stderr = 'inherit') {
  const child = spawn(`esdb-${name}`, args, {stdio: ['ignore', 'pipe', stderr]}), ended = once(child, 'exit');
  child.stop = () => {
    child.kill('SIGKILL');
    return ended;
  };
  t.after(child.stop);
  return child;
}

export async function serve(t, args, address = '127.0.0.1:0') {
  const server = start(t, 'httpd', [...args, '--listen', address]);
  for await (const line of createInterface(server.stdout)) return Object.assign(server, {url: line.replace(/\/?$/, '/')});
  assert.fail('esdb-httpd did not start');
}

// Waits until get() returns the expected value, or a text that matches it.
export async function eventually(get, expected) {
  for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(30)) {
    try {
      return (expected instanceof RegExp ? assert.match : assert.deepEqual)(await get(), expected);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

// Opens a tab. Its `mishaps` are exceptions, alerts and violations of the content security policy, of which there must be none
// when the test ends; `urls` are those of its requests.
export async function open(t, url) {
  const page = Object.assign(await context.newPage(), {
    mishaps: [],
    urls: [],
    texts: selector => page.evaluate(s => [...document.querySelectorAll(s)].map(e => e.textContent), selector),
    shows: (selector, expected) =>
      eventually(async () => expected instanceof RegExp ? (await page.texts(selector)).join('\n') : page.texts(selector), expected),
    // The page draws a view only after it has loaded, so this waits for the element.
    callMethod: (name, selector, n = 0) => eventually(() => page.evaluate(([m, s, i]) => {
      document.querySelectorAll(s)[i][m]();
    }, [name, selector, n]), undefined),
    // Faster than page.click(), which waits for several frames.
    activate: (selector, n) => page.callMethod('click', selector, n),
    async enter(selector, text) {
      await page.callMethod('select', selector);
      await page.keyboard.insertText(text);
      await page.keyboard.press('Enter');
    },
    async download(selector, n) {
      const [download] = await Promise.all([page.waitForEvent('download'), page.activate(selector, n)]);
      return readFileSync(await download.path(), 'utf8');
    },
    shoot: name => process.env.SCREENSHOTS && page.screenshot({path: `${process.env.SCREENSHOTS}/${name}.png`}),
  });
  page.on('pageerror', error => page.mishaps.push(error.message));
  page.on('dialog', dialog => {
    page.mishaps.push(dialog.message());
    dialog.dismiss();
  });
  page.on('console', message => /Content Security Policy|Trusted/.test(message.text()) && page.mishaps.push(message.text()));
  page.on('request', request => page.urls.push(request.url()));
  t.after(async () => {
    await page.close();
    assert.deepEqual(page.mishaps, []);
  });
  await page.goto(url);
  return page;
}
