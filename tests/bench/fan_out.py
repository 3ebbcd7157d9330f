#!/usr/bin/env python3
"""Measures what an event costs while many followers wait, each for its own stream, type or prefix of streams.

One writer appends one durable event at a time, for each follower in turn. Every follower must get exactly its events, in order;
otherwise the status is 1. Prints a JSON object. The processor time is that of the writer and all followers, or of redis-server without
its clients. The latency lasts from handing an event to the writer until its follower has passed it on."""

import argparse
import contextlib
import glob
import json
import os
import resource
import selectors
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time

PATIENCE_S = 60
cleanup = contextlib.ExitStack()


def start(*command, **options):
    process = subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0, **options)
    cleanup.callback(process.wait)
    cleanup.callback(process.kill)
    return process


def data_of(number):
    return {'number': number, 'pad': '0' * 200}


class Esdb:
    def __init__(self, options, directory):
        store = f'{directory}/store'
        subprocess.run([f'{options.tools}/esdb-init', store], check=True, stdout=subprocess.DEVNULL)
        self.writer = start(f'{options.tools}/esdb-append', '--commands', '-S', store, stdin=subprocess.PIPE)
        self.answers = open(self.writer.stdout.fileno(), 'rb', closefd=False)
        self.messages = cleanup.enter_context(open(f'{directory}/messages', 'a+'))
        followers = [start(f'{options.tools}/esdb-tail', '-S', store, '--from', 'start', *self.selection(options, n), stderr=self.messages)
                     for n in range(options.followers)]
        self.pids = [process.pid for process in [self.writer, *followers]]
        self.sources = [process.stdout for process in followers]
        self.partial_lines = [b''] * options.followers

    @staticmethod
    def selection(options, n):
        ways = {'stream': [f'c{n}-1'], 'prefix': [f'c{n}-*'], 'type': ['--all', '--type', f'T{n}'],
                'two-types': ['--all', '--type', f'T{n}', '--type', f'U{n}']}
        return ways[options.by] + (['--name', f's{n}'] if options.subscriptions else [])

    def append(self, n, number):
        event = {'stream_id': f'c{n}-1', 'event_type': f'T{n}', 'data': data_of(number)}
        self.writer.stdin.write(json.dumps({'events': [event]}).encode() + b'\n')

    def confirm(self):
        answer = self.answers.readline()
        assert json.loads(answer)['exit_status'] == 0, answer

    def receive(self, n):
        """Returns the numbers of the events that follower n has printed."""
        got = os.read(self.sources[n].fileno(), 1 << 16)
        if not got:
            self.messages.seek(0)
            sys.exit(f'follower {n} has ended: {self.messages.read()[-500:]}')
        *lines, self.partial_lines[n] = (self.partial_lines[n] + got).split(b'\n')
        return [json.loads(line)['data']['number'] for line in lines]


class Redis:
    """Each follower has a stream and a connection over loopback. A subscription is a consumer group that acknowledges each event."""

    def __init__(self, options, directory):
        self.has_groups = options.subscriptions
        with socket.create_server(('127.0.0.1', 0)) as probe:
            address = probe.getsockname()
        server = start('redis-server', '--bind', address[0], '--port', str(address[1]), '--dir', directory, '--save', '',
                       '--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', '0')
        if not any(b'Ready to accept' in line for line in server.stdout):
            sys.exit('redis-server did not start')
        self.pids = [server.pid]
        self.writer, *self.sources = [socket.create_connection(address) for _ in range(options.followers + 1)]
        self.replies = {connection: connection.makefile('rb') for connection in [self.writer, *self.sources]}
        for n in range(options.followers):
            if self.has_groups:
                self.send(self.writer, 'XGROUP', 'CREATE', f'c{n}-1', 'g', '0', 'MKSTREAM')
                self.confirm()
            self.ask_for_more(n, '0')

    @staticmethod
    def send(connection, *words):
        connection.sendall((f'*{len(words)}\r\n' + ''.join(f'${len(word)}\r\n{word}\r\n' for word in words)).encode())

    def parse(self, replies):
        line = replies.readline().decode()
        assert line and line[0] != '-', line
        if line[0] == '*':
            return [self.parse(replies) for _ in range(int(line[1:]))]
        return replies.read(int(line[1:]) + 2)[:-2].decode() if line[0] == '$' else line[1:-2]

    def ask_for_more(self, n, last_id):
        if self.has_groups:
            self.send(self.sources[n], 'XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', '0', 'STREAMS', f'c{n}-1', '>')
        else:
            self.send(self.sources[n], 'XREAD', 'BLOCK', '0', 'STREAMS', f'c{n}-1', last_id)

    def append(self, n, number):
        self.send(self.writer, 'XADD', f'c{n}-1', '*', 'type', f'T{n}', 'data', json.dumps(data_of(number)))

    def confirm(self):
        self.parse(self.replies[self.writer])

    def receive(self, n):
        reply = self.parse(self.replies[self.sources[n]])
        if isinstance(reply, str):  # to XACK
            self.ask_for_more(n, None)
            return []
        entries = reply[0][1]
        ids = [entry_id for entry_id, _ in entries]
        if self.has_groups:
            self.send(self.sources[n], 'XACK', f'c{n}-1', 'g', *ids)
        else:
            self.ask_for_more(n, ids[-1])
        return [json.loads(fields[3])['number'] for _, fields in entries]


