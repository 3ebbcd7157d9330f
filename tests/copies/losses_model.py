#!/usr/bin/env python3
"""A backup without options has every event, or a command fails.

A store archives to several directories, by policies, by options and by its configuration. Directories are moved and unmounted, events
are erased, and backups of each kind are made in between. At the end everything but the backups is lost, and each of them is restored:

- If the backup succeeded and the restore does, the new store has exactly the events of that time.
- An ordinary backup, its restore and --check succeed unless a disk is unmounted or archives are behind a command.
- If all backups and --check succeed, each event is in one of the backups.
- A restore beside the original shows no erased event."""

import argparse
import collections
import functools
import json
import os
import pathlib
import random
import shlex
import shutil
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'lib'))
from seed_workers import workers  # noqa: E402

STREAMS = 'order-1', 'order-2', 'log'
INCOMPLETE = 9
BACKUPS = {'directory': ['directory'], 'tar': ['--tar', 'tar', '--name', 'unpacked'], 'continuous': ['--follow', '--once', 'continuous']}
COMMAND = '''#!/bin/sh
cd "${0%/*}/tape" || exit
case $1 in
put) mkdir -p "${2%/*}" && cat >"$2" ;;
get) cat "$2" || exit 4 ;;
list) find . -type f -printf '%P\\n' ;;
delete) rm -f "$2" ;;
esac
'''


class Fault(Exception):
    pass


