"""The steps that back up with --with-archive, also in the midst of trouble, and restore from that backup alone."""

from __future__ import annotations

import contextlib
import dataclasses
import filecmp
import glob
import json
import os
import signal
import urllib.parse
from collections.abc import Iterator

from backups import Restore
from checks import FIELDS, check_unchanged, check_verifies, compare, identities, keys_in, names, parse, read_log, secrets_in
from jobs import check_jobs_go_on
from model import COPIES, OWN, STREAMS, Event, History
from places import archive_of
from steps import Step, erase
from world import Result, Saved, World

TARGET = 'whole'
COMMAND = ('esdb-backup', '-q', '--with-archive', TARGET)
CHECK = ('esdb-backup', '--check', '1d')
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


def kept_backups(world: World) -> list[str]:
    return sorted(glob.glob(f'{TARGET}.kept-*', root_dir=world.path))


def check_omitted(world: World, directory: str, needs_no_cut: bool) -> None:
    """A restore with --archive omits the backup's archives of which the directory has an identical file, and takes the others."""
    keys, taken = keys_in(world, f'{TARGET}/archive'), keys_in(world, 'new/archive')
    identical = set(filecmp.cmpfiles(world.at(f'{TARGET}/archive'), world.at(directory), keys, shallow=False)[0])
    filecmp.clear_cache()
    if needs_no_cut and taken != keys - identical:
        world.complain('a restore with --archive takes other archives than those that the directory lacks', sorted(taken ^ (keys - identical)))
    world.counts['archives that a restore has left outside'] += len(identical - taken)


def restore_whole(world: World, restore: Restore, history: History, directory: str, what: str) -> Result:
    """Restores the backup, which has `history`, into `new`, with --archive if there is a directory. Returns the outcome of a read."""
    before = identities(world, 'far', directory or 'far')
    result, end = restore.restore(world, history, [f'--archive={directory}'] * bool(directory))
    world.require(result, what, 0, *[9] * bool(restore.to))
    world.told += result.err
    if restore.to:
        check_jobs_go_on(world, 'new')
    check_unchanged(world, 'a restore changes archives outside the store', before, 'far', directory or 'far')
    if directory:
        check_omitted(world, directory, not (restore.to or history.shared_places or history.unfinished))
    result = world.ask('esdb-read', '-S', 'new', '*', '$link:*', '--with-archive', *FIELDS)
    # An earlier state has no record of later expiries, and may show what was removed later.
    world.require(result, f'after {what}, a read', 0, *[9] * bool(restore.to and history.expired))
    optional = history.spare | {e for e in history.removed if restore.to and e.position < end}
    owed = {e for e in history.readable() if e.position < end}
    if directory == 'disk':  # a read may prefer the original's directory, from which events have been erased since
        erased_since = set(filter(world.store.is_erased, owed))
        owed, optional = owed - erased_since, optional | erased_since
    compare(world, what, parse(world, result).events, owed, (e for e in optional if not history.is_erased(e)))
    return result


def relocate_lost_directories(world: World, after: str, directory: str) -> None:
    """The one step that remains after the restore if the machine is lost."""
    for location in json.loads(world.ask('esdb-stat', '-S', 'new', '--json').out).get('archive_locations', []):
        if location['kind'] in ('policy', 'former'):
            old = os.path.relpath(location['where'], os.path.realpath(world.path))
            if old != directory:
                world.require(world.run('esdb-archive', 'relocate', '-S', 'new', old, directory), f'after {after}, a relocation', 0)


def check_restore(world: World, restore: Restore, has_new_disk: bool) -> None:
    what = f'a restore {"to a time " * bool(restore.to)}{"with a new disk " * has_new_disk}from a backup with archives alone'
    if has_new_disk:
        world.shell(f'cp -a {TARGET}/archive disk')
    if restore_whole(world, restore, world.store, 'disk' * has_new_disk, what).status == 0:
        relocate_lost_directories(world, what, 'disk' if has_new_disk else 'new/archive')
        check_verifies(world, what, 'new')
    world.shell('rm -rf new disk')


@contextlib.contextmanager
def lost_machine(world: World) -> Iterator[None]:
    with changed(world, 'mkdir lost; mv s far config.yaml lost; : >config.yaml', 'mv lost/* .; rmdir lost'):
        yield


def check_lacking(world: World, lacking: set[Event]) -> None:
    """A backup that lacks archives says so whenever it is verified or restored, and still gives what it has."""
    store, what = world.store, 'a backup that lacks archives'
    with lost_machine(world):
        is_damaged = bool(lacking & store.in_archives(OWN))  # as any backup that lacks one of the store's own
        world.require(world.ask('esdb-backup', '--verify', '-q', TARGET), f'verifying {what}', 9, *[5] * is_damaged)
        world.require(world.run('esdb-backup', 'restore', '-q', TARGET, 'new'), f'restoring {what}', 9)
        result = world.ask('esdb-read', '-S', 'new', '*', '$link:*', '--with-archive', *FIELDS)
        world.require(result, f'reading a restore of {what}', 9)
        compare(world, f'a restore of {what}', parse(world, result).events, store.readable() - lacking,
                (e for e in store.spare | lacking if not store.is_erased(e)))
        world.shell('rm -rf new')
    world.counts['restores of backups that lack archives'] += 1


