#!/usr/bin/env python3
"""Compares random upcasts, checks, links and reducers on random events with those of version 1.5.0.

Their results are stored, so they must not depend on whether the native evaluator or libjq has made them. That version gives all
events of schemas and links to libjq. A seed fixes the events and the programs. This program builds nothing."""

import argparse
import collections
import json
import os
import random
import shlex
import shutil
import subprocess
import sys
import tempfile

REPO = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('ESDB_')} | {
    'ESDB_CONFIG': '/dev/null', 'ESDB_MEMORY_WATCH': 'no', 'LC_ALL': 'C.UTF-8', 'TZ': 'UTC'}

# libjq takes much longer to compile a program than to run it, so each gets many events.
TYPES, EVENTS_OF_TYPE, LINKS, REDUCERS, STREAMS, LONG_STREAM = 4, 80, 4, 6, 60, 6000

NUMBERS = ['0', '1', '2', '-3', '7', '100', '0.1', '2.5', '12.50', '1.0', '-0.25', '1767225600000000']
ODD_NUMBERS = ['-0', '1e3', '1E-7', '0.00001', '0.30000000000000004', '3.141592653589793238', '9007199254740991', '1e400']
LONG_INTEGERS = ['9007199254740993', '12345678901234567890', '12345678901234567891', '-1234567890123456789', '1000000000000000000']
STRINGS = ['"a"', '"b"', '"Oslo"', '""', '"12"', '"1.50"', '"a,b"', '"K\u00f6ln"', r'"say \"x\"\n"']
ODD_STRINGS = [r'"\u0061"', r'"\u007f\u0000"', r'"\ud83d\ude00"', r'"\/"', '"12345678901234567891"', '"[9007199254740993]"']

