#!/usr/bin/env python3
"""random_repairs.py FIRST COUNT: for each seed, lets a store live on after a backup, damages it, and repairs it.

If the backup has all that was damaged, the repair must succeed. After a success, readers get what they got before, and no
file holds an event that it did not hold before. After a failure, nothing more is lost, and the advised command works.
The tools are taken from PATH. KEEP=1 keeps the directory of a failure."""
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

LIB = Path(__file__).resolve().parent.parent / 'lib'
MARK = re.compile(rb'<e[0-9]+>')


def is_compressed(segment):
    return segment[24] & 1


class Round:
    def __init__(self, seed, work):
        self.rng, self.work = random.Random(seed), Path(work)
        self.streams = ['a-0', 'a-1', 'b-0', 'b-1']
        self.count = 0
        self.erased = set()
        self.steps = []

    def run(self, *command, text='', ok=(0,)):
        done = subprocess.run(command, input=text.encode(), capture_output=True, cwd=self.work, timeout=120, check=False,
                              env={**os.environ, 'ESDB_STORE': 's'})
        said = (done.stdout[-600:] + done.stderr).decode(errors='replace')
        assert ok is None or done.returncode in ok, f'{" ".join(command)}: status {done.returncode}: {said}'
        return done

    # ---- the life of a store ----

    def append(self):
        first = self.count
        self.count += self.rng.choice([3, 20, 90])
        lines = [json.dumps({'stream_id': self.rng.choice(self.streams), 'event_type': 'T', 'event_id': f'id{n}',
                             'data': f'<e{n}>' + 'x' * self.rng.choice([5, 900])}) for n in range(first, self.count)]
        self.run('esdb-append', '-q', '--batch', str(self.rng.choice([1, 4, 15])), text='\n'.join(lines) + '\n')

    def scavenge(self, *options, streams='b-*'):
        self.run('esdb-scavenge', '-q', '--keep', str(self.rng.choice([0, 2, 15])), '--no-require-snapshot',
                 '--ignore-subscriptions', *options, '--', streams)

    def archive(self):
        self.scavenge('--archive', streams='a-*')

    def erase(self):
        n = self.rng.randrange(self.count)
        if self.run('esdb-scavenge', '-q', '--erase', f'id{n}', ok=(0, 4)).returncode == 0:
            self.erased.add(b'<e%d>' % n)

    def merge(self):
        for _ in range(5):
            self.run('esdb-append', '-q', '-t', 'T', '-d', 'n=1', 'filler')
            self.run('esdb-scavenge', '-q', '--erase-selected', '-t', 'T', 'filler')

    def close(self):
        stream = self.streams.pop(self.rng.randrange(len(self.streams)))
        self.streams.append(stream + 'x')
        self.run('esdb-stream', 'delete', '--hard', f'--confirm={stream}', stream, ok=(0, 4))
        self.run('esdb-scavenge', '-q')

    def compress(self):
        self.run('esdb-scavenge', '-q', '--compress')

    def subscribe(self):
        self.run('esdb-tail', '--name', 'sub', '--from', 'start', '--once', '--all', ok=(0, 9))

    def live(self, steps):
        for step in self.rng.choices([self.append, self.scavenge, self.archive, self.erase, self.merge, self.close,
                                      self.compress, self.subscribe], [6, 2, 2, 3, 1, 1, 1, 1], k=steps):
            self.steps.append(step.__name__)
            step()

    def back_up(self):
        """Returns where the backup is, and its last frame."""
        self.run('esdb-backup', '-q', '--copy', 'backup')
        where = self.rng.choice(['backup', 'backup', 'target', f'exec:{LIB}/target objects'])
        if where != 'backup':
            self.run('esdb-backup', '-q', '--follow', '--once', where)
        self.steps.append(f'back up to {where}')
        return where, int(re.search(r'end_index: (\d+)', (self.work / 'backup/backup.manifest').read_text())[1])

    # ---- what it holds ----

    def files(self, pattern):
        return sorted(self.work.glob(pattern))

    def shown(self):
        reads = [['--all'], ['-r', 'a-*'], self.streams, ['--with-archive', 'a-*']]
        return [(done.returncode, done.stdout) for done in (self.run('esdb-read', *read, ok=(0, 4)) for read in reads)]

    def stored(self, is_damaged=False):
        """The events in its files, visible or not."""
        dumps = [path.read_bytes() for path in self.files('s/log/*.log')]
        if not is_damaged and any(map(is_compressed, dumps)):
            dumps = [self.run(sys.executable, f'{LIB}/content.py', 's').stdout]
        dumps += [self.run('tar', '-xOf', str(path), 'events.jsonl', ok=None).stdout for path in self.files('s/archive/*/*')]
        return set(MARK.findall(b''.join(dumps)))

    # ---- damage ----

    def spoil(self, path, old_marks):
        """Returns whether only an event was hit that is older than the backup."""
        data = bytearray(path.read_bytes())
        at = self.rng.randrange(len(data.rstrip(b'\0')))
        old = [found.start() for found in MARK.finditer(data) if found[0] in old_marks]
        is_plain = path.suffix == '.log' and not is_compressed(data)
        how = self.rng.choice(['remove', 'cut', 'flip', 'zero', 'behead'] + (['event'] * 3 if old and is_plain else []))
        self.steps.append(f'{how} {path.name} at {at}')
        if how == 'cut':
            del data[at:]
        elif how in ('zero', 'behead'):
            at = at if how == 'zero' else 0
            data[at:at + 4096] = bytes(len(data[at:at + 4096]))
        else:
            data[self.rng.choice(old) if how == 'event' else at] ^= 0x10
        path.chmod(0o644)
        path.write_bytes(data)
        if how == 'remove':
            path.unlink()
        if self.rng.random() < 0.3:
            path.with_suffix('.idx').unlink(missing_ok=True)
        return how == 'event'

    def damage(self, last_frame, old_marks, old_archives, is_current):
        """Returns whether the backup is sure to have all that is needed."""
        segments = self.files('s/log/*.log')
        covered = {path for path, after in zip(segments, segments[1:]) if int(after.stem, 16) <= last_frame + 1}
        victims = [path for path in segments if int(path.stem, 16) <= last_frame or self.rng.random() < 0.2]
        is_sure = True
        for path in self.rng.sample(victims, min(len(victims), self.rng.choice([1, 1, 2, 5]))):
            is_sure &= self.spoil(path, old_marks) or is_current or path in covered
        for path in self.files('s/archive/*/*'):
            if path in old_archives and self.rng.random() < 0.5:
                self.spoil(path, ())
        return is_sure

    def play(self):
        """Returns whether the store was repaired."""
        self.run('esdb-init', '--segment-size', '64K', 's')
        has_proofs = self.rng.random() < 0.3
        if has_proofs:
            signer = self.run('esdb-token', 'keygen', 'key').stdout.decode().strip()
            self.run('esdb-proof', 'start')
        self.append()
        self.live(self.rng.randint(2, 12))
        where, last_frame = self.back_up()
        old_marks, old_archives = {b'<e%d>' % n for n in range(self.count)}, self.files('s/archive/*/*')
        later = self.rng.choice([0, 2, 6, 12])
        self.live(later)
        if has_proofs:
            checkpoint = self.run('esdb-proof', 'checkpoint', '--key', 'key').stdout.decode()
        shown, stored = self.shown(), self.stored()

        is_sure = self.damage(last_frame, old_marks, old_archives, later == 0 and not has_proofs)
        left = set(MARK.findall(self.run('esdb-read', '--all', ok=None).stdout)) & set(MARK.findall(shown[0][1]))
        repair = self.run('esdb-verify', '--repair', '--from-backup', where, ok=(0,) if is_sure else (0, 5))
        if repair.returncode != 0:
            assert not self.erased & self.stored(is_damaged=True), 'erased events are back'
            advice = re.search(r'esdb-backup restore .*NEW', repair.stderr.decode())
            assert advice, f'no advice: {repair.stdout + repair.stderr}'
            self.run(*(where if word == 'BACKUP' else word for word in advice[0].split()), ok=(0, 5, 9))
            assert left <= set(MARK.findall(self.run('esdb-read', '-S', 'NEW', '--all').stdout)), 'the advice loses events'
            return False
        assert b'derived' not in repair.stdout, repair.stdout
        assert self.shown() == shown, 'readers get other events'
        assert not (back := self.stored() - stored), f'removed events are back: {sorted(back)[:5]}'
        assert not self.files('s/log/*.healed'), 'the repair is unfinished'
        if has_proofs:
            self.run('esdb-proof', 'verify', '--signer', signer, '-', text=checkpoint)
        self.live(2)
        self.run('esdb-verify')
        self.run('esdb-backup', '-q', *([] if where == 'backup' else ['--follow', '--once']), where)
        return True


def main(first, count):
    repaired = bad = 0
    for seed in range(first, first + count):
        game = Round(seed, tempfile.mkdtemp(prefix='esdb-repairs.'))
        try:
            repaired += game.play()
        except AssertionError as problem:
            bad += 1
            print(f'seed {seed} in {game.work}: {problem}\n  {", ".join(game.steps)}', file=sys.stderr)
            if os.environ.get('KEEP'):
                continue
        shutil.rmtree(game.work)
    print(f'{repaired} of {count} stores repaired, {bad} bad')
    return 1 if bad else 0


if __name__ == '__main__':
    sys.exit(main(int(sys.argv[1]), int(sys.argv[2])))
