"""model_steps.py: what happens to a store: steps that are commands, and what each does to the model. A step means something
in every store, so that a history can be shortened by leaving steps out."""

from __future__ import annotations

import dataclasses
import json
import random
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Protocol

from store_model import Event, Model, Snapshot, expect

STREAMS = ["a", "ab", "order-1", "order-2", "Köln"]
TYPES = ["Placed", "Paid", "Order"]


@dataclass(frozen=True)
class Command:
    argv: tuple[str, ...]
    given: str = ""

    def run(self, cwd: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.argv, cwd=cwd, input=self.given, capture_output=True, encoding="utf-8", check=False, timeout=120)


class Step(Protocol):
    def command(self, model: Model) -> Command: ...

    def status(self, model: Model) -> int:
        """The exit status that is right."""

    def apply(self, model: Model, new: list[Event]) -> None:
        """What it does when it succeeds; `new`: the events that it added, which the model has learnt."""


@dataclass(frozen=True)
class Append:
    events: tuple[dict[str, Any], ...]
    batch: int = 4096

    def command(self, model: Model) -> Command:
        return Command(("esdb-append", "-q", "--batch", str(self.batch)), "".join(json.dumps(e, ensure_ascii=False) + "\n" for e in self.events))

    def status(self, model: Model) -> int:
        return 0

    def apply(self, model: Model, new: list[Event]) -> None:
        got = [{k: v for k, v in e.all.items() if k not in ("position", "version", "epoch_us")} for e in new]
        expect(got == list(self.events), f"appended {list(self.events)}, there is {got}")


@dataclass(frozen=True)
class Delete:
    stream: str

    def command(self, model: Model) -> Command:
        return Command(("esdb-stream", "delete", "--", self.stream))

    def status(self, model: Model) -> int:
        return 0 if model.exists(self.stream) else 4

    def apply(self, model: Model, new: list[Event]) -> None:
        live(model, self.stream, new, deleted=model.next_version(self.stream))


@dataclass(frozen=True)
class Undelete:
    stream: str

    def command(self, model: Model) -> Command:
        return Command(("esdb-stream", "undelete", "--", self.stream))

    def status(self, model: Model) -> int:
        return 0 if model.life(self.stream).deleted > 0 else 4

    def apply(self, model: Model, new: list[Event]) -> None:
        live(model, self.stream, new, deleted=0)


@dataclass(frozen=True)
class Truncate:
    stream: str
    before: int

    def command(self, model: Model) -> Command:
        return Command(("esdb-stream", "truncate", "--no-require-snapshot", "--ignore-subscriptions", "--before", str(self.before), "--", self.stream))

    def status(self, model: Model) -> int:
        if not model.exists(self.stream):
            return 4
        return 0 if self.before <= model.next_version(self.stream) else 3

    def apply(self, model: Model, new: list[Event]) -> None:
        life = model.life(self.stream)
        live(model, self.stream, new, truncated=max(self.before, life.truncated), archived_from=max(self.before, life.archived_from))


@dataclass(frozen=True)
class Scavenge:
    """All but the newest events of each stream."""

    keep: int
    streams: tuple[str, ...] = ()
    archive: bool = False

    def command(self, model: Model) -> Command:
        return Command(("esdb-scavenge", "-q", f"--keep={self.keep}", "--no-require-snapshot", "--ignore-subscriptions", *(["--archive"] if self.archive else []),
                        *(["--", *self.streams] if self.streams else ["--all"])))

    def status(self, model: Model) -> int:
        return 0 if all(model.exists(s) for s in self.streams) else 4

    def apply(self, model: Model, new: list[Event]) -> None:
        told = {e.stream.removeprefix("$meta:"): [e] for e in new}
        for stream in self.streams or sorted({e.stream for e in model.events if not e.stream.startswith("$")}):
            life, after = model.life(stream), model.next_version(stream)
            cuts = [after, *(v for v in reversed(range(after)) if not life.hides(v))]  # which leave 0, 1, 2, ... events
            before = cuts[self.keep] if self.keep < len(cuts) else 0
            if model.exists(stream) and before > life.first:
                archives = self.archive or life.archives
                if archives:
                    model.archived |= {(stream, v) for v in range(life.truncated, before) if v not in life.erased}  # deleted ones too
                live(model, stream, told.pop(stream, []), truncated=before, archives=archives)
        expect(not told, f"events of more streams were removed: {told}")


