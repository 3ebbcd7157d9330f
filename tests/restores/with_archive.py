"""The step that backs up with --with-archive, also in the midst of trouble, and restores from that backup alone."""

from __future__ import annotations

import contextlib
import dataclasses
import glob
import json
import os
import signal
import urllib.parse
from collections.abc import Iterator

from backups import Restore
from checks import FIELDS, check_verifies, compare, names, parse, secrets_in
from model import COPIES, STREAMS, Event
from places import archive_of
from steps import Step
from world import Result, Saved, World

TARGET = 'whole'
COMMAND = ('esdb-backup', '-q', '--with-archive', TARGET)
KILLED = -signal.SIGKILL
CALLS = ('/^renameat', 'unlinkat', 'fsync')  # at which a backup is killed


@contextlib.contextmanager
def changed(world: World, change: str, undo: str) -> Iterator[None]:
    world.shell(change)
    yield
    world.shell(undo)


def needed_in_copies(world: World) -> set[Event]:
    """The store's archived events that are in the backup's archives."""
    found = {stream: secrets_in(world, f'{TARGET}/archive/{urllib.parse.quote(stream)}', '.archive') for stream in (*STREAMS, COPIES)}
    return {e for e in world.store.in_archives() if e.name in found[e.stream]}


def identities_of_copies(world: World) -> dict[str, tuple[int, int]]:
    return {path: (os.stat(path).st_ino, os.stat(path).st_mtime_ns) for path in glob.glob(world.at(f'{TARGET}/archive/*/*.archive'))}


def relocate_lost_directories(world: World, after: str) -> None:
    """The one step that remains after the restore if the machine is lost."""
    for location in json.loads(world.ask('esdb-stat', '-S', 'new', '--json').out).get('archive_locations', []):
        if location['kind'] in ('policy', 'former'):
            old = os.path.relpath(location['where'], os.path.realpath(world.path))
            world.require(world.run('esdb-archive', 'relocate', '-S', 'new', old, 'new/archive'), f'after {after}, a relocation', 0)


def check_restore(world: World, restore: Restore) -> None:
    store, what = world.store, f'a restore {"to a time " * bool(restore.to)}from a backup with archives alone'
    result, end = restore.restore(world, store, [])
    world.require(result, what, 0, *[9] * bool(restore.to))
    result = world.ask('esdb-read', '-S', 'new', '*', '$link:*', '--with-archive', *FIELDS)
    # An earlier state has no record of later expiries, and may show what was removed later.
    world.require(result, f'after {what}, a read', 0, *[9] * bool(restore.to and store.expired))
    optional = store.spare | {e for e in store.removed if restore.to and e.position < end}
    compare(world, what, parse(world, result).events, {e for e in store.readable() if e.position < end},
            (e for e in optional if not store.is_erased(e)))
    if result.status == 0:
        relocate_lost_directories(world, what)
        check_verifies(world, what, 'new')
    world.shell('rm -rf new')


@dataclasses.dataclass(frozen=True)
class BackupWithArchive(Step):
    """Unlike the other backups, this one waits neither for a disk nor for an unfinished erasure."""

    trouble: str  # '', 'damage', 'loss', 'unmount' or 'kill'
    choice: int

    def apply(self, world: World) -> None:
        store, old = world.store, world.saved.get(TARGET)
        if not store.events:
            return
        if old and old.directory != world.directory:  # the step Backup tests the targets of other histories
            world.shell(f'rm -rf {TARGET}')
        world.saved[TARGET] = Saved(store.copy(), world.step, world.directory)
        is_new = not os.path.exists(world.at(f'{TARGET}/backup.manifest'))
        before = needed_in_copies(world)
        result, failures = self.back_up(world)
        world.require(result, 'a backup with archives', 0, *failures, *[9] * bool(world.is_away or store.unfinished))
        if dropped := before - needed_in_copies(world):
            raise world.diverged('a backup with archives drops a copy that is still needed', f'{names(dropped)}, {result}')
        outcome = {0: 'complete', KILLED: 'killed'}.get(result.status, 'incomplete')
        world.counts[f'{outcome} backups with archives'] += 1
        if result.status != 0:
            return
        if not (failures or world.is_away or store.unfinished):
            self.check_routine(world, result, is_new)
        self.check_complete(world)

    def back_up(self, world: World) -> tuple[Result, list[int]]:
        """Returns the outcome, and the statuses that the trouble excuses."""
        events = sorted(world.store.in_archives() - world.store.spare)
        if self.trouble == 'kill':
            call, nth = CALLS[self.choice % len(CALLS)], 1 + self.choice % 8
            return world.run('strace', '-o', '/dev/null', '-e', f'inject={call}:signal=KILL:when={nth}', *COMMAND), [KILLED]
        if not self.trouble or not events or world.is_away:
            return world.run(*COMMAND), []
        path = archive_of(world, events[self.choice % len(events)])
        change, undo = {'damage': (f'mv {path} mislaid; head -c 100 mislaid >{path}', f'mv -f mislaid {path}'),
                        'loss': (f'mv {path} mislaid', f'mv mislaid {path}'),
                        'unmount': ('mv far away; mkdir far', 'rmdir far; mv away far')}[self.trouble]
        with changed(world, change, undo):
            return world.run(*COMMAND), [9] if self.trouble == 'unmount' else [5, 9]

    def check_routine(self, world: World, result: Result, is_new: bool) -> None:
        """A backup is silent unless its target was removed. A second one copies nothing, and need not repeat the option."""
        if result.err and not is_new:
            world.complain('an ordinary backup with archives prints a warning', result)
        before = identities_of_copies(world)
        world.require(world.run('esdb-backup', '-q', TARGET), 'a second backup with archives', 0)
        if different := before.items() ^ identities_of_copies(world).items():
            world.complain('a second backup copies or drops an unchanged archive', sorted(different))

    def check_complete(self, world: World) -> None:
        store = world.store
        if erased := secrets_in(world, TARGET) & store.erased.keys():
            raise world.diverged('a backup with archives holds an erased event', sorted(erased))
        point = store.spans[self.choice % len(store.spans)].step
        with changed(world, 'mkdir lost; mv s far lost', 'mv lost/* .; rmdir lost'):
            for to in ('', 'time') if self.choice % 2 else ('',):
                check_restore(world, Restore(self.number, TARGET, to, point, 0, False))
