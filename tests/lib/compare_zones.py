#!/usr/bin/env python3
"""Compares random searches with the same searches in a twin store without zones, in which nothing is skipped or skimmed.

A seed fixes the stores and the searches. The output, the messages and the exit status must be equal, also if the zones are damaged. If the
log is damaged, the search may leave that unreported, unless the damaged event is a deletion or an erasure.

With --tiny, the tools must have sanitizers. They then make zones of 2 KiB, and read with a random mix of other tiny sizes. Otherwise the
events are padded, so that a zone has few of them."""

import argparse
import collections
import contextlib
import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator, NamedTuple

sys.dont_write_bytecode = True
from zoned_events import Events, Searches  # noqa: E402
from zoneless import BLOCK, first_block_of_zones, remove_zones  # noqa: E402

ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('ESDB_')} | {
    'ESDB_CONFIG': '/dev/null', 'ESDB_MEMORY_WATCH': 'no', 'LC_ALL': 'C.UTF-8', 'TZ': 'UTC'}
WITHOUT_AVX2 = {'GLIBC_TUNABLES': 'glibc.cpu.hwcaps=-AVX2'}
HANGS_S = 300
SEARCHES_PER_STORE = 500
ALL_EXPLAINED = 100  # of the later searches, every tenth is
# Groups of tiny sizes (libcore/os/tiny_sizes.h). A reader with another plan would meet other damage, so both twins get the same.
TINY_ZONES, EARLY_THREADS = 1 << 24, 1 << 11 | 1 << 13


class Scale(NamedTuple):
    per_zone: int  # events
    padding: int
    segment_size: str
    part: int  # zones that are filled in the same way
    thinned: int  # parts that lose most of their events. If these fill enough segments, a scavenge merges them.


USUAL, TINY = Scale(64, 7900, '9M', 4, 4), Scale(8, 0, '160K', 16, 26)


class Answer(NamedTuple):
    status: int
    messages: bytes
    output: bytes


