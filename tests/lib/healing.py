#!/usr/bin/env python3
"""The row "healing" of tests/faults/run: three daemons under a writer. In each run, every node gets damage in sealed segments, but
each segment stays intact on one of them. All of it must heal, nothing may be lost, and writes never stop for more than 2 s.

The nodes compact, compress and merge independently, so their copies differ, and one of them joins anew from time to time.
Damage is found by a restart, by reading, by esdb-verify or
by --repair. A cluster is kept for many runs. From the environment: RUNS (1000), RUN_SEED, BUILD, BOUNDED, KEEP (a directory that
gets the files of a run that fails)."""

import atexit
import glob
import itertools
import json
import os
import random
import shutil
import socket
import struct
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '../faults'))
import faults  # noqa: E402
from faults import BIN, Row, some  # noqa: E402

RUNS_OF_A_CLUSTER = 50
PAUSE_MAX = 2.0
PATIENCE = 15

row = Row('healing')
seed = os.environ.get('RUN_SEED') or str(random.randrange(10**9))


class Failure(Exception):
    pass


def tool(name, *arguments, **options):
    try:
        return faults.tool(name, *arguments, timeout=PATIENCE, **options)
    except subprocess.TimeoutExpired as late:
        raise Failure(f'esdb-{name} {" ".join(arguments)} does not end') from late


def must(name, *arguments, **options):
    result = tool(name, *arguments, **options)
    if result.returncode != 0:
        raise Failure(f'esdb-{name} {" ".join(arguments)}: status {result.returncode}: {result.stderr}{result.stdout[:600]}')
    return result.stdout


