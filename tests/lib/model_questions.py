"""model_questions.py: questions to the tools, and the answers that follow from the model."""

from __future__ import annotations

import json
from dataclasses import dataclass

from model_selection import Moment, Selection
from model_steps import Command, fold, folded
from store_model import FOREVER, Event, Model


@dataclass(frozen=True)
class Answer:
    output: str
    statuses: frozenset[int]


def answer(output: str, status: int) -> Answer:
    return Answer(output, frozenset([status]))

TAKES_WHAT_IS_LEFT = "--no-warn=removed-events"


@dataclass(frozen=True)
class Read:
    """esdb-read"""

    selection: Selection = Selection()
    first: int | None = None
    last: int | None = None
    versions: tuple[int | None, int | None] | None = None
    limit: int | None = None
    reverse: bool = False
    with_archive: bool = False
    answer: str = ""  # or --count, --any, --exit-status

    def command(self, model: Model) -> Command:
        out = ["esdb-read", *self.selection.options(model)]
        out += [f"--from={self.first}"] if self.first is not None else []
        out += [f"--to={self.last}"] if self.last is not None else []
        if self.versions:
            out.append("--versions=" + "..".join("" if v is None else str(v) for v in self.versions))
        out += [f"-n{self.limit}"] if self.limit is not None else []
        out += ["-r"] if self.reverse else []
        out += [] if self.with_archive else ["--no-archive"]
        out += [] if self.asks_for_whole_past() else [TAKES_WHAT_IS_LEFT]
        out += [self.answer] if self.answer else []
        return Command((*out, *self.selection.operands()))

    def asks_for_whole_past(self) -> bool:
        s = self.selection
        return s.as_of is not None and all(bound is None for bound in (self.first, self.last, self.versions, self.limit, s.since, s.until))

    def in_range(self, e: Event) -> bool:
        low, high = self.versions or (None, None)
        return (self.first or 0) <= e.position <= (FOREVER if self.last is None else self.last) and \
            (low or 0) <= e.version <= (FOREVER if high is None else high)

    def expected(self, model: Model) -> Answer:
        s = self.selection
        found = [e for e in s.events(model, self.with_archive) if self.in_range(e)]
        found = (found[::-1] if self.reverse else found)[:self.limit]
        output = f"{len(found)}\n" if self.answer == "--count" else "" if self.answer == "--any" else "".join(e.line for e in found)
        nothing = not found and self.answer in ("--any", "--exit-status")
        status = 4 if nothing or (s.missing(model) and self.answer != "--any") else 0
        low, high = self.versions or (None, None)
        statuses = s.statuses(model, status, self.with_archive, low or 0, FOREVER if high is None else high)
        if statuses != {status} and not self.asks_for_whole_past():  # the loss is accepted, but can hide whether a stream existed
            statuses = frozenset([status, 0])
        if self.limit == 0:  # nothing can be missing, but removed events can hide whether a stream existed
            unknown = s.statuses(model, status) != {status} and self.answer != "--exit-status"
            statuses = frozenset([status, 0] if unknown else [status])
        return Answer(output, statuses)


@dataclass(frozen=True)
class Tail:
    """esdb-tail --until-end"""

    selection: Selection = Selection()
    lines: int | None = None
    first: int | None = None  # takes the place of lines

    def command(self, model: Model) -> Command:
        begin = [f"--from={self.first}"] if self.first is not None else [f"-n{self.lines}"] if self.lines is not None else []
        return Command(("esdb-tail", "--until-end", "--no-archive", TAKES_WHAT_IS_LEFT, *begin, *self.selection.options(model),
                        *self.selection.operands()))

    def expected(self, model: Model) -> Answer:
        found = self.selection.events(model)
        if self.first is not None:
            found = [e for e in found if e.position >= self.first]
        else:
            found = found[max(0, len(found) - (10 if self.lines is None else self.lines)):]
        return answer("".join(e.line for e in found), 4 if self.selection.missing(model) else 0)