class Comparison:
    def __init__(self, given: argparse.Namespace) -> None:
        self.rng, self.tools, self.scale = random.Random(given.seed), given.tools, TINY if given.tiny else USUAL
        self.sizes = TINY_ZONES if given.tiny else 0
        self.counts: collections.Counter[str] = collections.Counter()
        self.part = self.scale.per_zone * self.scale.part  # events
        self.end = 0  # of the positions

    def run(self, twin: str, command: list[str], given: str = '') -> Answer:
        variables = ENVIRONMENT | {'TINY_SIZES': str(self.sizes)} | (WITHOUT_AVX2 if twin == 'bare' else {})
        done = subprocess.run([self.tools / command[0], *command[1:]], input=given.encode(), env=variables, cwd=twin, capture_output=True,
                              timeout=HANGS_S)
        return Answer(done.returncode, done.stderr, done.stdout)

    def must(self, twin: str, command: str, given: str = '', is_silent: bool = False) -> None:
        done = self.run(twin, shlex.split(command), given)
        if done.status != 0 or (is_silent and done.output):
            sys.exit(f'{command}: {(done.messages + done.output).decode()}')

    # ---- the stores ----

    def fill(self, events: Events) -> None:
        """Streams lie in long runs, take turns, or are scattered. Frames are large or small, and some events are hidden or erased."""
        part = self.part

        def append(parts: int, choices: list[tuple[str, str]], batch: int) -> None:
            lines = ''.join(events.line(*self.rng.choice(choices)) for _ in range(parts * part))
            self.must('zoned', f'esdb-append -q -S plain --batch {batch}', lines)

        self.must('zoned', f'esdb-init --durability none --segment-size {self.scale.segment_size} plain')
        append(1, [('app', 'record')], 2 * self.scale.per_zone)
        append(1, [('web', 'line')], 3)
        append(self.scale.thinned, [('app', 'record')] + [('gone', 'record')] * 15, 16)
        self.must('zoned', f'esdb-stream -S plain truncate gone --before {self.scale.thinned * part * 9 // 10}')
        append(2, [('app', 'record'), ('web', 'line')], 1)
        self.must('zoned', 'esdb-stream -S plain delete web')
        append(1, [('raw', 'binary')], 20)
        append(1, [('any', 'mixed')], 7)
        append(3, [('app', 'record')] * 20 + [('api', 'record')], self.scale.per_zone // 2)
        self.must('zoned', f'esdb-stream -S plain truncate app --before {part // 2}')
        append(1, [('web', 'line')], 3)
        append(4, [('app', 'record'), ('api', 'record')], 11)

    def make_stores(self) -> Searches:
        for twin in 'zoned', 'bare':
            shutil.rmtree(twin, ignore_errors=True)
        os.mkdir('zoned')
        events = Events(self.rng, self.scale.per_zone, self.scale.padding)
        self.fill(events)
        self.end = events.count
        shutil.copytree('zoned/plain', 'zoned/compacted')
        erased = ' '.join(f'--erase e{n}' for n in self.rng.sample(range(self.part * 2 // 3, self.part), 5))
        self.must('zoned', f'esdb-scavenge -q -S compacted {erased}')
        shutil.copytree('zoned/compacted', 'zoned/compressed')
        self.must('zoned', 'esdb-scavenge -q -S compressed --compact-only --compress')
        self.must('zoned', 'esdb-append -q -S compressed', events.line('app', 'record'))  # makes its live index
        shutil.copytree('zoned', 'bare')
        for store in 'plain', 'compacted', 'compressed':
            self.must('bare', f'esdb-verify -q --rebuild {store}')  # a copy has no live index
            remove_zones(Path('bare', store))
            for twin in 'zoned', 'bare':
                self.must(twin, f'esdb-verify -q {store}', is_silent=True)
        self.counts['merged segments'] += sum(log.read_bytes()[24] >> 4 & 1 for log in Path('zoned/compacted').glob('log/*.log'))
        return Searches(self.rng, events.planted)

    # ---- damage ----

    @contextlib.contextmanager
    def flipped(self, files: list[Path], offsets: list[int]) -> Iterator[None]:
        def flip() -> None:
            for file in files:
                mode = file.stat().st_mode
                file.chmod(0o644)
                with file.open('r+b') as opened:
                    for at in offsets:
                        os.pwrite(opened.fileno(), bytes([os.pread(opened.fileno(), 1, at)[0] ^ bit]), at)
                file.chmod(mode)

        bit = 1 << self.rng.randrange(8)
        flip()
        yield
        flip()

    def damage_zones(self, store: str) -> contextlib.AbstractContextManager[None]:
        starts = {index: block * BLOCK for index in sorted(Path('zoned', store).glob('log/*.idx')) if (block := first_block_of_zones(index))}
        starts |= {file: 0 for file in Path('zoned', store).glob('log/*.zones')}
        file = self.rng.choice(list(starts))
        return self.flipped([file], self.rng.sample(range(starts[file], file.stat().st_size), self.rng.choice([1, 5, 20])))

    def damage_log(self, store: str, hits_deletion: bool) -> contextlib.AbstractContextManager[None]:
        logs = {log.name: log.read_bytes().rstrip(b'\0') for log in sorted(Path('zoned', store).glob('log/*.log'))}
        if hits_deletion:
            name, at = self.rng.choice([(name, found.end()) for name, content in logs.items() for found in re.finditer(rb'\$meta:', content)])
            at += self.rng.randrange(30)
        else:
            name = self.rng.choice(list(logs))
            at = self.rng.randrange(len(logs[name]))
            at = self.rng.choice([at, at, max(logs[name].rfind(b'ESF1', 0, at), 0) + self.rng.randrange(96)])
        return self.flipped([Path(twin, store, 'log', name) for twin in ('zoned', 'bare')], [at])

    # ---- the searches ----

    def search(self, store: str, searches: Searches) -> list[str]:
        first, last = sorted(self.rng.sample(range(self.end), 2))
        streams = self.rng.choice([['app']] * 4 + [['--all']] * 3 + [['app', 'api'], ['app', 'web'], ['web'], ['raw', 'any'], ['ap*'], ['*i'],
                                                                    ['--all', '--system'], ['--regex', '^a']])
        more = self.rng.choice([[]] * 8 + [
            ['-t', 'T'], ['-t', 'Other'], ['--threads', '1'], ['--threads', '5'], ['-n', '2'], ['--from', str(first), '--to', str(last)],
            ['--from', str(first)], ['--as-of', str(last)], ['--invert'], ['--parse', 'logfmt'], ['--log-time', '.data.t', '--since', '2026-03-09']])
        shown = self.rng.choice([['--fields', 'position']] * 5 + [['-c'], ['--count-by', 'stream_id']])
        order = ['--reverse'] if self.rng.random() < 0.25 else []
        return ['esdb-read', '-S', store, *streams, *searches.filters(), *more, *shown, *order]

    def is_allowed(self, command: list[str], store: str) -> tuple[bool, Answer, Answer]:
        """Returns whether the answers agree, what was expected, and what was given."""
        expected, kind = self.run('bare', command), self.rng.choice(['none'] * 14 + ['zones', 'zones', 'log', 'log', 'log', 'deletion'])
        if kind == 'none':
            return (actual := self.run('zoned', command)) == expected, expected, actual
        if kind == 'zones':
            with self.damage_zones(store):
                return (actual := self.run('zoned', command)) == expected, expected, actual
        hits_deletion = kind == 'deletion' and store != 'compressed'
        with self.damage_log(store, hits_deletion):
            damaged, actual = self.run('bare', command), self.run('zoned', command)
        self.counts['damage unreported'] += actual != damaged
        if hits_deletion:
            return actual == damaged, damaged, actual
        if re.search(rb'wrong-format|unreadable-times', expected.messages):  # a damaged line might have fitted, so it is only a note
            return actual.output in (expected.output, damaged.output), damaged, actual
        # A damaged block can span zones, and only its part in those that are read is reported.
        return actual == expected or (actual.status, actual.output) == (damaged.status, damaged.output), damaged, actual

    def compare(self, number: int, searches: Searches) -> bool:
        store = self.rng.choice(['plain', 'plain', 'compacted', 'compressed'])
        command = self.search(store, searches)
        if self.sizes:
            self.sizes = self.rng.getrandbits(24) | self.rng.choice([0, EARLY_THREADS]) | TINY_ZONES
        is_allowed, expected, actual = self.is_allowed(command, store)
        self.counts[f'status {expected.status}'] += 1
        if number < ALL_EXPLAINED or number % 10 == 0:
            self.counts['explained'] += 1
            explanation = self.run('zoned', [*command, '--explain=json']).messages
            self.counts['explained as skipping'] += any(json.loads(line)['zones_skipped'] for line in explanation.splitlines() if line[:1] == b'{')
        if not is_allowed:
            print(f'search {number} differs: TINY_SIZES={self.sizes} {shlex.join(command)}')
            for name, answer in ('expected', expected), ('actual', actual):
                print(f'  {name}: status {answer.status}, {len(answer.output)} bytes, {answer.messages[:600]!r}', flush=True)
        return is_allowed


def compare(given: argparse.Namespace) -> bool:
    """Stops at the first difference, so that its stores are left."""
    comparison = Comparison(given)
    for number in range(given.searches):
        if number % SEARCHES_PER_STORE == 0:
            searches = comparison.make_stores()
        if not comparison.compare(number, searches):
            return False
    print(f'{given.searches} searches agree: {dict(sorted(comparison.counts.items()))}')
    counts = comparison.counts
    has_merged = counts['merged segments'] > 0 or not given.tiny
    return counts['status 0'] > given.searches // 4 and counts['explained as skipping'] > counts['explained'] // 5 and has_merged


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED', '1')))
    parser.add_argument('--searches', type=int, default=5000)
    parser.add_argument('--tiny', action='store_true')
    parser.add_argument('--tools', type=lambda path: Path(path).resolve(), default=Path(__file__).resolve().parents[2] / 'build/bin',
                        metavar='DIRECTORY')
    parser.add_argument('--keep', metavar='DIRECTORY', help='makes the stores there, and leaves them')
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        os.makedirs(given.keep or directory, exist_ok=True)
        os.chdir(given.keep or directory)
        return 0 if compare(given) else 1


if __name__ == '__main__':
    sys.exit(main())
