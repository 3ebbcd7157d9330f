"""A store, or a node of a cluster, with the events that the matrix appends to it and the processes that read it."""

import contextlib
import fcntl
import glob
import json
import os
import re
import signal
import socket
import struct
import subprocess
import time

BUILD = os.path.abspath(os.environ.get('BUILD', 'build'))
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('ESDB_')} | {
    'PATH': f'{BUILD}/bin:{BUILD}/faults:{os.environ["PATH"]}', 'ESDB_CONFIG': '/dev/null', 'ESDB_MEMORY_WATCH': 'no',
    'ESDB_LIBEXEC': f'{BUILD}/libexec/esdb', 'no_proxy': '*'}
HANGS_S = float(os.environ.get('MATRIX_HANGS_S', 60))  # what takes longer is taken to hang


class Broken(Exception):
    """A step of the test itself has failed."""


def ids_in(text):
    """Of events, or of their data alone."""
    return re.findall(r'"text":"text of ([^"]*)\."', text)


def wait_for(what):
    """Returns whether what() became true in time."""
    end, nap = time.monotonic() + HANGS_S, 0.004
    while not what():
        if time.monotonic() > end:
            return False
        time.sleep(nap)  # sleep: between two looks
        nap = min(nap * 1.3, 0.25)
    return True


def children(pid):
    found = []
    for path in glob.glob(f'/proc/{pid}/task/*/children'):
        with contextlib.suppress(OSError), open(path) as file:
            found += map(int, file.read().split())
    return found


def family(pid):
    """A process and its descendants."""
    return [pid] + [descendant for child in children(pid) for descendant in family(child)]


def is_still(pid):
    for path in glob.glob(f'/proc/{pid}/task/*/stat'):
        with contextlib.suppress(OSError), open(path) as stat:
            if stat.read().rpartition(') ')[2][:1] not in 'TZ':
                return False
    return True


class Process:
    """A command whose output goes to files."""

    def __init__(self, world, command, **variables):
        self.name = f'{world.work}/{len(world.processes)}'
        self.command = command
        self.frozen = []
        with open(f'{self.name}.out', 'ab') as out, open(f'{self.name}.err', 'ab') as err:
            self.child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=err, cwd=world.work,
                                          env=world.environment | {'OUT': f'{self.name}.out'} | variables)
        self.was_ended = False
        world.processes.append(self)

    def text(self, kind):
        with open(f'{self.name}.{kind}', encoding='utf-8', errors='replace') as file:
            return file.read()

    def lines(self):
        """The complete lines of its output."""
        return self.text('out').replace('\r', '').split('\n')[:-1]

    def runs(self):
        return self.child.poll() is None

    def signal_all(self, pids, number):
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def freeze(self):
        while self.runs() and (pids := family(self.child.pid)) != self.frozen:
            self.frozen = pids
            self.signal_all(pids, signal.SIGSTOP)
            wait_for(lambda: all(is_still(pid) for pid in self.frozen))

    def thaw(self):
        self.signal_all(self.frozen, signal.SIGCONT)
        self.frozen = []

    def wait(self):
        """Returns whether it has ended in time."""
        return wait_for(lambda: not self.runs())

    def end(self):
        self.thaw()
        if self.runs():
            self.was_ended = True
            self.child.terminate()
        return self.wait()

    def kill(self):
        if self.runs():
            self.signal_all(family(self.child.pid), signal.SIGKILL)
        self.child.wait()


