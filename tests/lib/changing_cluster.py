"""A cluster on loopback whose nodes come and go, with writers that check what becomes of their appends."""

import atexit
import contextlib
import glob
import itertools
import json
import os
import random
import shutil
import signal
import subprocess
import threading
import time

from cluster_nodes import STORE_ID, free_port, wait_for
from machine import Machine

PATIENCE = 60  # seconds, for anything that must happen
ERASED = 'erased'  # a stream whose events get erased, so that a node that has left may still show them


class Stuck(Exception):
    """The cluster does not reach the state that the next step needs."""


class Node:
    def __init__(self, cluster, name, programs):
        self.work = cluster.work
        self.name = name
        self.programs = programs  # the directory of the version that it runs
        self.address = f'127.0.0.1:{free_port(cluster.locks)}'
        self.options = []  # for every start
        self.process = None
        self.machine = Machine(f'{self.work}/{name}.machine')
        self.environment = dict(os.environ, LD_PRELOAD=cluster.shim, MACHINE_SWITCHES=self.machine.path) if cluster.shim else None

    def start(self, *options):
        with open(f'{self.work}/{self.name}.log', 'ab') as log:
            self.process = subprocess.Popen([f'{self.programs}/esdb-raftd', '-c', f'{self.name}.yaml', *self.options, *options],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.work, env=self.environment)

    def stop(self, number=signal.SIGKILL):
        process, self.process = self.process, None
        if process is None:
            return
        if process.poll() is not None:
            raise Stuck(f'{self.name} ended by itself with status {process.returncode}: {self.log()[-400:]}')
        process.send_signal(number)
        process.wait()

    def log(self):
        with open(f'{self.work}/{self.name}.log', encoding='utf-8', errors='replace') as log:
            return log.read()

    def run(self, tool, *arguments, text=None):
        return subprocess.run([f'{self.programs}/esdb-{tool}', '-S', f'{self.work}/{self.name}', *arguments], input=text,
                              capture_output=True, text=True)

    def status(self):
        result = self.run('cluster', 'status', '--json', '--timeout', '200ms')
        return json.loads(result.stdout) if result.returncode == 0 else {}

    def events(self):
        result = self.run('read', '--all', '--system', '--no-warn', 'stale-node')  # it may have left
        if result.returncode != 0:
            raise Stuck(f'{self.name} cannot be read: {result.stderr}')
        return [line for line in result.stdout.splitlines() if json.loads(line)['stream_id'] != ERASED]

    def merged_segments(self):
        """Returns the first and the next frame of each merged segment."""
        found = set()
        for path in glob.glob(f'{self.work}/{self.name}/log/*.log'):
            with contextlib.suppress(FileNotFoundError), open(path, 'rb') as segment:
                header = segment.read(128)
                if header[24] & 16:
                    found.add((header[32:40], header[80:88]))
        return found


class Cluster:
    def __init__(self, work, draw, shim=None):
        self.work = work
        self.draw = draw
        self.shim = shim  # machineshim.so, if the machines of the nodes are to fail
        self.locks = []
        self.everyone = []  # all that ever ran
        self.members = []  # those that writers use
        atexit.register(self.close)

    def node(self, name, programs):
        self.everyone.append(Node(self, name, programs))
        return self.everyone[-1]

    def form(self, names, programs):
        """Starts a cluster whose configurations list these nodes."""
        self.members = [self.node(name, programs) for name in names]
        peers = ''
        for n in self.members:
            key = subprocess.check_output([f'{programs}/esdb-raftd', '--keygen', f'{self.work}/{n.name}.key'], text=True)
            peers += f'  - {{name: {n.name}, address: "{n.address}", public_key: {key.strip()}}}\n'
        for n in self.members:
            with open(f'{self.work}/{n.name}.yaml', 'w', encoding='utf-8') as out:
                out.write(f'node: {n.name}\nstore: {n.name}\nstore_id: {STORE_ID}\nkey_file: {n.name}.key\n'
                          f'listen: {n.address}\npeers:\n{peers}')
            n.start(*['--bootstrap'] if n is self.members[0] else [])
        self.wait_voters(self.members)

    def ask(self, *arguments, but=None):
        """Runs esdb-cluster on any member until it succeeds. Returns what it printed."""
        end = time.monotonic() + PATIENCE
        while True:
            node = self.draw.choice([n for n in self.members if n is not but])
            result = node.run('cluster', *arguments, '--timeout', '1s')
            if result.returncode == 0:
                return result.stdout
            if result.returncode not in (6, 10) or time.monotonic() > end:
                raise Stuck(f'esdb-cluster {" ".join(arguments)} on {node.name}: status {result.returncode}: {result.stderr}')

    def invited(self, name, programs, *request):
        """Returns a node that joins, whenever it is started, with the invitation that the request prints."""
        node = self.node(name, programs)
        with open(f'{self.work}/{name}.invitation', 'w', encoding='utf-8') as out:
            out.write(self.ask(*request))
        node.options = ['--join', f'{name}.invitation', '--listen', node.address]
        return node

    def wait_voters(self, nodes):
        """Waits until each of these nodes knows that they are the voters, and that there are no other members."""
        wanted = {n.name: 'voter' for n in nodes}
        for node in nodes:
            def agrees(node=node):
                time.sleep(0.05)  # sleep: between two looks
                return {m['name']: m['role'] for m in node.status().get('members', [])} == wanted
            if not wait_for(PATIENCE, agrees):
                raise Stuck(f'the voters do not become {" ".join(wanted)}: {node.status()}; {node.log()[-400:]}')

    def wait_level(self):
        def level():
            ends = {(s.get('commit'), s.get('last', 0)) for s in (n.status() for n in self.members)}
            return len(ends) == 1 and len(set(ends.pop())) == 1
        if not wait_for(PATIENCE, level):
            raise Stuck(f'the nodes do not come together: {[n.status() for n in self.members]}')

    def close(self):
        for node in self.everyone:
            if node.process:
                node.process.kill()
                node.process.wait()
                node.process = None

    def keep(self, where):
        shutil.copytree(self.work, where, dirs_exist_ok=True, ignore=shutil.ignore_patterns('esdb.sock'))