@dataclass(frozen=True)
class Streams:
    """esdb-stream list, info, exists"""

    names: tuple[str, ...] = ()
    action: str = "list"
    system: bool = False
    answer: str = ""  # or --count, --exit-status

    def command(self, model: Model) -> Command:
        return Command(("esdb-stream", self.action, *(["--system"] if self.system else []), *([self.answer] if self.answer else []), "--", *self.names))

    def about(self, model: Model, stream: str) -> str:
        events = [e for e in model.events if e.stream == stream]
        first, last = model.life(stream).first, events[-1]
        if stream.startswith(("$sub:", "$ds-producer:")):  # compaction removes superseded records without a tombstone
            first = next(e.version for e in events if not e.removed)
        shown = [e for e in events if e.version >= first] or [last]
        count = last.version + 1 - first - sum(first <= v <= last.version for v in model.life(stream).erased)
        out = {"stream_id": stream, "count": count, "first_version": first, "last_version": last.version}
        if self.action == "info":
            out |= {"first_position": shown[0].position, "last_position": last.position, "first_epoch_us": shown[0].epoch_us, "last_epoch_us": last.epoch_us}
        return json.dumps(out, ensure_ascii=False, separators=(",", ":")) + "\n"

    def expected(self, model: Model) -> Answer:
        if self.action != "list":
            there = [n for n in self.names if model.exists(n)]
            return answer("".join(self.about(model, n) for n in there) if self.action == "info" else "", 0 if len(there) == len(self.names) else 4)
        chosen = Selection(streams=self.names, system=self.system)
        there = [n for n in sorted({e.stream for e in model.events}, key=str.encode) if chosen.has_stream(n) and model.exists(n)]
        output = f"{len(there)}\n" if self.answer == "--count" else "".join(self.about(model, n) for n in there)
        return answer(output, 4 if self.answer == "--exit-status" and not there else 0)


@dataclass(frozen=True)
class Version:
    """esdb-stream version"""

    name: str
    at: Moment | None = None

    def command(self, model: Model) -> Command:
        return Command(("esdb-stream", "version", *([f"--at={self.at.us(model)}"] if self.at else []), "--", self.name))

    def expected(self, model: Model) -> Answer:
        if not self.at:
            there = model.exists(self.name)
            return answer(f"{model.next_version(self.name) - 1}\n" if there else "", 0 if there else 4)
        then = Selection((self.name,), literal=True, as_of=self.at)
        end = then.end(model)
        version = model.next_version(self.name, end) - 1 if model.exists(self.name, end) else -1
        # The store knows the versions that have left a trace, or were hidden then. When a later one was removed, it cannot answer.
        life = model.life(self.name, end)
        known = max([life.first - 1, *life.erased, *(e.version for e in model.events[:end] if e.stream == self.name and not e.lost)])
        return Answer(f"{version}\n", then.statuses(model, 0, with_archive=True, first_version=min(known, version) + 1))


@dataclass(frozen=True)
class Fold:
    """esdb-fold: of what a selection gives, or of a stream from its newest snapshot on"""

    selection: Selection = Selection()
    stream: str = ""

    def command(self, model: Model) -> Command:
        if self.stream:
            return Command(("esdb-fold", "--no-archive", "--", self.stream))
        return Command(("esdb-fold", "--no-archive", "--no-snapshot", *self.selection.options(model), *self.selection.operands()))

    def expected(self, model: Model) -> Answer:
        if self.stream:
            state, status = folded(model, self.stream)
            return answer(state + "\n" if status == 0 else "", status)
        missing = self.selection.missing(model)
        return Answer("" if missing else fold(self.selection.events(model)) + "\n", self.selection.statuses(model, 4 if missing else 0))


@dataclass(frozen=True)
class Trace:
    """esdb-trace correlated"""

    name: str

    def command(self, model: Model) -> Command:
        return Command(("esdb-trace", "correlated", "--no-archive", self.name))

    def expected(self, model: Model) -> Answer:
        found = [e for e in model.shown() if not e.removed and not e.stream.startswith("$") and e.metadata.get("correlation_id") == self.name]
        return answer("".join(e.line for e in found), 0 if found else 4)


@dataclass(frozen=True)
class Copy:
    """A backup, and what is restored of it, are the same store. Without --no-erasures, a restore compacts pending erasures away."""

    restored: bool = False

    def command(self, model: Model) -> Command:
        restore = "esdb-backup restore -q --no-erasures bk again && rm -rf bk && mv again bk && " if self.restored else ""
        return Command(("sh", "-c", f"rm -rf bk again && esdb-backup -q bk && {restore}esdb-diff -q store bk && esdb-read -S bk --all --no-archive"))

    def expected(self, model: Model) -> Answer:
        return answer("".join(e.line for e in Selection().events(model)), 0)


Question = Fold | Trace | Copy | Read | Tail | Streams | Version
