"""What a store must show. The model knows nothing of segments, frames or records, and runs no tool."""

from __future__ import annotations

import dataclasses
import enum
from typing import NamedTuple

STREAMS = ('orders', 'visits', 'meters')
LINK = 'copies'  # of the first stream
COPIES = f'$link:{LINK}'
OWN = 's/archive'


class Event(NamedTuple):
    """A user's event, or a link's copy of one. Both have the same name, which is their id and part of their data."""

    position: int
    stream: str
    version: int
    name: str
    epoch_us: int


class Span(NamedTuple):
    """The positions that one step has written."""

    step: int
    start: int
    end: int


class Answer(enum.Enum):
    NO = enum.auto()
    MAYBE = enum.auto()
    YES = enum.auto()


def had_happened(span: Span | None, end: int) -> Answer:
    """Whether a log that is cut before position `end` has what a step did. Inside the step, either is right."""
    if span is None or end <= span.start:
        return Answer.NO
    return Answer.YES if end >= span.end else Answer.MAYBE


@dataclasses.dataclass
class History:
    """One store, backup or copy, with its archives."""

    spans: list[Span] = dataclasses.field(default_factory=list)
    events: list[Event] = dataclasses.field(default_factory=list)  # all that were ever appended
    removed: dict[Event, Span] = dataclasses.field(default_factory=dict)
    erased: dict[str, Span] = dataclasses.field(default_factory=dict)
    unfinished: dict[str, Span] = dataclasses.field(default_factory=dict)  # erasures; their events may or may not show
    archived: dict[Event, str] = dataclasses.field(default_factory=dict)  # with the place
    spare: set[Event] = dataclasses.field(default_factory=set)  # restored into the log, but perhaps in an archive too
    places: list[str] = dataclasses.field(default_factory=list)  # outside the store
    shared_places: set[str] = dataclasses.field(default_factory=set)  # may hold archives of an abandoned history
    link_runs: list[Span] = dataclasses.field(default_factory=list)
    size_limits: dict[int, tuple[str, int]] = dataclasses.field(default_factory=dict)  # stream and size, by the position of the record
    archive_policies: dict[int, tuple[str, str]] = dataclasses.field(default_factory=dict)  # likewise stream and place; '': withdrawn
    moves: dict[str, tuple[str, Span]] = dataclasses.field(default_factory=dict)  # where the archives of a former place are now
    given_up: dict[str, int] = dataclasses.field(default_factory=dict)  # emptied places, with the position after that record
    expired: dict[Event, Span] = dataclasses.field(default_factory=dict)  # their archives were deleted
    lost: set[Event] = dataclasses.field(default_factory=set)  # in a salvage; an archive that passes them gives them up
    left_out: set[Event] = dataclasses.field(default_factory=set)  # erased; a restore has kept the record that calls them archived
    expiry_end: int = 0  # the position after the newest list of expired archives; compaction removes the older lists
    outside: str = 'far/0-0'  # where to archive outside the store; two histories would compete for keys, so each has its own
    ancestors: set[int] = dataclasses.field(default_factory=set)  # the incarnations from which this one was restored
    link_may_be_stuck: bool = False
    incarnation: int = 0  # the step that restored the store

    def copy(self) -> History:
        members = {name: value if isinstance(value, (int, str)) else value.copy() for name, value in vars(self).items()}
        return History(**members)

    @property
    def end(self) -> int:
        return self.spans[-1].end if self.spans else 0

    def rename_place(self, old: str, new: str) -> None:
        def renamed(place: str) -> str:
            return new if place == old else place
        self.outside = renamed(self.outside)
        self.archived = {e: renamed(place) for e, place in self.archived.items()}
        self.places = [renamed(place) for place in self.places]
        self.shared_places = {renamed(place) for place in self.shared_places}
        self.moves = {former: (renamed(place), span) for former, (place, span) in self.moves.items()}

    def places_by_policy(self) -> dict[str, str]:
        return {stream: place for stream, place in dict(self.archive_policies.values()).items() if place}

    def is_erased(self, event: Event) -> bool:
        return event.name in self.erased or event.name in self.unfinished

    def visible(self, stream: str | None = None) -> list[Event]:
        return [e for e in self.events if e not in self.removed and not self.is_erased(e) and stream in (None, e.stream)]

    def in_archives(self, place: str | None = None) -> set[Event]:
        return {e for e, where in self.archived.items() if place in (None, where) and not self.is_erased(e)}

    def readable(self) -> set[Event]:
        return set(self.visible()) | self.in_archives()

    def continues(self, earlier: History) -> bool:
        return self.spans[:len(earlier.spans)] == earlier.spans

    def left_out_later(self, end: int) -> set[Event]:
        """The erased events before position `end` that a later scavenge has passed while it archived their stream."""
        def is_passed(erased: Event) -> bool:
            following = min((e for e in self.removed if e.stream == erased.stream and e > erased), default=None)
            return following is not None and (following in self.archived or following in self.expired) and self.removed[following].end > end
        return {e for e in self.events if e.position < end and self.is_erased(e) and e not in self.removed and is_passed(e)}

    def cut(self, end: int) -> History:
        """This history as it was before position `end`, except that erasures stay, and so do the archives of later times."""
        past = self.copy()
        past.spans = [span._replace(end=min(span.end, end)) for span in self.spans if span.start < end]
        past.events = [e for e in self.events if e.position < end]
        names = {e.name for e in past.events}
        past.removed = {e: span for e, span in self.removed.items() if e.position < end}
        past.archived = {e: place for e, place in self.archived.items() if e.position < end}
        past.expired = {e: span for e, span in self.expired.items() if e.position < end}
        past.left_out = {e for e in self.left_out if e.position < end} | self.left_out_later(end)
        past.erased = {name: span for name, span in self.erased.items() if name in names}
        past.unfinished = {name: span for name, span in self.unfinished.items() if name in names}
        past.link_runs = [span for span in self.link_runs if span.start < end]
        past.size_limits = {position: limit for position, limit in self.size_limits.items() if position < end}
        past.archive_policies = {position: policy for position, policy in self.archive_policies.items() if position < end}
        past.shared_places |= {place for e, place in self.archived.items() if place != OWN and self.removed[e].end > end}
        past.link_may_be_stuck |= past.link_runs != self.link_runs or any(run.end > end for run in past.link_runs)
        return past


