"""Comparisons of what the tools show, and of what the files hold, with the model."""

from __future__ import annotations

import glob
import json
import os
import random
import re
import subprocess
from collections.abc import Iterable
from typing import NamedTuple

from model import COPIES, OWN, STREAMS, Event, History
from world import Result, World

FIELDS = ('--fields', 'position,stream_id,version,event_id,epoch_us,data.v')
SECRET = re.compile(rb'secret-(e[0-9]+[a-z])-')


class Reading(NamedTuple):
    events: list[Event]
    end: int
    result: Result


def names(events: Iterable[Event]) -> str:
    return ' '.join(f'{e.name}({e.stream}@{e.version})' for e in sorted(events)[:8])


def parse(world: World, result: Result) -> Reading:
    events, end = [], 0
    for line in result.out.splitlines():
        e = json.loads(line)
        if e['position'] < end:
            raise world.diverged('a reader gets events twice or out of order', line)
        end = e['position'] + 1
        if e['stream_id'] in (*STREAMS, COPIES):
            if e.get('data.v') != f'secret-{e["event_id"]}-':
                raise world.diverged('an event has the wrong data', line)
            events.append(Event(e['position'], e['stream_id'], e['version'], e['event_id'], e['epoch_us']))
    return Reading(events, end, result)


def read_log(world: World, store: str = 's') -> Reading:
    result = world.ask('esdb-read', '-S', store, '--all', '--system', '--no-archive', *FIELDS)
    world.require(result, 'reading the log', 0)
    return parse(world, result)


def compare(world: World, what: str, shown: Iterable[Event], wanted: set[Event], optional: Iterable[Event] = ()) -> None:
    got = {e for e in shown if e.name not in world.store.unfinished}
    if wanted - got:
        raise world.diverged(f'{what} lacks events', names(wanted - got))
    if extra := got - wanted - set(optional):
        raise world.diverged(f'{what} shows events that it should not', names(extra))


def check_ranges(world: World, what: str, option: str, whole: list[Event], status: int) -> None:
    """In both directions, a range gives its part of the whole read, in order. It lacks nothing unless the whole does."""
    # A restore by time warns that outside archives may show these later events. They are not the store's, so no range owes them.
    later = {e.position for e in whole if e not in world.store.events}
    whole = [e for e in whole if e.position not in later]
    if not whole:
        return
    first, last = sorted(random.Random(world.store.end).choices(whole, k=2))
    ranges = {(): whole,
              ('--from', str(first.position), '--to', str(last.position)): [e for e in whole if first <= e <= last],
              ('--since', str(first.epoch_us), '--until', str(last.epoch_us)):
              [e for e in whole if first.epoch_us <= e.epoch_us <= last.epoch_us]}
    for bounds, events in ranges.items():
        for direction, wanted in (((), events), (('--reverse',), events[::-1])):
            if not bounds and not direction:  # that is the whole read
                continue
            result = world.ask('esdb-read', '*', '$link:*', option, *bounds, *direction, '--no-warn=removed-events,lost-events',
                               '--fields', 'position,stream_id')
            world.require(result, f'{what} and a range', 0, status)
            positions = [e['position'] for e in map(json.loads, result.out.splitlines()) if e['stream_id'] in (*STREAMS, COPIES)]
            if [position for position in positions if position not in later] != [e.position for e in wanted]:
                raise world.diverged(f'{what} and a range or in reverse gives other events',
                                     f'{positions} instead of {[e.position for e in wanted]}')


def check_all_places(world: World, after: str) -> None:
    """A reader that names no place gets every event with status 0. While a disk is away, it may get some with status 9 instead."""
    store, what = world.store, f'after {after}, reading with all archives'
    result = world.ask('esdb-read', '*', '$link:*', '--with-archive', *FIELDS)
    world.require(result, what, 0, *[9] * bool(world.is_away or store.unfinished))
    shown = parse(world, result).events
    wanted = set(store.visible()) | store.in_archives(OWN) if world.is_away and result.status == 9 else store.readable()
    compare(world, what, shown, wanted, store.in_archives() | {e for e in store.spare if not store.is_erased(e)})
    check_ranges(world, what, '--with-archive', shown, result.status)
    world.counts['complete reads of several places'] += result.status == 0 and len(set(store.archived.values())) > 1


