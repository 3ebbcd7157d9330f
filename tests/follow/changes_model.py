#!/usr/bin/env python3
"""Mixes appends, failing handlers, workers, windows, clean stops, kills, outages, seeks, changes of filters, retries, drops and refused
changes, for one subscription in each seed.

Each step is judged by the subscription's checkpoint and parked events before and after it. The rules for a run of esdb-tail are the
methods of Run. They hold however the workers are scheduled. A failure prints its seed and its commands. The last line counts the seeds."""

import argparse
import json
import os
import random
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

NAME = 'mailer'
HANGS_S = 120
STREAMS = ['order-a', 'order-b', 'order-c']
ACCEPTS, REJECTS, FAILS = True, False, None
WIDEST = ('order-*',)
# With ES_TINY_IN_FLIGHT of tiny_sizes.h, a consumer stops reading once two events wait behind a slow one.
READS_PAST_SLOW_EVENTS = not int(os.environ.get('TINY_SIZES') or '0', 0) >> 22 & 1
Attempts = list[tuple[int, bool]]  # positions, each with whether the handler has succeeded

# The options of each selector, and what it says about an event with this stream and this value in .data.n.
SELECTORS = {
    WIDEST: lambda stream, n: ACCEPTS,
    ('order-a', 'order-b'): lambda stream, n: stream != 'order-c',
    ('order-*', '--select', '.data.n + 1 > 0'): lambda stream, n: FAILS if n == 'text' else ACCEPTS,
    ('order-*', '--select', '.data.n % 2 == 1'): lambda stream, n: FAILS if n == 'text' else n % 2 == 1,
    ('order-*', '--select', '.data.n != "text"'): lambda stream, n: n != 'text',
}

# It adds each position and its reply to the file "attempts". The variables list positions: $FAILING fail in each attempt, and $FLAKY in
# the first. At one of $SIGNALLING, it sends $SIGNAL to esdb-tail, once in a run. All events fail while the file "down" exists.
# The event at $SLOW creates the file "waits", and is answered only once the file "slow" is gone.
HANDLER = '''
is_in() { case " $1 " in *" $position "*) ;; *) false ;; esac; }
handle() {
    reply=ok
    while is_in "$SLOW" && [ -e slow ]; do : >waits; sleep 0.02; done
    if [ -e down ] || is_in "$FAILING" || { is_in "$FLAKY" && [ "$1" = 1 ]; }; then reply=fail; fi
    echo "$position $reply" >>attempts
    if is_in "$SIGNALLING" && mkdir signalled 2>/dev/null; then kill -s "$SIGNAL" "$PPID"; fi
}
if [ "$1" = --exec ]; then
    position=$ESDB_POSITION
    handle "$ESDB_ATTEMPT"
    [ $reply = ok ]
else
    seen=
    while read -r line; do
        position=${line#*\\"position\\":}
        position=${position%%[!0-9]*}
        if is_in "$seen"; then handle 2; else handle 1; fi
        seen="$seen $position"
        echo $reply
    done
fi
'''


class Fault(Exception):
    """A rule is broken."""


def require(condition: object, complaint: str) -> None:
    if not condition:
        raise Fault(complaint)


def forbid(positions: set[int], complaint: str) -> None:
    require(not positions, f'{complaint}: {sorted(positions)}')


def objects(text: str) -> list[dict]:
    return [json.loads(line) for line in text.splitlines()]


def positions_in(text: str) -> list[int]:
    return [item['position'] for item in objects(text)]


def as_typed(command: tuple[str, ...], variables: dict[str, str]) -> str:
    return ''.join(f'{name}={shlex.quote(value)} ' for name, value in variables.items()) + shlex.join(command)


@dataclass
class State:
    """What esdb-sub says about the subscription."""
    checkpoint: int
    parked: dict[int, dict]  # by position
    is_held: bool = False
    lag: int = 0
    park: str = 'event'

    def __str__(self) -> str:
        return f'checkpoint {self.checkpoint}, lag {self.lag}, parked {sorted(self.parked)}, marked {sorted(self.marked())}' + ', held' * self.is_held

    def marked(self) -> set[int]:
        return {p for p, record in self.parked.items() if record['retry']}

    def is_idle(self) -> bool:
        return self.is_held and self.lag == 0 and not self.marked()