class Run:
    def __init__(self, system):
        self.system = system
        self.sent_at, self.latencies = [], []
        self.received = [[] for _ in system.sources]
        self.selector = selectors.DefaultSelector()
        for n, source in enumerate(system.sources):
            self.selector.register(source, selectors.EVENT_READ, n)

    def listen(self, seconds, is_done=lambda: False):
        end = time.monotonic() + seconds
        while not is_done() and (left := end - time.monotonic()) > 0:
            ready, now = self.selector.select(left), time.monotonic()
            for key, _ in ready:
                numbers = self.system.receive(key.data)
                self.received[key.data] += numbers
                self.latencies += [now - self.sent_at[number] for number in numbers]

    def has_all(self):
        return len(self.latencies) >= len(self.sent_at)

    def feed(self, count, interval):
        began = time.monotonic()
        for i in range(count):
            number = len(self.sent_at)
            self.sent_at.append(time.monotonic())
            self.system.append(number % len(self.received), number)
            self.listen(PATIENCE_S, self.has_all)
            if not self.has_all():
                sys.exit(f'event {number} did not arrive')
            self.system.confirm()
            self.listen(began + (i + 1) * interval - time.monotonic())

    def check(self):
        for n, numbers in enumerate(self.received):
            if numbers != list(range(n, len(self.sent_at), len(self.received))):
                sys.exit(f'follower {n} did not get exactly its events, but {numbers}')


def processor_us(pids):
    total_ns = 0
    for pid in pids:
        for path in glob.glob(f'/proc/{pid}/task/*/schedstat'):
            with open(path) as file:
                total_ns += int(file.read().split()[0])
    return total_ns / 1000


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    system = parser.add_mutually_exclusive_group(required=True)
    system.add_argument('--tools', metavar='DIRECTORY', help='measure the programs of esdb in that directory')
    system.add_argument('--redis', action='store_true', help='measure redis-server, with appendfsync always')
    parser.add_argument('--followers', type=int, default=200)
    parser.add_argument('--events', type=int, default=1000)
    parser.add_argument('--rate', type=float, default=500, help='events per second, at most')
    parser.add_argument('--by', choices=['stream', 'type', 'prefix', 'two-types'], default='stream')
    parser.add_argument('--subscriptions', action='store_true', help='followers with durable checkpoints')
    return parser.parse_args()


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the followers are stopped
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    directory = cleanup.enter_context(tempfile.TemporaryDirectory())
    run = Run((Redis if options.redis else Esdb)(options, directory))
    run.feed(options.followers, 0)  # every follower has started
    run.listen(1.2)  # and has saved its checkpoint
    before_us = processor_us(run.system.pids)
    run.feed(options.events, 1 / options.rate)
    used_us = processor_us(run.system.pids) - before_us
    run.listen(0.2)  # for events that should not come
    run.check()
    print(json.dumps({'cpu_us': round(used_us / options.events, 1),
                      'latency_us': round(statistics.median(run.latencies[options.followers:]) * 1e6, 1)}, separators=(',', ':')))


if __name__ == '__main__':
    with cleanup:
        main()
