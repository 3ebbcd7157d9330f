"""The steps that give archives another directory, move them, delete the old ones, and lose one."""

from __future__ import annotations

import dataclasses
import glob
import json
import os
import shlex
import urllib.parse

from checks import check_all_places, keys_in, names, read_log
from model import OWN, Event, History, Span
from steps import Step, give_up, place_by_policy, run_scavenge
from world import World

# With their statuses for an intact store. The doctor also warns of other things, such as an inherited directory.
CHECKS = {'esdb-verify -q --strict': (0,), 'esdb-archive verify -q --strict': (0,), 'esdb-doctor -q': (0, 9)}


@dataclasses.dataclass(frozen=True)
class ChangeDirectory(Step):
    """The disk is full. New archives go to another one, and the old ones stay."""

    def apply(self, world: World) -> None:
        if not world.is_away:
            world.store.outside = f'far/{world.store.incarnation}-{self.number}'
            world.update_configuration()
            for stream in world.store.places_by_policy():
                place_by_policy(world, stream)


def relocate(world: World, old: str, new: str, *statuses: int) -> None:
    store = world.store
    world.require(world.run('esdb-archive', 'relocate', old, new), 'a relocation', *statuses)
    if streams := sorted(stream for stream, place in store.places_by_policy().items() if place == old):
        records = world.ask('esdb-read', '--all', '--system', '--type', '$archive-policy', '--from', str(store.end),
                            '--no-warn=removed-events', '--fields', 'position')
        for stream, line in zip(streams, records.out.splitlines(), strict=True):
            store.archive_policies[json.loads(line)['position']] = (stream, new)
    store.moves[old] = (new, world.note_end(read_log(world).end))


@dataclasses.dataclass(frozen=True)
class Relocate(Step):
    choice: int

    def apply(self, world: World) -> None:
        store = world.store
        places = [place for place in store.places if store.in_archives(place)]
        if not places or world.is_away or store.unfinished:
            return
        old, new = places[self.choice % len(places)], f'far/{store.incarnation}-{self.number}'
        world.shell(f'mv {old} {new}')
        store.rename_place(old, new)
        relocate(world, old, new, 0)
        world.update_configuration()
        if store.erased or store.incarnation:
            world.require(run_scavenge(world, f'--archive={new}'), 'after a relocation, a scavenge', 0, *[9] * bool(store.shared_places))
            world.note_end(read_log(world).end)
        world.counts['relocations'] += 1
        check_all_places(world, 'a relocation')


def expire(world: World, last: Event) -> None:
    """Deletes a stream's archives up to one of its events. The model knows no files, so it takes the versions from the output."""
    store = world.store
    place = store.archived[last]
    policies = set(store.places_by_policy().values())
    is_default = place in policies | {OWN} and policies <= {OWN} | {store.outside} & set(store.places)
    words = ['esdb-archive', 'delete', *[f'--archive={place}'] * (not is_default), last.stream, '--before']
    time = f"$(($(esdb-archive read --archive={place} '{last.stream}' --id {last.name} --jq .epoch_us) + 1))"
    result = world.run(*words, str(last.epoch_us + 1), shown=f'{shlex.join(words)} {time}')
    world.require(result, 'an expiry', 0)
    keys = [json.loads(line) for line in result.out.splitlines()]
    gone = [e for e in store.archived if any(e.stream == key['stream_id'] and key['from'] <= e.version <= key['to'] for key in keys)]
    if young := [e for e in gone if e.epoch_us > last.epoch_us or e.stream != last.stream]:
        raise world.diverged('an expiry deletes events that it should keep', names(young))
    span = world.note_end(read_log(world).end)
    if keys:
        store.expiry_end = span.end
    for event in gone:
        if store.archived[event] in (policies | {OWN} if is_default else {place}):  # otherwise it was a spare copy
            del store.archived[event]
            store.expired[event] = span
    world.counts['expired archives'] += len(keys)
    check_all_places(world, 'an expiry')


@dataclasses.dataclass(frozen=True)
class Expire(Step):
    choice: int

    def apply(self, world: World) -> None:
        events = sorted(world.store.in_archives())
        if events and not world.is_away and not world.store.unfinished:
            expire(world, events[self.choice % len(events)])


@dataclasses.dataclass(frozen=True)
class ExpireDirectory(Step):
    """All archives expire in the newest directory that no longer gets any. The store keeps it on record."""

    def apply(self, world: World) -> None:
        store = world.store
        former = [place for place in store.places if place != store.outside]
        if former and not world.is_away and not store.unfinished:
            for last in {e.stream: e for e in sorted(store.in_archives(former[-1]))}.values():
                expire(world, last)


