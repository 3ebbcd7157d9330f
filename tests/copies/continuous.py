#!/usr/bin/env python3
"""Continuous backups under writers, scavenges, erasures and compression, with a follower and a transport that are killed, and a
target that fails, hangs, lists late or stores half an object. After each round, a restore must show what the store showed at that
position, and have all that was reported. At the end of each store, every missing or changed object must be reported."""

import glob
import json
import os
import random
import shutil
import subprocess
import sys
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '../faults'))
from faults import BIN, REPO, Row, some, tool

ROUNDS_OF_A_STORE = 25
FAULTS = [f'{verb} {fault}' for verb in ('put', 'get', 'list', 'delete') for fault in ('fails', 'fails-after', 'hangs', 'dies')]
FAULTS += ['put half', 'put half-dies'] * 3 + ['list twice']
row = Row('continuous')
counts = dict.fromkeys(('rounds', 'restores', 'with status 9', 'to the past', 'kills', 'faults', 'late listings', 'spoiled objects'), 0)


def must(name, *arguments, ok=(0,), **options):
    result = tool(name, *arguments, **options)
    assert result.returncode in ok, f'esdb-{name} {" ".join(arguments)}: status {result.returncode}: {result.stderr}'
    return result


def write(path, text):
    with open(path, 'w') as file:
        file.write(text)


def shown(store, *options):
    return {json.loads(line)['position']: line for line in must('read', '-S', store, '--all', *options).stdout.splitlines()}


def stat():
    return json.loads(must('stat', '-S', 's', '--json').stdout)


