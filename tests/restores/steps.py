"""The steps of a store's daily life. Each runs tools, tells the model, and checks the outcome.

A step refers to others by their numbers, and does nothing if what it needs is not there. So any steps can be left out of a run."""

from __future__ import annotations

import dataclasses
import glob
import json
import os
import shlex

from checks import FIELDS, check_archives, check_files, check_verifies, compare, count_merges_and_summaries, names, parse, read_log, secrets_in
from model import COPIES, LINK, OWN, STREAMS, Event, History, Span
from world import Result, World

FOLLOWED = STREAMS[:2]  # not all, so that some scavenges are none of the reader's business


@dataclasses.dataclass(frozen=True)
class Step:
    number: int

    def apply(self, world: World) -> None:
        raise NotImplementedError


def begin(world: World) -> None:
    world.shell(': >config.yaml; mkdir far; esdb-init --segment-size 64K --durability none >/dev/null')


@dataclasses.dataclass(frozen=True)
class Configure(Step):
    """From now on, defaults.retention.archive names the place for streams without a policy."""

    def apply(self, world: World) -> None:
        world.is_configured = True
        world.update_configuration()


@dataclasses.dataclass(frozen=True)
class Append(Step):
    stream: str
    count: int
    padding: int
    batch: int

    def apply(self, world: World) -> None:
        ids = [f'e{self.number}{letter}' for letter in 'abcdefgh'[:self.count]]
        lines = [{'event_id': name, 'event_type': 'T', 'data': {'v': f'secret-{name}-', 'pad': ' ' * self.padding}} for name in ids]
        command = ['esdb-append', '-q', '--batch', str(self.batch), self.stream]
        result = world.run(*command, text=''.join(json.dumps(line, separators=(',', ':')) + '\n' for line in lines),
                           shown=f'events {self.padding} {" ".join(ids)} | {shlex.join(command)}')
        world.require(result, 'an append', 0)
        log = read_log(world)
        new = [e for e in log.events if e.position >= world.store.end]
        used = max((e.version for e in world.store.readable() if e.stream == self.stream), default=-1)
        if [e.name for e in new] != ids or new[0].version <= used:
            raise world.diverged('appended events are hidden, or get versions that are in use', names(new))
        world.store.events += new
        world.note_end(log.end)
        compare(world, 'after an append, the log', log.events, set(world.store.visible()))


def run_scavenge(world: World, *options: str) -> Result:
    """Only the step that expects their removals applies size limits."""
    applies_limits = world.store.size_limits and all(option.startswith('--archive') for option in options)
    return world.run('esdb-scavenge', '-q', *options, *['--compact-only'] * bool(applies_limits))


def place_option(place: str) -> list[str]:
    return [] if not place else ['--archive'] if place == OWN else [f'--archive={place}']


def secrets_outside(world: World) -> set[str]:
    """What is in the places of this store. Those that only an abandoned history has used are like its backups."""
    return {name for place in world.store.places for name in secrets_in(world, place.replace('far', 'away') if world.is_away else place)}


def check_status_tells_of_erasures(world: World, result: Result) -> None:
    """Status 0 says that no erasure is unfinished."""
    if result.status != 0 or not world.store.unfinished:
        return
    found = secrets_in(world, 's') | secrets_outside(world)
    if left := found & world.store.unfinished.keys():
        world.complain('a scavenge exits with status 0 although an erasure is unfinished', sorted(left))


def set_archive_policy(world: World, stream: str, place: str) -> None:
    if place not in ('', OWN):
        world.shell(f'mkdir -p {place}')
    world.require(world.run('esdb-stream', 'set', *(place_option(place) or ['--no-archive']), stream), 'setting an archive policy', 0)
    end = read_log(world).end
    world.store.archive_policies[end - 1] = (stream, place)
    world.note_end(end)


def place_by_policy(world: World, stream: str) -> str:
    """A restored store first gets a directory of its own."""
    place = world.store.places_by_policy().get(stream, '')
    if place in ('', OWN):
        return place
    if not world.is_away and (place != world.store.outside or not os.path.isdir(world.at(place))):
        set_archive_policy(world, stream, world.store.outside)
    return world.store.places_by_policy()[stream]


def configured_place(world: World) -> str:
    """A restored store archives in its own directory until a policy hands the configured one over."""
    store = world.store
    if not world.is_configured:
        return ''
    return OWN if store.incarnation and store.outside not in store.places_by_policy().values() else store.outside


def replace_unused_directories(world: World) -> None:
    """An erasure would ask for the directory of an inherited policy, even if only the abandoned history has used it."""
    for stream, place in world.store.places_by_policy().items():
        if place not in world.store.places or not world.store.in_archives(place):
            place_by_policy(world, stream)


