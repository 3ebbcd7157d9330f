#!/usr/bin/env python3
"""A client of a cluster over HTTP, for history.py; tests/faults/programs/clusterclient.c is the local one. It appends with
and without If-Match, decides with Esdb-Seen, retries and reads, and prints the times and outcome of each, until SIGTERM.

    history_client.py NAME SEED STREAMS NODE=PORT=STORE...

Most requests go to the first NODE, whose server listens on that port of 127.0.0.1."""

import base64
import http.client
import json
import os
import random
import signal
import sys
import time

READ_BACK, READ_LIMIT = 8, 100
TIMEOUT = 'timeout=1500ms'
ACCEPTED = os.environ.get('ESDB_NO_WARN')
PAUSE = 0.01  # seconds


class Server:
    def __init__(self, argument):
        self.name, port, self.store = argument.split('=', 2)
        self.connection = http.client.HTTPConnection('127.0.0.1', int(port), timeout=20)

    def ask(self, method, path, body=None, headers=None):
        """Returns (status, headers, objects of the body); status 0 if the connection broke."""
        try:
            self.connection.request(method, path, body, headers or {})
            response = self.connection.getresponse()
            return response.status, response.headers, [json.loads(line) for line in response.read().splitlines()]
        except (OSError, http.client.HTTPException):
            self.connection.close()
            return 0, {}, []

    def identity(self):
        """Changes when the node gets another store, which may show less."""
        try:
            return f'{self.name}~{os.stat(f"{self.store}/store.yaml").st_ino}'
        except FileNotFoundError:
            return None


class Client:
    def __init__(self, name, seed, streams, servers):
        self.name = name
        self.draw = random.Random(seed)
        self.known = {f's{i}': -1 for i in range(streams)}  # the newest version that this client has heard of
        self.servers = servers
        self.number = 0
        self.seen = None  # of the last decision: (header, what history.py is told)

    def record(self, operation, **more):
        print(json.dumps({'client': self.name, **operation, **more}, separators=(',', ':')), flush=True)

    def choose(self):
        return self.servers[0] if self.draw.randrange(8) else self.draw.choice(self.servers)

    def read(self, stream, consistent):
        """Returns the read's condition, None if it failed."""
        server, first = self.choose(), max(0, self.known[stream] - READ_BACK)
        query = f'seen&versions={first}..&limit={READ_LIMIT}' + (f'&consistent&{TIMEOUT}' if consistent else '')
        query += f'&no-warn={ACCEPTED}' if ACCEPTED else ''
        identity, t0 = server.identity(), time.monotonic_ns()
        status, headers, events = server.ask('GET', f'/streams/{stream}?{query}')
        t1 = time.monotonic_ns()
        if status == 400 and identity and identity == server.identity():
            sys.exit(f'a read is refused: {events}')
        if status not in (200, 404) or 'Esdb-Seen' not in headers:
            return None
        events = events if status == 200 else []
        end = json.loads(base64.urlsafe_b64decode(headers['Esdb-Seen'] + '=='))['end_position']
        self.known[stream] = max([self.known[stream]] + [e['version'] for e in events])
        if len(events) < READ_LIMIT and identity and identity == server.identity():
            self.record({'op': 'read', 'from': first}, node=identity, t0=t0, t1=t1, stream=stream, end=end,
                        ids=[e['event_id'] for e in events], consistent=consistent)
        return headers['Esdb-Seen'], [stream, end]

    def result(self, status, answer, stream):
        if status == 200:
            self.known[stream] = max(self.known[stream], answer['first_version'])
            return {'outcome': 'ok', 'position': answer['first_position'], 'versions': [answer['first_version']],
                    'existed': answer.get('existed', False)}
        if status == 412 and 'actual' in answer:
            self.known[stream] = answer['actual']
            return {'outcome': 'conflict', 'stream': answer['stream_id'], 'actual': answer['actual']}
        if status == 412:
            return {'outcome': 'conflict', 'stream': '$seen'}
        return {'outcome': 'unknown' if status in (0, 504) else 'failed', 'status': answer.get('exit_status'),
                'detail': answer.get('detail')}

    def send(self, append, headers, again):
        server, [(stream, event_id)] = self.choose(), append['events']
        self.number += 1
        operation = dict(append, op='append', number=self.number, node=server.name, t0=time.monotonic_ns())
        self.record(operation, outcome='begin')
        status, _, answers = server.ask('POST', f'/streams/{stream}?{TIMEOUT}' + ('&idempotent' if again else ''),
                                        json.dumps({'event_type': 'T', 'event_id': event_id}), headers)
        self.record(operation, t1=time.monotonic_ns(), **self.result(status, answers[-1] if answers else {}, stream))
        return status == 200

    def step(self):
        stream, other = self.draw.choices(list(self.known), k=2)
        append, headers = {'events': [(stream, f'{self.name}-{self.number}')]}, {}
        kind = self.draw.randrange(100)
        if kind < 15:
            self.read(stream, self.draw.random() < 0.5)
            return
        if kind < 45:
            append['expect'] = [(stream, self.known[stream])]
            headers = {'If-Match': f'"{self.known[stream]}"'} if self.known[stream] >= 0 else {'If-None-Match': '*'}
        elif kind < 75:
            if kind < 68:  # otherwise the last condition is used a second time
                self.seen = self.read(self.draw.choice([stream, other]), self.draw.random() < 0.2)
            if self.seen:
                headers['Esdb-Seen'], append['seen'] = self.seen
        if not self.send(append, headers, False) and self.draw.random() < 0.5:
            self.send(append, headers, True)


def main():
    ending = []
    signal.signal(signal.SIGTERM, lambda *_: ending.append(True))
    name, seed, streams, *servers = sys.argv[1:]
    client = Client(name, int(seed), int(streams), [Server(s) for s in servers])
    while not ending:
        client.step()
        time.sleep(PAUSE)  # sleep: leaves the processors to the nodes


main()
