"""What every node must show, by the manual and by "Tombstones" in format/FORMAT.md. The model knows nothing of nodes or segments."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase


@dataclass(eq=False)
class Event:
    stream: 'Stream'
    version: int
    position: int
    id: str
    is_erased: bool = False

    @property
    def secret(self) -> str:
        """A text that only this event has, and whatever was derived from it."""
        return f'secret-{self.id}-'

    @property
    def is_destroyed(self) -> bool:
        return self.is_erased or self.stream.is_closed

    @property
    def is_shown(self) -> bool:
        return not self.is_destroyed and self.version >= self.stream.first


@dataclass(eq=False)
class Stream:
    name: str
    events: list[Event] = field(default_factory=list)  # by version
    deleted: int = 0  # the first version that is not
    truncated: int = 0  # likewise
    is_closed: bool = False
    snapshots: dict[tuple[int, int], str] = field(default_factory=dict)  # states, by version and by `deleted` when they were saved

    @property
    def first(self) -> int:
        return max(self.deleted, self.truncated)

    @property
    def exists(self) -> bool:
        return not self.is_closed and len(self.events) > self.deleted

    def shown(self) -> list[Event]:
        return [e for e in self.events if e.is_shown]

    def accepts(self, expectation: str) -> bool:
        holds = {'any': True, 'exists': self.exists, 'no-stream': not self.exists, str(len(self.events) - 1): True}
        return not self.is_closed and holds.get(expectation, False)

    def valid_snapshots(self) -> dict[int, str]:
        return {version: state for (version, deleted), state in self.snapshots.items()
                if not self.is_closed and deleted == self.deleted and version >= deleted}

    def erase(self, event: Event) -> None:
        event.is_erased = True
        self.snapshots = {key: state for key, state in self.snapshots.items() if key[0] < event.version}

    def all_but_last(self, count: int) -> int:
        """The first version that stays."""
        shown = self.shown()
        return shown[-count].version if len(shown) > count else 0


@dataclass
class Policy:
    max_count: int = 0
    max_age_us: int = 0


@dataclass
class Subscription:
    pattern: str
    checkpoint: int = 0
    parked: list[Event] = field(default_factory=list)


@dataclass
class Link:
    pattern: str
    checkpoint: int = 0
    copies: list[Event] = field(default_factory=list)


@dataclass
class Model:
    streams: dict[str, Stream] = field(default_factory=dict)
    events: list[Event] = field(default_factory=list)  # by position
    policies: dict[str, Policy] = field(default_factory=dict)
    size_limits: dict[str, int] = field(default_factory=dict)
    subscriptions: dict[str, Subscription] = field(default_factory=dict)
    links: dict[str, Link] = field(default_factory=dict)

    def shown(self, pattern: str = '*') -> list[Event]:
        return [e for e in self.events if e.is_shown and fnmatchcase(e.stream.name, pattern)]

    def waiting(self, reader: Subscription | Link) -> list[Event]:
        return [e for e in self.shown(reader.pattern) if e.position >= reader.checkpoint]

    def policy(self, stream: Stream) -> Policy:
        """The one with the most literal characters."""
        patterns = [pattern for pattern in self.policies if fnmatchcase(stream.name, pattern)]
        return self.policies[max(patterns, key=lambda pattern: len(pattern.rstrip('*')))] if patterns else Policy()

    def needed(self) -> list[Event]:
        """The events that subscriptions and links keep from being scavenged. A parked event counts even if it is hidden."""
        readers = [*self.subscriptions.values(), *self.links.values()]
        return [e for reader in readers for e in self.waiting(reader)] + [e for s in self.subscriptions.values() for e in s.parked]

    def expire(self, stream: Stream, before: int, needed: list[Event]) -> None:
        before = min([before, *(e.version for e in needed if e.stream is stream and not e.is_erased)])
        if stream.exists and before > stream.first:
            stream.truncated = before

    def apply_policies(self, needed: list[Event]) -> None:
        """An age limit is either so short that every event exceeds it, or so long that none does."""
        for stream in self.streams.values():
            policy = self.policy(stream)
            if 0 < policy.max_age_us < 1_000_000:
                self.expire(stream, len(stream.events), needed)
            elif policy.max_count:
                self.expire(stream, stream.all_but_last(policy.max_count), needed)