class World:
    """Streams pub-* are selected, and covered by the token; secret-1 is neither. Each event has its id in its data, too."""

    def __init__(self, work, selection, clustered, lease, rng, segment_size='64K'):
        self.segment_size = segment_size
        self.work, self.selection, self.rng = work, selection, rng
        self.store = f'{work}/b'
        self.environment = ENVIRONMENT | {'ESDB_STORE': self.store}
        self.processes, self.nodes = [], {}
        self.count = self.round = 0
        self.victim = None  # the stream that the disturbance of this round is about
        self.was_scavenged = False
        self.clustered, self.lease = clustered, lease
        self.gate = open(f'{work}/gate', 'w')  # handlers wait at an event with "gate" in its id while this is locked

    def close(self):
        for process in self.processes:
            process.kill()
        self.gate.close()

    def run(self, *command, text=None, ok=(0,)):
        result = subprocess.run(command, input=text or '', capture_output=True, text=True, cwd=self.work, env=self.environment,
                                timeout=HANGS_S)
        if ok and result.returncode not in ok:
            raise Broken(f'{" ".join(command)}: status {result.returncode}: {result.stderr.strip()}')
        return result

    def until_done(self, *command):
        if not wait_for(lambda: self.run(*command, ok=None).returncode == 0):
            self.run(*command)

    # ---- setting up ----

    def create(self):
        if self.clustered:
            self.form_cluster()
        else:
            self.run('esdb-init', '--segment-size', self.segment_size, self.store)
        if not os.path.exists(f'{self.work}/key'):
            self.issuer = self.run('esdb-token', 'keygen', 'key').stdout.strip()
        self.run('esdb-token', 'trust', self.issuer)
        self.token = self.issue('token', 'stream/read=pub-*', 'subscription/*=*')
        self.write_secret('header', f'Authorization: Bearer {self.token}\n')
        if 'link' in self.selection:
            self.run('esdb-link', 'create', 'feed', 'pub-*', '--jq', '.')

    def write_secret(self, name, text):
        with open(f'{self.work}/{name}', 'w', opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            file.write(text)

    def issue(self, name, *grants):
        """Returns a token, which is in the file of that name, too."""
        token = self.run('esdb-token', 'issue', '--key', 'key', '--ttl', '1h', *(f'--allow={grant}' for grant in grants)).stdout
        self.write_secret(name, token)
        return token.strip()

    def serve(self):
        """Returns a new server. Its first line is its address."""
        server = Process(self, ['esdb-httpd', '--listen', '127.0.0.1:0'])
        if not wait_for(lambda: server.lines() or not server.runs()) or not server.lines():
            raise Broken(f'esdb-httpd: {server.text("err")}')
        return server

    def start_node(self, name, *options):
        self.nodes[name] = Process(self, ['esdb-raftd', '-c', f'{name}.yaml', *options], ESDB_STORE=f'{self.work}/{name}')
        healthy = 'esdb-cluster', 'wait', '--healthy', '--timeout', '2s', '-S', name
        if not wait_for(lambda: not self.nodes[name].runs() or self.run(*healthy, ok=None).returncode == 0) or not self.nodes[name].runs():
            raise Broken(f'node {name} is not healthy: {self.nodes[name].text("err")}')

    def form_cluster(self):
        """The store is node b of three. Each world has a loopback address of its own, so no other takes its ports."""
        host = f'127.{self.rng.randint(1, 254)}.{os.getpid() % 250}.{self.rng.randint(1, 254)}'
        with socket.socket() as a, socket.socket() as b, socket.socket() as c:
            for s in a, b, c:
                s.bind((host, 0))
            listen = {name: f'{host}:{s.getsockname()[1]}' for name, s in zip('abc', (a, b, c))}
        self.run('esdb-init', 'a', '--segment-size', self.segment_size)
        self.run('esdb-raftd', '--keygen', 'a.key')
        store_id = json.loads(self.run('esdb-stat', '-S', 'a', '--json').stdout)['store_id']
        with open(f'{self.work}/a.yaml', 'w') as file:
            print(f'node: a\nstore: a\nstore_id: {store_id}\nkey_file: a.key\nlisten: {listen["a"]}', file=file)
        self.start_node('a', '--bootstrap')
        for name in 'bc':
            self.write_secret(f'{name}.invitation', self.run('esdb-cluster', 'invite', name, '-S', 'a').stdout)
            self.start_node(name, '--join', f'{name}.invitation', '--listen', listen[name])

    # ---- events ----

    def event(self, stream, kind='e', n=1):
        self.count += 1
        name = f'{stream}.{kind}{self.count}'
        return {'stream_id': stream, 'event_type': 'A', 'event_id': name, 'data': {'id': name, 'n': n, 'text': f'text of {name}.'}}

    def some_events(self, least=2):
        streams = [self.victim, 'pub-1'] * self.rng.randint(least, least + 1) + ['secret-1']
        self.rng.shuffle(streams)
        return [self.event(stream) for stream in streams if stream]

    def append(self, events, atomic=False):
        self.run('esdb-append', '-q', '--idempotent', *(['--atomic'] if atomic else ['--batch', str(self.rng.randint(1, 4))]),
                 text=''.join(json.dumps(e) + '\n' for e in events))
        if 'link' in self.selection:
            self.run('esdb-link', 'run', '--once', 'feed')
        return [e['event_id'] for e in events]

    def read(self, *options):
        """The ids of the events that a new reader gets from the log, or with --with-archive from archives too."""
        only_log = [] if '--with-archive' in options else ['--no-archive']
        return ids_in(self.run('esdb-read', *only_log, *options, ok=(0, 4)).stdout)

    def selected(self):
        """What the consumers must get. It is found without their pattern, so that a fault of patterns cannot hide itself."""
        if 'link' in self.selection:
            return self.read('--link', 'feed')
        return [event_id for event_id in self.read('--all') if event_id.startswith('pub-')]

    def timeline_up_to(self, ids):
        """What an ordered read shows of the streams of these events, if it finds all others only as their context."""
        streams = ['--link', 'feed'] if 'link' in self.selection else ['--all', '--exclude', 'text of secret-']
        return self.read(*streams, '--log-time', '.epoch_us', *(f'--grep=text of {i}.' for i in ids), '--before-context', '1000000')

    def end_position(self):
        return json.loads(self.run('esdb-read', '--all', '--system', '-r', '-n', '1').stdout)['position'] + 1

    def compact(self):
        """An erasure makes esdb-scavenge rewrite even a small log."""
        self.run('esdb-scavenge', '-q', '--no-require-snapshot', '--erase', *self.append([self.event('filler')]))

    def catch_up(self):
        """Lets every node show all that was appended."""
        for name in self.nodes:
            self.until_done('esdb-read', '-S', name, '--all', '--count', '--consistent')

    def archived(self, store):
        """The ids in each archive of a store. One that a daemon has just replaced has none."""
        paths = glob.glob(f'{self.work}/{store}/archive/*/*.archive')
        return {path: ids_in(self.run('tar', '-xOf', path, 'events.jsonl', ok=(0, 2) if self.clustered else (0,)).stdout) for path in paths}

    def files_with(self, event_id, store='b'):
        files = self.run('grep', '-rlaF', f'text of {event_id}.', store, ok=None).stdout.split()
        return files + [path for path, ids in self.archived(store).items() if event_id in ids]

    def damage(self, event_id):
        """Changes a byte of the event in its segment, in place."""
        path = min(f'{self.work}/{file}' for file in self.files_with(event_id) if file.endswith('.log'))  # later ones have copies
        os.chmod(path, 0o644)
        with open(path, 'r+b') as file:
            file.seek(file.read().index(f'text of {event_id}.'.encode()))
            file.write(b'T')

    # ---- holding readers back ----

    @contextlib.contextmanager
    def nobody_writes(self):
        """Holds the append and sync locks, so that no process is stopped with one of them. On a node, the daemon has them."""
        with open(f'{self.store}/lock', 'r+') as lock:
            for byte in () if self.clustered else (0, 1):
                fcntl.fcntl(lock, fcntl.F_OFD_SETLKW, struct.pack('hhqqi4x', fcntl.F_WRLCK, 0, byte, 1, 0))
            yield

    def close_gate(self):
        fcntl.flock(self.gate, fcntl.LOCK_EX)

    def open_gate(self):
        fcntl.flock(self.gate, fcntl.LOCK_UN)