def wait_for(what, condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > end:
            raise Failure(f'no end to waiting for {what}')
        time.sleep(0.005)  # sleep: between two looks


def content(path):
    with open(path, 'rb') as file:
        return file.read()


# ---- damage: each kind returns the new bytes of a file, or None to remove it ----

def flip_bit(draw, data, end=None):
    at = draw.randrange(end or len(data))
    return data[:at] + bytes([data[at] ^ 1 << draw.randrange(8)]) + data[at + 1:]


def flip_in_header(draw, data):
    return flip_bit(draw, data, 128)


def zero_sector(draw, data):
    size = draw.choice((512, 4096))
    at = draw.randrange(len(data)) // size * size
    return data[:at] + bytes(len(data[at:at + size])) + data[at + size:]


def zero_header(_draw, data):
    return bytes(len(data[:512])) + data[512:]


def truncate(draw, data):
    return data[:draw.randrange(len(data))]


def cut_at_frame(draw, data):
    return data[:max(0, data.rfind(b'ESF1', 0, draw.randrange(len(data))))]


def remove(_draw, _data):
    return None


KINDS = (flip_bit, flip_bit, flip_in_header, zero_sector, zero_header, truncate, cut_at_frame, remove)


class Node:
    def __init__(self, work, name):
        self.name = name
        self.store = f'{work}/{name}'
        self.process = None
        with socket.socket() as s:
            s.bind(('127.0.0.1', 0))
            self.address = f'127.0.0.1:{s.getsockname()[1]}'
        self.key = must('raftd', '--keygen', f'{self.store}.key').strip()
        self.damaged = {}  # path -> the bytes that it was given
        atexit.register(self.kill)

    def start(self, *options):
        with open(f'{self.store}.log', 'ab') as log:
            self.process = subprocess.Popen([f'{BIN}/esdb-raftd', '-c', f'{self.store}.yaml', *options], stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def answers(self):
        self.must_run()
        with socket.socket(socket.AF_UNIX) as s:
            return s.connect_ex(f'{self.store}/esdb.sock') == 0

    def must_run(self):
        if self.process.poll() is not None:
            raise Failure(f'{self.name} has exited with {self.process.returncode}: {content(self.store + ".log")[-600:]}')

    def sealed(self):
        """The segments that raft/state knows to be committed, with a frame of the next one, and the frames of each."""
        state = content(f'{self.store}/raft/state')
        committed = min(struct.unpack_from('<Q', state, slot + 72)[0] for slot in (0, 4096))
        names = sorted(n for n in os.listdir(f'{self.store}/log') if n.endswith('.log'))
        return {name: range(int(name[:16], 16), int(after[:16], 16))
                for name, after in zip(names, names[1:]) if int(after[:16], 16) <= committed}

    def damage(self, draw, name, counts):
        path = f'{self.store}/log/{name}'
        old = new = content(path)
        while new == old:
            kind = draw.choice(KINDS)
            new = kind(draw, old)
        form = 'merged' if old[24] & 16 else 'compressed' if old[24] & 1 else 'rewritten' if any(old[96:104]) else 'plain'
        counts[form] = counts.get(form, 0) + 1
        self.damaged[path] = new
        if new is None:
            os.unlink(path)
            return
        os.chmod(path, 0o644)
        with open(path, 'r+b') as file:  # in place, where the daemon may have mapped it
            file.write(new)
            file.truncate()

    def is_healed(self):
        self.must_run()
        self.damaged = {p: bad for p, bad in self.damaged.items() if not os.path.exists(p) or content(p) == bad}
        return not self.damaged and not glob.glob(f'{self.store}/log/*.healed')


class Writer(threading.Thread):
    """Appends one event after the other, through each node in turn. Their ids and versions are checked by the leader, which
    needs its old segments for that."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes = nodes
        self.acknowledged = 0
        self.longest = 0.0
        self.failure = None
        self.goes_on = True
        self.turn = threading.Lock()  # held by whoever takes a store away for a while

    def run(self):
        while self.goes_on:
            n = self.acknowledged
            node = self.nodes[n % len(self.nodes)]
            event = json.dumps({'event_type': 'W', 'event_id': f'w{n}', 'data': 'x' * 300})
            with self.turn:
                last = time.monotonic()
                result = tool('append', '-q', '-S', node.store, '--timeout', '10s', '--idempotent', '--expect',
                              str(n // 40 - 1) if n >= 40 else 'no-stream', f'w-{n % 40}', input=event)
            if result.returncode != 0:
                self.failure = f'append {n} on {node.name}: status {result.returncode}: {result.stderr}'
                return
            self.acknowledged += 1
            self.longest = max(self.longest, time.monotonic() - last)
            time.sleep(0.015)  # sleep: its pace


class Cluster:
    def __init__(self, draw):
        self.draw = draw
        self.work = f'{row.work}/cluster'
        os.mkdir(self.work)
        self.nodes = [Node(self.work, name) for name in 'abc']
        self.writer = Writer(self.nodes)
        self.erased = set()
        self.fillers = 0

    def begin(self):
        first = self.nodes[0]
        must('init', '--segment-size', '64K', first.store)
        store_id = json.loads(must('stat', '--json', '-S', first.store))['store_id']
        events = ({'stream_id': f'old-{i % 7}', 'event_type': 'O', 'event_id': f'o{i}', 'data': f'secret-{i}-' + 'y' * 400}
                  for i in range(1200))
        must('append', '-q', '-S', first.store, '--batch', '10', input=''.join(json.dumps(e) + '\n' for e in events))
        peers = ''.join(f'  - {{name: {n.name}, address: "{n.address}", public_key: {n.key}}}\n' for n in self.nodes)
        for n in self.nodes:
            with open(f'{n.store}.yaml', 'w', encoding='utf-8') as out:
                out.write(f'node: {n.name}\nstore: {n.name}\nstore_id: {store_id}\nkey_file: {n.name}.key\n'
                          f'listen: {n.address}\npeers:\n{peers}')
            n.start(*(['--bootstrap'] if n is first else []))
        for n in self.nodes:
            must('cluster', 'wait', '--healthy', '--timeout', '30s', '-S', n.store)
        self.writer.start()

    def scavenge(self):
        """One node makes its copies differ from those of the others. Returns the event that it has erased."""
        node = self.draw.choice(self.nodes)
        number = self.draw.choice([i for i in range(600, 1200) if i not in self.erased])
        self.erased.add(number)
        must('stream', 'truncate', '-S', node.store, '--before', str(self.draw.randrange(1, 80)), 'old-0')
        must('scavenge', '-q', '-S', node.store, '--erase', f'o{number}')
        must('scavenge', '-q', '-S', node.store, self.draw.choice(('--compress', '--compress=lz4', '--decompress')))
        return node, number

    def merge(self, counts):
        """Each erasure ends a small segment on all nodes, and one of them merges those. A follower may then join anew."""
        node = self.draw.choice(self.nodes)
        for _ in range(6):
            self.fillers += 1
            must('append', '-q', '-S', node.store, '-t', 'F', '-d', 'n=1', '--event-id', f'f{self.fillers}', 'filler')
            for n in self.nodes:
                must('read', '-S', n.store, '--all', '--count', '--consistent')
            must('scavenge', '-q', '-S', node.store, '--erase', f'f{self.fillers}')
        joiner = self.draw.choice([n for n in self.nodes if n is not node])
        if json.loads(tool('cluster', 'status', '--json', '-S', joiner.store).stdout)['role'] != 'leader':
            with self.writer.turn:
                joiner.kill()
                joiner.start('--rejoin')
                wait_for(f'{joiner.name} to start', joiner.answers)
                must('scavenge', '-q', '-S', node.store)
                for n in self.nodes:
                    must('cluster', 'wait', '--healthy', '--timeout', '30s', '-S', n.store)
            counts['joins'] = counts.get('joins', 0) + 1

    def choose_damage(self):
        sealed = {n: n.sealed() for n in self.nodes}
        for attempt in itertools.count():
            around, is_near = self.draw.random(), self.draw.random() < 0.5
            chosen = {}
            for n in self.nodes:
                names = sorted(sealed[n])
                at = int(around * len(names))
                chosen[n] = set(self.draw.choices(names[max(0, at - 1):at + 2] if is_near else names, k=self.draw.randint(1, 3)))
            if attempt >= 20:  # a merged segment needs one peer that has all its frames
                chosen[self.draw.choice(self.nodes)] = set()
            lost = {n: {frame for name in chosen[n] for frame in sealed[n][name]} for n in self.nodes}
            if all(any(lost[peer].isdisjoint(sealed[n][name]) for peer in self.nodes) for n in self.nodes for name in chosen[n]):
                return chosen

    def run(self, counts):
        if self.draw.random() < 0.1 or self.fillers == 0:
            self.merge(counts)
        scavenged = self.scavenge() if self.draw.random() < 0.12 else None
        chosen = self.choose_damage()
        chance = self.draw.random()
        stopped = self.nodes if chance < 0.03 else [self.draw.choice(self.nodes)] if chance < 0.2 else []
        for n in stopped:
            n.kill()
        for n in self.nodes:
            for name in sorted(chosen[n]):
                n.damage(self.draw, name, counts)
        for n in stopped:
            n.start()
        for n in stopped:
            wait_for(f'{n.name} to start', n.answers)
        counts['restarts'] = counts.get('restarts', 0) + len(stopped)
        for n in self.nodes:
            if n not in stopped and self.draw.random() < 0.3:
                tool('read', '-S', n.store, '--all', '--count', '--where', 'data=none')
        self.heal([n for n in self.nodes if n not in stopped])
        before = self.writer.acknowledged
        self.check(scavenged)
        wait_for('an append', lambda: self.writer.acknowledged > before or self.writer.failure)
        if self.writer.failure:
            raise Failure(self.writer.failure)
        if self.writer.longest > PAUSE_MAX:
            raise Failure(f'writes stopped for {self.writer.longest:.1f} s')

    def heal(self, unaware):
        """The tools run side by side, since a node may need what another one has yet to heal."""
        tools = [subprocess.Popen([f'{BIN}/esdb-verify', '-q', '-S', n.store, *self.draw.choice(([], ['--repair']))],
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for n in unaware]
        try:
            wait_for('esdb-verify', lambda: all(t.poll() is not None for t in tools))
        finally:
            for t in tools:
                t.kill()
        for n in self.nodes:
            wait_for(f'{n.name} to heal {list(n.damaged)}', n.is_healed)

    def check(self, scavenged):
        for n in self.nodes:
            must('verify', '-q', '-S', n.store)
        if scavenged:
            node, number = scavenged
            for path in glob.glob(f'{node.store}/log/*.log') + glob.glob(f'{node.store}/quarantine/*'):
                if f'secret-{number}-'.encode() in content(path):
                    raise Failure(f'{path} has the erased event o{number}')
        for n in self.nodes:
            for path in glob.glob(f'{n.store}/quarantine/*'):
                os.unlink(path)

    def end(self):
        """Every node has every acknowledged event once, in order, and the old events that were neither erased nor truncated."""
        self.writer.goes_on = False
        self.writer.join()
        if self.writer.failure:
            raise Failure(self.writer.failure)
        if not any(content(path)[24] & 16 for n in self.nodes for path in glob.glob(f'{n.store}/log/*.log')):
            raise Failure('no segments were merged')
        logs = {must('read', '-S', n.store, '--all', '--consistent') for n in self.nodes}
        if len(logs) != 1:
            raise Failure('the nodes show different events')
        ids = [json.loads(line)['event_id'] for line in logs.pop().splitlines()]
        if [i for i in ids if i[0] == 'w'] != [f'w{n}' for n in range(self.writer.acknowledged)]:
            raise Failure('acknowledged events are lost, doubled or out of order')
        old = [int(i[1:]) for i in ids if i[0] == 'o']
        if [i for i in old if i % 7 or i >= 600] != [i for i in range(1200) if (i % 7 or i >= 600) and i not in self.erased]:
            raise Failure('old events are lost, or erased ones are back')

    def close(self, keep):
        self.writer.goes_on = False
        for n in self.nodes:
            n.kill()
        if keep:
            shutil.copytree(self.work, keep, ignore=shutil.ignore_patterns('*.sock'), dirs_exist_ok=True)
        shutil.rmtree(self.work)


def main():
    runs = int(os.environ.get('RUNS') or some(1000, 100))
    counts, done, appends, longest = {}, 0, 0, 0.0
    for first in range(0, runs, RUNS_OF_A_CLUSTER):
        cluster = Cluster(random.Random(f'{seed}/{first}'))
        keep, run = None, first
        try:
            cluster.begin()
            for run in range(first, min(first + RUNS_OF_A_CLUSTER, runs)):
                cluster.run(counts)
                done += 1
            cluster.end()
        except Failure as failure:
            row.complain(f'RUN_SEED={seed}, run {run}: {failure}')
            keep = os.environ.get('KEEP') and f'{os.environ["KEEP"]}/{run}'
        appends += cluster.writer.acknowledged
        longest = max(longest, cluster.writer.longest)
        cluster.close(keep)
    row.count(done, 'runs healed')
    for what, number in sorted(counts.items()):
        row.count(number, what if what in ('restarts', 'joins') else f'{what} segments')
    row.count(appends, 'appends')
    row.count(round(longest * 1000), 'ms the longest pause')
    row.finish()


main()