@dataclasses.dataclass(frozen=True)
class SetArchive(Step):
    stream: str
    archive: str  # '', 'own' or 'outside'

    def apply(self, world: World) -> None:
        if not world.is_away:
            set_archive_policy(world, self.stream, {'': '', 'own': OWN, 'outside': world.store.outside}[self.archive])


@dataclasses.dataclass(frozen=True)
class Scavenge(Step):
    stream: str
    keep: int  # 0: the stream expires
    archive: str  # '', 'own' or 'outside'
    compacts: bool

    def apply(self, world: World) -> None:
        store = world.store
        events = store.visible(self.stream)
        old = events[:max(0, len(events) - self.keep)]
        named = {'': '', 'own': OWN, 'outside': store.outside}[self.archive]
        place = named if self.archive == 'outside' else place_by_policy(world, self.stream) or named or configured_place(world)
        is_outside = place not in ('', OWN)
        is_unmounted = world.is_away and is_outside
        if not old or (is_unmounted and not store.in_archives(place)):
            return
        if not place:  # or the scavenge would archive where the last one did
            set_archive_policy(world, self.stream, '')
        is_uncertain = any(e.name in store.unfinished for e in store.events if e.stream == self.stream)
        rule = ['--keep', str(self.keep)] if self.keep and not is_uncertain else ['--before-version', str(old[-1].version + 1)]
        # Once a scavenge has warned and gone on, the place shows an archive, just as if the older ones had been moved to tape.
        shows_nothing = is_unmounted and not glob.glob(f'{place}/*/*.archive', root_dir=world.path)
        result = run_scavenge(world, *place_option(named), *rule, '--no-require-snapshot', *['--ignore-subscriptions'] * bool(store.link_runs),
                              *['--no-compact'] * (not self.compacts), *(['--link', LINK] if self.stream == COPIES else [self.stream]))
        log = read_log(world)
        span = world.note_end(log.end)
        if shows_nothing and not result.err:
            world.complain('a scavenge silently archives to a place that shows none of its archives', result)
        if is_unmounted and result.status != 0 and old[0] in log.events:
            old = []
        else:
            world.require(result, 'a scavenge', 0, *[9] * bool(store.unfinished or store.shared_places or is_unmounted))
        if result.status == 0:
            self.check_messages(world, result)
        store.removed.update(dict.fromkeys(old, span))
        if place:
            store.archived.update(dict.fromkeys(old, place))
        if place != named:
            world.counts[f'events archived by {"a policy" if self.stream in store.places_by_policy() else "the configuration"}'] += len(old)
        if old and is_outside and place not in store.places:
            store.places.append(place)
        compare(world, 'after a scavenge, the log', log.events, set(store.visible()))
        if self.compacts:
            check_status_tells_of_erasures(world, result)

    def check_messages(self, world: World, result: Result) -> None:
        store, expected = world.store, []
        if world.is_configured and self.archive == 'own':
            expected.append('--archive without a location')
        if configured_place(world) == OWN and not self.archive and self.stream not in store.places_by_policy():
            expected.append('archiving in the store')
            if expected[-1] not in result.err:
                world.complain('a restored store silently passes over the configured directory', result)
        warnings = [line for line in result.err.splitlines() if not any(words in line for words in expected)]
        if warnings and not (world.is_away or store.shared_places or store.unfinished):
            world.complain('an ordinary scavenge prints a warning', result)


def size_of_store(world: World) -> int:
    stat = json.loads(world.ask('esdb-stat', '--json').out)
    archives = sum(os.stat(index).st_blocks * 512 for index in glob.glob(world.at('s/tables/archives*')))
    return int(stat['log_size'] + stat['index_size'] + stat['table_size'] - stat.get('removal_records_size', 0)) - archives


def check_policies(world: World) -> None:
    lines = [json.loads(line) for line in world.ask('esdb-stream', 'set').out.splitlines()]
    root = os.path.realpath(world.path) + '/'
    places = {line['pattern']: line.get('archive_directory', OWN).removeprefix(root) for line in lines if 'archive' in line}
    if places != world.store.places_by_policy():
        raise world.diverged('the archive policies are not those of this history', places)
    shown = {line['pattern']: line['max_size'] for line in lines if 'max_size' in line}
    if shown != dict(world.store.size_limits.values()):
        raise world.diverged('the size limits are not those of this history', shown)


