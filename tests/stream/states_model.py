#!/usr/bin/env python3
"""Saved states that are the only copy, under changes in random order.

Two folds and a Python aggregate save snapshots of two streams, and a projection reads both. Each state lists the events in it. A state
that could be computed before a step must still be computed after it, and equal the model's, unless that step has named it. A removal
may do so only with an option that accepts the loss; otherwise it keeps the events, or refuses and changes nothing. The model
follows the advice that the tools print, and no file may keep erased data."""

import argparse
import copy
import functools
import json
import logging
import os
import pathlib
import random
import re
import shlex
import subprocess
import sys
import tempfile
import warnings
from dataclasses import dataclass, field

REPO = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(REPO / 'tests/lib'), str(REPO / 'bindings/python')]
from seed_workers import workers  # noqa: E402

STREAMS = 'item-1', 'item-2'
AGGREGATE, PROJECTION = 'aggregate', 'projection'
FILLER = json.dumps({'event_type': 'Filled', 'data': 'x' * 40000}) + '\n'


class Fault(Exception):
    pass


@dataclass
class Model:
    """All that a restore takes back."""
    events: dict = field(default_factory=lambda: {stream: [] for stream in STREAMS})
    deleted: dict = field(default_factory=lambda: dict.fromkeys(STREAMS, 0))  # how many of the first events
    edits: dict = field(default_factory=lambda: dict.fromkeys(('reducer', 'tagged', 'upcasting', PROJECTION), 0))
    schema_version: int = 0
    lost: set = field(default_factory=set)  # (saver, stream): that state cannot be computed
    saved: set = field(default_factory=set)  # (saver, stream): the store has a snapshot of it
    gapped: set = field(default_factory=set)  # streams that a restore may have left with a gap, as it has said
    given_up: set = field(default_factory=set)  # events without which the projection has started over, or was kept


def options(reader, edits):
    if reader == 'reducer':
        return ['--reduce', '.reducer += ($event.data | keys)' + ' ' * edits]
    if reader == 'tagged':
        return ['--deep'] * (edits % 2)
    if reader == PROJECTION:
        return ['--upcast', *['--deep'] * (edits % 2)]
    return ['--upcast', '--init', json.dumps({'edits': edits})]


def event(name):
    return json.dumps({'event_type': 'Sold', 'event_id': name[2:], 'data': {name: {'$sum': 1}}}) + '\n'


def names_in(reader, state):
    """An event that was folded twice appears twice, and a part of another reader's state appears as its key."""
    names = []
    for key, value in (state or {}).items():
        if key == reader:
            names += value
        elif key != 'edits' or reader != 'upcasting':
            names += [key] * value if key.startswith('Zq') and reader not in ('reducer', AGGREGATE) else [f'foreign {key}']
    return sorted(names)


@functools.cache
def kind_of(tools, fold, edits):
    """The field `fold` of its snapshots."""
    with tempfile.TemporaryDirectory() as work:
        def call(tool, *args):
            return subprocess.check_output([f'{tools}/{tool}', *args], env=os.environ | {'ESDB_STORE': f'{work}/store'})
        call('esdb-init')
        call('esdb-append', '-t', 'Sold', '-d', 'name=a', 'a')
        call('esdb-fold', 'a', '--save-snapshot', *options(fold, edits))
        return json.loads(call('esdb-snapshot', 'list', 'a'))['metadata']['fold']


