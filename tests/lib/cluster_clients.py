"""The clients of a cluster (cluster_nodes.py) that record their operations for history.py, locally or over HTTP."""

import atexit
import glob
import json
import os
import signal
import socket
import subprocess
import sys

import history

STREAMS = 24


class Server:
    """An esdb-httpd. Its socket is passed as systemd does, so that the port is never free for anyone else."""

    def __init__(self, programs, store, log):
        self.programs = programs
        self.store = store
        self.log = log
        self.listener = socket.create_server(('127.0.0.1', 0), backlog=256)
        self.address = self.listener.getsockname()
        self.process = None
        atexit.register(self.kill)

    def start(self):
        script = 'exec 3<&0 0</dev/null; LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" -S "$1"'
        with open(self.log, 'ab') as log:
            self.process = subprocess.Popen(['bash', '-c', script, f'{self.programs}/esdb-httpd', self.store],
                                            stdin=self.listener, stdout=subprocess.DEVNULL, stderr=log)

    def kill(self):
        """Returns its status if it had ended by itself."""
        process, self.process = self.process, None
        if process is None:
            return None
        status = process.poll()
        process.kill()
        process.wait()
        return status


class Clients:
    """Each client prefers one node. Every second one accepts old data, so that nodes are read during their faults too."""

    def __init__(self, cluster, seed, complain):
        self.cluster = cluster
        self.seed = seed
        self.complain = complain
        self.processes = {}  # by name
        atexit.register(self.kill)

    def start(self, kind, program, arguments, nodes):
        number = len(self.processes)
        name, first = f'{kind}{number}', number % len(nodes)
        with open(f'{self.cluster.work}/history-{name}.jsonl', 'wb') as out, open(f'{self.cluster.work}/{name}.err', 'wb') as err:
            self.processes[name] = subprocess.Popen([*program, name, str(self.seed + number), *arguments, str(STREAMS),
                                                     *nodes[first:], *nodes[:first]], stdout=out, stderr=err,
                                                    env=os.environ | {'ESDB_NO_WARN': 'stale-node' if number % 2 else ''})

    def start_local(self, count, *options, operations=0):
        for _ in range(count):
            self.start('c', [f'{self.cluster.faults}/clusterclient', *options], [str(operations)],
                       [f'{n.name}={n.store}' for n in self.cluster.nodes])

    def start_http(self, count, servers):
        """servers: one for each node."""
        for _ in range(count):
            self.start('h', [sys.executable, f'{os.path.dirname(__file__)}/history_client.py'], [],
                       [f'{n.name}={s.address[1]}={n.store}' for n, s in zip(self.cluster.nodes, servers)])

    def run(self):
        return any(p.poll() is None for p in self.processes.values())

    def files(self):
        return glob.glob(f'{self.cluster.work}/history-*.jsonl')

    def recorded(self):
        """About how many operations have been recorded: two lines of 200 bytes each."""
        return sum(map(os.path.getsize, self.files())) // 400

    def have_appended(self, since_ns):
        """Whether a recent append that began after that time has been written."""
        for name in self.files():
            with open(name, 'rb') as lines:
                lines.seek(max(0, os.path.getsize(name) - 8192))
                if any(history.has_written(o) and o['t0'] > since_ns for o in map(json.loads, lines.read().split(b'\n')[1:-1])):
                    return True
        return False

    def end(self):
        for process in self.processes.values():
            process.terminate()
        for name, process in self.processes.items():
            try:
                process.wait(60)
            except subprocess.TimeoutExpired:
                self.complain(f'client {name} does not end')
            if process.returncode not in (None, 0, -signal.SIGTERM):  # it may not have begun yet
                with open(f'{self.cluster.work}/{name}.err', encoding='utf-8', errors='replace') as err:
                    self.complain(f'client {name} ended with {process.returncode}: {err.read()[-500:]}')
        self.kill()

    def kill(self):
        for process in self.processes.values():
            process.kill()
            process.wait()