@dataclass(frozen=True)
class Erase:
    """One event, by the number of its id."""

    number: int
    compact: bool = True

    def command(self, model: Model) -> Command:
        return Command(("esdb-scavenge", "-q", "--no-require-snapshot", "--erase", f"e{self.number}", *([] if self.compact else ["--no-compact"])))

    def find(self, model: Model) -> Event | None:
        there = {e.position for e in model.events if not e.removed and e.version not in model.life(e.stream).erased}
        return next((e for e in model.events if e.id == f"e{self.number}" and (e.position in there or (e.stream, e.version) in model.archived)), None)

    def status(self, model: Model) -> int:
        return 0 if self.find(model) else 4

    def apply(self, model: Model, new: list[Event]) -> None:
        e = self.find(model)
        assert e
        archived = (e.stream, e.version) in model.archived
        model.archived.discard((e.stream, e.version))
        life = model.life(e.stream)
        if not archived or e.version < life.truncated or not life.hides(e.version):
            live(model, e.stream, new, erased=life.erased | {e.version})


@dataclass(frozen=True)
class Form:
    """All closed segments are compressed, or none is."""

    compressed: bool

    def command(self, model: Model) -> Command:
        return Command(("esdb-scavenge", "-q", "--compress" if self.compressed else "--decompress"))

    def status(self, model: Model) -> int:
        return 0

    def apply(self, model: Model, new: list[Event]) -> None:
        expect(not new, f"compression wrote events: {new}")


@dataclass(frozen=True)
class Restore:
    """A backup takes the place of the store, as it was some events ago."""

    back: int = 0

    def end(self, model: Model) -> int:
        """The whole store if it cannot be restored completely to that point, which other tests cover."""
        end = max(len(model.events) - self.back, 1)
        truncated = [e for e in model.shown(end) if e.removed and e.version < model.life(e.stream).truncated]
        return len(model.events) if truncated or any(e.lost for e in model.events[end - 1:]) else end

    def command(self, model: Model) -> Command:
        to = f"--to pos:{self.end(model) - 1} " if model.events else ""
        return Command(("sh", "-c", f"rm -rf bk new && esdb-backup -q bk && esdb-backup restore -q {to}bk new && rm -rf store && mv new store"))

    def status(self, model: Model) -> int:
        return 0

    def apply(self, model: Model, new: list[Event]) -> None:
        """`new`: the erasures that were carried out again."""
        for e in new:
            stream, version = e.stream.removeprefix("$meta:"), e.all["data"]["version"]
            expect((stream, version) in model.to_erase, f"{stream}: version {version} is erased in the restored store")
            model.to_erase.discard((stream, version))
            live(model, stream, [e], erased=model.life(stream).erased | {version})
        left = {(e.stream, e.version) for e in model.shown()} & model.to_erase
        expect(not left, f"erased events came back: {left}")


@dataclass(frozen=True)
class SaveState:
    """esdb-fold --save-snapshot"""

    stream: str

    def command(self, model: Model) -> Command:
        return Command(("esdb-fold", "--no-archive", "--save-snapshot", "--", self.stream))

    def status(self, model: Model) -> int:
        return folded(model, self.stream)[1]

    def apply(self, model: Model, new: list[Event]) -> None:
        begin, version = model.snapshot(self.stream), model.next_version(self.stream) - 1
        count = sum(e.stream == self.stream and (not begin or e.version > begin.version) for e in model.shown())
        expect(len(new) == (count > 0), f"{count} events came after the last snapshot, written was {new}")
        for e in new:
            last = max(x.version for x in model.shown() if x.stream == self.stream)
            model.snapshots.append(Snapshot(e.position, self.stream, version if version == last else last, model.life(self.stream).deleted, folded(model, self.stream)[0]))