# In a form, each capital letter after # stands for one of the forms with that key.
FORMS = {
    'N': ['#I.data.n', '#I.data.m', '#I.data.n', '#I.data.o.n', '#I.data.list[0]', '#I.version', '#I.epoch_us', '1', '100', '0.5',
          '1.10', '(#N + #N)', '(#N - #N)', '(#N * #N)', '(#N / 4)', '(#N | floor)', '(-#I.data.n)', '(#I.data.list | add)',
          '(#I.data.list | max)', '(#S | length)', '(#I.data.digits | tonumber)', '(#I.data.missing // 0)', '12345678901234567891',
          '(#I.data.digits + #I.data.digits | tonumber)'],
    'S': ['#I.data.s', '#I.data.s', '#I.stream_id', '#I.event_type', '"EUR"', '(#S + #S)', '(#N | tostring)', '(#V | tojson)',
          '"\\(#N)-\\(#S)"', '(#S | ascii_downcase)', '#I.data.s[:2]', '(#I.data.list | join(","))'],
    'V': ['#N', '#N', '#S', '#S', '#B', '#I.data', '#I.data.any', '#I.data.o', '#I.metadata', '#I.data.any.n?', 'null', '[#V, #V]',
          '{a: #V, b: #V}', '(#I.data.list | sort)', '(#I.data.list | unique)', '(#I.data.list | map(. * 2))', '(#S | split(","))',
          '(#I.data.digits | fromjson)', '(if #B then #V else #V end)', '(try #V catch "failed")', '(#I.data.o | to_entries)'],
    'B': ['(#N > #N)', '(#N == #N)', '(#I.data.n == #I.data.m)', '(#I.data.n < #I.data.m)', '(#S != #S)', '(#V == #V)', '(#B and #B)',
          '(#B or #B)', '(#B | not)', '(#I.data | has("any"))', '(#S | startswith("a"))', '(#V | type == "number")'],
    'step': ['.data.x = #V', '.data.n = #N', '.data.o.x = #V', '.data.n += #N', '.data.m |= tostring', 'del(.data.s)', '.',
             '.data += {x: #V}', '.data = {n: #N, m: #N, s: #S, list: .data.list}', '.metadata.by = #S', '#T | #T', '#T | #T',
             '.data |= with_entries(select(.key != "any"))', 'if #B then #T else #T end', 'if #B then #W else #T end'],
    'wrong step': ['empty', '., .', '.data', '.event_id = "other"', '.metadata = 7', 'del(.metadata)', '.extra = 1', '"text"',
                   '.event_type = "Other"', '.metadata.schema_version = 9', 'del(.data)', '., (.event_id = "other")', '.position = 0.5'],
    'check': ['#B', '#B or #B', '#B or #B', '#V != #V', '#B, #B', 'if #B then true else #S end', '.data.list[] != #N', '#V',
              'select(#B) | true'],
    'link': ['#T', '#T', '#T', '{event_type: "Copy", data: #V}', 'select(#B) | {data: #V, metadata: {m: #V}}', '{data: #V}, empty'],
    'select': ['.data.s != "a"', '.version % 3 != 0', '.data | has("any")', '.data.s | startswith("a") | not'],
    'reducer': ['.sum += #N', '.[#S] += #N', '.[#S] = #V', '.a.b -= #N', '.n *= 2', '.first //= #V', '.list += [#V]', '.text += #S',
                '(.a, .b) += #N', '(.x?, .y.z?) += 1', '(.a.b)? += #N', '(.k += #V)?', 'try (.k += #V) catch {failed: .}', '.[]? += 1',
                '.c += (#N, 1)', '.c |= . + 1', '.c |= (.a)?', '.c |= try error("x")', 'del(.[#S])', '#R | #R', '#R | #R',
                'if #B then #R else #R end', '.c += 1 | map_values(values)'],
    'long reducer': ['.sum += #I.data.n', '.[#I.data.s] += #I.data.m | .last = #I.data', '.["\\(#I.version % 70)"] += #I.data.n',
                     '.mean = (.mean + #I.data.n) / 2 | .seen[#I.data.s] = #I.data.m'],
    'reducer of long integers': ['.last = (#I.data.digits | tonumber | tostring)',
                                 '.[#I.data.digits | fromjson | tojson] += 1',
                                 '.count += (if (#I.data.digits | tonumber) > 12345678901234567890 then 1 else 0 end)',
                                 '.last = "\\(12345678901234567891)" | .sum += #I.data.n'],
}
FORMS |= {'T': FORMS['step'], 'W': FORMS['wrong step'], 'R': FORMS['reducer']}


def make_program(rng: random.Random, kind: str, event: str = '', depth: int = 0) -> str:
    """`event` is how the program names the event, in place of #I."""
    forms = [form for form in FORMS[kind] if depth < 3 or form.count('#') - form.count('#I') < 2]
    first, *rest = rng.choice(forms).split('#')
    return first + ''.join((event if part[0] == 'I' else make_program(rng, part[0], event, depth + 1)) + part[1:] for part in rest)


def make_data(rng: random.Random, oddness: float) -> str:
    def number() -> str:
        return rng.choice(rng.choice([ODD_NUMBERS, LONG_INTEGERS]) if rng.random() < oddness else NUMBERS)

    def string() -> str:
        return rng.choice(ODD_STRINGS if rng.random() < oddness else STRINGS)

    digits = rng.choice(LONG_INTEGERS + ['123456789'] if rng.random() < 0.2 else NUMBERS)
    members = [f'"n":{number()}', f'"m":{number()}', f'"s":{string()}', f'"digits":"{digits}"', f'"o":{{"n":{number()}}}',
               f'"list":[{",".join(number() for _ in range(rng.randrange(4)))}]']
    if rng.random() < 0.5:
        members.append('"any":' + rng.choice([number(), string(), 'null', 'false', '[]', '{"n":1}']))
    if rng.random() < oddness:
        members.append(rng.choice(members))
    if rng.random() < oddness:
        members.remove(rng.choice(members))
    return '{' + ','.join(members) + '}'