class World:
    def __init__(self, seed, work, tools):
        self.random, self.work, self.tools = random.Random(seed), work, tools
        self.store = f'{work}/store'
        self.folds = 'reducer' if seed % 5 == 1 else 'tagged', 'upcasting'  # compiling jq takes ten times as long as a whole tagged fold
        self.archives = seed % 3 == 0  # what its scavenges remove by a rule, as opposed to a policy
        self.savers = *self.folds, AGGREGATE
        self.model = Model()
        self.erased = set()
        self.discarded = set()  # (saver, stream): its last snapshot was deleted on request, so a backup need not have it
        self.serial = 0
        self.mark = None  # a position, and the model at that time
        self.history = []
        self.scenarios = set()  # the rare situations that it has gone through

    def call(self, tool, *args, statuses=(0,), stdin='', is_step=True):
        result = subprocess.run([f'{self.tools}/{tool}', *args], input=stdin, capture_output=True, text=True, timeout=120,
                                env=os.environ | {'ESDB_STORE': self.store})
        if is_step or result.returncode != 0:
            self.history.append(f'{shlex.join((tool, *args))}  # {result.returncode} {result.stderr.strip()}')
        if result.returncode not in statuses:
            raise Fault(f'{tool} has status {result.returncode}: {result.stderr}')
        return result

    def expected(self, stream):
        return [name for name in self.model.events[stream][self.model.deleted[stream]:] if name not in self.erased]

    def exists(self, stream):
        return len(self.model.events[stream]) > self.model.deleted[stream]

    def remaining(self):
        return set(re.findall(r'Zq\d+', self.call('esdb-read', 'item-*', is_step=False).stdout))

    # ---- the readers; each returns its state, or None if it refuses, and whether it has started from a snapshot ----

    def run_fold(self, fold, stream, *more):
        return self.call('esdb-fold', '--strict', '--per-stream', stream, *options(fold, self.model.edits[fold]), *more,
                         statuses=(0, 9), is_step=bool(more))

    def fold(self, fold, stream, saves):
        result = self.run_fold(fold, stream, *['--save-snapshot'] * saves)
        if result.returncode != 0:
            return None, False
        answer = json.loads(result.stdout or '{}')
        return answer.get('state') or {}, answer.get('snapshot_version') is not None

    def aggregate(self, stream, saves):
        import libesdb
        with libesdb.Store(self.store) as store:
            try:
                past = store.load_aggregate(stream, upcast=True, skip_erased=True)
            except libesdb.Incomplete as error:
                self.history.append(f'load_aggregate {stream}  # {error}')
                return None, False
            state = dict(past.snapshot.value) if past.snapshot else {}
            state[AGGREGATE] = state.get(AGGREGATE, []) + [name for past_event in past.events for name in past_event.data]
            if saves:
                self.history.append(f'save_snapshot {stream} {past.version}')
                store.save_snapshot(stream, state, past.version, read_at=past.read_at)
            return state, past.snapshot is not None

    def compute(self, saver, stream, saves=False):
        """Returns whether the state can be computed, which must then be right."""
        state, has_snapshot = self.aggregate(stream, saves) if saver == AGGREGATE else self.fold(saver, stream, saves)
        if state is not None and names_in(saver, state) != self.expected(stream):
            raise Fault(f'{saver} computes {state} for {stream}, instead of {self.expected(stream)}')
        if state is not None and (has_snapshot or saves and self.expected(stream)):
            self.model.saved.add((saver, stream))
        else:
            self.model.saved.discard((saver, stream))
        return state is not None

    def project(self, *more):
        """Returns the refusal, if any."""
        result = self.call('esdb-fold', '--name', 'total', 'item-*', *options(PROJECTION, self.model.edits[PROJECTION]), *more,
                           statuses=(0, 2, 9), is_step=bool(more))
        if result.returncode != 0:
            return result.stderr
        names = names_in(PROJECTION, json.loads(result.stdout or 'null'))
        at_least = {name for stream in STREAMS for name in self.expected(stream)} - self.model.given_up
        at_most = {name for stream in STREAMS for name in self.expected(stream)}
        if len(set(names)) != len(names) or not at_least <= set(names) <= at_most:
            raise Fault(f'the projection has {names}, instead of {sorted(at_least)}')
        return None

    # ---- the rule ----

    def warning_about(self, saver, stream, said):
        name = 'a program' if saver == AGGREGATE else f'"{kind_of(self.tools, saver, self.model.edits[saver])}"'
        return next((line for line in said.splitlines() if name in line and '[affected-consumers]' in line and
                     (stream in line or 'other stream' in line)), None)

    def check_saver(self, saver, stream, said, excused):
        if self.compute(saver, stream):
            self.model.lost.discard((saver, stream))
            return
        if (saver, stream) in self.model.lost:
            return
        warning = self.warning_about(saver, stream, said)
        if not warning and (saver, stream) not in excused and stream not in self.model.gapped:
            raise Fault(f'{saver} has lost {stream} in silence')
        advice = re.search(r"--keep-state='[^']*'", warning or '')
        if not advice:
            self.model.lost.add((saver, stream))
            return
        self.run_fold(saver, stream, '--save-snapshot', *shlex.split(advice[0]))
        if not self.compute(saver, stream):
            raise Fault(f'{advice[0]} does not let {saver} go on with {stream}')

    def give_up_removed(self):
        self.model.given_up |= {name for events in self.model.events.values() for name in events} - self.remaining()

    def check_projection(self, said):
        refusal = self.project()
        if not refusal:
            return
        if 'projection total cannot go on' not in said:
            raise Fault('the projection is lost in silence')
        if '--keep-state' in refusal:
            refusal = self.project('--keep-state')
        if refusal and '--no-snapshot' in refusal:
            self.give_up_removed()
            refusal = self.project('--change', '--no-snapshot')
        if refusal:
            raise Fault(f'the advice does not let the projection go on: {refusal}')

    def check(self, result, streams=STREAMS, excused=()):
        """`excused` may be lost in silence: the store has no trace of them."""
        for stream in filter(self.exists, streams):
            for saver in self.savers:
                self.check_saver(saver, stream, result.stderr, excused)
        self.check_projection(result.stderr)

    def last_position(self):
        return json.loads(self.call('esdb-read', '--all', '--system', '-r', '-n', '1', is_step=False).stdout)['position']

    def check_removal(self, streams=STREAMS, excused=()):
        """No warning excuses a loss."""
        self.check(subprocess.CompletedProcess((), 0, '', ''), streams, excused)

    def remove_by_hand(self, *command):
        """Returns whether the command was carried out."""
        position = self.last_position()
        if self.call(*command, statuses=(0, 9)).returncode == 0:
            return True
        if self.last_position() != position:
            raise Fault('a refusal has changed the store')
        return False

    def delete_former_kinds(self, said):
        in_use = {AGGREGATE, *(kind_of(self.tools, fold, self.model.edits[fold]) for fold in self.folds)}
        for command in map(shlex.split, re.findall(r'run: (esdb-snapshot delete .*)', said)):
            if command[command.index('--kind') + 1] not in in_use:
                self.call(*command)

    def save_unsaved(self):
        """Returns the states of which the store still has no trace."""
        for saver, stream in sorted(self.unsaved()):
            if self.exists(stream):
                self.save_one(saver, stream)
        return self.unsaved()

    def unsaved(self):
        return {(saver, stream) for saver in self.savers for stream in STREAMS} - self.model.saved

    def check_files(self):
        for path in pathlib.Path(self.store).rglob('*'):
            kept = self.erased & {name.decode() for name in re.findall(rb'Zq\d{3}', path.read_bytes())} if path.is_file() else None
            if kept:
                raise Fault(f'{path} keeps the erased {kept}')

    # ---- the steps ----

    def pick_stream(self):
        stream = self.random.choice(STREAMS)
        if not self.exists(stream):
            self.append(stream)
        return stream

    def append(self, stream=None):
        stream = stream or self.random.choice(STREAMS)
        names = [f'Zq{self.serial + n:03}' for n in range(self.random.randint(1, 3))]
        self.serial += len(names)
        self.model.events[stream] += names
        self.call('esdb-append', '-q', stream, stdin=''.join(map(event, names)))
        self.history[-1] += ' '.join(names)

    def save_one(self, saver, stream):
        if (saver, stream) not in self.model.lost and not self.compute(saver, stream, saves=True) and stream not in self.model.gapped:
            raise Fault(f'{saver} cannot save {stream}')

    def save(self):
        """Some readers run more often than others."""
        stream, savers = self.pick_stream(), self.random.sample(self.savers, self.random.randint(1, 3))
        for _ in range(self.random.randint(1, 2)):
            self.append(stream)
            for saver in savers:
                self.save_one(saver, stream)

    def scavenge(self):
        excused = self.save_unsaved()
        if self.random.random() < 0.7:  # policies for snapshots act on sealed segments
            self.call('esdb-append', '-q', '--batch', '1', 'filler', stdin=FILLER * 3)
        rule = ['--keep', str(self.random.randint(0, 4)), 'item-*'] if self.random.random() < 0.7 else []
        if rule and self.archives:
            rule.append('--archive')
        self.delete_former_kinds(self.call('esdb-scavenge', '-q', '--allow-kept', '--require-snapshot', *rule).stderr)
        if '--archive' in rule and self.serial % 2 and os.path.isdir(f'{self.store}/archive'):
            self.delete_former_kinds(self.call('esdb-archive', 'delete', '-q', '--before', 'now', 'item-*', statuses=(0, 9)).stderr)
        self.check_removal(excused=excused)

    def set_policy(self):
        self.call('esdb-stream', 'set', '--max-count', str(self.random.randint(1, 3)),
                  self.random.choice(['item-*', '$snapshot:*', '$snapshot:*', '$snapshot:item-1']))

    def prune(self):
        stream = self.pick_stream()
        self.call('esdb-snapshot', 'prune', '--keep', str(self.random.randint(1, 2)), stream)
        self.check_removal([stream])
        if self.serial % 3 == 0:
            self.truncate(stream)

    def truncate(self, stream):
        excused = self.save_unsaved()
        version = int(self.call('esdb-stream', 'version', stream, is_step=False).stdout)
        if not self.model.deleted[stream]:  # it would also destroy the deleted events, which an undeletion expects
            self.remove_by_hand('esdb-stream', 'truncate', stream, '--before', str(version))
            self.check_removal([stream], excused)

    def delete_snapshot(self):
        stream = self.pick_stream()
        versions = [json.loads(line)['version'] for line in self.call('esdb-snapshot', 'list', stream, is_step=False).stdout.splitlines()]
        if versions:
            lost = set(self.model.lost)
            self.check(self.call('esdb-snapshot', 'delete', '--at', str(self.random.choice(versions[:3])), stream), [stream])
            self.discarded |= self.model.lost - lost

    def edit_fold(self):
        fold = self.random.choice(self.folds)
        former = kind_of(self.tools, fold, self.model.edits[fold])
        self.model.edits[fold] += -1 if self.model.edits[fold] and self.random.random() < 0.3 else 1  # some edits are taken back
        for stream in STREAMS:
            self.model.saved.discard((fold, stream))
            if not self.exists(stream) or (fold, stream) in self.model.lost or stream in self.model.gapped:
                continue
            refusal = self.run_fold(fold, stream, '--save-snapshot')
            if refusal.returncode != 0:
                if '--keep-state' not in refusal.stderr or former not in refusal.stderr:
                    raise Fault(f'the refusal does not offer --keep-state with {former}')
                self.run_fold(fold, stream, '--save-snapshot', f'--keep-state={former}')
            if not self.compute(fold, stream):
                raise Fault(f'the edited fold {fold} cannot go on with {stream}')

    def edit_projection(self):
        self.model.edits[PROJECTION] += 1
        if '--keep-state' not in (self.project() or '') or self.project('--keep-state'):
            raise Fault('the edited projection cannot go on')

    def change_schema(self):
        """A version without a step leaves the events as they are, so a state that is kept stays right."""
        version = self.model.schema_version = 0 if self.model.schema_version and self.random.random() < 0.4 else max(
            self.model.schema_version + 1, 2)
        saved = set(self.model.saved)
        self.check(self.call('esdb-schema', *(['register', 'Sold', '--version', str(version)] if version else ['unregister', 'Sold'])))
        self.model.saved |= saved - self.model.lost  # a scavenge must not rely on these

    def delete(self):
        stream = self.pick_stream()
        self.check_projection('')
        saved, lost = set(self.model.saved), set(self.model.lost)
        said = self.call('esdb-stream', 'delete', stream).stderr
        if any('projection total cannot go on' not in line for line in said.splitlines()):
            raise Fault('deleting a stream is not silent')
        self.model.deleted[stream] = len(self.model.events[stream])
        is_noticed = self.random.random() < 0.5
        self.model.saved -= {(saver, stream) for saver in self.savers}
        self.model.lost -= {(saver, stream) for saver in self.savers}
        if is_noticed:
            self.check_projection(said)
        if self.random.random() < 0.5:
            self.model.saved, self.model.lost = saved, lost
            self.undelete(stream)
        else:
            self.check_projection(said)

    def undelete(self, stream=None):
        stream = stream or self.random.choice(STREAMS)
        if self.model.deleted[stream]:
            undeleted, self.model.deleted[stream] = self.model.events[stream][:self.model.deleted[stream]], 0
            result = self.call('esdb-stream', 'undelete', stream)
            if 'projection total cannot go on' in result.stderr:
                self.model.given_up.update(undeleted)  # the advice keeps the state as it is
                self.scenarios.add('undeletion-stops-projection')
            self.check(result, [stream], self.unsaved())

    def erase(self):
        names = sorted(self.remaining())
        if names:
            name = self.random.choice(names[-6:])
            command = 'esdb-scavenge', '-q', '--erase', name[2:]
            saved, excused = set(self.model.saved), self.unsaved()
            is_done = self.remove_by_hand(*command)
            self.erased.add(name)
            if is_done:
                self.check_removal(excused=excused)
            else:
                self.check(self.call(*command, '--no-require-snapshot'), excused=excused)
            self.model.saved |= saved - self.model.lost  # these hold their events, although their snapshots may be gone
            self.check_files()

    def forget_if_vanished(self, stream, said):
        """A restore leaves a stream out if all its events are gone, and it cannot tell whether the stream had begun."""
        if (f'{stream}: may lack some of the versions 0..' in said and
                self.call('esdb-stream', 'version', stream, statuses=(0, 4), is_step=False).returncode == 4):
            self.model.events[stream] = []
            self.model.saved -= {(saver, stream) for saver in self.savers}
            self.model.lost -= {(saver, stream) for saver in self.savers}

    def restore(self):
        """Remembers a position, or goes back to it."""
        if not self.mark:
            self.check_projection('')
            self.mark, self.discarded = (self.last_position(), copy.deepcopy(self.model)), set()
            self.history.append(f'# position {self.mark[0]}')
            return
        (position, model), self.mark = self.mark, None
        backup, restored = f'{self.store}.{position}', f'{self.store}+'
        self.call('esdb-backup', '-q', backup)
        result = self.call('esdb-backup', 'restore', '--to', f'pos:{position}', backup, restored, statuses=(0, 4, 9))
        if result.returncode == 4 and 'were compacted together' in result.stderr:
            return
        self.store, self.model = restored, model
        self.model.gapped |= {stream for line in result.stderr.splitlines() for stream in STREAMS
                              if stream in line and re.search('may lack some of the versions|in the restored store', line)}
        # A snapshot that was removed or erased before the backup has left no trace of its kind, so it is enough to name the stream.
        lacking = {(saver, stream) for saver in self.savers for line in result.stderr.splitlines() for stream in STREAMS
                   if stream in line and re.search('may lack its snapshot|lacks versions|erased later', line)}
        for stream in filter(self.exists, STREAMS):
            self.forget_if_vanished(stream, result.stderr)
        if '$sub:total' in result.stderr:
            self.give_up_removed()
        if any(self.warning_about(saver, stream, result.stderr) for saver in self.savers for stream in STREAMS):
            self.scenarios.add('restore-strands-snapshot')
        if '$sub:total' not in result.stderr and any(b'$erased' in path.read_bytes() for path in pathlib.Path(restored).glob('log/*.log')):
            self.scenarios.add('projection-passes-placeholder')
        self.check(result, excused=lacking | self.discarded | self.unsaved())
        self.check_files()

    def play(self, steps):
        self.call('esdb-init', '--segment-size', '64K')
        for stream in STREAMS:
            self.append(stream)
        self.check_projection('')
        weights = {self.save: 8, self.scavenge: 7, self.set_policy: 2, self.prune: 2, self.delete_snapshot: 1, self.edit_fold: 2,
                   self.edit_projection: 1, self.change_schema: 2, self.delete: 2, self.undelete: 1, self.erase: 2, self.restore: 2}
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            step()