class World:
    def __init__(self, seed: int, path: str, tools: str) -> None:
        self.random = random.Random(seed)
        self.path = pathlib.Path(path)
        self.environment = os.environ | {'PATH': f'{tools}:{os.environ["PATH"]}', 'ESDB_STORE': f'{path}/store',
                                         'ESDB_CONFIG': f'{path}/config.yaml'}
        self.history: list[str] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.events: set[str] = set()  # the ids of those that are not erased
        self.appended = 0
        self.directories = ['cold-1', 'cold-2', 'cold-3']
        self.uses_command = False
        self.backed_up: dict[str, tuple[int, set[str]]] = {}  # of each kind: its status, and the events of that time
        self.complete: set[str] = set()  # the kinds whose latest backup met no obstacle

    def run(self, *command: str, text: str = '', statuses: tuple[int, ...] = (0,)) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(command, cwd=self.path, env=self.environment, input=text, capture_output=True, text=True, timeout=120)
        self.history.append(f'{shlex.join(command)}    # {done.returncode}')
        if done.returncode not in statuses:
            raise Fault(f'status {done.returncode}: {done.stderr}')
        return done

    def read(self, store: str) -> set[str]:
        """Returns what the store shows, even if the read fails."""
        done = self.run('esdb-read', '-S', f'./{store}', '--all', '--json', statuses=(0, INCOMPLETE))
        return {json.loads(line)['event_id'] for line in done.stdout.splitlines()}

    def append(self) -> None:
        stream, count = self.random.choice(STREAMS), self.random.randint(1, 6)
        ids = [f'e{self.appended + i}' for i in range(count)]
        self.appended += count
        lines = (json.dumps({'event_id': name, 'event_type': 'Paid', 'data': 'x' * self.random.choice((1, 9000))}) for name in ids)
        self.run('esdb-append', '-q', stream, text='\n'.join(lines) + '\n')
        self.events.update(ids)

    def place(self) -> str:
        return self.random.choice(['--archive', *(f'--archive={self.path}/{name}' for name in self.directories)])

    def set_policy(self) -> None:
        self.run('esdb-stream', 'set', '--max-count', str(self.random.randint(1, 3)), self.place(), self.random.choice(STREAMS))

    def scavenge(self) -> None:
        self.run('esdb-scavenge', '-q', '--no-require-snapshot')

    def scavenge_by_hand(self) -> None:
        self.run('esdb-scavenge', '-q', '--no-require-snapshot', '--keep', '1', self.place(), self.random.choice(STREAMS))

    def scavenge_to_command(self) -> None:
        self.uses_command = True
        self.run('esdb-scavenge', '-q', '--no-require-snapshot', '--keep', '1', f'--archive=exec:{self.path}/command',
                 self.random.choice(STREAMS))

    def move(self) -> None:
        old, new = self.directories[1], f'moved-{len(self.history)}'
        if any((self.path / old).glob('*/*.archive')):
            self.run('mv', old, new)
            self.run('esdb-archive', 'relocate', '-q', f'{self.path}/{old}', f'{self.path}/{new}')
            self.run('esdb-scavenge', '-q', '--compact-only', f'--archive={self.path}/{new}')
            self.directories[1] = new

    def erase(self) -> None:
        if self.uses_command or not self.events:
            return
        victim = self.random.choice(sorted(self.events))
        self.events.remove(victim)
        status = self.run('esdb-scavenge', '-q', '--erase', victim, statuses=(0, 4, INCOMPLETE)).returncode
        for name in self.directories * (status != 0):  # a directory that no policy names must be named
            self.run('esdb-scavenge', '-q', '--compact-only', f'--archive={self.path}/{name}', statuses=(0, INCOMPLETE))

    def back_up(self, kind: str = '') -> None:
        kind = kind or self.random.choice(sorted(BACKUPS))
        away = self.path / self.random.choice(self.directories) if self.random.random() < 0.2 else None
        if away:
            self.run('mv', away.name, 'away')
        may_fail = bool(away) or self.uses_command or kind == 'continuous'
        status = self.run('esdb-backup', '-q', *BACKUPS[kind], statuses=(0, INCOMPLETE) if may_fail else (0,)).returncode
        if away:
            self.run('mv', 'away', away.name)
        self.backed_up[kind] = status, set(self.events)
        self.complete = self.complete - {kind} if may_fail else self.complete | {kind}
        self.counts['backups that failed' if status else 'backups that succeeded'] += 1

    def restore(self, source: str, statuses: tuple[int, ...] = (0, INCOMPLETE)) -> tuple[int, set[str]]:
        for name in 'new', 'unpacked':
            shutil.rmtree(self.path / name, ignore_errors=True)
        if source == 'tar':
            self.run('tar', '-xf', source)
        status = self.run('esdb-backup', '-q', 'restore', 'unpacked' if source == 'tar' else source, 'new', statuses=statuses)
        return status.returncode, self.read('new')

    def restore_beside_original(self) -> None:
        if self.backed_up and (back := self.restore(self.random.choice(sorted(self.backed_up)))[1] - self.events):
            raise Fault(f'erased events are back: {sorted(back)}')

    def lose_everything(self) -> None:
        kinds = sorted(self.backed_up.keys() | {self.random.choice(sorted(BACKUPS))})
        for kind in self.random.sample(kinds, len(kinds)):
            self.back_up(kind)
        is_checked = self.run('esdb-backup', '-q', '--check', '1h', statuses=(0,) if self.complete else (0, INCOMPLETE)).returncode == 0
        self.run('rm', '-rf', 'store', 'tape', *self.directories)
        (self.path / 'config.yaml').write_text('')
        found: set[str] = set()
        for kind, (backup_status, events) in self.backed_up.items():
            status, shown = self.restore(kind, (0,) if kind in self.complete else (0, INCOMPLETE))
            found |= shown
            if backup_status == status == 0:
                self.counts['complete restores'] += 1
                if shown != events:
                    raise Fault(f'every command has succeeded, but the restore of {kind} differs in {sorted(shown ^ events)}')
        if is_checked and all(status == 0 for status, _ in self.backed_up.values()) and self.events - found:
            raise Fault(f'--check has succeeded, but no backup has {sorted(self.events - found)}')

    def play(self, steps: int) -> None:
        for name in (*self.directories, 'tape'):
            (self.path / name).mkdir()
        (self.path / 'command').write_text(COMMAND)
        (self.path / 'command').chmod(0o755)
        configured = f'defaults:\n  retention:\n    archive: {self.path}/cold-3\n'
        (self.path / 'config.yaml').write_text(configured * (self.random.random() < 0.3))
        self.run('esdb-init', '--segment-size', '64K', '--durability', 'none')
        weights = {self.append: 6, self.set_policy: 2, self.scavenge: 2, self.scavenge_by_hand: 3, self.move: 0.5, self.erase: 1,
                   self.back_up: 2, self.restore_beside_original: 1, self.scavenge_to_command: self.random.random() < 0.2}
        for stream in STREAMS:
            self.run('esdb-append', '-q', '-t', 'Opened', '--no-data', '--event-id', stream, stream)
            self.events.add(stream)
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            step()
        self.lose_everything()


def try_seed(seed: int, work: str, args: argparse.Namespace) -> tuple[str, collections.Counter[str]]:
    """Returns the report of a failure, which is empty if there is none, and what has happened how often."""
    with tempfile.TemporaryDirectory(dir=work) as own:
        world = World(seed, own, args.tools)
        try:
            world.play(args.steps)
            return '', world.counts
        except (Fault, subprocess.TimeoutExpired) as fault:
            return '\n    '.join([f'FAILS with --seed {seed}: {str(fault).strip()}', *world.history]), world.counts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--tools', type=os.path.abspath, default='build/bin', help='the directory of the tools to test')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED') or 1), help='the first seed')
    parser.add_argument('--seeds', type=int, default=1, help='how many seeds to try')
    parser.add_argument('--steps', type=int, default=30, help='the number of steps for each seed')
    args = parser.parse_args()
    failed = 0
    counts: collections.Counter[str] = collections.Counter()
    with workers('losses', 1) as (pool, work):
        for report, own in pool.map(functools.partial(try_seed, work=work, args=args), range(args.seed, args.seed + args.seeds)):
            counts += own
            if report:
                failed += 1
                print(report, flush=True)
    print(f'{args.seeds - failed} seeds pass, {failed} fail; ' + ', '.join(f'{n} {what}' for what, n in sorted(counts.items())))
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
