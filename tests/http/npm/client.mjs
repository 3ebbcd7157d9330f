// client.mjs URL: validates openapi.json, and uses the client that was generated from it.
import assert from 'node:assert/strict';
import SwaggerParser from '@apidevtools/swagger-parser';
import * as esdb from './generated.js';

await SwaggerParser.validate('openapi.json', {resolve: {external: false}});
esdb.defaults.baseUrl = process.argv[2];

const events = [{event_type: 'Placed', data: {total: 12}}, {event_type: 'Paid'}];
assert.equal((await esdb.appendToStream('order/1', events, {ifNoneMatch: '*'})).data.last_version, 1);
const conflict = await esdb.appendToStream('order/1', events, {ifMatch: '"0"'});
assert.deepEqual([conflict.status, conflict.data.actual], [412, 1]);
const read = await esdb.readEvents('application/json', {stream: ['order*'], reverse: true, limit: 1});
assert.deepEqual(read.data.map(e => e.event_type), ['Paid']);
assert.deepEqual((await esdb.foldStream('order/1')).data, {total: 12});

await esdb.createSubscription('mailer', {stream: ['order*']});
const taken = await esdb.takeEvents('mailer', 'application/json', {client: 'me'});
assert.equal((await esdb.acknowledgeEvents('mailer', 'me', taken.data.map(e => `${e.position}`))).status, 204);
assert.equal((await esdb.getLag('mailer')).data.lag, 0);
console.log('openapi.json is valid, and the generated client works');