def try_seed(seed, work, args):
    """Returns the report of a failure, or None."""
    logging.disable()
    warnings.simplefilter('ignore')
    with tempfile.TemporaryDirectory(dir=work) as own:
        world = World(seed, own, args.tools)
        try:
            world.play(args.steps)
            if args.scenarios and world.scenarios:
                print(f'seed {seed}:', *sorted(world.scenarios), flush=True)
            return None
        except (Fault, subprocess.TimeoutExpired) as fault:
            return '\n    '.join([f'FAILS with --seed {seed}: {str(fault).strip()}', *world.history])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--tools', type=os.path.abspath, default='build/bin', help='the tools to test, in their build directory')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED') or 1), help='the first seed')
    parser.add_argument('--seeds', type=int, default=1, help='how many seeds to try')
    parser.add_argument('--steps', type=int, default=25, help='the number of steps for each seed')
    parser.add_argument('--scenarios', action='store_true', help='name the rare situations that each seed has gone through')
    args = parser.parse_args()
    os.environ['ESDB_LIBRARY'] = f'{args.tools}/../libesdb.so.0'
    failed = 0
    with workers('states', 1) as (pool, work):
        for report in pool.map(functools.partial(try_seed, work=work, args=args), range(args.seed, args.seed + args.seeds)):
            if report:
                failed += 1
                print(report, flush=True)
    print(f'{args.seeds - failed} seeds pass, {failed} fail')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