@dataclass
class Workers:
    """How a run passes events to the handler."""
    count: int = 1
    window: int = 0  # 0: the handler is started for each event
    retries: int = 1

    def options(self) -> list[str]:
        mode = ['--exec-loop', '--window', str(self.window)] if self.window else ['--exec']
        return [*mode, '--workers', str(self.count), '--retries', str(self.retries), '--backoff', '1ms', '--stop-timeout', f'{HANGS_S}s',
                '--', 'sh', 'handler', mode[0]]


class Run:
    """One run of esdb-tail, and the rules that it must keep. Events are named by their positions."""

    def __init__(self, world: 'World', before: State, replies: Attempts, status: int, workers: Workers) -> None:
        self.world, self.before, self.after, self.status = world, before, world.state, status
        self.was_killed = status < 0
        self.is_serial = workers.count == 1 and workers.window <= 1
        self.keeps_log_order = self.is_serial and not world.group
        self.newly_parked = {p for p, record in self.after.parked.items() if not record['retry'] and record != before.parked.get(p)}
        self.attempts, self.doubtful = self.counted(replies) if workers.window > 1 else (replies, set())
        self.received = {p for p, _ in replies}
        self.attempted = {p for p, _ in self.attempts}
        self.handled = {p for p, ok in self.attempts if ok}
        self.skipped = world.settled | (world.maybe_settled - self.received - self.newly_parked)
        self.waiting = {p for p in world.events if p >= before.checkpoint} - world.judged(REJECTS) - self.skipped
        self.passed = {p for p in self.waiting if p < self.after.checkpoint}
        self.asked_for = before.marked() | self.released_by(before.marked() | self.waiting)
        self.unwanted = world.parked_by_filter & world.judged(REJECTS)
        self.failed = (self.attempted | self.waiting & world.judged(FAILS)) - self.handled

    def counted(self, replies: Attempts) -> tuple[Attempts, set[int]]:
        """Leaves out the replies in a window that do not count, because an earlier event of their stream has to come again or holds
        them back. Also returns the events whose reply need not count, because it followed the parking of another that does not."""
        world = self.world
        arrivals = [p for p, _ in replies]
        last = {p: k for k, p in enumerate(arrivals)}
        attempts, doubtful, owed, given_up = [], set(), set(), set()
        for k, (p, ok) in enumerate(replies):
            stream = {q for q in last if q != p and world.stream(q) == world.stream(p)}
            is_void = any(arrivals.index(q) < arrivals.index(p) for q in owed & stream)
            is_void |= world.park != 'event' and any(q < p for q in given_up & stream)
            is_doubtful = bool((owed | given_up) & stream)
            if not (is_void or (is_doubtful and ok and k < last[p])):
                attempts.append((p, ok))
                doubtful |= {p} if is_doubtful else set()
            owed.discard(p)
            if k == last[p] and p in self.newly_parked:
                given_up.add(p)
            elif is_void or not ok:
                owed.add(p)
        return attempts, doubtful

    def behind(self, parked: set[int]) -> set[int]:
        """Returns the events that these parked ones hold back."""
        world = self.world
        return {p for p in world.events for q in parked if world.park == 'stream' and q < p and world.stream(q) == world.stream(p)}

    def released_by(self, retried: set[int]) -> set[int]:
        """Returns the events that were parked only behind these."""
        released, is_free = set(), {}
        for p, record in sorted(self.before.parked.items()):
            if is_free.get(record['stream_id']) and record['reason'] == 'stream parked':
                released.add(p)
            is_free[record['stream_id']] = p in retried | released
        return released

    def maybe_retried(self) -> set[int]:
        """Returns the events that may come as a retry instead of a replay, so that the checkpoint need not wait for them."""
        return self.world.maybe_settled & self.asked_for

    def check_losses(self) -> None:
        parked = set(self.after.parked)
        forbid(self.passed - self.handled - parked, 'passed, but neither handled nor parked')
        forbid(set(self.before.parked) - parked - self.handled - self.unwanted, 'no longer parked, but not handled')

    def check_repeats(self) -> None:
        forbid(self.received & self.unwanted, 'delivered, although the corrected filter rejects them')
        forbid(self.received & self.world.settled - self.asked_for, 'delivered again after a clean stop')
        forbid(self.received - (self.waiting & self.world.judged(ACCEPTS)) - self.asked_for, 'delivered without a reason')
        forbid({p for k, (p, _) in enumerate(self.attempts) if (p, True) in self.attempts[:k]}, 'delivered again after a success')
        require(self.after.checkpoint >= self.before.checkpoint, 'the checkpoint has moved back')
        forbid(self.after.marked() - self.asked_for, 'marked for a retry that nobody asked for')
        saved = (self.handled & (self.passed - self.maybe_retried()) if self.was_killed else self.handled) - self.doubtful
        forbid(saved & set(self.after.parked), 'handled, but still parked')
        if self.is_serial:
            forbid(saved & self.waiting - self.passed, 'handled, but still waiting')

    def check_order(self) -> None:
        """A retry may come at any time with --park event. Otherwise it keeps its place in its stream, or among all streams."""
        world = self.world
        arrivals = [p for p, _ in self.attempts]
        sequences = {stream: [p for p in arrivals if world.stream(p) == stream] for stream in STREAMS}
        for name, sequence in (sequences | {'the log': arrivals} if self.keeps_log_order else sequences).items():
            if world.park == 'stream' and name in STREAMS or world.park == 'stop':
                order = sequence
            else:
                order = [p for p in sequence if p in self.waiting - self.maybe_retried()]
            require(order == sorted(order), f'{name} is out of order: {order}')

    def check_parking(self) -> None:
        parked = set(self.after.parked)
        forbid(self.newly_parked - self.failed - self.doubtful - self.behind(parked), 'parked without a reason')
        reached = {p for p in parked if p < self.before.checkpoint or p in self.waiting | self.world.settled}
        held = self.behind(reached - self.after.marked() - self.handled)
        forbid(self.attempted & (self.waiting | self.asked_for - self.before.marked()) & held, 'delivered behind a parked event of their stream')
        if self.world.park == 'stop':
            later = {p for p in self.attempted for q in self.newly_parked
                     if p > q and (self.keeps_log_order or self.world.stream(p) == self.world.stream(q))}
            forbid(later, 'delivered after --park stop had parked an event')

    def check_end(self) -> None:
        """For a run that was neither killed, stopped nor limited."""
        require(self.status == 0 or self.newly_parked, f'status {self.status}, although nothing was parked')
        if not (self.world.park == 'stop' and self.newly_parked):
            free = set(self.after.parked) - self.behind(set(self.after.parked))
            forbid(self.waiting - self.passed, 'still waiting')
            forbid(self.before.marked() & self.after.marked() & free, 'not retried')
            if self.world.park == 'stream':
                forbid(self.released_by(self.before.marked()) & free - self.newly_parked, 'still parked, although the events before them were retried')

    def check_dry_run(self, announced: list[int], was_stopped: bool) -> None:
        if self.was_killed or self.received != self.handled:
            return
        delivered = [p for p, ok in self.attempts if ok]
        expected = [p for p in announced if p in delivered] if was_stopped else announced
        key = (lambda p: 0) if self.keeps_log_order else self.world.stream
        require(sorted(expected, key=key) == sorted(delivered, key=key), f'the dry run listed {announced}, but {delivered} came')

    def settled_ahead(self) -> tuple[set[int], set[int]]:
        """Returns the events after the checkpoint that the next run must skip, and those that it may skip."""
        world = self.world
        answered = (self.handled | self.newly_parked) & self.waiting
        certain = set() if self.was_killed else world.settled | (answered - self.doubtful)
        possible = (world.settled | world.maybe_settled | answered) - certain
        return {p for p in certain if p >= self.after.checkpoint}, {p for p in possible if p >= self.after.checkpoint}


