"""What goes into a store and comes out of it."""

import binascii
import json
from collections.abc import Mapping
from ctypes import c_char_p
from dataclasses import dataclass
from typing import Any, NamedTuple
from uuid import UUID

from . import _native as c
from ._errors import UsageError, call
from ._numbers import parse_json

_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode


@dataclass
class NewEvent:
    """An event to append.

    `data` is bytes or, like `metadata`, whatever json.dumps() takes. The default id is a UUID."""
    event_type: str
    data: Any = None
    metadata: Any = None
    event_id: str | UUID | None = None
    data_content_type: str | None = None


@dataclass
class Event:
    """A stored event, with the members that esdb-read prints. Binary data is bytes."""
    position: int
    stream_id: str
    version: int
    event_id: str
    event_type: str
    epoch_us: int
    data: Any = None
    metadata: Any = None
    data_content_type: str | None = None
    metadata_content_type: str | None = None


@dataclass
class Receipt:
    """Of an append: the position of its last event (-1: it had none), each stream's last version, and whether
    it was a repeat."""
    position: int
    versions: dict[str, int]
    existed: bool


class State(NamedTuple):
    """A fold or snapshot, with the version of the newest event that it includes."""
    value: Any
    version: int


@dataclass(frozen=True)
class ReadAt:
    """What save_snapshot() must know of how an Aggregate was loaded. Its members are internal."""
    position: int  # where the store ended before
    bookmark: bytes  # of its end afterwards
    metadata: dict[str, Any]  # for the snapshot
    stream: str
    version: int  # of the last event that was loaded

    def metadata_for(self, stream: str | UUID, version: int) -> dict[str, Any]:
        """A state of a later version also includes events that were not loaded, and whose types are not known."""
        if str(stream) != self.stream:
            raise UsageError(f"{stream}: read_at is that of another stream, {self.stream}")
        if version <= self.version:
            return self.metadata
        return {"$aggregate": {**self.metadata["$aggregate"], "types": None}}


@dataclass
class Aggregate:
    """From Store.load_aggregate(): the state of a stream is its `snapshot`, if it has one, followed by `events`.

    Pass `version` and `seen` to append() as `expect` and `seen`, or `version` and `read_at` to save_snapshot()."""
    snapshot: State | None
    events: list[Event]
    version: int
    seen: str
    read_at: ReadAt


def json_text(value: Any) -> Any:
    return c.text(_encode(value))


def json_or_bytes(value: Any) -> Any:
    if isinstance(value, bytes):
        return c.Text(at=value, len=len(value))
    return json_text(value)


def encode_program(program: str | None, args: Mapping[str, Any] | None) -> Any:
    """A jq program with the values of its variables in it. None gives an absent text."""
    if program is None:
        if args:
            raise UsageError("args needs a jq program in the same call")
        return c.Text()
    bound = c_char_p()
    call(c.jq_bind, c.text(program), json_text(dict(args or {})), bound)
    return c.text(c.take(bound))


def encode_event(stream: str | UUID, event: NewEvent) -> Any:
    if not isinstance(event, NewEvent):
        raise TypeError(f"expected a NewEvent, not {type(event).__name__}")
    new = c.NewEvent(stream_id=c.text(stream), event_type=c.text(event.event_type))
    if event.data is not None:
        new.data = json_or_bytes(event.data)
        new.binary = isinstance(event.data, bytes)
    if event.metadata is not None:
        new.metadata = json_text(event.metadata)
    if event.event_id is not None:
        new.event_id = c.text(event.event_id)
    if event.data_content_type is not None:
        new.data_content_type = c.text(event.data_content_type)
    return new


def decode_snapshot(stream: str | UUID, snapshot: Any) -> State:
    value = c.bytes_of(snapshot.state)
    return State(parse_json(value.decode(), f"the snapshot of {stream}") if snapshot.json else value, snapshot.version)


def describe_aggregate(snapshot: Any, events: list[Event], upcast_at: int | None) -> dict[str, Any]:
    """The metadata for a snapshot of the state, from which later loads tell whether its schemas still apply."""
    types: list[str] | None = []
    if snapshot.memory:
        earlier = json.loads(c.bytes_of(snapshot.metadata) or "{}").get("$aggregate")
        types = earlier.get("types") if isinstance(earlier, dict) else None
    if types is not None:
        types = sorted({*types, *(event.event_type for event in events)})
    return {"$aggregate": {"types": types, "upcast_at": upcast_at}}


def decode_event(members: dict[str, Any]) -> Event:
    if "data_base64" in members:
        members["data"] = binascii.a2b_base64(members.pop("data_base64"))
    event = object.__new__(Event)  # faster than Event(**members), and a newer library may add members
    event.__dict__ = members
    return event
