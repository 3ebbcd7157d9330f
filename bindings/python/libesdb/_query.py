"""Queries, and how they become a struct esdb_query.

The library only borrows the texts in a structure. ctypes keeps whatever is assigned to a field alive as long as the
structure itself, so only a copy of a structure needs care: see encode_query().
"""

import re
import time
from collections.abc import Iterable, Mapping, Sequence
from copy import deepcopy
from ctypes import c_uint64, c_void_p, pointer, string_at
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any
from uuid import UUID

from . import _native as c
from ._errors import Error, Incomplete, UsageError, call, split_warning
from ._handles import Finalized
from ._values import encode_program, json_text
from ._warnings import Audience, fail, refuse_doubts, warn

Names = str | Iterable[str] | None
Ids = str | UUID | Iterable[str | UUID] | None
Time = datetime | str | int
Sets = Sequence[Mapping[str, Sequence[str]]]

EPOCH = datetime.fromtimestamp(0, UTC)
DAY = re.compile(r"\d{4}-\d\d-\d\d|yesterday|today|tomorrow")


class Query:
    """Selects the events that meet all arguments.

    They mean what the options of esdb-read(1) mean, and `streams` None is --all.
    `args` gives values to the variables of `select`: {"who": "ann"} defines $who.
    `any_of` is a union of sets such as {"types": [...], "tags": [...]}: any of a set's types, with all of its tags.
    It may be empty only in `fail_if`, where it then matches every event.
    `partition` is a pair: (1, 4) selects the first of four.

    All ranges include their bounds. A time is a datetime, an `epoch_us`, or a text such as "-2h", which counts from
    when the Query is made. `as_of` is a position if it is an integer, and otherwise a time."""

    def __init__(
        self,
        streams: Ids = None,
        *,
        link: str | None = None,
        literal: bool = False,
        regex: bool = False,
        system: bool = False,
        partition: tuple[int, int] | None = None,
        types: Names = None,
        tags: Names = None,
        all_tags: bool = False,
        any_of: Sets | None = None,
        ids: Ids = None,
        where: Mapping[str, str | UUID | int | float | bool | None] | None = None,
        grep: Names = None,
        exclude: Names = None,
        ignore_case: bool = False,
        parse: str | None = None,
        match: Mapping[str, Any] | None = None,
        select: str | None = None,
        args: Mapping[str, Any] | None = None,
        select_timeout: float | None = None,
        invert: bool = False,
        from_position: int | None = None,
        to_position: int | None = None,
        from_version: int | None = None,
        to_version: int | None = None,
        since: Time | None = None,
        until: Time | None = None,
        log_time: Names = None,
        log_time_format: str | None = None,
        log_time_only: bool = False,
        as_of: Time | None = None,
        upcast: bool = False,
        erasures: bool = False,
    ) -> None:
        if link is not None and streams is not None:
            raise UsageError("link and streams are mutually exclusive")
        if regex and (literal or streams is None):
            raise UsageError("regex needs streams, and cannot be used with literal")
        q = c.Query()
        self._native = q
        self._link = None if link is None else c.text(link)
        self._as_of_us: int | None = None
        c.query_init(q)
        flags = {
            c.ALL: streams is None and link is None,
            c.ALL_TAGS: all_tags,
            c.INVERT: invert,
            c.LITERAL: literal,
            c.REGEX: regex,
            c.UPCAST: upcast,
            c.WITH_ERASURES: erasures,
            c.WITH_SYSTEM: system,
        }
        q.flags = sum(flag for flag, is_set in flags.items() if is_set)
        q.streams, q.stream_count = _names("streams", streams)
        if partition is not None:
            number, count = partition
            q.partitions = c.number(count, least=1, most=c.INT_MAX)
            q.partition = c.number(number, least=1, most=count)

        q.from_position, q.to_position = _range(from_position, to_position)
        q.from_version, q.to_version = _range(from_version, to_version)
        q.since_us, q.until_us = _range(_epoch_us("since", since), _epoch_us("until", until))
        self._written_range = tuple(c.string(bound) if isinstance(bound, str) else None for bound in (since, until))
        if isinstance(as_of, int):
            q.as_of = c.number(as_of)
        else:
            self._as_of_us = _epoch_us("as_of", as_of)

        q.types, q.type_count = _names("types", types)
        q.tags, q.tag_count = _names("tags", tags)
        q.ids, q.id_count = _names("ids", ids)
        if where is not None:
            q.where, q.where_count = _wheres(where)
        self._has_no_sets = any_of in ([], ())
        sets = None if self._has_no_sets else any_of
        self._has_start = max(q.from_position, q.from_version, q.since_us) > 0
        times = _move_times(q, log_time, log_time_format, log_time_only)
        if ignore_case and grep is None and exclude is None:
            raise UsageError("ignore_case needs grep or exclude")
        special = {"$or": sets, "$grep": _grep(grep, ignore_case), "$exclude": _grep(exclude, ignore_case), "$log_time": times}
        q.match = _match(match, special)
        q.select, self._warnings, self._has_failed = _bind(select, args)
        if select_timeout is not None:
            q.select_timeout_ms = c.milliseconds(select_timeout, least=1, most=c.INT_MAX)
        if invert and not c.query_has_filter(q):
            raise UsageError("invert needs a filter")
        q.match = _match(match, special | {"$parse": parse})  # only now, since it is no filter

        self._rest_of_day: Query | None = None
        if isinstance(until, str) and since == until and DAY.fullmatch(until):
            rest = self._rest_of_day = deepcopy(self)
            rest._written_range = (None, None)
            rest._native.since_us, rest._native.until_us = _after_midnight(until)
            times = _move_times(rest._native, log_time, log_time_format, log_time_only)
            rest._native.match = _match(match, special | {"$log_time": times, "$parse": parse})

    def __getstate__(self) -> dict[str, Any]:
        """Pickles what the arguments have become, so that a time such as "-2h" is the same in every process."""
        return vars(self) | {"_native": _flatten(self._native), "_link": _flatten(self._link)}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._native = _rebuild(c.Query, state["_native"])
        self._link = None if state["_link"] is None else _rebuild(c.Text, state["_link"])


