"""What the torture rows do to a cluster (cluster_nodes.py): faults of the network, the nodes, their disks and their clocks."""

import errno
import glob
import os
import re
import shutil
import signal
import subprocess
import time

import history
from cluster_nodes import wait_for
from machine import old_segments, segments

PATIENCE = 60  # seconds, for anything that must happen
PAUSE_MAX = 10  # seconds without an append after the leader's disk has failed
IN_TOUCH_MAX = 1.4  # seconds for which a node that is cut off may still answer, according to esdb-raftd(8)


class Trouble:
    """Injects faults into one cluster, one at a time. Each begins, lasts a while, and ends."""

    def __init__(self, cluster, clients, draw, complain):
        self.cluster = cluster
        self.clients = clients
        self.draw = draw
        self.complain = complain
        self.times = []  # (when, what)
        self.outages = []  # (what, from when, until when) the leader's disk has failed, in ns
        self.kills = []  # when a leader was killed, in ns
        self.last_answers = []  # how many seconds after its node was cut off the last read began that succeeded

    def some(self, count=None):
        """A random minority of the nodes, which includes the leader half of the time."""
        count = count or self.draw.randrange(1, (len(self.cluster.nodes) - 1) // 2 + 1)
        nodes = list(self.cluster.nodes)
        self.draw.shuffle(nodes)
        leader = self.draw.random() < 0.5 and self.cluster.leader()
        if leader:
            nodes.remove(leader)
            nodes.insert(0, leader)
        return nodes[:count], nodes[count:]

    def last(self, low, high):
        time.sleep(self.draw.uniform(low, high))  # sleep: how long a fault lasts

    def expect(self, what, condition):
        """Waits for something that takes processes to find out. Complains if it does not happen."""
        def look():
            time.sleep(0.1)  # sleep: between two looks
            return condition()
        found = wait_for(PATIENCE, look)
        if not found:
            self.complain(f'waited in vain until {what}: {[n.status() for n in self.cluster.nodes]}')
        return found

    # ---- the network ----

    def partition(self):
        few, many = self.some()
        self.cluster.part(few, many)
        self.last(0.8, 2.5)

    def shatter(self):
        self.cluster.part(*([n] for n in self.cluster.nodes))
        self.last(0.5, 1.2)

    def bridge(self):
        """Two partitions, both reachable from one bridge node."""
        nodes = list(self.cluster.nodes)
        self.draw.shuffle(nodes)
        half = len(nodes) // 2
        self.cluster.part(nodes[:half], nodes[half + 1:])
        self.last(0.8, 2)

    def one_way(self):
        """One node cannot send, or cannot receive."""
        [node], others = self.some(1)
        for other in others:
            ends = (node.number, other.number)
            self.cluster.order('cut', *(ends if self.draw.random() < 0.5 else reversed(ends)))
        self.last(0.8, 2)

    def deaf(self):
        [node], _ = self.some(1)
        self.cluster.order('cut', *((0, node.number) if self.draw.random() < 0.5 else (node.number, 0)))
        self.last(0.8, 2)

    def loss(self):
        self.cluster.order('loss', 0, 0, self.draw.choice([5, 15, 30]))
        self.cluster.order('twice', 0, 0, 5)
        self.last(1, 2.5)

    def delay(self):
        self.cluster.order('delay', 0, 0, self.draw.choice([2, 10, 40]), self.draw.choice([1, 20, 60]))
        self.last(1, 2.5)

    def isolate(self):
        """A node is cut off until it refuses reads, while no read on the others may fail. Without a network it is frozen."""
        if not self.healthy_leader():
            return
        [node], others = self.some(1)
        if self.cluster.network:
            self.cluster.part([node], others)
        else:
            node.signal(signal.SIGSTOP)
        cut = answered = time.monotonic()

        def refuses():
            nonlocal answered
            began = time.monotonic()
            result = node.run('read', '--all', '-n', '1', ESDB_TIMEOUT='1ms')
            answered = began if result.returncode == 0 else answered
            for other in others:
                if (read := other.run('read', '--all', '-n', '1')).returncode != 0:
                    self.complain(f'a read on {other.name} fails while only {node.name} is cut off: {read.stderr}')
            return result.returncode == 6 and 'out of touch' in result.stderr
        self.expect(f'{node.name} refuses reads', refuses)
        self.last_answers.append(answered - cut)

    # ---- the nodes ----

    def kill(self):
        few, _ = self.some()
        leader = self.cluster.leader()
        for node in few:
            node.kill()
        if leader in few:
            self.kills.append(time.monotonic_ns())
        self.last(0.1, 1.5)

    def kill_all(self):
        for node in self.cluster.nodes:
            node.signal(signal.SIGKILL)
        for node in self.cluster.nodes:
            node.kill()
        self.last(0, 0.3)

    def stop(self):
        few, _ = self.some()
        for node in few:
            node.signal(signal.SIGSTOP)
        self.last(0.3, 2)
        for node in few:
            node.signal(signal.SIGCONT)

    def transfer(self):
        leader = self.cluster.leader()
        if leader:
            to = self.draw.choice([n for n in self.cluster.nodes if n is not leader])
            subprocess.run([f'{self.cluster.bin}/esdb-cluster', 'transfer', to.name, '-S', leader.store], capture_output=True)
        self.last(0.1, 0.5)

    def whole_node(self):
        """A node that can safely lose its data; never while another is still catching up."""
        return self.expect('the nodes come together', self.cluster.healthy) and self.some(1)[0][0]

    def start_over(self, node):
        node.start('--rejoin')
        for path in self.expect(f'{node.name} sets its store aside', lambda: glob.glob(f'{node.store}.damaged-*')):
            shutil.rmtree(path, ignore_errors=True)  # a client may still be creating a file
        self.last(0.1, 1.5)

    def rejoin(self):
        """A node sets its store aside, and rejoins with a new identity."""
        if node := self.whole_node():
            node.kill()
            self.start_over(node)

    def wipe(self):
        """A node loses its store."""
        if node := self.whole_node():
            node.kill()
            os.rename(node.store, f'{node.store}.lost')
            shutil.rmtree(f'{node.store}.lost', ignore_errors=True)
            node.start()
            self.last(0.1, 1.5)

    # ---- disks and clocks ----

    def io_error(self):
        [node], _ = self.some(1)
        if not node.runs():
            return
        with open(node.switch, 'w', encoding='utf-8') as out:
            out.write(str(errno.EIO))
        ended = wait_for(2, lambda: not node.runs())
        os.remove(node.switch)
        if ended and node.process.returncode != 1:
            self.complain(f'{node.name} ended with status {node.process.returncode} after an I/O error')
        # The interrupted write may be partial, and is checked before anything is built on it.
        if ended:
            subprocess.run([f'{self.cluster.bin}/esdb-verify', '--repair', '-q', '-S', node.store], capture_output=True)

    def fill(self, node):
        if node.disk not in self.cluster.disks:
            node.machine.set(full=True)
            return
        with open(f'{node.disk}/ballast', 'ab') as out:
            free = os.statvfs(node.disk)
            try:
                os.posix_fallocate(out.fileno(), out.tell(), free.f_bavail * free.f_frsize)
            except OSError:  # no space at all, or a concurrent write
                pass

    def full(self):
        self.fill(self.some(1)[0][0])
        self.last(1, 2)

    def hang(self):
        """Perhaps on a majority, which leaves nobody to take over."""
        for node in self.some(self.draw.randrange(1, len(self.cluster.nodes)))[0]:
            node.machine.set(hangs=True)
        self.last(0.3, 2.5)

    def wrong_time(self):
        return self.draw.choice([-1, 1]) * self.draw.choice([3600, 86400, 365 * 86400])

    def skew(self):
        """Perhaps on all nodes, each by an amount of its own."""
        for node in self.some(self.draw.randrange(len(self.cluster.nodes)) + 1)[0]:
            node.machine.set(skew_s=self.wrong_time())
        self.last(1, 2.5)

    def healthy_leader(self):
        return self.expect('the nodes come together', lambda: self.cluster.healthy() and self.cluster.leader())

    def outlast(self, what, leader, keep_up=lambda: None):
        """The fault stays until another node leads and appends go on."""
        def is_replaced():
            keep_up()
            return self.cluster.leader() not in (None, leader)
        began = time.monotonic_ns()
        if self.expect(f'{leader.name} hands over, since {what}', is_replaced):
            replaced = time.monotonic_ns()
            self.expect(f'appends go on without {leader.name}, since {what}', lambda: self.clients.have_appended(replaced))
        self.outages.append((what, began, time.monotonic_ns()))

    def leader_hangs(self):
        if leader := self.healthy_leader():
            leader.machine.set(hangs=True)
            self.outlast('its disk hangs', leader)

    def leader_full(self):
        while (leader := self.healthy_leader()) and not leader.has_small_segments:
            leader.restart()  # it has allocated space for a long time
        if leader:
            self.outlast('its disk is full', leader, lambda: self.fill(leader))

    def leader_skewed(self):
        if leader := self.healthy_leader():
            leader.machine.set(skew_s=self.wrong_time())
            self.outlast('its clock is wrong', leader)

    def is_intact(self, node):
        return node.run('verify', '-q').returncode == 0

    def bad_sector(self):
        """A sector of a sealed segment goes bad. The node keeps running and heals it, when it is asked or has restarted."""
        node = self.whole_node()
        paths = node and self.expect(f'{node.name} has sealed segments', lambda: self.sealed(node))
        if not paths:
            return
        what = node.machine.spoil_sector(self.draw.choice(paths), self.draw)
        if self.draw.random() < 0.5:
            node.run('verify', '--repair')
        else:
            node.restart()
        self.expect(f'{node.name} heals: {what}', lambda: not node.runs() or self.is_intact(node))
        if not node.runs():
            self.complain(f'{node.name} ended with status {node.process.returncode}: {what}')
            self.start_over(node)

    def sealed(self, node):
        paths = old_segments(node.store)
        if not paths and (leader := self.cluster.leader()) and not leader.has_small_segments:
            leader.restart()
        return paths

    def corrupt_newest(self, node):
        """Returns where it changed some bytes; None if the segment has too few frames to tell that from a torn write."""
        path = segments(node.store)[-1]
        try:
            with open(path, 'r+b') as log:
                used = len(log.read().rstrip(b'\0'))
                if used < 8192:
                    return None
                at = self.draw.randrange(128, used * 3 // 4)  # not at the end, which it may still be writing
                log.seek(at)
                old = log.read(24)  # more than the bytes of a frame that are about its own disk, which are harmless
                log.seek(at)
                log.write(bytes(b ^ 0x55 for b in old))
        except PermissionError:  # it has just been sealed
            return None
        return f'{path} at {at}'

    def damage(self):
        """Corrupts the newest segment of a running node. Unless that is sealed in time to be healed, the node exits, at its
        next start at the latest, and starts over."""
        node = self.whole_node()
        where = node and self.expect(f'{node.name} has frames to damage', lambda: self.corrupt_newest(node))
        if not where:
            return
        self.last(0, 1)
        if node.runs():
            node.restart()
        self.expect(f'{node.name} notices damage: {where}', lambda: not node.runs() or self.is_intact(node))
        if node.runs() and self.is_intact(node):
            return
        if not node.runs() and node.process.returncode != 5:
            self.complain(f'{node.name} ended with status {node.process.returncode}, its log is damaged: {where}')
        node.kill()
        self.start_over(node)

    # ---- choosing ----

    NETWORK = ('partition', 'shatter', 'bridge', 'one_way', 'deaf', 'loss', 'delay')
    NODES = ('kill', 'kill', 'kill_all', 'stop', 'transfer', 'wipe', 'damage')
    SHIMMED = ('io_error', 'full', 'hang', 'skew')
    # What a cluster must get over while the fault lasts.
    SURVIVED = ('leader_hangs', 'leader_full', 'leader_skewed', 'bad_sector', 'rejoin', 'isolate')

    ALL = NETWORK + NODES + SHIMMED + SURVIVED

    def possible(self, names):
        """Those of the names that $ONLY selects, and that are possible here."""
        lacking = (() if self.cluster.network else self.NETWORK) + (() if self.cluster.shim else self.SHIMMED + self.SURVIVED[:3])
        return [n for n in names if n not in lacking and re.search(os.environ.get('ONLY', ''), n)]

    def one(self, name):
        self.times.append((time.monotonic(), name))
        getattr(self, name)()
        self.cluster.heal()
        for node in self.cluster.nodes:
            node.machine.repair()
            if os.path.exists(f'{node.disk}/ballast'):
                os.remove(f'{node.disk}/ballast')
            node.signal(signal.SIGCONT)
            why = node.revive()
            if why and name != 'io_error':
                self.complain(f'{node.name} ended during {name}: {why}')

    def pauses(self, operations, enforce):
        """Returns the longest time without an append during each failure of a leader's machine, in seconds."""
        found = [(history.longest_pause(operations, began, ended) / 1e9, what) for what, began, ended in self.outages]
        for seconds, what in found:
            if enforce and seconds > PAUSE_MAX:
                self.complain(f'no append for {seconds:.1f} s under a leader, since {what}')
        return [seconds for seconds, _ in found]

    def answering_times(self, enforce):
        for seconds in self.last_answers:
            if enforce and seconds > IN_TOUCH_MAX:
                self.complain(f'a node has answered a read {seconds:.1f} s after it was cut off')
        return self.last_answers