@dataclasses.dataclass(frozen=True)
class Shrink(Step):
    """Sets a size limit, and applies all of them. The model cannot know how many events go, but it knows which may."""

    stream: str
    percent: int  # of the store's present size
    archives: bool

    def apply(self, world: World) -> None:
        store = world.store
        if store.unfinished or store.shared_places or world.is_away:
            return
        check_policies(world)
        places = {stream: place_by_policy(world, stream) for stream in STREAMS}
        places = {stream: place or OWN * self.archives or configured_place(world) for stream, place in places.items()}
        limit = size_of_store(world) * self.percent // 100
        world.require(world.run('esdb-stream', 'set', '--max-size', str(limit), self.stream), 'setting a size limit', 0)
        store.size_limits[store.end] = (self.stream, limit)
        limits = dict(store.size_limits.values())
        result = world.run('esdb-scavenge', '-q', '--ignore-subscriptions', *['--archive'] * self.archives)
        world.require(result, 'a scavenge for a size limit', 0, 9)
        if result.status == 0 and size_of_store(world) > min(limits.values()):
            world.complain('a scavenge exits with status 0 although the store exceeds a size limit', result)
        log = read_log(world)
        span = world.note_end(log.end)
        for stream in limits:
            events = store.visible(stream)
            old = events[:max(0, len(events) - sum(e.stream == stream for e in log.events))]
            store.removed.update(dict.fromkeys(old, span))
            store.archived.update(dict.fromkeys(old if places[stream] else (), places[stream]))
            if old and places[stream] not in ('', OWN, *store.places):
                store.places.append(places[stream])
            world.counts['events removed for size limits'] += len(old)
        compare(world, 'after a scavenge for a size limit, the log', log.events, set(store.visible()))


@dataclasses.dataclass(frozen=True)
class Inspect(Step):
    """The checks that take too long to follow every step."""

    def apply(self, world: World) -> None:
        check_archives(world, 'daily use')
        if world.is_away:  # the steps of a seed may end like this
            world.require(world.ask('esdb-verify', '-q', 's'), 'while a disk is away, esdb-verify', 0, 6)
            Mount(self.number).apply(world)
        check_verifies(world, 'daily use')
        check_policies(world)
        count_merges_and_summaries(world)


def give_up(world: World, place: str) -> None:
    """A store that was restored to a point before it first archived there does not know the place, and says so with status 4."""
    world.require(world.run('esdb-archive', 'delete', '-q', '--lost', f'--archive={place}'), 'giving up an empty place', 0, 4)
    world.store.given_up[place] = read_log(world).end


def give_up_emptied_places(world: World) -> bool:
    """Follows the advice for places from which erasures or expiry have taken every archive. What tells them from a disk that is not mounted
    is a derived file, which a restored store lacks."""
    emptied = [place for place in world.store.places if not glob.glob(f'{place}/*/*.archive', root_dir=world.path)]
    for place in emptied:
        give_up(world, place)
        world.store.places.remove(place)
    return bool(emptied)


def erase(world: World, ids: list[str]) -> None:
    """Erases in every place, as the manual says, and finds out with a plain scavenge whether that was all."""
    store = world.store
    replace_unused_directories(world)
    options = ['--no-require-snapshot', *(word for name in ids for word in ('--erase', name))]
    reached = {store.outside} & set(store.places_by_policy().values())  # an inherited directory has to be named
    for place in [place for place in store.places if place not in reached] or ['']:
        result = run_scavenge(world, *place_option(place), *options)
        world.require(result, 'an erasure', 0, *[4, 9] * bool(store.places or store.unfinished))
        if store.places and set(ids) <= set(store.unfinished) and run_scavenge(world).status == 0:
            break  # it is finished, and one more repetition would be a new erasure that awaits the other places again
    if store.places or store.unfinished:
        result = run_scavenge(world)
    if result.status == 9 and store.incarnation and not world.is_away and give_up_emptied_places(world):
        result = run_scavenge(world)
    log = read_log(world)
    span = world.note_end(log.end)
    for name in ids:
        first = store.unfinished.get(name, span)
        store.unfinished[name] = Span(span.step, first.start, span.end)
    if left := [e for e in log.events if e.name in ids and e.stream != COPIES]:
        raise world.diverged('an erased event is still in the log', names(left))
    check_status_tells_of_erasures(world, result)
    if world.is_away:
        return
    outside = secrets_outside(world)
    for name in set(ids) - outside:
        store.erased[name] = store.unfinished.pop(name)
    if outside & set(ids) and not store.shared_places:
        raise world.diverged('an erasure leaves the event in a place that it was given', sorted(outside & set(ids)))
    if result.status != 0 and not (store.unfinished or store.shared_places):
        raise world.diverged('an erasure stays unfinished although it was repeated in every place', result)
    compare(world, 'after an erasure, the log', log.events, set(store.visible()))
    check_files(world, 's', store, 'an erasure')
    check_archives(world, 'an erasure')


