"""programs.py DIRECTORY ROUNDS STREAMS WAY...: prints a line for each round, with the commands per second of each way.

A round gives STREAMS new streams 5 events each, and then times 10 commands on each of them."""

import contextlib
import http.client
import json
import sqlite3
import subprocess
import sys
import time
import uuid

from libesdb import NewEvent, Store

FIRST, COMMANDS, TURN = 5, 10, 100
OLD = {'sku': 'A-1001', 'quantity': 2, 'price': 12}
ITEM = {'sku': 'A-1001', 'quantity': 2, 'cents': 1200}
STEP = '.data |= {sku, quantity, cents: (.price * 100)}'
METADATA = {'schema_version': 2}
cleanup = contextlib.ExitStack()


def start(*command):
    process = cleanup.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    cleanup.callback(process.terminate)
    return process


class Sqlite:
    """The primary key is the only index, and enforces the expected version."""

    def __init__(self, path, upcast):
        self.db = sqlite3.connect(path, isolation_level=None)
        self.db.executescript('''PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;
            CREATE TABLE events (stream, version, id, type, time, data, metadata, PRIMARY KEY (stream, version))''')

    def fill(self, streams):
        self.db.execute('BEGIN')
        for version in range(FIRST):
            for stream in streams:
                self.append(stream, version - 1)
        self.db.execute('COMMIT')

    def load(self, stream):
        rows = self.db.execute('SELECT version, type, data FROM events WHERE stream = ? ORDER BY version', (stream,)).fetchall()
        return [json.loads(row[2]) for row in rows], rows[-1][0]

    def append(self, stream, version):
        self.db.execute('INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?)',
                        (stream, version + 1, str(uuid.uuid4()), 'ItemAdded', time.time(), json.dumps(ITEM), json.dumps(METADATA)))


class Package:
    def __init__(self, path, upcast):
        self.store, self.upcast = Store.create(path), upcast
        if upcast:
            subprocess.check_call(['esdb-schema', 'register', '-q', '-S', path, 'ItemAdded', '--version', '2', '--step-jq', f'1={STEP}'])

    def fill(self, streams):
        old, new = NewEvent('ItemAdded', OLD), NewEvent('ItemAdded', ITEM, METADATA)
        for version in range(FIRST):
            self.store.append_all((stream, old if self.upcast and version == 0 and n % 2 else new) for n, stream in enumerate(streams))

    def load(self, stream):
        events, version = self.store.load(stream, upcast=self.upcast)
        return [event.data for event in events], version

    def append(self, stream, version):
        self.store.append(stream, NewEvent('ItemAdded', ITEM, METADATA), expect=version)


class Http(Package):
    def __init__(self, path, upcast):
        super().__init__(path, upcast)
        url = start('esdb-httpd', '-S', path, '--listen', '127.0.0.1:0').stdout.readline().decode()
        self.connection = http.client.HTTPConnection(url.strip().removeprefix('http://'))
        cleanup.callback(self.connection.close)

    def ask(self, *request):
        self.connection.request(*request)
        answer = self.connection.getresponse()
        assert answer.status < 300, answer.read()
        return json.loads(answer.read())

    def load(self, stream):
        events = self.ask('GET', f'/streams/{stream}{"?upcast" if self.upcast else ""}', None, {'Accept': 'application/json'})
        return [event['data'] for event in events], events[-1]['version']

    def append(self, stream, version):
        event = {'event_type': 'ItemAdded', 'data': ITEM, 'metadata': METADATA}
        self.ask('POST', f'/streams/{stream}', json.dumps(event).encode(), {'If-Match': f'"{version}"'})


class Pipe(Package):
    def __init__(self, path, upcast):
        super().__init__(path, upcast)
        self.tool = start('esdb-append', '--commands', '-S', path)

    def append(self, stream, version):
        event = {'stream_id': stream, 'event_type': 'ItemAdded', 'data': ITEM, 'metadata': METADATA}
        self.tool.stdin.write(json.dumps({'events': [event], 'expect': {stream: version}}).encode() + b'\n')
        self.tool.stdin.flush()
        assert json.loads(self.tool.stdout.readline())['exit_status'] == 0


def time_commands(client, commands, loads):
    began = time.perf_counter()
    for stream, version in commands:
        if loads:
            items, version = client.load(stream)
            assert sum(item['cents'] for item in items) == (version + 1) * ITEM['cents']
        client.append(stream, version)
    return time.perf_counter() - began


def main(directory, rounds, stream_count, *ways):
    kinds = {'sqlite': Sqlite, 'package': Package, 'http': Http, 'pipe': Pipe}
    clients = {way: kinds[way.partition('-')[0]](f'{directory}/{way}', way.endswith('-upcast')) for way in ways}
    for number in range(int(rounds)):
        streams = [f'cart-{number}-{n}' for n in range(int(stream_count))]
        commands = [(stream, FIRST - 1 + n) for n in range(COMMANDS) for stream in streams]
        seconds = dict.fromkeys(ways, 0)
        for client in clients.values():
            client.fill(streams)
        for first in range(0, len(commands), TURN):
            for way, client in clients.items():
                seconds[way] += time_commands(client, commands[first:first + TURN], not way.endswith('-append'))
        print(*(f'{len(commands) / seconds[way]:.1f}' for way in ways))


with cleanup:
    main(*sys.argv[1:])
