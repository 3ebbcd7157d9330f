#!/usr/bin/env python3
"""Compares random reads by the sanitized build, with tiny internal sizes, with the same reads by the ordinary build.

A seed fixes a store, the reads, and a mix of sizes (libcore/os/tiny_sizes.h). Each read is made with that mix and with its
opposite, so every size is tiny once. The output, the messages and the exit status must be equal. This program builds nothing."""

from __future__ import annotations

import argparse
import dataclasses
import functools
import itertools
import json
import os
import random
import shlex
import shutil
import subprocess
import sys
import textwrap

REPO = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

sys.dont_write_bytecode = True
sys.path.append(f'{REPO}/tests/lib')
from seed_workers import workers  # noqa: E402

ORDINARY, SANITIZED = f'{REPO}/build/bin', f'{REPO}/build-san-address-undefined/bin'
ALL_TINY = 0xffffffff
HANGS_S = 300
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('ESDB_')} | {
    'ESDB_CONFIG': '/dev/null', 'ESDB_MEMORY_WATCH': 'no', 'LC_ALL': 'C.UTF-8', 'TZ': 'UTC'}

# Seeds take turns at these. A store needs many segments to get a directory of streams, and large ones to have many blocks in each.
SEGMENT_SIZES = ['64K', '256K', '64K', '1M']
LONG_STREAMS = ['audit', 'log-app', 'log-web']
TYPES = ['Placed', 'Paid', 'Shipped', 'Refunded']
WORDS = ['north', 'south', 'timeout', 'refused', 'K\u00f6ln']


@dataclasses.dataclass
class Answer:
    status: int | str
    messages: str
    output: str


def run(tools: str, store: str, command: list[str], given: str = '', **variables: str) -> Answer:
    try:
        done = subprocess.run([f'{tools}/{command[0]}', *command[1:]], input=given, capture_output=True, errors='backslashreplace',
                              encoding='utf-8', env=ENVIRONMENT | variables | {'ESDB_STORE': store}, timeout=HANGS_S)
    except subprocess.TimeoutExpired:
        return Answer('none, because it hangs', '', '')
    return Answer(done.returncode, done.stderr, done.stdout)


# ---- the store ----