@dataclasses.dataclass(frozen=True)
class Erase(Step):
    name: str

    def apply(self, world: World) -> None:
        if any(e.name == self.name and e.stream != COPIES for e in world.store.readable()):
            erase(world, [self.name])


@dataclasses.dataclass(frozen=True)
class RepeatErasures(Step):
    def apply(self, world: World) -> None:
        if world.store.unfinished and not world.is_away:
            erase(world, sorted(world.store.unfinished))


@dataclasses.dataclass(frozen=True)
class RunLink(Step):
    def apply(self, world: World) -> None:
        store = world.store
        if store.link_may_be_stuck or not store.visible(STREAMS[0]):
            return
        if not store.link_runs:
            world.require(world.run('esdb-link', 'create', LINK, STREAMS[0], '--no-archive', '--jq', '{data}'), 'creating a link', 0, *[9] * bool(store.removed))
        world.require(world.run('esdb-link', 'run', '--once'), 'running a link', 0, *[9] * bool(store.removed))
        log = read_log(world)
        new = [e for e in log.events if e.position >= store.end]
        copied = {e.name for e in store.events if e.stream == COPIES}
        if [e.name for e in new] != [e.name for e in store.visible(STREAMS[0]) if e.name not in copied]:
            raise world.diverged('a link does not copy each event once', names(new))
        store.events += new
        store.link_runs.append(world.note_end(log.end))


@dataclasses.dataclass(frozen=True)
class Unmount(Step):
    def apply(self, world: World) -> None:
        if world.store.places and not world.is_away:
            replace_unused_directories(world)
            world.shell('mv far away; mkdir far')
            world.is_away = True


@dataclasses.dataclass(frozen=True)
class Mount(Step):
    """What was archived under the mount point in spite of a warning is moved to the disk."""

    def apply(self, world: World) -> None:
        if world.is_away:
            world.shell('cp -a far/. away; rm -rf far; mv away far')
            world.is_away = False


def truncates_erased(store: History, before: History | None, unread: set[Event]) -> bool:
    """Whether a new truncation covers an unread event that had been erased. It records only the positions of its first and last
    event, so a reader that stands between them cannot tell whether it has missed any other."""
    truncated = {e.stream for e in store.removed.keys() - (before.removed.keys() if before else set())}
    truncated |= {e.stream for e in store.left_out - (before.left_out if before else set())}
    return any(e.stream in truncated and store.is_erased(e) and all(e.version < kept.version for kept in store.visible(e.stream)) for e in unread)


def restates_removal(store: History, before: History | None) -> bool:
    """Whether a second restore may have recorded a removal of an earlier one again, with a bound beyond the reader's position."""
    if before is None or before.incarnation in (0, store.incarnation):
        return False
    return any(e.stream in FOLLOWED for e in before.removed)


def is_beyond_comparison(store: History, before: History) -> bool:
    """Whether the reader comes from a restored copy from which the store does not descend, and the store has removed the event at
    which it stood. No checksum is left to show that the copy had the same event there, so the store must not trust the position."""
    return before.incarnation not in {store.incarnation, *store.ancestors} and any(e.position == before.end - 1 for e in store.removed)


@dataclasses.dataclass(frozen=True)
class Tail(Step):
    """A reader with a cursor file. It gets status 9 once for removed events, and every time for another history."""

    def apply(self, world: World) -> None:
        store, before = world.store, world.cursor
        command = ('esdb-tail', *(f'{stream}*' for stream in FOLLOWED), '--cursor-file', 'cursor', '--from', 'start', '--no-archive',
                   '--until-end', *FIELDS)
        result = world.run(*command)
        world.require(result, 'a reader with a cursor file', 0, 4, 9)
        got = parse(world, result).events
        world.cursor = store.copy()
        known = set(before.events if before else ())
        unread = {e for e in store.events if e not in known and e.stream in FOLLOWED}
        if result.status == 9 and (again := world.run(*command)).status != 0:
            if before is None or (store.continues(before) and not is_beyond_comparison(store, before)):
                world.complain('a cursor file of the same history is refused', again)
            world.shell('rm -f cursor')
            world.cursor = None
            world.counts['refused cursor files'] += 1
        elif before is None or store.continues(before):
            compare(world, 'a reader with a cursor file', got, unread & set(store.visible()))
            removed = unread & store.removed.keys()
            if before and result.status != 9 and any(not store.is_erased(e) for e in removed):
                world.complain('a cursor file silently skips removed events', names(removed))
            if result.status == 9 and not removed and not restates_removal(store, before) and not truncates_erased(store, before, unread):
                world.complain('a reader with a cursor file is told of a loss, but has missed nothing', result)
        elif skipped := unread & set(store.visible()) - set(got):
            world.complain(f'a cursor file of another history skips events, with status {result.status}', names(skipped))