Selection = Query | str | UUID

# The arrays of a struct esdb_query, and the fields that hold their lengths.
_COUNTS = {"streams": "stream_count", "types": "type_count", "ids": "id_count", "where": "where_count", "tags": "tag_count"}


def _flatten(value: Any) -> Any:
    """Turns a native query, or a part of one, into values without pointers."""
    if isinstance(value, c.Text):
        address = c_void_p.from_buffer(value).value
        return None if address is None else string_at(address, value.len)
    if not hasattr(value, "_fields_"):
        return value
    fields = {}
    for name, _ in value._fields_:
        field = getattr(value, name)
        if name in _COUNTS:
            fields[name] = [_flatten(field[i]) for i in range(getattr(value, _COUNTS[name]))]
        else:
            fields[name] = _flatten(field)
    return fields


def _rebuild(kind: Any, value: Any) -> Any:
    """Reverses _flatten() for a value of the ctypes type `kind`."""
    if kind is c.Text:
        return c.Text() if value is None else c.Text(value, len(value))
    if isinstance(value, dict):
        return kind(*(_rebuild(field_kind, value[name]) for name, field_kind in kind._fields_))
    if isinstance(value, list):
        array_type = kind._type_ * len(value)
        return array_type(*(_rebuild(kind._type_, item) for item in value)) if value else None
    return value


def _names(argument: str, names: Ids) -> tuple[Any, int]:
    if names is None:
        return None, 0
    array, count = c.texts(names)
    if count == 0:  # the library would select everything
        raise UsageError(f"{argument}: the list is empty")
    return array, count


def _bind(select: str | None, args: Mapping[str, Any] | None) -> tuple[Any, list[bytes], bool]:
    """Also returns the warnings, and whether they are failures. They wait for a Store to use the query, since that decides what becomes of them."""
    if select is None:
        return encode_program(None, args), [], False
    audience = Audience(logs=False)
    program = audience.run(encode_program, (select, args))
    try:
        audience.run(refuse_doubts)
    except Incomplete:
        return program, audience.texts, True
    return program, audience.texts, False


