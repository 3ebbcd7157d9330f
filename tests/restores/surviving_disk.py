"""The steps that restore a store while the disk with its archives is still there: as a rehearsal, or to replace the original."""

from __future__ import annotations

import dataclasses
import os

from backups import Restore, check_restored, settle, use_restored
from checks import check_unchanged, identities, keys_in, secrets_in
from model import OWN, STREAMS, Event
from places import archive_of, delete_spare_copies
from steps import Step, set_archive_policy
from with_archive import TARGET, changed, restore_whole
from world import Result, World

# What a user may try out on a restored store. None of it names a directory of the original, or hands one over.
SCAVENGE = 'esdb-scavenge -q --no-require-snapshot --ignore-subscriptions'
APPEND = 'echo 1 | esdb-append -q --lines -t T {stream}'
COMMANDS = (
    f'{APPEND}; {SCAVENGE} --before now {{stream}}',
    f'{APPEND}; esdb-stream set --archive {{stream}}; {SCAVENGE} --before now {{stream}}',
    f'{APPEND}; esdb-stream set --no-archive {{stream}}; {SCAVENGE} --before now {{stream}}',
    f'{APPEND}; {APPEND}; esdb-stream set --max-count 1 {{stream}}; esdb-scavenge -q --ignore-subscriptions',
    'esdb-stream set --archive {stream}; esdb-scavenge -q --erase {name}',
    'esdb-scavenge -q --erase-selected --type T {stream}',
    'esdb-stream delete --hard --confirm {stream} {stream}; esdb-scavenge -q',
    'esdb-archive delete -q {key}; esdb-archive delete -q {key}',
    'esdb-archive delete -q --before now {stream}',
    'esdb-archive delete -q --lost {key}; esdb-scavenge -q --compact-only',
    'esdb-backup -q --with-archive new.backup; esdb-verify -q --repair --from-backup new.backup',
)


@dataclasses.dataclass(frozen=True)
class Rehearse(Step):
    """A copy is restored beside the original, with the same configuration. It changes none of the original's files until the user
    names or hands over their directory. The original then goes on as if that last part had not happened."""

    disk: str  # what --archive names: '', 'surviving' or 'new'
    to: str  # '' or 'position'
    point: int
    commands: tuple[int, ...]
    hands_over: bool
    choice: int

    def apply(self, world: World) -> None:
        store, backup = world.store, world.complete_backup
        if not backup or backup.directory != world.directory or world.is_away or store.unfinished or backup.history.unfinished:
            return
        events = sorted((store.in_archives() - store.in_archives(OWN) - store.spare) & backup.history.readable())
        events = [e for e in events if e.stream in STREAMS]
        if not events:
            return
        victim = events[self.choice % len(events)]
        place = store.archived[victim]
        directory = {'': '', 'surviving': place, 'new': 'disk'}[self.disk]
        if self.disk == 'new':
            world.shell(f'mkdir -p disk; test ! -d {TARGET}/archive || cp -a {TARGET}/archive/. disk')
        restore_whole(world, Restore(self.number, TARGET, self.to, self.point, 0, False), backup.history, directory, 'a rehearsal')
        is_restored = victim.name in world.ask('esdb-read', '-S', 'new', '--with-archive', victim.stream, '--jq', '.event_id', '-r').out.split()
        originals = ('far', 's', TARGET)
        before = identities(world, *originals)
        result = self.erase(world, victim)
        check_unchanged(world, "an erasure in a restored store changes the original's files", before, *originals)
        if is_restored and result.status == 0 and directory and victim.name in secrets_in(world, directory):
            world.complain('an erasure is finished although it has not reached the directory of restore --archive', result)
        if is_restored:
            self.check_permission(world, victim, place)
            before = identities(world, *originals)
        words = {'stream': victim.stream, 'name': self.other_than(victim, events).name, 'key': os.path.relpath(archive_of(world, victim), place)}
        for index in self.commands:
            for command in COMMANDS[index].format(**words).split('; '):
                line = f'(export ESDB_STORE=$PWD/new; {command})'
                world.require(world.run('sh', '-c', line, shown=line), f'in a rehearsal, {COMMANDS[index]}', 0, 3, 4, 5, 6, 9)
                check_unchanged(world, "a command on a restored store changes the original's files", before, *originals)
        world.shell('rm -rf new new.backup* disk')
        world.counts['rehearsals'] += 1

    def other_than(self, victim: Event, events: list[Event]) -> Event:
        return next((e for e in events if e.stream == victim.stream and e != victim), victim)

    def erase(self, world: World, victim: Event, *options: str) -> Result:
        result = world.run('esdb-scavenge', '-q', '-S', 'new', *options, '--erase', victim.name)
        world.require(result, 'an erasure in a rehearsal', 0, 4, 9)
        return result

    def check_permission(self, world: World, victim: Event, place: str) -> None:
        """With the user's permission, the erasure reaches the directory. Both stores are then put back as they were."""
        with changed(world, 'cp -a far far.before; cp -a new new.before', 'rm -rf far new; mv far.before far; mv new.before new'):
            if self.hands_over:
                world.require(world.run('esdb-stream', 'set', '-S', 'new', f'--archive={place}', victim.stream), 'handing a directory over', 0)
            result = self.erase(world, victim, *[f'--archive={place}'] * (not self.hands_over))
            if victim.name in secrets_in(world, f'{place}/{victim.stream}'):
                world.complain(f'an erasure does not reach a directory that was {"handed over" if self.hands_over else "named"}', result)


@dataclasses.dataclass(frozen=True)
class Replace(Step):
    """The store's disk is lost just after a backup with archives. The restored store takes over the surviving directories, and its
    spare copies of their archives are deleted."""

    names_directory: bool
    choice: int

    def apply(self, world: World) -> None:
        settle(world)
        old, backup = world.store, world.complete_backup
        is_current = backup and backup.directory == world.directory and backup.history.end == old.end
        if not is_current or not old.places or old.shared_places or old.unfinished:
            return
        directory = old.places[self.choice % len(old.places)] * self.names_directory
        own = keys_in(world, OWN)
        restore_whole(world, Restore(self.number, TARGET, '', 0, 0, False), old, directory, 'a replacement')
        use_restored(world, old, world.save(), set(old.visible()))
        world.store.outside = old.outside
        world.update_configuration()
        streams = [stream for stream, place in old.places_by_policy().items() if place != OWN]
        for stream in streams or STREAMS[:1] * world.is_configured:  # a policy also hands over the configured directory
            set_archive_policy(world, stream, old.outside)
        if spare := sorted(keys_in(world, OWN) - own):
            delete_spare_copies(world, OWN, spare)
        check_restored(world)
        world.counts['replacements'] += 1