def make_event(rng: random.Random, stream: str, event_type: str) -> str:
    oddness = rng.choice([0, 0, 0.1, 0.4])
    members = [f'"stream_id":"{stream}"', f'"event_type":"{event_type}"', f'"event_id":"{rng.getrandbits(64):x}"']
    odd_data = ['"data":7', '"data":null', '"data_base64":"AAEC"', '"data":"text"', r'"data":{"s":"\ud800"}']
    members.append(rng.choice(odd_data) if rng.random() < oddness / 4 else '"data":' + make_data(rng, oddness))
    odd_metadata = ['{"schema_version":"2"}', '{"schema_version":4}', '{"id":12345678901234567890}', 'null', '[]']
    metadata = rng.choice(odd_metadata if rng.random() < oddness else ['', '', '{"by":"x"}', '{"schema_version":2}', '{"schema_version":3}'])
    return '{' + ','.join(members + [f'"metadata":{metadata}'] * bool(metadata)) + '}\n'


class Build:
    """The tools of one version. The helper gets no environment, so a script gives it another libjq."""

    def __init__(self, tools: str, libjq: str | None, work: str) -> None:
        self.tools, self.environment = tools, ENVIRONMENT
        if libjq:
            helpers = tempfile.mkdtemp(dir=work)
            with open(f'{helpers}/esdb-jq', 'w', encoding='utf-8') as script:
                script.write(f'#!/bin/sh\nLD_LIBRARY_PATH={shlex.quote(libjq)} exec {shlex.quote(tools)}/../libexec/esdb/esdb-jq\n')
            os.chmod(script.name, 0o755)
            self.environment = ENVIRONMENT | {'ESDB_LIBEXEC': helpers}

    def run(self, store: str, tool: str, *arguments: str, text: str = '', check: bool = False) -> subprocess.CompletedProcess[str]:
        return subprocess.run([f'{self.tools}/{tool}', '-S', store, *arguments], input=text, env=self.environment, check=check,
                              capture_output=True, encoding='utf-8', timeout=300)