def check_archives(world: World, after: str) -> None:
    """A reader gets the events of the log and of the place that it names, and status 9 if other places have more."""
    store = world.store
    check_all_places(world, after)
    for place in [OWN] * bool(store.places and store.in_archives(OWN)) + ([] if world.is_away else store.places):
        option = f'--with-archive={place}'
        result = world.ask('esdb-read', '*', '$link:*', option, *FIELDS)
        what = f'after {after}, reading with {"own" if place == OWN else "outside"} archives'
        world.require(result, what, 0, 4, 9)
        shown = parse(world, result).events
        compare(world, what, shown, set(store.visible()) | store.in_archives(place), (e for e in store.spare if not store.is_erased(e)))
        check_ranges(world, what, option, shown, result.status)
        elsewhere = store.in_archives() - set(shown)
        if elsewhere and result.status != 9:
            world.complain('a reader is not told of archived events in another place', names(elsewhere))
        may_be_elsewhere = store.spare or store.shared_places or set(store.archived.values()) - {place}
        if result.status == 9 and not may_be_elsewhere:
            world.complain('a reader is told of missing archives, but none is missing', result)


def check_verifies(world: World, after: str, store: str = 's') -> None:
    result = world.ask('esdb-verify', '-q', store)
    if result.status != 0:
        raise world.diverged(f'after {after}, esdb-verify exits with status {result.status}', f'{result} {result.out[:600]}')


def secrets_in(world: World, directory: str, suffix: str = '') -> set[str]:
    """The names of the events whose data is in any file with that suffix, packed or not."""
    paths = [os.path.join(folder, name) for folder, _, files in os.walk(world.at(directory)) for name in files if name.endswith(suffix)]
    contents = []
    for path in paths:
        with open(path, 'rb') as file:
            contents.append(file.read())
    if packed := b''.join(content for content in contents if content.startswith(b'\x28\xb5\x2f\xfd')):
        contents.append(subprocess.run(['zstd', '-dc'], input=packed, capture_output=True, check=True).stdout)
    return {name.decode() for content in contents for name in SECRET.findall(content)}


def identities(world: World, *directories: str) -> dict[str, tuple[int, int, int]]:
    """What shows whether a file was created, replaced, written or removed."""
    paths = (os.path.join(folder, name) for directory in directories for folder, _, files in os.walk(world.at(directory)) for name in files)
    return {path: ((status := os.stat(path)).st_ino, status.st_size, status.st_mtime_ns) for path in paths}


def check_unchanged(world: World, kind: str, before: dict[str, tuple[int, int, int]], *directories: str) -> None:
    if different := before.items() ^ identities(world, *directories).items():
        raise world.diverged(kind, sorted({path for path, _ in different}))


def keys_in(world: World, place: str) -> set[str]:
    return set(glob.glob('*/*.archive', root_dir=world.at(place)))


def check_files(world: World, directory: str, history: History, after: str) -> None:
    """No file holds an erased event, or one that is not of this history."""
    found = secrets_in(world, directory)
    search = "-a -o 'secret-[a-z0-9]*'"
    world.last_question = f"grep -r {search} {directory}; find {directory} -name '*.archive' | xargs -r zstdgrep {search}"
    if erased := found & history.erased.keys():
        raise world.diverged(f'after {after}, a file holds an erased event', sorted(erased))
    if later := found - {e.name for e in history.events}:
        raise world.diverged(f'after {after}, a file holds an event from after the restored point', sorted(later))


def count_merges_and_summaries(world: World) -> None:
    """Both happen by themselves in a scavenge. The counts show that the steps bring them about."""
    for path in glob.glob(world.at('s/log/*.log')):
        with open(path, 'rb') as file:
            content = file.read()
        world.counts['merged segments'] += bool(content[24] & 16)
        world.counts['summaries'] += content.count(b'"replaced_position"')
