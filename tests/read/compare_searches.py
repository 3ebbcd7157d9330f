#!/usr/bin/env python3
"""Compares random searches with the same searches by an esdb-read that does not skim events (libcore/query/skim.h).

A seed fixes the searches and a store with odd data, of which there is also a compressed copy and a damaged one. The output, the
messages and the exit status must be equal. The reference runs with AVX2 hidden from it, which turns skimming off. A tested program
with sanitizers gets a random mix of tiny sizes."""

import argparse
import base64
import collections
import json
import os
import random
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

BIN = Path(__file__).resolve().parents[2] / 'build/bin'
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('ESDB_')} | {
    'ESDB_CONFIG': '/dev/null', 'ESDB_MEMORY_WATCH': 'no', 'LC_ALL': 'C.UTF-8', 'TZ': 'UTC'}
WITHOUT_AVX2 = {'GLIBC_TUNABLES': 'glibc.cpu.hwcaps=-AVX2'}
HANGS_S = 300
SEARCHES_PER_DAMAGE = 8
# Groups of tiny sizes (libcore/os/tiny_sizes.h). A reader with another plan would meet other damage.
EARLY_THREADS = 1 << 11 | 1 << 13
OTHER_PLANS = 1 << 15 | 1 << 16 | 1 << 17
FRAME_MAGIC = b'ESF1'
EVENT_MIDDLE = b'\x40\x00\x01\x00'  # header_len and flags of an event that has only data

LONG_NAME = 'a-stream-whose-name-is-longer-than-32-bytes'
COMMON = 'alpha beta gamma 10.1.2.3 GET /api/items 200 "quoted" user 0123abcd'.split()
RARE = ['timeout', 'TimeOut', 'a/b/c', '/srv/x', 'say "hi" now', 'back\\slash', 'tab\there', 'line\nbreak', 'M\u00fcller', 'M\u00dcLLER',
        'stra\u00dfe', 'STRASSE', '\u212aelvin', 'kelvin', '\u017ftop', 'stop', '\u00e9xq', 'xq', 'xq\u00e9', 'Z', '" 503 ', '{x}',
        'del\x7fete', '\U0001f600q7', 'id=12345', 'ID=777 end', 'w' * 40 + 'long', 'u007f', 'u0041', '~~~', 'q"', '"k":"v"']
PATTERNS = ['time(out|r)', r'id=\d+', r'\bstop\b', '^xq', 'xq$', '" 50[0-9] ', 'a/b', '[/~]srv', 'strasse', 'kelvin', 'M.ller', r'del\\u007f',
            'u007f', 'u0041', '"k":"time', r'tab\shere', r'\\t', 'ID=7+ .*d', 'Z|~~', 'say.*now', 'y .hi. n', 'w{33,}l', 'ke?l+vin', 'M\u00fcl']


# ---- the store ----

def text(rng: random.Random) -> str:
    words = rng.choices(COMMON, k=rng.choice([0, 1, 3, 20, 30, 40, 40, 200]))
    if rng.random() < 0.06:
        words.insert(rng.choice([0, len(words), rng.randint(0, len(words))]), rng.choice(RARE))
    return ' '.join(words)


def spell(rng: random.Random, string: str) -> str:
    """Returns the string in JSON, as one of several programs would write it."""
    way = rng.random()
    if way < 0.9:
        return json.dumps(string, ensure_ascii=way < 0.3)
    if way < 0.96:
        return json.dumps(string, ensure_ascii=False).replace('/', '\\/')
    return '"' + ''.join(f'\\u{ord(c):04x}' if ord(c) < 0xd800 and rng.random() < 0.1 else json.dumps(c, ensure_ascii=False)[1:-1]
                         for c in string) + '"'


def data_member(rng: random.Random) -> str:
    kind = rng.random()
    if kind < 0.45:
        return f',"data":{spell(rng, text(rng))}'
    if kind < 0.92:
        key = spell(rng, rng.choice(RARE) if rng.random() < 0.03 else 'x')
        return f',"data":{{"k":{key},"n":{rng.randrange(1000)},"msg":{spell(rng, text(rng))}}}'
    if kind < 0.98:
        content = text(rng).encode() + rng.choice([b'', b'', b'\xff\\u'])
        return f',"data_base64":"{base64.b64encode(content).decode()}"'
    return rng.choice(['', ',"data":null', ',"data":503', ',"data":["timeout"]'])