class Writers:
    """Each writer appends numbered events to its own stream through random members. It repeats an append until it is
    acknowledged: as a new one after status 6, which promises that nothing was written, and idempotently after status 10."""

    def __init__(self, cluster, count, pause):
        self.cluster = cluster
        self.pause = pause
        self.done = threading.Event()
        self.acknowledged = []  # (time, event id, position)
        self.errors = []
        self.threads = [threading.Thread(target=self.write, args=(f'w{i}', random.Random(cluster.draw.random())), daemon=True)
                        for i in range(count)]
        for thread in self.threads:
            thread.start()

    def write(self, stream, draw):
        for number in itertools.count():
            event_id, again = f'{stream}-{number}', []
            while not self.done.wait(self.pause):
                members = self.cluster.members
                node = draw.choice([n for n in members if n.process] or members)
                result = node.run('append', '--timeout', '500ms', *again, stream,
                                  text=json.dumps({'event_type': 'T', 'event_id': event_id}))
                if result.returncode == 0:
                    self.acknowledged.append((time.monotonic(), event_id, json.loads(result.stdout)['first_position']))
                    break
                if result.returncode == 10:
                    again = ['--idempotent']
                elif result.returncode != 6 and not self.met_full_disk(result):
                    self.errors.append(f'{event_id} on {node.name}: status {result.returncode}: {result.stderr}')
                    return
            else:
                return

    def met_full_disk(self, result):
        """A leader with a full disk refuses appends until it has handed over."""
        return self.cluster.shim and 'was not written: No space left on device' in result.stderr

    def wait_progress(self, appends=8):
        wanted = len(self.acknowledged) + appends
        if not wait_for(PATIENCE, lambda: len(self.acknowledged) >= wanted):
            raise Stuck(f'appends have stopped: {self.errors} {[n.status() for n in self.cluster.members]}')

    def stop(self):
        self.done.set()
        for thread in self.threads:
            thread.join()

    def longest_pause(self, begin, end):
        times = [begin, *sorted(t for t, _, _ in self.acknowledged if begin < t < end), end]
        return max(b - a for a, b in zip(times, times[1:]))

    def faults(self):
        """Yields what is wrong: every node that ever ran must show a prefix of one log, which has each event once."""
        yield from self.errors
        final = self.cluster.members[0].events()
        for node in self.cluster.everyone:
            events = node.events()
            if events != (final if node in self.cluster.members else final[:len(events)]):
                yield f'{node.name} shows other events, or another order'
            if (verified := node.run('verify', '-q')).returncode != 0:
                yield f'{node.name}: {verified.stdout}{verified.stderr}'
        positions = {}
        for event in map(json.loads, final):
            positions[event['event_id']] = event['position']
            if event['stream_id'][0] == 'w' and event['event_id'] != f'{event["stream_id"]}-{event["version"]}':
                yield f'{event["event_id"]} has version {event["version"]}: an event is doubled, lost or out of order'
        for _, event_id, position in self.acknowledged:
            if positions.get(event_id) != position:
                yield f'{event_id} was acknowledged at {position}, and is at {positions.get(event_id)}'
