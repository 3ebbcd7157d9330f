"""What goes into a store and comes out of it.

The library only borrows the texts in a structure. ctypes keeps whatever is assigned to a field alive as long as the
structure itself, so only a copy of a structure needs care: see encode_query().
"""

import binascii
import json
from collections.abc import Iterable, Mapping, Sequence
from ctypes import c_char_p
from dataclasses import dataclass
from typing import Any, NamedTuple

from . import _native as c
from ._errors import UsageError, call

Names = str | Iterable[str] | None
_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode


@dataclass
class NewEvent:
    """An event to append.

    `data` is bytes or, like `metadata`, whatever json.dumps() takes. The default id is a UUID."""
    event_type: str
    data: Any = None
    metadata: Any = None
    event_id: str | None = None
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


def encode_event(stream: str, event: NewEvent) -> Any:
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


def decode_event(members: dict[str, Any]) -> Event:
    if "data_base64" in members:
        members["data"] = binascii.a2b_base64(members.pop("data_base64"))
    event = object.__new__(Event)  # faster than Event(**members), and a newer library may add members
    event.__dict__ = members
    return event


class Query:
    """Selects the events that meet all arguments.

    They mean what the options of esdb-read(1) mean, and `streams` None is --all.
    `args` gives values to the variables of `select`: {"who": "ann"} defines $who.

    `any_of` is a union of sets such as {"types": [...], "tags": [...]}: any of a set's types, with all of its tags."""

    def __init__(
        self,
        streams: Names = None,
        *,
        types: Names = None,
        tags: Names = None,
        ids: Names = None,
        any_of: Sequence[Mapping[str, Sequence[str]]] | None = None,
        grep: Names = None,
        ignore_case: bool = False,
        match: Mapping[str, Any] | None = None,
        select: str | None = None,
        args: Mapping[str, Any] | None = None,
        all_tags: bool = False,
        literal: bool = False,
        upcast: bool = False,
        erasures: bool = False,
    ) -> None:
        q = c.Query()
        self._native = q
        c.query_init(q)
        flags = {
            c.ALL: streams is None,
            c.ALL_TAGS: all_tags,
            c.LITERAL: literal,
            c.UPCAST: upcast,
            c.WITH_ERASURES: erasures,
        }
        q.flags = sum(flag for flag, is_set in flags.items() if is_set)
        q.streams, q.stream_count = _names("streams", streams)
        q.types, q.type_count = _names("types", types)
        q.tags, q.tag_count = _names("tags", tags)
        q.ids, q.id_count = _names("ids", ids)
        if any_of is not None:
            match = dict(**(match or {}), **{"$or": any_of})  # a second "$or" is a TypeError
        if grep is not None:
            search: dict[str, Any] = {"texts": [grep] if isinstance(grep, str) else sorted(set(grep))}
            if ignore_case:  # written as the tools write it, so that both save the same selector
                search["ignore_case"] = True
            match = dict(**(match or {}), **{"$grep": search})
        elif ignore_case:
            raise UsageError("ignore_case needs grep")
        if match is not None:
            q.match = json_text(match)
        q.select = encode_program(select, args)


def _names(argument: str, names: Names) -> tuple[Any, int]:
    if names is None:
        return None, 0
    array, count = c.texts(names)
    if count == 0:  # the library would select everything
        raise UsageError(f"{argument}: the list is empty")
    return array, count


def encode_query(query: Query | str) -> Any:
    """A struct esdb_query that the caller may change."""
    owner = query if isinstance(query, Query) else Query([query])
    copy = c.Query.from_buffer_copy(owner._native)
    copy.owner = owner  # keeps what it points to alive
    return copy