def event(rng: random.Random, stream: str) -> str:
    metadata = f',"metadata":{{"m":{spell(rng, rng.choice([text(rng), rng.choice(RARE)]))}}}' if rng.random() < 0.1 else ''
    return f'{{"stream_id":"{stream}","event_type":"{rng.choice(["T"] * 20 + ["Other"])}"{metadata}{data_member(rng)}}}\n'


def tool(tools: Path, *command: str, given: str = '') -> None:
    done = subprocess.run([tools / command[0], *command[1:]], input=given.encode(), env=ENVIRONMENT, capture_output=True)
    if done.returncode != 0:
        sys.exit(f'{shlex.join(command)}: {done.stderr.decode()}')


def make_stores(rng: random.Random, tools: Path, events: int) -> None:
    """Streams lie in long runs, take turns, or are scattered. Frames are large or small, and some events are hidden or erased."""
    def append(streams: list[str], *options: str) -> None:
        tool(tools, 'esdb-append', '-q', '-S', 'plain', *options, given=''.join(event(rng, stream) for stream in streams))

    part = events // 10
    tool(tools, 'esdb-init', '--durability', 'none', '--segment-size', f'{max(events // 8, 64)}K', 'plain')
    append(['a'] * 3 * part)
    append([LONG_NAME] * part, '--batch', '30')
    append(['a', 'gone'] * (part // 10), '--batch', '1')
    tool(tools, 'esdb-stream', '-S', 'plain', 'truncate', 'gone', '--before', str(part // 20))
    append(['abc'[i // 50 % 3] for i in range(2 * part)], '--batch', '7')
    append(rng.choices('ab', [30, 1], k=2 * part), '--batch', '20')
    append(['a'] * 2 * part)
    shutil.copytree('plain', 'compressed')
    tool(tools, 'esdb-scavenge', '-q', '-S', 'compressed', '--compress', '--all', '--before-version', '100', '--no-require-snapshot')


def damage(rng: random.Random, segment: Path) -> None:
    content = bytearray(segment.read_bytes())
    at = rng.randrange(len(content) // 2, len(content))
    kind = rng.random()
    if kind < 0.3:
        content[at] ^= 1 << rng.randrange(8)
    elif kind < 0.45:
        content[content.rfind(b'timeout', 0, at)] ^= 1
    elif kind < 0.65:
        content[content.rfind(EVENT_MIDDLE, 0, at) + rng.randrange(-12, 14)] ^= 1 << rng.randrange(8)
    elif kind < 0.75:
        content[content.rfind(FRAME_MAGIC, 0, at) + rng.randrange(96)] ^= 4
    elif kind < 0.85:
        swap_events(content, at)
    elif kind < 0.95:
        content[at:at + 4096] = bytes(len(content[at:at + 4096]))
    else:
        del content[at:]
    segment.chmod(0o644)
    segment.write_bytes(content)


def swap_events(content: bytearray, before: int) -> None:
    """Each event stays intact, so only the checksum of their frame or the index can tell."""
    def length(at: int) -> int:
        return int.from_bytes(content[at + 40:at + 44], 'little')

    first = content.rfind(EVENT_MIDDLE, 0, before) - 52
    second = first + length(first)
    content[first:second + length(second)] = content[second:second + length(second)] + content[first:second]


def make_damaged(rng: random.Random) -> None:
    shutil.rmtree('damaged', ignore_errors=True)
    shutil.copytree('plain', 'damaged')
    for _ in range(rng.choice([1, 1, 3])):
        damage(rng, rng.choice(sorted(Path('damaged/log').glob('*.log'))[:-1]))


# ---- the searches ----

def sought(rng: random.Random) -> str:
    whole = rng.choice(RARE)
    begin = rng.randrange(len(whole))
    return whole if rng.random() < 0.6 else whole[begin:rng.randint(begin + 1, len(whole))]


def grep(rng: random.Random) -> list[str]:
    if rng.random() < 0.4:
        options, texts = ['-E'], rng.sample(PATTERNS, rng.choice([1, 1, 2]))
    else:
        options, texts = [], [sought(rng) for _ in range(rng.choice([1, 1, 1, 1, 2, 3, 12]))]
    return options + [f'--grep={one}' for one in texts] + (['-i'] if rng.random() < 0.35 else [])


def condition(rng: random.Random) -> list[str]:
    value = rng.choice(RARE)
    return rng.choice([['--select', f'.data.k == {json.dumps(value)}'],
                       ['--select', f'.data.msg | contains({json.dumps(sought(rng))})'],
                       ['--select', f'.metadata.m == {json.dumps(value)}'],
                       ['--match', json.dumps({'data': {'k': value}})]])


def search(rng: random.Random, events: int) -> list[str]:
    store = rng.choice(['plain'] * 4 + ['damaged'] * 3 + ['compressed'])
    streams = rng.choice([['a'], ['a'], ['--all'], ['--all'], ['a', 'b'], [LONG_NAME], ['a*']])
    filters = rng.choice([grep(rng)] * 8 + [condition(rng)] * 2 + [grep(rng) + condition(rng)])
    more = rng.choice([[]] * 6 + [['--reverse'], ['-c'], ['--invert', '-c'], ['-t', 'T'], ['--threads', '1'], ['--threads', '5'], ['-n', '20'],
                                  ['--from', str(rng.randrange(events // 4))], ['--count-by', 'type'], ['--parse', 'logfmt', '-c'],
                                  ['--log-time', '.data', '--since', '2020-01-01', '-c'],
                                  ['--log-time', '.data', '--select', '.logged_us > 0', '-c']])
    return ['-S', store, *streams, *filters, *more]


def answer(program: str, arguments: list[str], variables: dict[str, str]) -> tuple[int, bytes, bytes]:
    done = subprocess.run([program, *arguments], capture_output=True, env=ENVIRONMENT | variables, timeout=HANGS_S)
    return done.returncode, done.stderr, done.stdout


def compare(given: argparse.Namespace) -> bool:
    rng = random.Random(given.seed)
    statuses: collections.Counter[int] = collections.Counter()
    different = 0
    make_stores(rng, Path(given.reference).parent, given.events)
    for number in range(given.searches):
        if number % SEARCHES_PER_DAMAGE == 0:
            make_damaged(rng)
        arguments = search(rng, given.events)
        sizes = hex((rng.getrandbits(32) | rng.choice([0, EARLY_THREADS, EARLY_THREADS])) & ~OTHER_PLANS)
        expected, actual = answer(given.reference, arguments, WITHOUT_AVX2), answer(given.tested, arguments, {'TINY_SIZES': sizes})
        statuses[expected[0]] += 1
        if actual != expected:
            different += 1
            print(f'search {number} differs: TINY_SIZES={sizes} esdb-read {shlex.join(arguments)}')
            for name, (status, messages, output) in ('expected', expected), ('actual', actual):
                print(f'  {name}: status {status}, {len(output)} bytes, {messages[:600]!r}', flush=True)
    print(f'{given.searches} searches, {different} differ; statuses: {dict(statuses)}')
    return different == 0 and statuses[0] > given.searches // 3


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED', '1')))
    parser.add_argument('--searches', type=int, default=5000)
    parser.add_argument('--events', type=int, default=30000, help='with tiny sizes, 2000 are enough')
    parser.add_argument('--tested', type=os.path.abspath, default=str(BIN / 'esdb-read'), metavar='PROGRAM')
    parser.add_argument('--reference', type=os.path.abspath, default=str(BIN / 'esdb-read'), metavar='PROGRAM',
                        help='the tools beside it make the store')
    parser.add_argument('--directory', help='in which the stores are made, and removed afterwards')
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=given.directory) as directory:
        os.chdir(directory)
        return 0 if compare(given) else 1


if __name__ == '__main__':
    sys.exit(main())
