"""model_selection.py: the options by which several tools select events, and what they mean in the model."""

from __future__ import annotations

from dataclasses import dataclass, replace

import esdb_checksum
import filters_reference as filters
from store_model import FOREVER, Event, Model


@dataclass(frozen=True)
class Moment:
    """The time of the event at a position, and some microseconds."""

    position: int
    plus: int = 0

    def us(self, model: Model) -> int:
        return (model.events[min(self.position, len(model.events) - 1)].epoch_us if model.events else 10**15) + self.plus


@dataclass(frozen=True)
class Selection:
    """What several tools take. Each member that is not its default is an option, and a question is shortened by setting it back."""

    streams: tuple[str, ...] = ()  # none: --all
    literal: bool = False
    system: bool = False
    partition: tuple[int, int] | None = None
    types: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()
    where: tuple[str, str] | None = None
    ids: tuple[str, ...] = ()
    invert: bool = False
    since: Moment | None = None
    until: Moment | None = None
    as_of: int | Moment | None = None

    def options(self, model: Model) -> list[str]:
        out = [f"--{name}" for name in ("literal", "system") if getattr(self, name)]
        out += [f"--partition={self.partition[0]}/{self.partition[1]}"] if self.partition else []
        for option, values in (("-t", self.types), ("--tag", self.tags), ("--id", self.ids)):
            out += [x for value in values for x in (option, value)]
        out += ["--where", "=".join(self.where)] if self.where else []
        out += ["-v"] if self.inverts() else []
        out += [f"--since={self.since.us(model)}"] if self.since else []
        out += [f"--until={self.until.us(model)}"] if self.until else []
        if self.as_of is not None:
            out.append(f"--as-of={self.as_of.us(model)}" if isinstance(self.as_of, Moment) else f"--as-of=pos:{self.as_of}")
        return out

    def operands(self) -> list[str]:
        return ["--", *self.streams] if self.streams else ["--all"]

    def end(self, model: Model) -> int:
        """The position behind the newest event of then."""
        if self.as_of is None:
            return FOREVER
        if isinstance(self.as_of, int):
            return self.as_of + 1
        us = self.as_of.us(model)
        return sum(e.epoch_us <= us for e in model.events)

    def has_stream(self, name: str) -> bool:
        if self.partition and esdb_checksum.checksum(name.encode()) % self.partition[1] + 1 != self.partition[0]:
            return False
        hidden = name.startswith("$") and not self.system
        for p in self.streams:
            if self.literal or not filters.has_wildcard(p):
                if name == (p if self.literal else filters.unescaped(p)):
                    return True
            elif (not hidden or p.startswith("$")) and filters.is_match(p, name):
                return True
        return not self.streams and not hidden

    def inverts(self) -> bool:
        return self.invert and bool(self.types or self.tags or self.where or self.ids)

    def passes(self, e: Event) -> bool:
        passed = (not self.types or any(filters.is_match(t, e.type) for t in self.types)) and (not self.ids or e.id in self.ids) and \
            (not self.tags or bool(set(self.tags) & set(e.metadata.get("tags", [])))) and \
            (not self.where or e.metadata.get(self.where[0]) == self.where[1])
        return passed != self.inverts()

    def in_time(self, model: Model, e: Event) -> bool:
        return (not self.since or e.epoch_us >= self.since.us(model)) and (not self.until or e.epoch_us <= self.until.us(model))

    def events(self, model: Model, with_archive: bool = False) -> list[Event]:
        found = {e.position: e for e in model.shown(self.end(model)) if not model.is_gone(e)}
        if with_archive:
            found |= {e.position: e for e in model.from_archives(self.end(model))}
        return [e for _, e in sorted(found.items()) if self.has_stream(e.stream) and self.in_time(model, e) and self.passes(e)]

    def missing(self, model: Model) -> bool:
        """Is a stream named that does not exist, or did not then?"""
        names = [p if self.literal else filters.unescaped(p) for p in self.streams if self.literal or not filters.has_wildcard(p)]
        return any(not model.exists(name, self.end(model)) for name in names)

    def statuses(self, model: Model, status: int, with_archive: bool = False, first_version: int = 0,
                 last_version: int = FOREVER) -> frozenset[int]:
        """The status, or 9 when some of what was shown then was removed, and is in no archive that is read. Events that came
        later may count as removed, too, when nothing tells where they were, and so may all of a permanently deleted stream."""
        if self.as_of is None:
            return frozenset([status])
        end = self.end(model)
        there = {e.position for e in model.events if with_archive and (e.stream, e.version) in model.archived}
        gone = [e for e in model.events if model.is_gone(e) and e.version >= first_version and self.has_stream(e.stream) and
                not e.stream.startswith("$") and e.position not in there]
        shown = {e.position for e in model.shown(end)}
        if missed := [e for e in gone if e.position in shown and e.version <= last_version]:
            return frozenset([9] if any(map(self.passes, missed)) else [9, status, 0])  # a removal may record that the filters reject them
        unplaced = any(e.lost and e.position >= end or e.position in shown and model.life(e.stream).closed for e in gone)
        statuses = {status, 9} if unplaced else {status}
        named = replace(self, partition=None)
        unknown = any(e.lost and e.position >= end and named.has_stream(e.stream) and
                      (with_archive or first_version > 0 or not self.has_stream(e.stream)) for e in model.events)
        return frozenset(statuses | {0} if unknown else statuses)  # whether a stream existed before the events that are read