class Losses(NamedTuple):
    """The streams that a restore has to name, and those that it may name."""

    removed: set[str]
    erased: set[str]
    possible: set[str]


def of_unknown_length(history: History, end: int, shown: set[Event]) -> set[str]:
    """The streams of which a restore cannot tell how long they were before position `end`: its log shows nothing of them, and
    their next event is neither in the log nor in an archive of the store. It may warn that they lack events."""
    following = {e.stream: e for e in reversed(history.events) if e.position >= end}
    return {stream for stream, e in following.items() if e in history.removed and e not in history.in_archives(OWN)} - {e.stream for e in shown}


def has_undated_erasure(history: History, end: int) -> bool:
    """Whether an erased copy from before position `end` was still in the log then, and has left it with a later archive. Only that
    scavenge gives it a tombstone (FORMAT.md, Links), so a restore cannot tell when it was erased, and may warn that it lacks it."""
    return any(e.stream == COPIES for e in history.left_out_later(end))


def has_undated_miss(history: History, past: History) -> bool:
    """Whether the link had missed an archived event by the end of `past`, and its source was scavenged again later. That may have
    replaced the earlier records with a summary, so a restore cannot tell when the event left the log, and may warn of the miss."""
    removals = {e: span for e, span in history.removed.items() if e.stream == STREAMS[0] and e in history.archived}
    return (bool(past.link_runs) and any(past.link_runs[-1].end <= e.position < past.end for e in removals)
            and any(span.end > past.end for span in removals.values()))


def losses_of(past: History, shown: set[Event]) -> Losses:
    """What a reader could see at the end of `past`, in the log or in archives, and cannot see in a restored store whose log has `shown`."""
    losses = Losses(set(), set(), {COPIES} if past.link_may_be_stuck else set())
    copied = {e.name for e in past.events if e.stream == COPIES}
    for event in set(past.events) - shown:
        was_erased = had_happened(past.erased.get(event.name), past.end)
        was_removed = had_happened(past.removed.get(event), past.end)
        place = past.archived.get(event)
        if event in past.expired and (past.expiry_end > past.end or had_happened(past.expired[event], past.end) is not Answer.YES):
            losses.possible.add(event.stream)
            continue
        if was_erased is Answer.YES or (was_removed is Answer.YES and not place):
            continue
        was_there = was_erased is Answer.NO and (was_removed is Answer.NO or place is not None)
        if event.name in past.erased:  # an erasure always takes the copies along, so it is enough to name their source
            (losses.erased if was_there and event.stream != COPIES else losses.possible).add(event.stream)
        elif event.name in past.unfinished:
            losses.possible.add(event.stream)
        elif not place:
            (losses.removed if was_there else losses.possible).add(event.stream)
        elif event.stream == STREAMS[0] and past.link_runs and was_removed is not Answer.YES:
            # The link does not read archives. Whether it had reached the event may not be known, since the record has only a bound.
            was_in_log = was_there and was_removed is Answer.NO
            is_missed = was_in_log and event.name not in copied and had_happened(past.link_runs[-1], past.end) is Answer.YES
            (losses.removed if is_missed else losses.possible).add(event.stream)
        elif place != OWN and was_removed is not Answer.YES:  # a restore cannot see whether that archive still exists
            losses.possible.add(event.stream)
    oldest = {e.stream: e.version for e in sorted(shown, reverse=True)}
    passed = {e.stream for e in past.lost if e.position < past.end and e.version <= oldest.get(e.stream, e.version)}
    losses.possible.update(losses.removed, losses.erased, passed)
    return losses
