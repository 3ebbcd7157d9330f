"""The steps that make backups and copies, and those that go back to one."""

from __future__ import annotations

import dataclasses
import re
import shlex

from checks import check_archives, check_files, check_verifies, compare, names, read_log, secrets_in
from jobs import check_jobs_go_on, tells_of_jobs
from model import COPIES, OWN, STREAMS, Answer, Event, History, Losses, Span, had_happened, has_undated_erasure, has_undated_miss, losses_of, of_unknown_length
from places import repeat_later_changes, take_later_changes
from steps import Mount, RepeatErasures, Step, give_up_emptied_places, run_scavenge
from world import Result, Saved, World


def settle(world: World) -> None:
    """Before anything is copied, every place is there and every erasure was repeated."""
    Mount(world.step).apply(world)
    RepeatErasures(world.step).apply(world)


@dataclasses.dataclass(frozen=True)
class Backup(Step):
    target: str
    replaces_refused: bool

    def apply(self, world: World) -> None:
        settle(world)
        store, old = world.store, world.saved.get(self.target)
        result = world.run('esdb-backup', '-q', '--no-archive', self.target)
        if old and result.status == 3:
            may_be_forgotten = world.has_unmarked_fork and 'does not remember' in result.err
            if store.continues(old.history) and store.incarnation == old.history.incarnation and not may_be_forgotten:
                world.complain('a backup of the same history is refused', result)
            compare(world, 'a backup that was refused', read_log(world, self.target).events, set(old.history.visible()))
            world.counts['refused backups'] += 1
            if not self.replaces_refused:
                return
            world.shell(f'rm -rf {self.target}')
            old, result = None, world.run('esdb-backup', '-q', '--no-archive', self.target)
        world.require(result, 'a backup', 0)
        if old:
            abandoned = set(old.history.visible()) - set(store.events)
            if dropped := [e for e in abandoned if e.stream != COPIES]:
                world.complain('a backup drops events that the store has lost', names(dropped))
        compare(world, 'a backup', read_log(world, self.target).events, set(store.visible()))
        if store.erased:
            check_files(world, self.target, store, 'a backup')
        world.saved[self.target] = world.save()


@dataclasses.dataclass(frozen=True)
class Send(Step):
    def apply(self, world: World) -> None:
        settle(world)
        if world.store.events:
            world.require(world.run('esdb-backup', '-q', '--no-archive', '--follow', '--once', 'continuous'), 'a continuous backup', 0)
            world.sent.append(world.save())


@dataclasses.dataclass(frozen=True)
class Copy(Step):
    def apply(self, world: World) -> None:
        settle(world)
        world.shell('rm -rf copy; cp -a s copy')
        world.saved['copy'] = world.save()


@dataclasses.dataclass(frozen=True)
class PutBack(Step):
    def apply(self, world: World) -> None:
        if copy := world.saved.pop('copy', None):
            Mount(self.number).apply(world)
            world.replace_store('copy', copy)
            world.store = copy.history.copy()
            world.update_configuration()
            world.has_unmarked_fork = True


def newest_sent(world: World) -> Saved | None:
    """What a restore takes by default: of the incarnation that wrote last, the history with the latest event."""
    rivals = [s for s in world.sent if s.history.incarnation == world.sent[-1].history.incarnation]
    return max(rivals, key=lambda s: (s.history.spans[-1].step, s.step), default=None)


def use_restored(world: World, past: History, source: Saved, owed: set[Event]) -> Losses:
    """Makes `new` the store. Its log must show `owed`, and may show what was removed after the end of `past`."""
    world.replace_store('new', source)
    store = world.store = past.copy()
    store.ancestors.add(store.incarnation)
    store.incarnation, store.outside = world.step, f'far/{world.step}-0'
    world.update_configuration()
    log = read_log(world)
    optional = [e for e, span in past.removed.items() if not past.is_erased(e) and had_happened(span, past.end) is not Answer.YES]
    compare(world, 'a restored log', log.events, owed, optional)
    if log.end > past.end:
        world.note_end(log.end)
    # What the restore had to remove or erase, it has recorded after the end of the old log.
    again = Span(world.step, past.end, max(log.end, past.end + 1))
    for event in log.events:
        store.removed.pop(event, None)
        if store.archived.pop(event, None):
            store.spare.add(event)
    store.removed = {e: redone(span, again) for e, span in store.removed.items()}
    store.erased = {name: redone(span, again) for name, span in store.erased.items()}
    return losses_of(past, set(log.events))