def archive_of(world: World, event: Event) -> str:
    for path in sorted(glob.glob(f'{world.store.archived[event]}/{urllib.parse.quote(event.stream)}/*.archive', root_dir=world.path)):
        first, last = map(int, os.path.basename(path).removesuffix('.archive').split('-'))
        if first <= event.version <= last:
            return path
    raise world.diverged('an archived event has no file in its place', names([event]))


def check_loss_is_noticed(world: World, path: str) -> None:
    for check, statuses in CHECKS.items():
        world.require(world.ask(*check.split()), f'while no archive is lost, {check}', *statuses)
    os.rename(world.at(path), world.at('mislaid'))
    for check in CHECKS:
        if (result := world.ask(*check.split())).status != 5:
            world.last_question = f'rm {path}; {check}'
            world.complain(f'{check} misses the loss of an archive', f'{result} {result.out[:600]}')
    os.rename(world.at('mislaid'), world.at(path))


@dataclasses.dataclass(frozen=True)
class MislayArchive(Step):
    """While all directories are there, every check notices the loss of an archive that has the only copy of an event."""

    choice: int

    def apply(self, world: World) -> None:
        store = world.store
        events = sorted(store.in_archives() - store.spare)
        if not events or world.is_away:
            return
        check_loss_is_noticed(world, archive_of(world, events[self.choice % len(events)]))
        world.counts['mislaid archives'] += 1
        world.counts['archives mislaid beside an emptied directory'] += not all(map(store.in_archives, store.places))


@dataclasses.dataclass(frozen=True)
class DeleteSpareCopy(Step):
    """An outside archive is copied into the store, and one of the two is deleted. That gives nothing up, so the other is still missed."""

    choice: int
    is_in_store: bool  # the copy that is deleted

    def apply(self, world: World) -> None:
        store = world.store
        events = sorted(store.in_archives() - store.in_archives(OWN) - store.spare)
        if not events or world.is_away or store.unfinished or store.shared_places:
            return
        event = events[self.choice % len(events)]
        path, place = archive_of(world, event), store.archived[event]
        key = os.path.relpath(path, place)
        if key in keys_in(world, OWN):
            return
        world.shell(f'mkdir -p {OWN}/{os.path.dirname(key)}; cp {path} {OWN}/{key}')
        delete_spare_copies(world, OWN if self.is_in_store else place, [key])
        if not self.is_in_store:
            world.shell(f'mkdir -p {os.path.dirname(path)}; mv {OWN}/{key} {path}')
        check_loss_is_noticed(world, path)


def delete_spare_copies(world: World, place: str, keys: list[str]) -> None:
    world.require(world.run('esdb-archive', 'delete', '-q', f'--archive={place}', *keys), 'deleting spare copies', 0)
    if left := keys_in(world, place) & set(keys):
        raise world.diverged('a spare copy is still there after its deletion', sorted(left))
    world.note_end(read_log(world).end)
    world.counts['deleted spare copies'] += len(keys)
    check_all_places(world, 'the deletion of spare copies')


def take_later_changes(past: History, source: History) -> None:
    """The places are as the source has left them, even if the restore has used an older state of a continuous backup."""
    for old, (new, _) in source.moves.items():
        past.rename_place(old, new)
    past.moves = source.moves.copy()
    for event, span in source.expired.items():
        if past.archived.pop(event, None):
            past.expired[event] = span
            past.spare.add(event)


def repeat_later_changes(world: World, end: int) -> None:
    """Tells a store that was restored to the position `end` of what has expired, was moved or was given up since."""
    store = world.store
    store.expired = {e: span for e, span in store.expired.items() if e in store.removed}
    later = [e for e, span in store.expired.items() if span.end > end]
    if unknown := [f'{urllib.parse.quote(e.stream)}/{e.version}-{e.version}.archive' for e in later if e in store.spare]:
        world.require(world.run('esdb-archive', 'delete', '--lost', *unknown), 'giving up expired archives', 0, 4)
        world.note_end(read_log(world).end)
    store.expired.update(dict.fromkeys(later, Span(world.step, end, max(store.end, end + 1))))
    if store.expiry_end > end:
        store.expiry_end = store.end
    for old, (new, span) in list(store.moves.items()):
        if span.end > end:
            relocate(world, old, new, 0, 4)
    for place, record_end in store.given_up.items():
        if record_end > end and place not in store.places:
            give_up(world, place)
            world.note_end(store.given_up[place])
