#!/usr/bin/env python3
"""Mixes appends, failing handlers, seeks, changes of filters, retries, refused changes and kills, for one subscription in each seed.

Each step is judged by the subscription's checkpoint and parked events before and after it. The rules for a run of esdb-tail are the
methods of Run. A failure prints its seed and its commands. The last line counts the seeds."""

import argparse
import itertools
import json
import os
import random
import shlex
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass

NAME = 'mailer'
HANGS_S = 120
STREAMS = ['order-a', 'order-b', 'order-c']
ACCEPTS, REJECTS, FAILS = True, False, None

# The options of each selector, and what it says about an event with this stream and this value in .data.n.
SELECTORS = {
    ('order-*',): lambda stream, n: ACCEPTS,
    ('order-a', 'order-b'): lambda stream, n: stream != 'order-c',
    ('order-*', '--select', '.data.n + 1 > 0'): lambda stream, n: FAILS if n == 'text' else ACCEPTS,
    ('order-*', '--select', '.data.n % 2 == 1'): lambda stream, n: FAILS if n == 'text' else n % 2 == 1,
    ('order-*', '--select', '.data.n != "text"'): lambda stream, n: n != 'text',
}

# It prints its event's position and the outcome. The variables list positions: $FAILING fail in each attempt, and $FLAKY in the first.
HANDLER = '''
is_in() { case " $1 " in *" $ESDB_POSITION "*) ;; *) false ;; esac; }
if is_in "$FAILING" || { is_in "$FLAKY" && [ "$ESDB_ATTEMPT" = 1 ]; }; then echo "$ESDB_POSITION failed"; exit 1; fi
echo "$ESDB_POSITION ok"
if is_in "$KILLING"; then kill -KILL "$PPID"; fi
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


@dataclass
class State:
    """What esdb-sub says about the subscription."""
    checkpoint: int
    parked: dict[int, dict]  # by position

    def marked(self) -> set[int]:
        return {p for p, record in self.parked.items() if record['retry']}


class Run:
    """One run of esdb-tail, and the rules that it must keep. Events are named by their positions."""

    def __init__(self, world: 'World', before: State, attempts: list[tuple[int, bool]], status: int) -> None:
        self.world, self.before, self.after, self.attempts, self.status = world, before, world.state, attempts, status
        self.was_killed = status < 0
        self.attempted = {p for p, _ in attempts}
        self.handled = {p for p, ok in attempts if ok}
        self.waiting = {p for p in world.events if p >= before.checkpoint} - world.judged(REJECTS)
        self.passed = {p for p in self.waiting if p < self.after.checkpoint}
        self.retried = {p for p in before.marked() if p < before.checkpoint}
        self.unwanted = world.parked_by_filter & world.judged(REJECTS)
        self.newly_parked = {p for p, record in self.after.parked.items() if record != before.parked.get(p)}
        self.failed = (self.attempted | self.waiting & world.judged(FAILS)) - self.handled

    def behind(self, parked: set[int]) -> set[int]:
        """Returns the events that these parked ones hold back."""
        world = self.world
        return {p for p in world.events for q in parked if world.park == 'stream' and q < p and world.stream(q) == world.stream(p)}

    def check_losses(self) -> None:
        parked = set(self.after.parked)
        forbid(self.passed - self.handled - parked, 'passed, but neither handled nor parked')
        forbid(set(self.before.parked) - parked - self.handled - self.unwanted, 'no longer parked, but not handled')

    def check_repeats(self) -> None:
        forbid(self.attempted & self.unwanted, 'delivered, although the corrected filter rejects them')
        forbid(self.attempted - (self.waiting & self.world.judged(ACCEPTS)) - self.before.marked(), 'delivered without a reason')
        forbid({p for k, (p, _) in enumerate(self.attempts) if (p, True) in self.attempts[:k]}, 'delivered again after a success')
        require(self.after.checkpoint >= self.before.checkpoint, 'the checkpoint has moved back')
        forbid(self.after.marked() - self.before.marked(), 'marked for a retry that nobody asked for')
        saved = self.handled & self.passed if self.was_killed else self.handled
        forbid(saved & set(self.after.parked), 'handled, but still parked')
        forbid(saved & self.waiting - self.passed, 'handled, but still waiting')

    def check_order(self) -> None:
        """A retry may come at any time with --park event. Otherwise it precedes the later events of its stream, or of all streams."""
        world = self.world
        first = itertools.takewhile(lambda p: p not in self.waiting, (p for p, _ in self.attempts))
        outside_replay = {p for p in first if p >= self.before.checkpoint}  # no longer selected, so their retries go first
        with_retries = [p for p, _ in self.attempts if p not in outside_replay]
        order = [p for p in with_retries if p in self.waiting or world.park == 'stop']
        require(world.comparable(order) == world.comparable(sorted(order)), f'delivered out of order: {order}')
        if world.park == 'stream':
            require(world.by_stream(with_retries) == world.by_stream(sorted(with_retries)), f'a stream is out of order: {with_retries}')

    def check_parking(self) -> None:
        parked = set(self.after.parked)
        forbid(self.newly_parked - self.failed - self.behind(parked), 'parked without a reason')
        reached = {p for p in parked if p < self.before.checkpoint or p in self.waiting} - self.after.marked() - self.handled
        forbid(self.attempted & self.waiting & self.behind(reached), 'delivered behind a parked event of their stream')
        if self.world.park == 'stop' and self.newly_parked:
            forbid({p for p in self.attempted if p > min(self.newly_parked)}, 'delivered after --park stop had parked an event')

    def check_end(self) -> None:
        """For a run that was neither killed nor limited."""
        require(self.status == 0 or self.newly_parked, f'status {self.status}, although nothing was parked')
        if not (self.world.park == 'stop' and self.newly_parked):
            forbid(self.waiting - self.passed, 'still waiting')
            forbid(self.retried & self.after.marked() - self.behind(set(self.after.parked)), 'not retried')


class World:
    """A store with one subscription, and the steps that a seed chooses from."""

    def __init__(self, seed: int, work: str, args: argparse.Namespace) -> None:
        self.random, self.work, self.args = random.Random(seed), work, args
        self.environment = os.environ | {'ESDB_STORE': 'store', 'ESDB_CONFIG': '/dev/null', 'no_proxy': '*'}
        self.history: list[str] = []
        self.server: subprocess.Popen | None = None
        self.is_by_address = seed % 4 == 3 and os.path.exists(f'{args.tools}/esdb-httpd')
        self.group = ['--group'] if seed % 5 == 4 else []
        self.events: dict[int, tuple[str, int | str]] = {}  # the stream and .data.n at each position
        self.selector = self.random.choice(list(SELECTORS))
        self.park = 'event'
        self.parked_by_filter: set[int] = set()
        self.state = State(0, {})

    def stream(self, position: int) -> str:
        return self.events[position][0]

    def judged(self, verdict: bool | None) -> set[int]:
        return {p for p, event in self.events.items() if SELECTORS[self.selector](*event) is verdict}

    def by_stream(self, positions: list[int]) -> list[int]:
        return sorted(positions, key=self.stream)

    def comparable(self, positions: list[int]) -> list[int]:
        """A group keeps only the order within each stream, so its deliveries are compared stream by stream."""
        return self.by_stream(positions) if self.group else positions

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    # ---- running the tools ----

    def call(self, *command: str, statuses: tuple[int, ...] = (0,), text: str = '', **variables: str) -> subprocess.CompletedProcess:
        environment = self.environment | {'PATH': f'{self.args.tools}:{os.environ["PATH"]}'} | variables
        result = subprocess.run(command, input=text, capture_output=True, text=True, cwd=self.work, env=environment, timeout=HANGS_S)
        require(result.returncode in statuses, f'status {result.returncode} of {shlex.join(command)}: {result.stderr}')
        return result

    def act(self, *command: str, statuses: tuple[int, ...] = (0,), **variables: str) -> subprocess.CompletedProcess:
        """Calls a command that the report of a failure shows."""
        self.history.append(''.join(f'{name}={shlex.quote(value)} ' for name, value in variables.items()) + shlex.join(command))
        return self.call(*command, statuses=statuses, **variables)

    def act_without_effect(self, *command: str, statuses: tuple[int, ...] = (0,), **variables: str) -> str:
        whole_log = 'esdb-read', '-S', 'store', '--all', '--system'
        before = self.call(*whole_log).stdout
        output = self.act(*command, statuses=statuses, **variables).stdout
        added = self.call(*whole_log).stdout.removeprefix(before)
        require(not added, f'the log has gained {sorted({event["event_type"] for event in objects(added)})}')
        return output

    def observe(self) -> State:
        """Reads the new state, and returns the previous one. A server may hold the subscription a little longer than its client."""
        deadline = time.monotonic() + HANGS_S
        while (info := json.loads(self.call('esdb-sub', 'info', '-S', 'store', '--json', NAME).stdout))['held']:
            require(time.monotonic() < deadline, 'the subscription is not released')
        records = objects(self.call('esdb-sub', 'parked', 'list', '-S', 'store', NAME).stdout)
        before, self.state = self.state, State(info['checkpoint'], {record['position']: record for record in records})
        self.history.append(f'    # checkpoint {self.state.checkpoint}, parked {sorted(self.state.parked)}, '
                            f'marked {sorted(self.state.marked())}')
        return before

    # ---- the steps ----

    def append(self) -> None:
        events = [(self.random.choice(STREAMS), self.random.choice((1, 2, 3, 'text'))) for _ in range(self.random.randint(1, 4))]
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
        require(self.observe().parked == self.state.parked, 'the seek has changed the parked events')
        forbid({p for p in self.events if (p < position) != (p < self.state.checkpoint)}, 'on the wrong side of the checkpoint')

    def retry(self) -> None:
        if chosen := {p for p in self.state.parked if self.chance(0.8)}:
            self.act('esdb-sub', 'parked', 'retry', NAME, *map(str, sorted(chosen)))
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

    def change(self) -> None:
        self.selector = self.other_selector()
        options = ['--change', *self.selector]
        if self.chance(0.4):
            place, self.state.checkpoint = self.some_place()
            options += ['--from', place]
        self.consume(*options)

    def some_trouble(self) -> dict[str, str]:
        """Returns variables for the handler."""
        rates = {'FAILING': 0.25, 'FLAKY': 0.1, 'KILLING': 0.2 if self.chance(0.4) and not self.group else 0}
        return {name: ' '.join(str(p) for p in self.events if self.chance(rate)) for name, rate in rates.items()}

    def killer(self) -> list[str]:
        """Returns the beginning of a command that kills a tool when it has written some of its records."""
        return ['strace', '-o', '/dev/null', '-E', f'ASAN_OPTIONS={os.environ.get("ASAN_OPTIONS", "")}:detect_leaks=0',
                '-e', 'trace=fdatasync', '-e', f'inject=fdatasync:signal=KILL:when={self.random.randint(2, 4)}']

    def consume(self, *options: str) -> None:
        """A group always runs to its end, because only then does one checkpoint describe all of its partitions."""
        command = ['esdb-tail', '--name', NAME, '--once', *self.group, *options]
        handler = ['--exec', '--retries', '1', '--backoff', '1ms', '--', 'sh', 'handler'] if self.chance(0.7) else []
        if handler and self.chance(0.4):
            self.park = self.random.choice(['event', 'stream'] if self.group else ['event', 'stream', 'stop'])
            command += ['--park', self.park]
        command_only_delivers = not options and '--park' not in command
        stays_stopped = self.park == 'stop' and command_only_delivers and self.chance(0.4)
        variables = {'ESDB_STAY_STOPPED': '1'} if stays_stopped else {}
        if not self.group and self.chance(0.2):
            command += ['--limit', str(self.random.randint(1, 4))]
        if self.chance(0.5):
            command += ['--ack-every', str(self.random.randint(1, 3))]
        if handler and self.chance(0.7):
            variables |= self.some_trouble()

        if self.args.dry_runs:
            announced = positions_in(self.act_without_effect(*command, '--dry-run', *handler, statuses=(0, 8, 123), **variables))
        if command_only_delivers and not self.group and not self.is_by_address and self.chance(0.25):
            command = self.killer() + command
        run = self.deliver(command + handler, variables)
        if stays_stopped and any(p < run.before.checkpoint for p in run.before.parked.keys() - run.before.marked()):
            require((run.status == 123 or run.was_killed) and not run.attempts, 'it has not stayed stopped')
        elif not run.was_killed and '--limit' not in command:
            run.check_end()
        if self.args.dry_runs and not run.was_killed and run.attempted == run.handled:
            delivered = [p for p, ok in run.attempts if ok]
            require(self.comparable(announced) == self.comparable(delivered), f'the dry run listed {announced}, but {delivered} came')

    def deliver(self, command: list[str], variables: dict[str, str]) -> Run:
        may_die = variables.get('KILLING') or command[0] == 'strace'
        result = self.act(*command, statuses=(0, 8, 123, -9) if may_die else (0, 8, 123), **variables)
        if result.returncode < 0:  # the next writer commits what the killed one had written
            self.act('esdb-append', '-t', 'Noted', '--no-data', 'other')
        if '--exec' in command:
            attempts = [(int(p), outcome == 'ok') for p, outcome in map(str.split, result.stdout.splitlines())]
        else:
            attempts = [(p, True) for p in positions_in(result.stdout)]
        self.history.append(f'    # status {result.returncode}: ' + ', '.join(str(p) if ok else f'{p} failed' for p, ok in attempts))
        run = Run(self, self.observe(), attempts, result.returncode)
        run.check_losses()
        run.check_repeats()
        run.check_order()
        run.check_parking()
        undecided = (run.waiting | self.parked_by_filter) & self.judged(FAILS) - run.attempted
        self.parked_by_filter = (self.parked_by_filter & set(self.state.parked) - run.newly_parked) | (run.newly_parked & undecided)
        return run

    def hand_over(self, tools: str) -> None:
        """An earlier release delivers exactly the events that wait or are parked, except that the filter may park some again."""
        self.environment['ESDB_STORE'] = 'store'
        due = {p for p in self.judged(ACCEPTS) if p >= self.state.checkpoint} | set(self.state.parked)
        if self.state.parked:
            self.act(f'{tools}/esdb-sub', 'parked', 'retry', NAME, '--every')
        result = self.act(f'{tools}/esdb-tail', '--name', NAME, *self.group, *self.selector, '--once',
                          '--park', 'event', '--exec', '--', 'cat', statuses=(0, 8))
        delivered = set(positions_in(result.stdout))
        self.observe()
        forbid(due - delivered - (self.judged(FAILS) & set(self.state.parked)), 'left out by the earlier release')
        forbid(delivered - due, 'repeated by the earlier release')

    def play(self) -> None:
        with open(f'{self.work}/handler', 'w') as file:
            file.write(HANDLER)
        self.call('esdb-init', '--segment-size', '1M')
        if self.is_by_address:
            self.server = subprocess.Popen([f'{self.args.tools}/esdb-httpd', '--listen', '127.0.0.1:0'], cwd=self.work,
                                           env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
            self.environment['ESDB_STORE'] = self.server.stdout.readline().strip()
            self.history.append('# by address')
        self.act('esdb-sub', 'create', NAME, *self.group, *self.selector)
        self.append()
        weights = {self.append: 4, self.consume: 7, self.seek: 3, self.retry: 4, self.change: 3, self.refused_change: 1}
        for step in self.random.choices(list(weights), list(weights.values()), k=self.args.steps):
            step()
        if self.args.hand_over:
            self.hand_over(self.args.hand_over)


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
            if world.server:
                world.server.terminate()
                world.server.communicate()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--tools', type=os.path.abspath, default='build/bin', help='the directory of the tools to test')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED') or 1), help='the first seed')
    parser.add_argument('--seeds', type=int, default=1, help='how many seeds to try')
    parser.add_argument('--steps', type=int, default=40, help='the number of steps for each seed')
    parser.add_argument('--no-dry-runs', dest='dry_runs', action='store_false', help='for releases that lack --dry-run')
    parser.add_argument('--hand-over', type=os.path.abspath, metavar='TOOLS', help='let this release continue each subscription')
    args = parser.parse_args()
    passed = sum(passes(seed, args) for seed in range(args.seed, args.seed + args.seeds))
    print(f'{passed} seeds pass, {args.seeds - passed} fail')
    return 0 if passed == args.seeds else 1


if __name__ == '__main__':
    sys.exit(main())