def redone(span: Span, again: Span) -> Span:
    return span if span.end <= again.start else again._replace(start=min(span.start, again.start))


def names_absent_directory(world: World, result: Result) -> bool:
    """The archives of the restored time are put back only afterwards."""
    named = re.search(r'restored without the archives of (\S+),', result.err)
    return bool(named) and not secrets_in(world, named[1], '.archive')


def check_report(world: World, result: Result, losses: Losses, lacks_directory: bool) -> None:
    world.last_question = ''
    said = result.err.replace(f'link {COPIES} may miss', '')  # such a line is about the link's source
    named = {stream for stream in (*STREAMS, COPIES) if stream.removeprefix('$link:') in said}
    if losses.removed - named:
        world.complain('a restore does not name a stream that lacks removed events', f'{sorted(losses.removed - named)}, {result}')
    if losses.erased - named:
        world.complain('a restore does not name a stream that lacks erased events', f'{sorted(losses.erased - named)}, {result}')
    if named - losses.possible:
        world.complain('a restore names a stream that lacks nothing', f'{sorted(named - losses.possible)}, {result}')
    if losses.removed and result.status != 9:
        world.complain('a restore that lacks events exits with status 0', f'{sorted(losses.removed)}, {result}')
    if result.status == 9 and not losses.possible and not tells_of_jobs(result) and not lacks_directory:
        world.complain('a restore that lacks nothing exits with status 9', result)


def check_restored(world: World) -> None:
    store = world.store
    check_files(world, 's', store, 'a restore')
    check_verifies(world, 'a restore')
    if store.erased and store.places:  # a restore leaves it to a scavenge to erase from other places
        for place in store.places:
            result = run_scavenge(world, f'--archive={place}')
            world.require(result, 'after a restore, a scavenge', 0, 9)
            if result.status == 0 and (left := secrets_in(world, place) & store.erased.keys()):
                world.complain('after a restore, a scavenge leaves an erased event in its place', sorted(left))
        if result.status == 9:
            give_up_emptied_places(world)
        world.note_end(read_log(world).end)
    check_archives(world, 'a restore')