class World:
    """A store with one subscription, and the steps that a seed chooses from."""

    def __init__(self, seed: int, work: str, args: argparse.Namespace) -> None:
        self.random, self.work, self.args = random.Random(seed), work, args
        self.environment = os.environ | {'PATH': f'{args.tools}:{os.environ["PATH"]}', 'ESDB_STORE': 'store', 'ESDB_CONFIG': '/dev/null',
                                         'no_proxy': '*'}
        self.children: list[subprocess.Popen] = []
        self.history: list[str] = []
        self.earlier_tools = args.hand_over[seed % len(args.hand_over)] if args.hand_over else None
        self.is_by_address = seed % 4 == 3 and os.path.exists(f'{args.tools}/esdb-httpd')
        self.group = ['--group'] if seed % 5 == 4 else []
        self.events: dict[int, tuple[str, int | str]] = {}  # the stream and .data.n at each position
        self.selector = self.random.choice(list(SELECTORS))
        self.park = 'event'
        self.parked_by_filter: set[int] = set()
        self.parked_since_seek: set[int] = set()
        self.state = State(0, {})
        self.settled: set[int] = set()  # see Run.settled_ahead()
        self.maybe_settled: set[int] = set()

    def stream(self, position: int) -> str:
        return self.events[position][0]

    def judged(self, verdict: bool | None) -> set[int]:
        return {p for p, event in self.events.items() if SELECTORS[self.selector](*event) is verdict}

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    # ---- running the tools ----

    def call(self, *command: str, statuses: tuple[int, ...] = (0,), text: str = '', **variables: str) -> subprocess.CompletedProcess:
        environment = self.environment | variables
        result = subprocess.run(command, input=text, capture_output=True, text=True, cwd=self.work, env=environment, timeout=HANGS_S)
        require(result.returncode in statuses, f'status {result.returncode} of {shlex.join(command)}: {result.stderr}')
        return result

    def act(self, *command: str, statuses: tuple[int, ...] = (0,), **variables: str) -> subprocess.CompletedProcess:
        """Calls a command that the report of a failure shows."""
        self.history.append(as_typed(command, variables))
        return self.call(*command, statuses=statuses, **variables)

    def act_without_effect(self, *command: str, statuses: tuple[int, ...] = (0,), **variables: str) -> str:
        whole_log = 'esdb-read', '-S', 'store', '--all', '--system'
        before = self.call(*whole_log).stdout
        output = self.act(*command, statuses=statuses, **variables).stdout
        added = self.call(*whole_log).stdout.removeprefix(before)
        require(not added, f'the log has gained {sorted({event["event_type"] for event in objects(added)})}')
        return output

    def start(self, *command: str, **variables: str) -> subprocess.Popen:
        self.history.append(as_typed(command, variables) + ' &')
        with open(f'{self.work}/messages', 'a') as messages:
            self.children.append(subprocess.Popen(command, cwd=self.work, env=self.environment | variables, stdin=subprocess.DEVNULL,
                                                  stdout=subprocess.PIPE, stderr=messages, text=True))
        return self.children[-1]

    def finish(self, child: subprocess.Popen, statuses: tuple[int, ...] = (0,)) -> int:
        child.communicate(timeout=HANGS_S)
        require(child.returncode in statuses, f'status {child.returncode} of {shlex.join(child.args)}: {self.take_file("messages")}')
        return child.returncode

    def take_file(self, name: str) -> str:
        """Returns what was added to the file since the last call."""
        with open(f'{self.work}/{name}', 'a+') as file:
            file.seek(0)
            text = file.read()
            file.truncate(0)
        return text

    def take_replies(self) -> Attempts:
        return [(int(p), reply == 'ok') for p, reply in map(str.split, self.take_file('attempts').splitlines())]

    def observe(self, is_ready: Callable[[State], bool] = lambda state: not state.is_held) -> State:
        """Waits for a new state, and returns the previous one. A server may hold the subscription a little longer than its client."""
        deadline, pause_s = time.monotonic() + HANGS_S, 0.01
        while True:
            info = json.loads(self.call('esdb-sub', 'info', '-S', 'store', '--json', NAME).stdout)
            records = objects(self.call('esdb-sub', 'parked', 'list', '-S', 'store', NAME).stdout)
            parked = {record['position']: record for record in records}
            state = State(info['checkpoint'], parked, info['held'], info['lag'], info.get('park', 'event'))
            if is_ready(state):
                break
            require(time.monotonic() < deadline, f'it remains at {state}')
            time.sleep(pause_s)  # sleep: this loop waits for a condition
            pause_s = min(pause_s * 1.5, 2)
        before, self.state = self.state, state
        self.history.append(f'    # {state}')
        return before

    def judge(self, before: State, replies: Attempts, status: int, workers: Workers, keeps_log_order: bool = True,
              asked_for: Iterable[int] = ()) -> Run:
        """Applies the rules for every run, and notes what this one means for the next. `asked_for` are retries that were requested during it."""
        self.history.append(f'    # status {status}: ' + ', '.join(str(p) if ok else f'{p} failed' for p, ok in replies))
        run = Run(self, before, replies, status, workers)
        run.keeps_log_order &= keeps_log_order
        run.asked_for.update(asked_for)
        run.check_losses()
        run.check_repeats()
        run.check_order()
        run.check_parking()
        undecided = (run.waiting | self.parked_by_filter) & self.judged(FAILS) - run.received
        undecided &= {p for p, record in self.state.parked.items() if record['reason'] != 'stream parked'}
        self.parked_by_filter = (self.parked_by_filter & set(self.state.parked) - run.newly_parked) | (run.newly_parked & undecided)
        self.parked_since_seek |= run.newly_parked
        self.settled, self.maybe_settled = run.settled_ahead()
        return run

    # ---- the steps ----

    def append(self, values: tuple[int | str, ...] = (1, 2, 3, 'text'), least: int = 1) -> None:
        events = [(self.random.choice(STREAMS), self.random.choice(values)) for _ in range(self.random.randint(least, least + 3))]
        lines = [json.dumps({'stream_id': stream, 'event_type': 'Placed', 'data': {'n': n}}) + '\n' for stream, n in events]
        self.call('esdb-append', text=''.join(lines))
        added = dict(zip(positions_in(self.call('esdb-read', '-S', 'store', 'order-*').stdout)[len(self.events):], events, strict=True))
        self.history.append(f'# appended {added}')
        self.events |= added

    def some_place(self) -> tuple[str, int]:
        """Returns a target for a seek, and the position that it stands for."""
        position = self.random.choice(list(self.events))
        return self.random.choices([('start', 0), ('end', max(self.events) + 1), (f'pos:{position}', position)], (2, 1, 4))[0]

    def seek(self) -> None:
        place, position = self.some_place()
        if self.args.dry_runs:
            self.act_without_effect('esdb-sub', 'seek', '--dry-run', NAME, place)
        self.act('esdb-sub', 'seek', NAME, place)
        self.settled, self.maybe_settled, self.parked_since_seek = set(), set(), set()
        require(self.observe().parked == self.state.parked, 'the seek has changed the parked events')
        forbid({p for p in self.events if (p < position) != (p < self.state.checkpoint)}, 'on the wrong side of the checkpoint')

    def one_parked(self) -> set[int]:
        """Prefers an event after the checkpoint."""
        parked = [p for p in self.state.parked if p >= self.state.checkpoint] or list(self.state.parked)
        return set(self.random.sample(parked, min(1, len(parked))))

    def drop(self) -> None:
        for position in self.one_parked():
            self.act('esdb-sub', 'parked', 'drop', NAME, str(position))
            before = self.observe()
            require((self.state.checkpoint, self.state.parked.keys()) == (before.checkpoint, before.parked.keys() - {position}),
                    'the drop has done more than to forget one event')
            self.parked_by_filter.discard(position)

    def retry(self) -> None:
        takes_every = self.chance(0.3)
        chosen = {p for p in self.state.parked if takes_every or self.chance(0.6)}
        if not takes_every and self.chance(0.5):
            chosen = self.one_parked()
        if chosen:
            self.act('esdb-sub', 'parked', 'retry', NAME, *(['--every'] if takes_every else map(str, sorted(chosen))))
            before = self.observe()
            require(self.state.marked() == before.marked() | chosen, 'other events are marked than were asked for')
            require((self.state.checkpoint, self.state.parked.keys()) == (before.checkpoint, before.parked.keys()),
                    'the retry has done more than to mark events')

    def other_selector(self) -> tuple[str, ...]:
        return self.random.choice([selector for selector in SELECTORS if selector != self.selector])

    def refused_change(self) -> None:
        tail = ['esdb-tail', '--name', NAME, '--once', *self.group]
        handler = ['--park', 'stream', '--exec', '--', 'true'] if self.chance(0.5) else []
        self.act_without_effect(*self.random.choice([
            [*tail, *self.other_selector(), *handler],
            [*tail, '--change', *self.other_selector(), '--from', 'pos:1000000', *handler],
            [*tail, '--change', 'order-*', '--select', '.data.n +', '--from', 'start', *handler],
            ['esdb-sub', 'seek', NAME, 'pos:1000000'],
        ]), statuses=(2, 3, 4, 8))

    def change(self, selector: tuple[str, ...] | None = None) -> None:
        self.selector = selector or self.other_selector()
        self.settled, self.maybe_settled = set(), set()
        options = ['--change', *self.selector]
        if not selector and self.chance(0.4):
            place, self.state.checkpoint = self.some_place()
            self.parked_since_seek = set()
            options += ['--from', place]
        self.consume(*options)

    def some_workers(self) -> Workers:
        return Workers(self.random.choice((1, 1, 3)), self.random.choice((0, 0, 0, 1, 2, 8, 8)), self.random.choice((0, 1, 1)))

    def some_events(self, rate: float) -> str:
        return ' '.join(str(p) for p in self.events if self.chance(rate))

    def some_trouble(self) -> dict[str, str]:
        """Returns variables for the handler."""
        trouble = {'FAILING': self.some_events(1 if self.chance(0.1) else 0.25), 'FLAKY': self.some_events(0.1)}
        if not self.group and self.chance(0.5):
            trouble |= {'SIGNAL': self.random.choice(('KILL', 'KILL', 'TERM', 'INT')), 'SIGNALLING': self.some_events(0.2)}
        return trouble

    def killer(self) -> list[str]:
        """Returns the beginning of a command that kills a tool when it has written some of its records."""
        return ['strace', '-o', '/dev/null', '-E', f'ASAN_OPTIONS={os.environ.get("ASAN_OPTIONS", "")}:detect_leaks=0',
                '-e', 'trace=fdatasync', '-e', f'inject=fdatasync:signal=KILL:when={self.random.randint(2, 4)}']

    def some_parking(self) -> list[str]:
        self.park = self.random.choice(['event', 'stream'] if self.group else ['event', 'stream', 'stop'])
        return ['--park', self.park]

    def consume(self, *options: str) -> None:
        """A group always runs to its end, because only then does one checkpoint describe all of its partitions."""
        command = ['esdb-tail', '--name', NAME, '--once', *self.group, *options]
        workers = self.some_workers() if self.chance(0.7) else None
        if workers and self.chance(0.4):
            command += self.some_parking()
        command_only_delivers = not options and '--park' not in command
        stays_stopped = self.park == 'stop' and command_only_delivers and self.chance(0.4)
        variables = {'ESDB_STAY_STOPPED': '1'} if stays_stopped else {}
        if not self.group and self.chance(0.2):
            command += ['--limit', str(self.random.randint(1, 4))]
        if self.chance(0.5):
            command += ['--ack-every', str(self.random.randint(1, 3))]
        if workers and self.chance(0.7):
            variables |= self.some_trouble()
        may_be_killed = command_only_delivers and not self.group and not self.is_by_address
        self.deliver(command, workers, variables, self.killer() if may_be_killed and self.chance(0.25) else [])

    def deliver(self, command: list[str], workers: Workers | None, variables: dict[str, str], killer: list[str]) -> None:
        handler = workers.options() if workers else []
        if self.args.dry_runs:
            announced = positions_in(self.act_without_effect(*command, '--dry-run', *handler, statuses=(0, 8, 123), **variables))
        may_die = variables.get('SIGNAL') == 'KILL' or killer
        result = self.act(*killer, *command, *handler, statuses=(0, 8, 123, -9) if may_die else (0, 8, 123), **variables)
        if result.returncode < 0:  # the next writer commits what the killed one had written
            self.act('esdb-append', '-t', 'Noted', '--no-data', 'other')
        if was_signalled := os.path.exists(f'{self.work}/signalled'):
            os.rmdir(f'{self.work}/signalled')
        before = self.observe()
        replies = self.take_replies() if workers else [(p, True) for p in positions_in(result.stdout)]
        undecided = {p for p in before.parked.keys() - before.marked() if p < before.checkpoint or p in self.parked_since_seek}
        run = self.judge(before, replies, result.returncode, workers or Workers())
        if 'ESDB_STAY_STOPPED' in variables and undecided:
            require((run.status == 123 or run.was_killed) and not replies, 'it has not stayed stopped')
        elif not run.was_killed and not was_signalled and '--limit' not in command:
            run.check_end()
        if self.args.dry_runs:
            run.check_dry_run(announced, was_signalled)

    def stop_at_failure(self) -> None:
        """Stops a run while an event waits for its retry and others go ahead."""
        self.append(least=4)
        waiting = sorted(p for p in self.judged(ACCEPTS) - self.settled if p >= self.state.checkpoint)
        if waiting and not self.group:
            failing = str(self.random.choice(waiting[:2]))
            workers = self.random.choice([Workers(3), Workers(2, 2), Workers(1, 8)])
            variables = {'FAILING': failing, 'SIGNALLING': failing, 'SIGNAL': 'TERM'}
            self.deliver(['esdb-tail', '--name', NAME, '--once'], workers, variables, [])

    def restart(self) -> None:
        self.stop_at_failure()
        if self.selector != WIDEST and self.chance(0.3):
            self.change(WIDEST)
        else:
            self.random.choice([self.consume, self.consume, self.consume, self.seek, self.retry])()

    def start_with_slow_event(self, slow: int, failing: set[int], awaited: set[int]) -> tuple[subprocess.Popen, State]:
        """Returns once the awaited events are parked, and a worker has the slow one, unless that is parked. Its first attempt will fail."""
        self.act('touch', 'slow')
        consumer = self.start('esdb-tail', '--name', NAME, '--park', self.park, *Workers(3).options(),
                              SLOW=str(slow), FLAKY=str(slow), FAILING=' '.join(map(str, sorted(failing))))
        return consumer, self.observe(lambda state: awaited <= state.parked.keys() and state.is_held
                                      and (slow in state.parked or os.path.exists(f'{self.work}/waits')))

    def append_around_slow_event(self) -> tuple[int | None, set[int]]:
        """Returns the first new event that the selector accepts, and the new ones after it."""
        known = set(self.events)
        self.append(least=5)
        slow = min(self.judged(ACCEPTS) - known, default=None)
        if slow is None or self.group or not READS_PAST_SLOW_EVENTS:
            return None, set()
        return slow, {p for p in self.events if p > slow}

    def stop_with_parked_ahead(self) -> None:
        """Stops a consumer that has parked events after a slow one. Single events are retried or dropped before each of two restarts."""
        slow, later = self.append_around_slow_event()
        if slow is None:
            return
        self.park = self.random.choice(['event', 'stream', 'stream', 'stream'])
        failing = {p for p in sorted(later & self.judged(ACCEPTS)) if self.stream(p) != self.stream(slow) and self.chance(0.6)}
        consumer, before = self.start_with_slow_event(slow, failing, failing | later & self.judged(FAILS))
        consumer.terminate()
        self.act('rm', '-f', 'slow')
        status = self.finish(consumer, statuses=(0, 8, 123))
        self.act('rm', '-f', 'waits')
        self.observe()
        self.judge(before, self.take_replies(), status, Workers(3))
        for _ in range(2):
            for _ in range(self.random.randint(1, 2)):
                self.random.choice([self.retry, self.retry, self.drop])()
            self.consume()

    def retry_behind_slow_event(self) -> None:
        """Retries an event that --select has parked, while an earlier one of its stream is unfinished."""
        slow, later = self.append_around_slow_event()
        behind = min((p for p in later & self.judged(FAILS) if self.stream(p) == self.stream(slow)), default=None)
        if behind is None or self.state.parked:
            return
        self.park = 'stream'
        consumer, before = self.start_with_slow_event(slow, set(), later & self.judged(FAILS))
        self.act('esdb-sub', 'parked', 'retry', NAME, str(behind))
        self.act('rm', '-f', 'slow')
        self.observe(State.is_idle)
        consumer.terminate()
        status = self.finish(consumer, statuses=(0, 8, 123))
        self.act('rm', '-f', 'waits')
        self.observe()
        replies = self.take_replies()
        order = [p for p, _ in replies if self.stream(p) == self.stream(slow)]
        require(order == sorted(order), f'{self.stream(slow)} is out of order: {order}')
        self.judge(before, replies, status, Workers(3), asked_for={p for p in later if p >= behind and self.stream(p) == self.stream(slow)})

    def outage(self) -> None:
        """The handler of a running consumer fails on all events, and recovers. One retry ends the outage, while more events arrive."""
        self.park = self.random.choice(['event', 'stream', 'stream'])
        workers = self.some_workers()
        self.act('touch', 'down')
        consumer = self.start('esdb-tail', '--name', NAME, *self.group, '--park', self.park, '--ack-every', '10ms', *workers.options())
        self.append(least=3)
        before = self.observe(lambda state: state.is_idle() and state.park == self.park)
        if self.group:  # a running one does not save the checkpoints of its idle partitions
            self.state.checkpoint = max(self.state.checkpoint, *(p + 1 for p in self.events.keys() - self.judged(REJECTS)), 0)
        self.judge(before, self.take_replies(), 0, workers)

        self.act('rm', 'down')
        retry = self.start('esdb-sub', 'parked', 'retry', NAME, '--every')
        self.state.parked = {p: record | {'retry': True} for p, record in self.state.parked.items()}
        for _ in range(2):
            self.append(values=(1, 2, 3))  # on which no filter fails
        self.finish(retry, statuses=(0,) if self.state.parked else (0, 4))
        before = self.observe(lambda state: state.is_idle() and not state.parked)
        consumer.terminate()
        self.finish(consumer, statuses=(0, 8, 123))
        self.observe()
        self.judge(before, self.take_replies(), 0, workers, keeps_log_order=False).check_end()

    def hand_over(self, tools: str) -> None:
        """An earlier release delivers the events that wait or are parked, except that the filter may park some again, or drop
        those on which it had failed. It repeats nothing else from before the checkpoint."""
        if self.chance(0.5):
            self.stop_at_failure()
        self.environment['ESDB_STORE'] = 'store'
        unwanted = self.parked_by_filter & self.judged(REJECTS)
        ahead = {p for p in self.judged(ACCEPTS) if p >= self.state.checkpoint}
        due = (ahead - self.settled - self.maybe_settled) | (self.state.parked.keys() - unwanted)
        if self.state.parked:
            self.act(f'{tools}/esdb-sub', 'parked', 'retry', NAME, '--every')
        result = self.act(f'{tools}/esdb-tail', '--name', NAME, *self.group, *self.selector, '--once',
                          '--park', 'event', '--exec', '--', 'cat', statuses=(0, 8))
        delivered = set(positions_in(result.stdout))
        self.observe()
        forbid(due - delivered - (self.judged(FAILS) & set(self.state.parked)), 'left out by the earlier release')
        forbid(delivered - due - ahead - unwanted, 'repeated by the earlier release')

    def play(self) -> None:
        with open(f'{self.work}/handler', 'w') as file:
            file.write(HANDLER)
        self.call('esdb-init', '--segment-size', '1M')
        if self.is_by_address:
            self.environment['ESDB_STORE'] = self.start('esdb-httpd', '--listen', '127.0.0.1:0').stdout.readline().strip()
        self.act('esdb-sub', 'create', NAME, *self.group, *self.selector)
        self.append()
        weights = {self.append: 4, self.consume: 7, self.seek: 3, self.retry: 4, self.change: 3, self.refused_change: 1,
                   self.restart: 2, self.outage: 1, self.drop: 1, self.stop_with_parked_ahead: 2, self.retry_behind_slow_event: 1}
        for step in self.random.choices(list(weights), list(weights.values()), k=self.args.steps):
            step()
        if self.earlier_tools:
            self.hand_over(self.earlier_tools)


