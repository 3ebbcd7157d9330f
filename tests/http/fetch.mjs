// fetch.mjs URL: appends, reads and follows with Node's fetch.
import assert from 'node:assert/strict';

const stream = `${process.argv[2]}/streams/${encodeURIComponent('order #1')}`;
const append = (type, headers) => fetch(stream, {method: 'POST', headers, body: JSON.stringify({event_type: type})});

assert.equal((await (await append('Placed')).json()).last_version, 0);
const read = await fetch(stream, {headers: {Accept: 'application/json'}});
assert.equal((await read.json())[0].stream_id, 'order #1');

const follower = await fetch(`${stream}?from=end&limit=1`, {headers: {Accept: 'text/event-stream'}});
const expected = {'If-Match': read.headers.get('ETag')};
assert.equal((await append('Paid', expected)).status, 200);
assert.equal((await append('Cancelled', expected)).status, 412);
assert.match(await follower.text(), /^data: .*"Paid"/m);