def check_set_aside(world: World, had: set[str], lacking: set[Event], kept: list[str]) -> None:
    """The earlier backup, whose files `had` those events, is `kept` if it has any that the new one lacks, and only then."""
    store = world.store
    # A name does not tell an event from its copy.
    copied = {e.name for e in store.events if e.stream == COPIES}
    left = {name for backup in (TARGET, *kept) for name in secrets_in(world, backup)}
    if dropped := [e for e in lacking if e.name in had - left - copied]:
        raise world.diverged('a backup replaces the only one that has events which it lacks', names(dropped))
    if kept and not had & {e.name for e in (*lacking, *store.spare, *filter(store.is_erased, store.events))}:
        world.complain('a backup is set aside although the new one has all its needed events', kept)
    world.counts['backups that were set aside'] += len(kept)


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
            world.shell(f'rm -rf {TARGET} {TARGET}.kept-*')
        world.saved[TARGET] = Saved(store.copy(), world.step, world.directory)
        is_new = not os.path.exists(world.at(f'{TARGET}/backup.manifest'))
        before, had, kept = needed_in_copies(world), secrets_in(world, TARGET), kept_backups(world)
        kept_files = identities(world, *kept)
        was_checked = world.ask(*CHECK).status
        result, failures = self.back_up(world)
        world.complete_backup = world.saved[TARGET] if result.status == 0 else None
        world.require(result, 'a backup with archives', 0, *failures, *[9] * bool(world.is_away or store.unfinished))
        check_unchanged(world, 'a backup changes one that was set aside', kept_files, *kept)
        after = needed_in_copies(world)
        if dropped := before - after:
            raise world.diverged('a backup with archives drops a copy that is still needed', f'{names(dropped)}, {result}')
        outcome = {0: 'complete', KILLED: 'killed'}.get(result.status, 'incomplete')
        world.counts[f'{outcome} backups with archives'] += 1
        if result.status not in (0, 9):
            return
        lacking = store.in_archives() - after
        check_set_aside(world, had, lacking, [backup for backup in kept_backups(world) if backup not in kept])
        if result.status == 9:
            if any(e not in store.spare for e in lacking):
                world.require(world.ask(*CHECK), 'after a backup that lacks archives, --check', was_checked, 9)
                check_lacking(world, lacking)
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
        """A backup is silent unless its target was removed. A second one copies nothing, need not repeat the option, and names the
        backups that were set aside."""
        if result.err and not is_new:
            world.complain('an ordinary backup with archives prints a warning', result)
        before = identities_of_copies(world)
        result = world.run('esdb-backup', TARGET)
        world.require(result, 'a second backup with archives', 0)
        if unnamed := [backup for backup in kept_backups(world) if backup not in result.out + result.err]:
            world.complain('the summary of a backup does not name one that was set aside', f'{unnamed}: {result.out}')
        if different := before.items() ^ identities_of_copies(world).items():
            world.complain('a second backup copies or drops an unchanged archive', sorted(different))

    def check_complete(self, world: World) -> None:
        store = world.store
        if erased := secrets_in(world, TARGET) & store.erased.keys():
            raise world.diverged('a backup with archives holds an erased event', sorted(erased))
        point = store.spans[self.choice % len(store.spans)].step
        has_new_disk = self.choice % 3 == 0 and bool(keys_in(world, f'{TARGET}/archive'))
        with lost_machine(world):
            world.require(world.ask('esdb-backup', '--verify', '-q', TARGET), 'verifying a complete backup with archives', 0)
            for to in ('', 'time') if self.choice % 2 else ('',):
                check_restore(world, Restore(self.number, TARGET, to, point, 0, False), has_new_disk)


@dataclasses.dataclass(frozen=True)
class BackupBeforeCompaction(Step):
    """A backup whose log still holds an erased event says so. That alone does not change its status, even with --strict."""

    name: str

    def apply(self, world: World) -> None:
        store, target = world.store, f'early.{self.number}'
        if world.is_away or store.unfinished or not any(e.name == self.name and e.stream != COPIES for e in store.visible()):
            return
        is_simple = not (store.places or store.shared_places or store.incarnation)
        result = world.run('esdb-scavenge', '-q', '--no-compact', '--erase', self.name)
        world.require(result, 'an erasure without compaction', 0, *[9] * (not is_simple))
        store.unfinished[self.name] = world.note_end(read_log(world).end)
        result = world.run('esdb-backup', '-q', '--strict', '--with-archive', target)
        world.require(result, 'a backup before the compaction of an erasure', 0, *[9] * (not is_simple))
        if self.name in secrets_in(world, f'{target}/log'):
            world.counts['backups before a compaction'] += 1
            if 'erased' not in result.err:
                world.complain('a backup with archives silently holds an erased event', result)
        world.shell(f'rm -rf {target}')
        erase(world, [self.name])