class Trial:
    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.is_command = seed % 4 != 0
        self.target = 'exec:./transport t' if self.is_command else 't'
        self.command = ['-S', 's', '-q', '--follow', '--keep', self.rng.choice(('0', '1s', '1d')), self.target]
        self.follower = None
        self.events, self.visible = {}, {}  # lines by position
        self.hidden_at, self.erased = {}, set()  # for a position, that of the decision to remove it
        self.archived = set()
        self.reported = 0
        shutil.copy(f'{REPO}/tests/lib/target', 'transport')
        must('init', 's', '--segment-size', '64K')
        must('backup', *self.command, '--once')

    def kill(self):
        if self.follower:
            self.follower.kill()
            status, self.follower = self.follower.wait(), None
            assert status == -9, f'the follower has ended with {status}: {open("said").read()[-400:]}'
            counts['kills'] += 1

    def append(self):
        writers = [subprocess.Popen([f'{BIN}/esdb-append', '-S', 's', '-q', '--batch', '3'], stdin=subprocess.PIPE, text=True) for _ in 'ab']
        for writer in writers:
            for _ in range(self.rng.randint(1, 6)):
                data = self.rng.randbytes(self.rng.choice((8, 80, 2000))).hex()
                print(json.dumps({'stream_id': self.rng.choice('abc'), 'event_type': 'T', 'data': data}), file=writer.stdin)
            writer.stdin.close()
        assert not any(writer.wait() for writer in writers)
        self.visible = shown('s')
        self.events |= self.visible

    def remove(self):
        victim, end = json.loads(self.rng.choice(list(self.visible.values()))), stat()['end_position']
        cut = ['--keep', '3', '--no-require-snapshot', victim['stream_id']]
        how = self.rng.choice((['--erase', victim['event_id']], cut, [*cut, '--archive'], ['--compress']))
        must('scavenge', '-S', 's', '-q', *how)
        gone = self.visible.keys() - shown('s').keys()
        if gone:
            decisions = must('read', '-S', 's', f'$meta:{victim["stream_id"]}').stdout.splitlines()
            self.hidden_at |= dict.fromkeys(gone, min(p for line in decisions if (p := json.loads(line)['position']) >= end))
        if '--erase' in how:
            self.erased |= gone
        if '--archive' in how:
            self.archived |= gone

    def shown_before(self, end):
        return {p: line for p, line in self.events.items() if p < end <= self.hidden_at.get(p, end)}

    def restore(self, *options, ok):
        shutil.rmtree('r', ignore_errors=True)
        return must('backup', 'restore', '--json', *options, 'r', ok=ok)

    def check_restore(self, ok=(0, 9)):
        """Sees the target as the follower does, but without its faults."""
        self.reported = max(self.reported, (now := stat())['end_position'] - now['backups'][0]['lag'])
        result = self.restore('exec:./transport view' if os.path.exists('t.late') else 't', ok=ok)
        end = json.loads(result.stdout)['end_position']
        assert end >= self.reported, f'{self.reported} positions were reported, {end} restored: {result.stderr}'
        assert shown('r') == self.shown_before(end), f'the restore of {end} positions is no prefix'
        must('verify', '-q', 'r')
        counts['restores'] += 1
        counts['with status 9'] += result.returncode == 9

    def play_round(self):
        if self.is_command and self.rng.random() < 0.4:
            write('fault', f'{self.rng.choice(FAULTS)} {self.rng.choice((0, 0, 1, 2))}\n')
            os.rename('fault', 't.fault')
        if self.is_command and self.rng.random() < 0.12:
            write('t.late', '')
            counts['late listings'] += 1
        if not self.follower:
            with open('said', 'a') as said:
                self.follower = subprocess.Popen([f'{BIN}/esdb-backup', *self.command, '--interval', '5ms',
                                                  *['--timeout', '200ms'] * self.is_command], stderr=said)
        self.append()
        if self.rng.random() < 0.3:
            self.remove()
        time.sleep(self.rng.random() * 0.1)  # sleep: chooses the moment of the kill and of the restore
        if self.rng.random() < 0.3:
            self.kill()
        self.check_restore()
        if os.path.exists('t.late'):
            os.remove('t.late')
        counts['rounds'] += 1

    def check_past(self):
        position = self.rng.choice(list(self.events))
        if self.restore('--to', f'pos:{position}', 't', ok=(0, 4, 9)).returncode == 0:
            then = {p: line for p, line in self.shown_before(position + 1).items() if p not in self.erased}
            archived = {p: self.events[p] for p in self.archived if p <= position}
            assert shown('r').items() <= then.items(), f'--to pos:{position} shows too much'
            assert shown('r', '--with-archive') == then | archived, f'--to pos:{position} with its archives'
            counts['to the past'] += 1

    def spoil(self, path):
        os.rename(path, 'kept')
        if self.rng.random() < 0.6:
            with open('kept', 'rb') as kept, open(path, 'wb') as file:
                content = bytearray(kept.read())
                content[self.rng.randrange(len(content))] ^= 1 << self.rng.randrange(8)
                file.write(content)
        must('backup', '--verify', 't', ok=(5,))
        if self.restore('t', ok=(0, 5, 9)).returncode == 0:
            assert shown('r') == shown('s'), f'a restore without {path} is silently less'
        os.rename('kept', path)
        counts['spoiled objects'] += 1

    def play(self, rounds):
        os.symlink('t', 'view')
        os.symlink('t.late', 'view.late')
        for _ in range(rounds):
            self.play_round()
        self.kill()
        self.check_restore()
        write('t.fault', '')
        must('backup', *self.command, '--once')
        self.check_restore(ok=(0,))
        must('diff', 's', 'r')
        assert glob.glob('*/*', root_dir='s/archive') == [] or subprocess.run(['diff', '-r', 's/archive', 'r/archive']).returncode == 0
        assert len({path.split('-')[2] for path in glob.glob('t/*/*')}) == 1, 'a new history was begun without need'
        assert 'has lost' not in open('said').read(), 'an object that was needed has been deleted'
        for _ in range(4):
            self.check_past()
            self.spoil(self.rng.choice(glob.glob('t/*/*')))
        counts['faults'] += len(open('t.faults').readlines()) if os.path.exists('t.faults') else 0


total, first = some(1000, 50), int(os.environ.get('SEED') or random.randrange(1 << 30))
for seed, done in enumerate(range(0, total, ROUNDS_OF_A_STORE), first):
    os.mkdir(f'{row.work}/{seed}')
    os.chdir(f'{row.work}/{seed}')
    trial = Trial(seed)
    try:
        trial.play(min(ROUNDS_OF_A_STORE, total - done))
    except AssertionError as failure:
        row.complain(f'SEED={seed}: {failure}')
    finally:
        if trial.follower:
            trial.follower.kill()
for what, number in counts.items():
    row.count(number, what)
row.finish()