@dataclass(frozen=True)
class Consume:
    """A named tail takes what is new."""

    name: str

    def command(self, model: Model) -> Command:
        return Command(("esdb-tail", "--name", self.name, "--all", "--no-archive", "--from", "start", "--once"))

    def status(self, model: Model) -> int:
        return 0

    def output(self, model: Model) -> str:
        return "".join(e.line for e in model.shown() if not e.removed and not e.stream.startswith("$") and e.position >= model.subscriptions.get(self.name, 0))

    def apply(self, model: Model, new: list[Event]) -> None:
        model.subscriptions[self.name] = new[0].position if new else len(model.events)


def fold(events: Iterable[Event], state: str = "{}") -> str:
    """The state that tagged values make."""
    out = json.loads(state)
    for e in events:
        for key, value in e.all.get("data", {}).items():
            out[key] = out.get(key, 0) + value["$sum"] if isinstance(value, dict) else value
    return json.dumps(out, ensure_ascii=False, separators=(",", ":"))


def folded(model: Model, stream: str) -> tuple[str, int]:
    """The state of a stream, and the status of esdb-fold."""
    if not model.exists(stream):
        return "", 4
    begin, life = model.snapshot(stream), model.life(stream)
    if not begin and life.truncated > life.deleted:
        return "", 9
    return fold((e for e in model.shown() if e.stream == stream and (not begin or e.version > begin.version)), begin.state if begin else "{}"), 0


def live(model: Model, stream: str, new: list[Event], **change: Any) -> None:
    """Another life begins; nothing is written when it is the one before."""
    before = model.life(stream)
    now = dataclasses.replace(before, **change)
    if now == before and not new:
        return
    expect([e.stream for e in new] == ["$meta:" + stream], f"{stream}: {change}, and the events are {new}")
    model.lives.setdefault(stream, []).append(dataclasses.replace(now, position=new[0].position))


class Maker:
    """Steps by chance."""

    def __init__(self, rng: random.Random) -> None:
        self.rng, self.count = rng, 0

    def event(self) -> dict[str, Any]:
        rng = self.rng
        self.count += 1
        metadata: dict[str, Any] = {"correlation_id": f"c{rng.randrange(9)}", "tags": rng.sample(["new", "web", "vip"], rng.randrange(1, 3)), "shop": rng.choice(["north", "south"])}
        out = {"stream_id": rng.choice(STREAMS), "event_id": f"e{self.count}", "event_type": rng.choice(TYPES), "data": {"n": {"$sum": rng.randrange(9)}, "last": self.count}}
        return out | ({"metadata": metadata} if rng.random() < 0.7 else {})

    def step(self) -> Step:
        rng = self.rng
        draw, stream = rng.random(), rng.choice(STREAMS)
        if draw < 0.1:
            self.count += 1
            return Append(({"stream_id": stream, "event_id": f"e{self.count}", "event_type": "Large", "data": {"pad": "0" * 60000}},))
        if draw < 0.42:
            return Append(tuple(self.event() for _ in range(rng.choice([1, 2, 5, 12]))), rng.choice([1, 3, 4096]))
        if draw < 0.52:
            return Delete(stream)
        if draw < 0.62:
            return Undelete(stream)
        if draw < 0.7:
            return Truncate(stream, rng.choice([0, 1, 2, 4, 9]))
        if draw < 0.77:
            return Erase(rng.randrange(1, self.count + 2), rng.random() < 0.7)
        if draw < 0.8:
            return Form(rng.random() < 0.7)
        if draw < 0.83:
            return Restore(rng.choice([0, 1, 5]))
        if draw < 0.87:
            return SaveState(stream)
        if draw < 0.9:
            return Consume(rng.choice(["mail", "bill"]))
        return Scavenge(rng.choice([0, 1, 3]), (stream,) if rng.random() < 0.5 else (), rng.random() < 0.6)