class Comparison:
    def __init__(self, seed: int, old: Build, new: Build, work: str, counts: collections.Counter[str]) -> None:
        self.rng, self.old, self.new, self.counts = random.Random(seed), old, new, counts
        self.store = f'{work}/store'
        self.programs: list[str] = []
        self.failures: list[str] = []
        events = [make_event(self.rng, f's-{self.rng.randrange(STREAMS)}', f'T{i % TYPES}') for i in range(TYPES * EVENTS_OF_TYPE)]
        old.run(self.store, 'esdb-append', '-q', '--create', text=''.join(events), check=True)

    def program(self, kind: str, owner: str, event: str = '') -> str:
        program = make_program(self.rng, kind, event)
        self.programs.append(f'{owner}, {kind}: {program}')
        return program

    def expect_equal(self, what: str, old: str, new: str) -> None:
        for old_line, new_line in zip(old.split('\n') + [''], new.split('\n') + ['']):
            if old_line != new_line:
                self.failures.append('\n    '.join([what, f'1.5.0: {old_line}', f'today: {new_line}', *self.programs]))
                return

    def run_both(self, tool: str, *arguments: str, text: str = '') -> subprocess.CompletedProcess[str]:
        old, new = (build.run(self.store, tool, *arguments, text=text) for build in (self.old, self.new))
        if old.returncode not in (0, 8):
            raise RuntimeError(f'{shlex.join([tool, *arguments])}: status {old.returncode}: {old.stderr}')
        self.expect_equal(shlex.join([tool, *arguments]), f'{old.stdout}{old.stderr}status {old.returncode}',
                          f'{new.stdout}{new.stderr}status {new.returncode}')
        return new

    def schemas(self) -> None:
        events = self.old.run(self.store, 'esdb-read', '--all', check=True).stdout
        for name in (f'T{i}' for i in range(TYPES)):
            with open(f'{self.store}.jq', 'w', encoding='utf-8') as check:
                check.write(self.program('check', name))
            steps = [f'--step-jq={version}={self.program("step", name)}' for version in (1, 2)]
            self.old.run(self.store, 'esdb-schema', 'register', name, '--version=3', *steps, '--check', check.name, check=True)
        upcast = self.run_both('esdb-schema', 'upcast', text=events)
        checked = self.run_both('esdb-schema', 'check', text=events)
        self.counts.update(upcasts=upcast.stdout.count('\n'), checks=TYPES * EVENTS_OF_TYPE - checked.stderr.count('\n'))

    def links(self) -> None:
        names = [f'l{i}' for i in range(LINKS)]
        for name in names:
            select = ['--select', self.program('select', name)] * self.rng.randrange(2)
            self.old.run(self.store, 'esdb-link', 'create', name, 's-*', *select, '--jq', self.program('link', name), check=True)
        results = []
        for build in self.old, self.new:
            copy = shutil.copytree(self.store, f'{self.store}-{len(results)}')
            status = build.run(copy, 'esdb-link', 'run', '--once').returncode
            lines = [line for name in names for line in self.new.run(copy, 'esdb-read', '--link', name).stdout.split('\n')[:-1]]
            skipped = self.new.run(copy, 'esdb-link', 'info', '--skipped', *names, check=True).stdout
            results.append(''.join(without_place(line) for line in lines + skipped.split('\n')[:-1]) + f'status {status}')
        self.expect_equal('esdb-link run', *results)
        self.counts.update(copies=len(lines))

    def reducers(self) -> None:
        for i in range(REDUCERS):
            program = make_program(self.rng, 'reducer', '$event') + ' # a comment leaves it to libjq' * (i % 2)
            folded = self.run_both('esdb-fold', '--per-stream', 's-*', '--skip-invalid', '--reduce', program)
            self.counts.update(states=folded.stdout.count('\n'))
        events = (f'{{"stream_id":"long","event_type":"L","data":{make_data(self.rng, 0)}}}\n' for _ in range(LONG_STREAM))
        self.old.run(self.store, 'esdb-append', '-q', text=''.join(events), check=True)
        for kind in 'long reducer', 'reducer of long integers':
            self.run_both('esdb-fold', 'long', '--skip-invalid', '--reduce', make_program(self.rng, kind, '$event'))


def without_place(line: str) -> str:
    """Returns an event without the position and time that its runner gave it, and with its numbers as they are written."""
    members = json.loads(line, parse_int=str, parse_float=str)
    for key in 'position', 'epoch_us':
        line = line.replace(f'"{key}":{members.get(key)},', '', 1)
    return line + '\n'


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--released', type=os.path.abspath, required=True, metavar='DIR', help='the tools of version 1.5.0')
    parser.add_argument('--tools', type=os.path.abspath, default=f'{REPO}/build/bin', metavar='DIR', help="today's tools")
    parser.add_argument('--libjq', type=os.path.abspath, metavar='DIR', help='both versions use the libjq.so.1 in this directory')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED', '1')), help='the first seed (default: $SEED or 1)')
    parser.add_argument('--seeds', type=int, default=20, help='how many seeds to try (default: 20)')
    options = parser.parse_args()
    if options.libjq and not os.path.exists(f'{options.libjq}/libjq.so.1'):
        parser.error(f'{options.libjq} has no libjq.so.1')
    counts: collections.Counter[str] = collections.Counter()
    failed = 0
    for seed in range(options.seed, options.seed + options.seeds):
        with tempfile.TemporaryDirectory(prefix='esdb-programs-') as work:
            old, new = (Build(tools, options.libjq, work) for tools in (options.released, options.tools))
            comparison = Comparison(seed, old, new, work, counts)
            for part in comparison.links, comparison.schemas, comparison.reducers:
                comparison.programs = []
                part()
        for failure in comparison.failures:
            print(f'FAILS seed {seed}: {failure}', flush=True)
        failed += bool(comparison.failures)
    print(f'{options.seeds - failed} seeds pass, {failed} fail;', ', '.join(f'{count} {name}' for name, count in counts.items()))
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