def passes(seed: int, args: argparse.Namespace) -> bool:
    with tempfile.TemporaryDirectory(prefix='esdb-changes.') as work:
        world = World(seed, work, args)
        try:
            world.play()
            return True
        except (Fault, subprocess.TimeoutExpired) as fault:
            print(f'FAILS with --seed {seed}: {str(fault).strip()}', *world.history, sep='\n    ', flush=True)
            return False
        finally:
            for child in reversed(world.children):
                if child.returncode is None:
                    child.terminate()
                    child.communicate()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--tools', type=os.path.abspath, default='build/bin', help='the directory of the tools to test')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED') or 1), help='the first seed')
    parser.add_argument('--seeds', type=int, default=1, help='how many seeds to try')
    parser.add_argument('--steps', type=int, default=30, help='the number of steps for each seed')
    parser.add_argument('--no-dry-runs', dest='dry_runs', action='store_false', help='for releases that lack --dry-run')
    parser.add_argument('--hand-over', type=os.path.abspath, action='append', metavar='TOOLS',
                        help='let this release continue each subscription; several releases take turns')
    args = parser.parse_args()
    passed = sum(passes(seed, args) for seed in range(args.seed, args.seed + args.seeds))
    print(f'{passed} seeds pass, {args.seeds - passed} fail')
    return 0 if passed == args.seeds else 1


if __name__ == '__main__':
    sys.exit(main())
