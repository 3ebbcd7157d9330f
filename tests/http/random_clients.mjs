// random_clients.mjs http|fetch URL: Node's clients for random_clients.py. Reads requests and prints answers, as JSON lines.
import diagnostics from 'node:diagnostics_channel';
import fs from 'node:fs';
import http from 'node:http';

const [client, url] = process.argv.slice(2);
const TIMEOUT_MS = 120000;
const known = new WeakSet();
let isNew;

function notice(socket) {
    isNew ||= !known.has(socket);
    known.add(socket);
}

const agent = new http.Agent({keepAlive: true, maxSockets: 1});

function withHttp({method, target, headers, body, chunks}) {
    return new Promise((resolve, reject) => {
        if (body !== null && !chunks) headers['Content-Length'] = body.length;
        const request = http.request(url + target, {method, headers, agent, timeout: TIMEOUT_MS}, response => {
            const pieces = [];
            response.on('data', piece => pieces.push(piece)).on('error', reject);
            response.on('end', () => resolve({status: response.statusCode, headers: response.headers, body: Buffer.concat(pieces).toString()}));
        });
        const send = () => {
            for (const piece of chunks ?? []) request.write(piece);
            request.end(chunks ? undefined : body ?? undefined);
        };
        request.on('socket', notice).on('error', reject).on('timeout', () => request.destroy(new Error('no answer')));
        if (headers.Expect) request.on('continue', send);
        else send();
    });
}

diagnostics.subscribe('undici:client:sendHeaders', ({socket}) => notice(socket));

async function* piecesOf(chunks) {
    for (const piece of chunks) yield Buffer.from(piece);
}

// By default fetch closes a connection that was idle for four seconds, as one of its pool is while a slow server answers on another.
async function keepConnections() {
    await fetch('data:,');
    const key = Symbol.for('undici.globalDispatcher.2');
    return new globalThis[key].constructor({keepAliveTimeout: TIMEOUT_MS});
}
const dispatcher = client === 'fetch' ? await keepConnections() : undefined;

async function withFetch({method, target, headers, body, chunks}) {
    const response = await fetch(url + target, {method, headers, body: chunks ? piecesOf(chunks) : body, duplex: 'half', dispatcher});
    return {status: response.status, headers: Object.fromEntries(response.headers), body: await response.text()};
}

for (const line of fs.readFileSync(0, 'utf8').split('\n').filter(Boolean)) {
    isNew = false;
    const answer = await (client === 'http' ? withHttp : withFetch)(JSON.parse(line)).catch(e => ({error: `${e} ${e.cause ?? ''}`}));
    console.log(JSON.stringify({...answer, is_new: isNew}));
    await new Promise(setImmediate); // until the connection is back in its pool
}
agent.destroy();
