// conflict.mjs URL: runs the TypeScript example of docs/building/http.md, while another writer gets ahead of its first append.
import assert from 'node:assert/strict';

const stream = `${process.argv[2]}/streams/order-1`, plainFetch = fetch, seen = [];
const append = type => plainFetch(stream, {method: 'POST', body: JSON.stringify({event_type: type})});

globalThis.fetch = async request => {
  if (seen.length === 1)
    await append('OrderPaid');

  const response = await plainFetch(request);

  seen.push(`${request.method} ${response.status}`);
  return response;
};
await append('OrderPlaced');
await import('./example.js');
assert.deepEqual(seen, ['GET 200', 'POST 412', 'GET 200', 'POST 200']);

const events = await (await plainFetch(stream, {headers: {Accept: 'application/json'}})).json();

assert.deepEqual(events.map(e => e.event_type), ['OrderPlaced', 'OrderPaid', 'OrderShipped']);
console.log('the example of docs/building/http.md compiles, and handles a conflict');
