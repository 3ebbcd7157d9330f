// The JavaScript client of Durable Streams, beside the tools: against $DS_URL, which serves $ESDB_STORE.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { DurableStream, IdempotentProducer, stream } from '@durable-streams/client';

const range = (from, to) => Array.from({ length: to - from }, (_, i) => ({ n: from + i, text: 'é'.repeat(100) }));
const urlOf = (name) => `${process.env.DS_URL}/${name}`;

function append(name, messages) {
    const input = messages.map((data) => JSON.stringify({ event_type: 'Counted', data }) + '\n').join('');
    execFileSync('esdb-append', ['-q', name], { input });
}

for (const live of ['long-poll', 'sse']) {
    test(`follows a stream that esdb-append fills, with ${live}`, { timeout: 120000 }, async () => {
        const name = `filled-${live}`, old = 6000; // more than one answer holds
        const got = [];
        append(name, range(0, old));
        for await (const message of (await stream({ url: urlOf(name), live })).jsonStream()) {
            got.push(message);
            if (got.length === old + 10) await new DurableStream({ url: urlOf(name) }).close();
            else if (got.length >= old) append(name, range(got.length, got.length + 1));
        }
        assert.deepEqual(got, range(0, old + 10));
    });
}

test('a producer with several requests in flight appends each message once, in order', { timeout: 120000 }, async () => {
    const target = await DurableStream.create({ url: urlOf('produced'), contentType: 'application/json' });
    const errors = [];
    const producer = new IdempotentProducer(target, 'p', { maxBatchBytes: 2000, onError: (e) => errors.push(e) });
    for (const message of range(0, 500)) producer.append(JSON.stringify(message));
    await producer.close();
    assert.deepEqual(errors, []);
    const lines = execFileSync('esdb-read', ['--output', 'data', 'produced'], { encoding: 'utf8' });
    assert.deepEqual(lines.trim().split('\n').map((line) => JSON.parse(line)), range(0, 500));
});
