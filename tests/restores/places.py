"""The steps that give archives another directory, move them, and delete the old ones."""

from __future__ import annotations

import dataclasses
import json
import shlex
import urllib.parse

from checks import check_all_places, names, read_log
from model import OWN, History, Span
from steps import Step, place_by_policy, run_scavenge
from world import World


@dataclasses.dataclass(frozen=True)
class ChangeDirectory(Step):
    """The disk is full. New archives go to another one, and the old ones stay."""

    def apply(self, world: World) -> None:
        if not world.is_away:
            world.store.disk = self.number
            for stream in world.store.places_by_policy():
                place_by_policy(world, stream)


def relocate(world: World, old: str, new: str, *statuses: int) -> None:
    store = world.store
    world.require(world.run('esdb-archive', 'relocate', old, new), 'a relocation', *statuses)
    if streams := sorted(stream for stream, place in store.places_by_policy().items() if place == old):
        records = world.ask('esdb-read', '--all', '--system', '--type', '$archive-policy', '--from', str(store.end), '--fields', 'position')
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
        if old == store.outside:
            store.disk = self.number
        world.shell(f'mv {old} {new}')
        store.rename_place(old, new)
        relocate(world, old, new, 0)
        if store.erased or store.incarnation:
            world.require(run_scavenge(world, f'--archive={new}'), 'after a relocation, a scavenge', 0, *[9] * bool(store.shared_places))
            world.note_end(read_log(world).end)
        world.counts['relocations'] += 1
        check_all_places(world, 'a relocation')


@dataclasses.dataclass(frozen=True)
class Expire(Step):
    """Deletes a stream's archives up to one of its events. The model knows no files, so it takes the versions from the output."""

    choice: int

    def apply(self, world: World) -> None:
        store = world.store
        events = sorted(store.in_archives())
        if not events or world.is_away or store.unfinished:
            return
        last = events[self.choice % len(events)]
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
    """Tells a store that was restored to the position `end` of the archives that have expired or were moved since."""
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