@dataclasses.dataclass(frozen=True)
class Restore(Step):
    source: str  # the directory
    to: str  # '', 'position' or 'time'
    point: int  # a step; the restore ends among the positions of this step, or of the last one before it
    offset: int  # back from the last of those positions
    takes_erasures: bool

    def apply(self, world: World) -> None:
        settle(world)
        source = world.save() if self.source == 's' else newest_sent(world) if self.source == 'continuous' else world.saved.get(self.source)
        if not source or not source.history.events:
            return
        # Only a restore marks a new history, so --erasures cannot tell the events of other forks apart.
        takes_erasures = self.takes_erasures and self.source != 's' and (world.store.continues(source.history) or not world.has_unmarked_fork)
        result, end = self.restore(world, source.history, ['--erasures', 's'] * (takes_erasures and self.number % 2), takes_erasures)
        world.require(result, 'a restore', 0, 9)
        lacks_directory = names_absent_directory(world, result)
        world.counts['restores'] += 1
        world.told += result.err
        state = self.state_at(world, source, end)
        past = state.cut(end)
        newest = source.history.cut(end)
        past.link_may_be_stuck, past.shared_places = newest.link_may_be_stuck, newest.shared_places
        take_later_changes(past, source.history)
        later = Span(world.step, end, end + 1)
        for newer in [source.history] + [world.store] * takes_erasures:
            common = {e.name for e in set(past.events) & set(newer.events)}
            past.erased = {name: later for name in common & newer.erased.keys()} | past.erased
            past.unfinished = {name: later for name in common & newer.unfinished.keys() - past.erased.keys()} | past.unfinished
        losses = use_restored(world, past, source, set(past.visible()))
        if self.to == 'time' and 'archives may show some later ones' in result.err:  # a restore cannot cut those outside the store
            world.store.spare |= {e for e, place in state.archived.items() if place != OWN and end <= e.position < world.store.end}
        unknown = of_unknown_length(state, end, set(world.store.visible()))
        losses.possible.update(stream for stream in unknown if f'{stream}: may lack' in result.err)
        if has_undated_erasure(state, end) and f'{COPIES}: may lack up to' in result.err:
            losses.possible.add(COPIES)
        if past.link_may_be_stuck and f'link {COPIES} may miss' in result.err:  # its checkpoint of that time is lost
            losses.possible.add(STREAMS[0])
        if has_undated_miss(state, past) and f'link {COPIES} may miss' in result.err:
            losses.possible.add(STREAMS[0])
        check_report(world, result, losses if self.to and end < source.history.end else losses._replace(erased=set()), lacks_directory)
        if self.to:
            check_jobs_go_on(world, 's')
        repeat_later_changes(world, end)
        check_restored(world)

    def state_at(self, world: World, source: Saved, end: int) -> History:
        """A continuous backup takes its oldest state that includes the point."""
        if self.source != 'continuous' or not self.to:
            return source.history
        # If the next event was removed, its time is lost, and nothing shows that a state which ends before it includes the time.
        following = next((e for e in source.history.events if e.position >= end), None)
        wanted = end + (self.to == 'time' and following in source.history.removed)
        return next(s.history for s in world.sent if s.directory == source.directory and s.history.end >= wanted)

    def restore(self, world: World, history: History, options: list[str], sees_original: bool = False) -> tuple[Result, int]:
        """Returns the outcome and the position after the last restored one. Follows the advice to end elsewhere."""
        span = next((s for s in reversed(history.spans) if s.step <= self.point), history.spans[0])
        last = max(span.start, span.end - 1 - self.offset)
        before, after = [*['env', 'ESDB_STORE='] * (not sees_original), 'esdb-backup', 'restore', '-q', *options], [self.source, 'new']
        if not self.to:
            return world.run(*before, *after), history.end
        if self.to == 'position':
            result = world.run(*before, '--to', f'pos:{last}', *after)
        else:
            event = next((e for e in reversed(history.events) if e.position <= last and e.stream != COPIES), history.events[0])
            last = max(e.position for e in history.events if e.epoch_us <= event.epoch_us)
            appended = next(i for i, line in enumerate(world.script) if line.startswith('events ') and f' {event.name} ' in line)
            world.script.insert(appended + 1, f'{event.name}=$(esdb-read --all --id {event.name} --jq .epoch_us)')
            result = world.run(*before, '--to', str(event.epoch_us), *after, shown=f'{shlex.join(before)} --to "${event.name}" {shlex.join(after)}')
        advice = re.search(r'positions ([0-9]+) to ([0-9]+)', result.err)
        # A time can also lead into the removed positions that follow its event, since their times are lost.
        reach = next((e.position for e in history.visible() if e.position > last), history.end) if self.to == 'time' else last
        if result.status == 4 and advice and last < int(advice[2]) and int(advice[1]) <= reach:
            last = int(advice[2]) if last >= int(advice[1]) else int(advice[1]) - 1
            result = world.run(*before, '--to', f'pos:{last}', *after)
        return result, last + 1


@dataclasses.dataclass(frozen=True)
class Salvage(Step):
    """One event of the log is damaged, and the store is replaced with what can be salvaged."""

    name: str

    def apply(self, world: World) -> None:
        settle(world)
        store = world.store
        victim = next((e for e in store.visible() if e.name == self.name), None)
        if not victim or victim.stream in (STREAMS[0], COPIES) or victim in store.spare or victim == store.visible(victim.stream)[-1]:
            return
        source = world.save()
        world.shell(f'sed -i s/secret-{self.name}-/SECRET-{self.name}-/ $(grep -l secret-{self.name}- s/log/*.log)')
        result = world.run('esdb-backup', 'restore', '-q', '--salvage', 's', 'new')
        world.require(result, 'a salvage', 9)
        if victim.stream not in result.err + result.out:
            world.complain('a salvage does not name the stream that lacks an event', result)
        world.counts['salvages'] += 1
        world.told += result.err + result.out
        past = store.copy()
        past.events.remove(victim)
        past.lost.add(victim)
        use_restored(world, past, source, set(past.visible()))
        # The new log has other checksums, so it needs new targets and cursor files.
        world.shell('rm -rf b0 b1 whole whole.kept-* continuous copy cursor')
        world.saved, world.sent, world.cursor, world.complete_backup = {}, [], None, None
        check_restored(world)
