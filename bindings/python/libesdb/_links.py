"""Warns a read model of a link that was created again, as libcore/consumer/consumer_link.c warns other subscriptions.

A read model has only its bookmark. So a creation is news to it in the same way as a removal by retention: if the store
recorded it at or after both the bookmark's position and its `checked`. FORMAT.md, "Links", describes the records.
"""

import json
from ctypes import c_uint64, c_void_p
from typing import Any, NamedTuple

from . import _native as c
from ._errors import call
from ._warnings import warn

COPIES, DEFINITIONS, CHECKPOINTS = "$link:", "$link-def:", "$link-state:"


class Record(NamedTuple):
    position: int
    stream: str
    event_type: str
    data: bytes


def _read(db: c_void_p, query: Any) -> list[Record]:
    records, event, cursor = [], c.Event(), c_void_p()
    try:
        call(c.cursor_resume, db, query, None, 0, cursor)
        while call(c.cursor_next, cursor, event) == 0:
            stream, event_type = c.bytes_of(event.stream_id).decode(), c.bytes_of(event.event_type).decode()
            records.append(Record(event.position, stream, event_type, c.bytes_of(event.data)))
    finally:
        c.cursor_close(cursor)
    return records


def _query(stream: str, flags: int, begin: int, end: int) -> Any:
    query = c.Query()
    c.query_init(query)
    query.flags, query.from_position, query.to_position = flags, begin, end - 1
    query.streams, query.stream_count = c.texts(stream)
    return query


class LinkWatch:
    """Watches the links whose streams a query names, literally or by a wildcard. It borrows the query."""

    def __init__(self, db: c_void_p, query: Any, start: Any) -> None:
        self._db = db
        self._query = query
        self._checked = max(start.position, start.checked)
        streams = [] if query.flags & c.REGEX else [c.bytes_of(query.streams[i]).decode() for i in range(query.stream_count)]
        self._patterns = [DEFINITIONS + stream.removeprefix(COPIES) for stream in streams if stream.startswith(COPIES)]

    def check(self, read_end: int, reached: Any) -> bool:
        """The program has the events before `read_end`. Call this before it gets the bookmark `reached`, or its event.

        Returns whether it has warned."""
        if not self._patterns or max(reached.position, reached.checked) <= self._checked:
            return False
        end = c_uint64()
        call(c.end_position, self._db, end)
        created = {
            record.stream.removeprefix(DEFINITIONS): json.loads(record.data)
            for pattern in self._patterns
            for record in _read(self._db, _query(pattern, self._query.flags & c.LITERAL, self._checked, end.value))
            if record.event_type == "$link-created"
        }
        has_warned = False
        for name, definition in created.items():
            if effect := self._find_effect(name, definition, read_end, end.value):
                warn(
                    "saved-state",
                    f"the link {name} was created again, so the read model {effect}; rebuild it with after=None, "
                    "or accept that by opening the Store once with no_warn='saved-state'",
                )
                has_warned = True
        self._checked = end.value
        return has_warned

    def _find_effect(self, name: str, definition: Any, read_end: int, end: int) -> str | None:
        newest = _query(CHECKPOINTS + name, c.LITERAL | c.REVERSE, 0, end)
        newest.limit = 1
        checkpoint: Any = next((json.loads(record.data) for record in _read(self._db, newest) if record.data), {})
        if checkpoint.get("leaves_gap"):
            return "misses events that the earlier link had not copied"
        if not definition.get("first_copy"):
            return None
        if not checkpoint.get("repeats_nothing"):
            return "may get its sources twice" if read_end > 0 else None
        if self._has_lost_copies(name, read_end, end):
            return "misses events whose copies were deleted before it had read them"
        return None

    def _has_lost_copies(self, name: str, read_end: int, end: int) -> bool:
        """Looks at the copies as of each deletion of the link since, which shows them unless they were scavenged."""
        unread = c.Query.from_buffer_copy(self._query)
        unread.flags = unread.flags & ~c.WITH_ERASURES | c.LITERAL
        unread.streams, unread.stream_count = c.texts(COPIES + name)
        unread.from_position, unread.step_max, unread.limit = read_end, 0, 1
        for record in _read(self._db, _query(DEFINITIONS + name, c.LITERAL, read_end, end)):
            unread.as_of = record.position
            if record.event_type == "$link-deleted" and _read(self._db, unread):
                return True
        return False