class Store:
    """Many short streams and a few long ones. Old segments may be compressed and new ones not, and some events are gone."""

    def __init__(self, rng: random.Random, path: str, segment_size: str) -> None:
        self.rng, self.path = rng, path
        self.orders = rng.choice([30, 300, 1000])
        self.events = 0
        self.deleted: set[str] = set()
        self.has_archives = False
        self.must('esdb-init', '--durability=none', f'--segment-size={segment_size}')
        for _ in range(rng.randint(4, 8)):
            self.append(rng.randint(200, 1000))
            rng.choice([self.compress, self.compress, self.delete, self.truncate, self.erase, self.archive])()
        self.append(rng.randint(1, 500))
        self.end = json.loads(self.must('esdb-read', '--all', '--system', '--reverse', '--limit=1'))['position']

    def must(self, *command: str, given: str = '', statuses: tuple[int, ...] = (0,)) -> str:
        answer = run(ORDINARY, self.path, list(command), given)
        if answer.status not in statuses:
            raise RuntimeError(f'{shlex.join(command)}: status {answer.status}\n{answer.messages}')
        return answer.output

    def stream(self) -> str:
        if self.rng.random() < 0.4:
            return self.rng.choice(LONG_STREAMS)
        return f'{self.rng.choice(["order", "order", "cart"])}-{self.rng.randrange(self.orders)}'

    def event(self, stream: str) -> str:
        rng = self.rng
        self.events += 1
        padding = rng.choices([0, 300, 5000, 40000], [800, 180, 18, 2])[0]
        return json.dumps({
            'stream_id': stream, 'event_id': f'e{self.events}', 'event_type': rng.choices(TYPES, [60, 30, 9, 1])[0],
            'data': {'n': rng.randrange(1000), 'word': rng.choice(WORDS), 'padding': rng.randbytes(padding // 2).hex()},
            'metadata': {'shop': rng.randrange(20), 'tags': [f'customer:{rng.randrange(50)}']}}) + '\n'

    def append(self, count: int) -> None:
        lines: list[str] = []
        while len(lines) < count:
            stream = self.stream()
            if stream not in self.deleted:
                lines += [self.event(stream) for _ in range(self.rng.choice([1, 1, 1, 2, 8]))]
        self.must('esdb-append', '--quiet', f'--batch={self.rng.choice([1, 5, 40, 200])}', '--linger=60000', given=''.join(lines))

    def existing(self, pattern: str, count: int) -> list[str]:
        names = [json.loads(line)['stream_id'] for line in self.must('esdb-stream', 'list', '--json', pattern).splitlines()]
        return self.rng.sample(names, min(count, len(names)))

    def compress(self) -> None:
        self.must('esdb-scavenge', '--quiet', '--compact-only', f'--compress={self.rng.choice(["zstd", "lz4"])}')

    def delete(self) -> None:
        for stream in self.existing('order-*', 5):
            self.must('esdb-stream', 'delete', stream)
            self.deleted.add(stream)

    def truncate(self) -> None:
        for stream in self.existing('*', 5) + self.existing('log-*', 1):
            version = int(self.must('esdb-stream', 'version', stream))
            self.must('esdb-stream', 'truncate', '--no-require-snapshot', '--ignore-subscriptions', f'--before={self.rng.randint(0, version)}', stream)

    def erase(self) -> None:
        ids = [json.loads(line)['event_id'] for line in self.must('esdb-read', '--all', '--fields=event_id', statuses=(0, 9)).splitlines()]
        self.must('esdb-scavenge', '--quiet', '--no-require-snapshot', *(f'--erase={name}' for name in self.rng.sample(ids, 5)))

    def archive(self) -> None:
        self.must('esdb-scavenge', '--quiet', '--archive', '--keep=20', '--no-require-snapshot', 'log-*')
        self.has_archives = os.path.isdir(f'{self.path}/archive')


# ---- the reads ----

def some(rng: random.Random, chance: float, *choices: list[str]) -> list[str]:
    return rng.choice(choices) if rng.random() < chance else []


def choose_streams(rng: random.Random, store: Store) -> list[str]:
    digit = rng.randrange(1, 10)
    return rng.choice([
        ['--all'], ['--all'], ['--all', '--system'], [f'--partition={rng.randint(1, 3)}/3', '--all'],
        [rng.choice(LONG_STREAMS)], [rng.choice(LONG_STREAMS)], LONG_STREAMS, [store.stream() for _ in range(rng.randint(1, 12))],
        ['order-*'], ['cart-*'], ['log-*'], ['order-?'], [f'order-{digit}*'], [f'*-{digit}'], [f'cart-{digit}*', 'order-??', 'audit'],
        ['--regex', f'^(order|cart)-.*{digit}$']])


def choose_filters(rng: random.Random, store: Store) -> list[str]:
    return some(rng, 0.3, [f'--type={rng.choice(TYPES)}'], ['--type=P*'], [f'--where=shop={rng.randrange(20)}'],
                [f'--tag=customer:{rng.randrange(50)}'], ['--type=Refunded', '--union', f'--tag=customer:{rng.randrange(50)}'],
                [f'--id=e{rng.randint(1, store.events)}' for _ in range(20)]) + \
        some(rng, 0.25, [f'--grep={rng.choice(WORDS)}'], ['-E', '--grep=time.ut|refused'], [f'--select=.data.n < {rng.randrange(1000)}'],
             ['--select=.data.word | explode | add % 2 == 0'], [f'--match={{"data":{{"word":"{rng.choice(WORDS)}"}}}}'])


def choose_read(rng: random.Random, store: Store) -> list[str]:
    selection = choose_streams(rng, store) + choose_filters(rng, store)
    first, last = sorted(rng.randint(0, store.end) for _ in range(2))
    limit = f'--limit={rng.choice([1, 3, 70, 1000])}'
    if rng.random() < 0.15:
        return ['esdb-tail', '--once', *selection, rng.choice(['--from=start', f'--from={first}', f'--lines={rng.choice([1, 100])}']),
                *some(rng, 0.2, [limit])]
    bounds = some(rng, 0.4, [f'--from={first}'], [f'--to={last}'], [f'--from={first}', f'--to={last}'], [f'--as-of=pos:{last}'],
                  [f'--versions={rng.randrange(4)}..{rng.choice([3, 100, ""])}'])
    listing = some(rng, 0.4, ['--reverse']) + some(rng, 0.25, [limit]) + \
        some(rng, 0.3, ['--fields=position,data.n'], ['--jq=.data.n'], ['--jq=[.position, (.data.word | explode)]'])
    summary = some(rng, 0.2, ['--count'], ['--count-by=stream'], ['--count-by=type', '--sum=.data.n', '--last=.data.word'])
    archives = some(rng, 0.3, ['--with-archive']) if store.has_archives else []
    return ['esdb-read', *selection, *bounds, *archives, *(summary or listing), f'--threads={rng.choice([1, 2, 4])}']


# ---- comparing ----

def describe(expected: Answer, actual: Answer) -> str:
    lines = [f'exit status {actual.status}; the ordinary build has {expected.status}']
    pairs = itertools.zip_longest(expected.output.splitlines(), actual.output.splitlines(), fillvalue='(the end)')
    for number, (right, wrong) in enumerate(pairs, 1):
        if right != wrong:
            lines += [f'line {number} is   {wrong[:160]}', f'but should be {right[:160]}']
            break
    if actual.messages != expected.messages:
        lines += ['its messages:', *actual.messages.splitlines()[:40], 'those of the ordinary build:', *expected.messages.splitlines()[:10]]
    return textwrap.indent('\n'.join(lines), '  ')


def try_seed(options: argparse.Namespace, work: str, seed: int) -> list[str]:
    """Describes the first difference of each mix."""
    rng = random.Random(seed)
    mix = rng.getrandbits(32)
    store = Store(rng, f'{options.keep or work}/{seed}', SEGMENT_SIZES[seed % len(SEGMENT_SIZES)])
    failures: dict[int, str] = {}
    for _ in range(options.reads):
        command = choose_read(rng, store)
        expected = run(ORDINARY, store.path, command)
        if expected.status not in (0, 4, 8, 9):
            raise RuntimeError(f'seed {seed}: {shlex.join(command)}: status {expected.status}\n{expected.messages}')
        for tiny in mix, mix ^ ALL_TINY:
            if tiny not in failures and (actual := run(SANITIZED, store.path, command, TINY_SIZES=str(tiny))) != expected:
                failures[tiny] = f'FAILS seed {seed}: TINY_SIZES={tiny:#x} {shlex.join(command)}\n{describe(expected, actual)}'
    if not options.keep:
        shutil.rmtree(store.path)
    return list(failures.values())


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--seed', type=int, default=1, help='the first seed (default: 1)')
    parser.add_argument('--seeds', type=int, default=20, help='how many seeds to try (default: 20)')
    parser.add_argument('--reads', type=int, default=60, help='for each seed (default: 60)')
    parser.add_argument('--keep', type=os.path.abspath, metavar='DIR', help='leave the store of each seed in DIR/SEED')
    options = parser.parse_args()
    for tools, command in (ORDINARY, 'make'), (SANITIZED, 'make SANITIZE=address,undefined'):
        if not os.access(f'{tools}/esdb-read', os.X_OK):
            parser.error(f'{tools} has no esdb-read: run {command}')
    if options.keep:
        os.makedirs(options.keep, exist_ok=True)
    return options


def main() -> int:
    options = parse_options()
    seeds = range(options.seed, options.seed + options.seeds)
    failed_mixes, repeats = 0, []
    with workers('tiny-sizes', len(os.sched_getaffinity(0))) as (pool, work):
        for seed, failures in zip(seeds, pool.map(functools.partial(try_seed, options, work), seeds)):
            failed_mixes += len(failures)
            if failures:
                print(*failures, sep='\n', flush=True)
                repeats.append(f'    tests/read/compare_tiny_sizes.py --seed {seed} --seeds 1 --reads {options.reads}')
    if repeats:
        print('These commands repeat the seeds that failed:', *repeats, sep='\n')
    print(f'{2 * len(seeds) - failed_mixes} passed, {failed_mixes} failed')
    return 1 if failed_mixes else 0


if __name__ == '__main__':
    sys.exit(main())