def _range(first: int | None, last: int | None) -> tuple[int, int]:
    return (0 if first is None else c.number(first)), (c.UINT64_MAX if last is None else c.number(last))


def _epoch_us(argument: str, moment: Time | None) -> int | None:
    if moment is None:
        return None
    if isinstance(moment, datetime):
        epoch_us = (moment.astimezone(UTC) - EPOCH) // timedelta(microseconds=1)
        return max(epoch_us, 0)
    # A number is parsed too, so that seconds are refused instead of being taken for a day in 1970.
    text = moment if isinstance(moment, str) else str(c.number(moment))
    parsed = c_uint64()
    try:
        call(c.time_parse, c.text(text), time.time_ns() // 1000, parsed)
    except UsageError as error:
        raise UsageError(f"{argument}: {error}") from None
    return parsed.value


def _after_midnight(day: str) -> tuple[int, int]:
    midnight_us = _epoch_us("until", day) or 0
    end = datetime.fromtimestamp(midnight_us // 10**6).replace(hour=23, minute=59, second=59, microsecond=999999, fold=1)
    return _range(midnight_us + 1, _epoch_us("until", end))


def _wheres(where: Mapping[str, object]) -> tuple[Any, int]:
    members = []
    for key, value in dict(where).items():
        if isinstance(value, str | UUID):
            spelled = c.text(value)
        elif value is None or isinstance(value, int | float):
            spelled = json_text(value)
        else:
            raise TypeError(f"where: {key} cannot be compared with a {type(value).__name__}; use match")
        members.append(c.Where(c.text(key), spelled))
    array_type = c.Where * len(members)
    return array_type(*members), len(members)


def _grep(texts: Names, ignore_case: bool) -> dict[str, Any] | None:
    if texts is None:
        return None
    search: dict[str, Any] = {"texts": [texts] if isinstance(texts, str) else sorted(set(texts))}
    if ignore_case:  # written as the tools write it, so that both save the same selector
        search["ignore_case"] = True
    return search


def _move_times(q: Any, paths: Names, time_format: str | None, only: bool) -> dict[str, Any] | None:
    """With paths, the bounds apply to the time that an event has there, and no longer to that of its append."""
    if only and time_format is None:
        raise UsageError("log_time_only needs log_time_format")
    if paths is None:
        if time_format is not None:
            raise UsageError("log_time_format needs log_time")
        return None
    log_time: dict[str, Any] = {"paths": [paths] if isinstance(paths, str) else list(paths)}
    if time_format is not None:
        log_time["format"] = time_format
    if only:
        log_time["only"] = True
    if q.since_us > 0:
        log_time["since_us"] = q.since_us
    if q.until_us < c.UINT64_MAX:
        log_time["until_us"] = q.until_us
    q.since_us, q.until_us = _range(None, None)
    return log_time


def _match(match: Mapping[str, Any] | None, special: Mapping[str, Any]) -> Any:
    given = {key: value for key, value in special.items() if value is not None}
    if given:
        match = dict(**(match or {}), **given)  # a key that is in both is a TypeError
    return c.Text() if match is None else json_text(match)


def as_query(selection: Selection) -> Query:
    return selection if isinstance(selection, Query) else Query([selection])


def _refuse_empty_union(query: Query) -> None:
    """A list that happens to be empty must not make a program read everything. A condition only becomes stricter."""
    if query._has_no_sets:
        raise UsageError("any_of: the list is empty; leave it out to select events of all types and tags")


def _copy_for_use(query: Query) -> Any:
    for text in query._warnings:
        (fail if query._has_failed else warn)(*split_warning(text))
    copy = c.Query.from_buffer_copy(query._native)
    copy.owner = query  # keeps what it points to alive
    return copy


class _Link(Finalized):
    """An esdb_link *, which must live as long as the query that it has narrowed."""

    def __init__(self) -> None:
        self.native = c_void_p()
        self._finalize = partial(c.link_close, self.native)


def encode_query(selection: Selection, db: c_void_p, *, is_fail_if: bool = False, follows: bool = False) -> Any:
    """A struct esdb_query that the caller may change. Only the store knows a link, or the position of a time."""
    query = as_query(selection)
    if not is_fail_if:
        _refuse_empty_union(query)
    q = _copy_for_use(query)
    if query._link is not None:
        q.link = _Link()
        call(c.link_open, db, query._link, q.link.native)
        call(c.link_narrow, q.link.native, q)
    _refuse_unix_time(q.as_of, db)
    if query._as_of_us is not None:
        end = c_uint64()
        call(c.position_at, db, query._as_of_us + 1, end)
        q.as_of = max(end.value - 1, 0)
        if end.value == 0:  # the store was still empty
            q.limit = 0
    written_range = (None, None) if follows else query._written_range
    if not is_fail_if and (q.type_count or any(written_range)):
        call(c.query_check, db, q, *written_range)
    rest = query._rest_of_day
    if rest is not None and Audience(logs=False).run(_selects_any_event, (rest, db)):
        advice = "until needs the time 23:59:59.999999 to include them"
        fail("doubtful-argument", f"the range begins and ends at 00:00, so later events of that day are left out; {advice}")
    return q


def _selects_any_event(query: Query, db: c_void_p) -> bool:
    """An error counts as no event, because the read that follows reports it."""
    cursor = c_void_p()
    try:
        q = encode_query(query, db)
        q.limit = min(q.limit, 1)
        q.flags |= c.WITH_ARCHIVES
        call(c.cursor_resume, db, q, None, 0, cursor)
        return call(c.cursor_next, cursor, c.Event()) == 0
    except Error:
        return False
    finally:
        c.cursor_close(cursor)


def _refuse_unix_time(as_of: int, db: c_void_p) -> None:
    """A time in seconds or finer units that is taken for a position would show the present."""
    if 10**9 <= as_of < 2**62:
        end = c_uint64()
        call(c.end_position, db, end)
        if as_of >= end.value:
            raise UsageError(f"as_of: the store has no position {as_of}; give a time as a datetime or as '@SECONDS'")


def leave_out_later_archives(query: Query, q: Any) -> None:
    """If `as_of` is a time, its position may be among removed events, and then does not separate them."""
    if query._as_of_us is not None:
        q.until_us = min(q.until_us, query._as_of_us)


def encode_for_reader(query: Query, db: c_void_p, from_version: int = 0, *, follows: bool = False) -> Any:
    """Like encode_query(), with two more attributes: whether the program has named a start, and `until_us` for archives."""
    q = encode_query(query, db, follows=follows)
    q.from_version = max(q.from_version, c.number(from_version))
    q.has_start = query._has_start or from_version > 0
    then = c.Query.from_buffer_copy(q)
    leave_out_later_archives(query, then)
    q.archived_until_us = then.until_us
    return q


def check_can_follow(query: Query) -> None:
    if query._as_of_us is not None or query._native.as_of != c.UINT64_MAX:
        raise UsageError("as_of cannot be used to follow or subscribe, because the past gets no new events")
    if query._link is not None:
        raise UsageError("link cannot be used to follow or subscribe; select its events, or its stream $link:NAME")


def set_subscribed_query(options: Any, query: Query) -> None:
    """A subscription records no ranges. Those that it can honour become options, and the others are refused."""
    check_can_follow(query)
    _refuse_empty_union(query)
    q = _copy_for_use(query)
    if q.from_version > 0 or min(q.to_version, q.to_position, q.until_us) < c.UINT64_MAX:
        raise UsageError("a subscription cannot have from_version, to_version, to_position or until")
    starts = [start for start in (options.from_position, q.from_position, q.since_us) if start > 0]
    if len(starts) > 1:
        raise UsageError("from_end, from_position and since are mutually exclusive")
    if options.group and q.partitions > 0:
        raise UsageError("group and partition are mutually exclusive")
    options.from_position = max(options.from_position, q.from_position)
    options.from_us = q.since_us
    options.partition = q.partition
    options.partitions = q.partitions
    options.query = pointer(q)
