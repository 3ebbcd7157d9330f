"""store_model.py: what a store holds and shows, by "Tombstones" in format/FORMAT.md: the model that
model_check.py compares the tools with."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Any

FOREVER = 1 << 62


@dataclass
class Event:
    """An event as esdb-read printed it when it was new."""

    line: str
    all: dict[str, Any]
    removed: bool = False  # its bytes have left the log,
    lost: bool = False  # and nothing tells where it was

    def __post_init__(self) -> None:
        self.position: int = self.all["position"]
        self.version: int = self.all["version"]
        self.epoch_us: int = self.all["epoch_us"]
        self.stream: str = self.all["stream_id"]
        self.type: str = self.all["event_type"]
        self.id: str = self.all["event_id"]
        self.metadata: dict[str, Any] = self.all.get("metadata", {})


@dataclass(frozen=True)
class Life:
    """What is hidden of a stream, from the event at `position` on."""

    position: int = -1
    deleted: int = 0
    truncated: int = 0
    archived_from: int = 0
    archives: bool = False  # the last scavenge has archived, and so will the next one
    erased: frozenset[int] = frozenset()
    closed: bool = False

    @property
    def first(self) -> int:
        return FOREVER if self.closed else max(self.deleted, self.truncated)

    def hides(self, version: int) -> bool:
        return version < self.first or version in self.erased

    def hides_archived(self, version: int) -> bool:
        return self.closed or version < max(self.deleted, self.archived_from) or version in self.erased


@dataclass(frozen=True)
class Snapshot:
    """A state that esdb-fold has saved."""

    position: int  # where it was saved
    stream: str
    version: int
    begin: int  # the first version that was not deleted then
    state: str


@dataclass
class Model:
    events: list[Event] = field(default_factory=list)
    snapshots: list[Snapshot] = field(default_factory=list)
    subscriptions: dict[str, int] = field(default_factory=dict)  # the next position of each
    lives: dict[str, list[Life]] = field(default_factory=dict)
    archived: set[tuple[str, int]] = field(default_factory=set)  # stream and version
    to_erase: set[tuple[str, int]] = field(default_factory=set)  # likewise, by a store that is restored

    def life(self, stream: str, end: int = FOREVER) -> Life:
        """The last one that was said before position `end`."""
        return next((x for x in reversed(self.lives.get(stream, [])) if x.position < end), Life())

    def is_gone(self, e: Event) -> bool:
        """Is it missing even from the past? An erased event is, before it is compacted."""
        return e.removed or e.version in self.life(e.stream).erased

    def next_version(self, stream: str, end: int = FOREVER) -> int:
        return 1 + max((e.version for e in self.events if e.stream == stream and e.position < end), default=-1)

    def exists(self, stream: str, end: int = FOREVER) -> bool:
        after, life = self.next_version(stream, end), self.life(stream, end)
        return after > 0 and after > life.deleted and not life.closed

    def snapshot(self, stream: str) -> Snapshot | None:
        """The one that a fold begins with: S1 to S5 in format/FORMAT.md."""
        life, erased = self.life(stream), [(x.position, x.erased) for x in self.lives.get(stream, [])]
        good = [s for s in self.snapshots if s.stream == stream and s.version >= max(life.deleted, life.truncated - 1) and s.begin == life.deleted and
                not any(version <= s.version for at, versions in erased if at > s.position for version in versions - self.life(stream, at).erased)]
        return max(good, key=lambda s: (s.version, s.position), default=None)

    def shown(self, end: int = FOREVER) -> list[Event]:
        """What was shown when the event before position `end` was the newest, also what was removed since."""
        lives = {stream: self.life(stream, end) for stream in self.lives}
        return [e for e in self.events if e.position < end and not lives.get(e.stream, Life()).hides(e.version)]

    def from_archives(self, end: int = FOREVER) -> list[Event]:
        """What archives add to that."""
        now = {stream: self.life(stream) for stream, _ in self.archived}
        then = {stream: self.life(stream, end) for stream, _ in self.archived}
        return [e for e in self.events if (e.stream, e.version) in self.archived and e.position < end and
                not then[e.stream].hides_archived(e.version) and not now[e.stream].closed and e.version not in now[e.stream].erased]

    def rewind(self, end: int) -> None:
        """The store as it was before the event at position `end`, with what was erased since."""
        erased = {stream: self.life(stream).erased for stream in self.lives}
        del self.events[end:]
        self.snapshots = [s for s in self.snapshots if s.position < end]
        self.lives = {stream: [x for x in lives if x.position < end] for stream, lives in self.lives.items()}
        self.archived = {(s, v) for s, v in self.archived if v < self.life(s).truncated}
        self.subscriptions = {}
        self.to_erase = {(s, v) for s, versions in erased.items() for v in versions - self.life(s).erased if v < self.next_version(s)}

    def learn(self, output: str) -> list[Event]:
        """Takes in new events, as esdb-read printed them."""
        new = [Event(line + "\n", json.loads(line)) for line in output.splitlines()]
        for e in new:
            expect(e.position == len(self.events), f"position {e.position} follows {len(self.events) - 1}")
            expect(e.version == self.next_version(e.stream), f"{e.stream}: version {e.version} follows {self.next_version(e.stream) - 1}")
            expect(not self.events or e.epoch_us >= self.events[-1].epoch_us, f"position {e.position} is older than the one before")
            self.events.append(e)
        return new


class Wrong(Exception):
    """A tool did something else than the model."""


def expect(condition: bool, text: str) -> None:
    if not condition:
        raise Wrong(text)
