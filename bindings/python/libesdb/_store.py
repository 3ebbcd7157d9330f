"""The operations on a store.

Each one borrows a handle from the pool, which is why threads can share a Store. A result that points into the handle's
memory is copied before the handle goes back. Readers and subscriptions keep theirs until they are closed.
"""

import errno
import json
import os
import weakref
from collections.abc import Iterable, Mapping
from ctypes import c_char_p, c_int64, c_uint64, c_void_p, pointer
from typing import Any, Self, TypeVar

from . import _native as c
from ._errors import NotFound, SystemFailure, UsageError, call, warn
from ._handles import Pool, lock
from ._readers import Reader, Source, Subscription
from ._values import (
    Event,
    NewEvent,
    Query,
    Receipt,
    State,
    decode_event,
    encode_event,
    encode_program,
    encode_query,
    json_or_bytes,
    json_text,
)

S = TypeVar("S", bound=Source)

INT_MAX = 2**31 - 1


def _milliseconds(seconds: float) -> int:
    return round(seconds * 1000)


def _copy_receipt(receipt: Any) -> Receipt:
    versions = {}
    for stream in receipt.streams[:receipt.stream_count]:
        name = c.bytes_of(stream.stream_id).decode()
        versions[name] = stream.last_version
    position = receipt.last_position if receipt.count else -1
    return Receipt(position=position, versions=versions, existed=receipt.existed)


class Store:
    """An open store, which threads and forked children may share. `timeout`: how many seconds to wait for a lock."""

    def __init__(self, path: str | os.PathLike[str], *, readonly: bool = False, timeout: float = 5) -> None:
        if os.path.isabs(path):
            self.path = os.fspath(path)
        else:
            self.path = os.path.join(os.getcwd(), path)  # more handles are opened later, perhaps after a chdir()
        flags = c.READ if readonly else c.APPEND
        timeout_ms = c.number(_milliseconds(timeout), most=INT_MAX)
        self._pool = Pool(self.path, flags, timeout_ms)
        finalizer = weakref.finalize(self, self._pool.close)
        finalizer.atexit = False

    @classmethod
    def create(cls, path: str | os.PathLike[str], *, exist_ok: bool = False, durable: bool = True) -> "Store":
        """Creates and opens a store. One that is not `durable` never syncs: a system crash can lose its events."""
        directory = c.string(os.fspath(path))
        settings = c.Settings(durability=c.DURABLE if durable else c.NOT_DURABLE)
        try:
            call(c.create, directory, settings)
        except SystemFailure as error:
            if not (exist_ok and error.errno == errno.EEXIST):
                raise
        return cls(path)

    def close(self) -> None:
        """Also closes the readers and subscriptions. Other calls that are under way finish."""
        self._pool.close()
        for source in self._pool.list_sources():
            source.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def append(
        self,
        stream: str,
        *events: NewEvent,
        expect: int = c.ANY,
        seen: str | None = None,
        idempotent: bool = False,
    ) -> Receipt:
        """Appends all events or none, and returns when they are durable.

        Raises Conflict unless the stream is at version `expect` (or ANY, NO_STREAM, EXISTS) and the condition
        `seen` holds.
        With `idempotent`, events that are already there with the same ids are not written again."""
        pairs = [(stream, event) for event in events]
        return self.append_all(pairs, expect={stream: expect}, seen=seen, idempotent=idempotent)

    def append_all(
        self,
        events: Iterable[tuple[str, NewEvent]],
        *,
        expect: Mapping[str, int] | None = None,
        seen: str | None = None,
        idempotent: bool = False,
    ) -> Receipt:
        """Like append(), for pairs of stream and event, and with the expected versions of any streams."""
        receipt = c.Receipt()
        with self._pool.borrow() as handle:
            c.batch_clear(handle.batch)
            for stream, event in events:
                call(c.batch_add, handle.batch, encode_event(stream, event))
            if expect is not None:
                for stream, version in dict(expect).items():
                    call(c.batch_expect, handle.batch, c.text(stream), c.number(version, least=c.EXISTS))
            if seen is not None:
                call(c.batch_expect_seen, handle.batch, c.text(seen))
            flags = c.IDEMPOTENT if idempotent else 0
            call(c.append, handle.db, handle.batch, flags, receipt)
            return _copy_receipt(receipt)

    def seen(self, query: Query | str) -> str:
        """The condition that the query's result has not changed. Take it before reading; join several with +."""
        condition = c_char_p()
        with self._pool.borrow() as handle:
            call(c.seen, handle.db, encode_query(query), condition)
        return c.take(condition)

    def load(self, stream: str, *, from_version: int = 0, upcast: bool = False) -> tuple[list[Event], int]:
        """The events of one stream, and the version to expect when appending to it: NO_STREAM if it does not exist."""
        array = c_char_p()
        version = c_int64()
        with self._pool.borrow() as handle:
            flags = c.UPCAST if upcast else 0
            call(c.stream_load, handle.db, c.text(stream), c.number(from_version), flags, array, version)
        objects = json.loads(c.take(array))
        events = [decode_event(members) for members in objects]
        return events, version.value

    def read(
        self,
        query: Query | str = Query(),
        *,
        after: str | None = None,
        reverse: bool = False,
        limit: int | None = None,
        from_version: int = 0,
    ) -> Reader:
        """Iterates over the selected events in the order of the log, from its start or `after` a bookmark."""
        q = encode_query(query)
        if reverse:
            q.flags |= c.REVERSE
        q.limit = c.UINT64_MAX if limit is None else c.number(limit)
        q.from_version = c.number(from_version)
        return self._reader(q, after, follows=False)

    def follow(self, query: Query | str = Query(), *, after: str | None = None) -> Reader:
        """Like read(), but at the end it waits for new events."""
        return self._reader(encode_query(query), after, follows=True)

    def subscribe(
        self,
        name: str,
        query: Query | str | None = None,
        *,
        once: bool = False,
        from_end: bool = False,
        group: bool = False,
        retries: int = 5,
        backoff: float = 1,
        lease: float = 15,
    ) -> Subscription:
        """Holds a durable subscription, as esdb-tail --name does.

        Without a query it must exist. Times are in seconds."""
        options = c.ConsumeOptions()
        c.consume_options_init(options)
        options.name = c.string(name)
        options.once = once
        options.group = group
        options.tell = warn
        options.from_position = c.FROM_END if from_end else 0
        options.retries = c.number(retries, most=INT_MAX)
        options.backoff_ms = c.number(_milliseconds(backoff))
        options.lease_ms = c.number(_milliseconds(lease), least=1)
        if query is not None:
            options.query = pointer(encode_query(query))
        subscription = Subscription(self._pool.borrow(), c.consumer_open, options)
        return self._track(subscription)

    def fold(
        self,
        query: Query | str,
        *,
        reduce: str | None = None,
        args: Mapping[str, Any] | None = None,
        init: Any = None,
        save_every: int | None = None,
    ) -> State:
        """Merges the events' data as esdb-fold does, or runs the jq program `reduce` on them, with the variables `args`.

        A fold of one stream starts from its snapshot, and saves a new one if it had to fold `save_every`
        events or more."""
        if args and ("event" in args or "state" in args):
            raise UsageError("args: a reducer has its own $event and $state; choose another name")
        options = c.FoldOptions(kind=c.FOLD_TAGGED, program=encode_program(reduce, args))
        if save_every is not None:
            options.flags = c.FOLD_WILL_SAVE
        if reduce is not None:
            options.kind = c.FOLD_REDUCE
        if init is not None:
            options.init = json_text(init)
        q = encode_query(query)

        fold = c_void_p()
        result = c.FoldResult()
        with self._pool.borrow() as handle:
            try:
                call(c.fold_open, options, fold)
                call(c.fold_read, fold, handle.db, q)
                call(c.fold_next, fold, result)
                value = json.loads(c.bytes_of(result.state))
                state = State(value, result.version)
                if save_every is not None:
                    call(c.fold_save, fold, handle.db, c.number(save_every, least=1))
                return state
            finally:
                c.fold_close(fold)

    def end_position(self) -> int:
        """The position that the next event will get."""
        end = c_uint64()
        with self._pool.borrow() as handle:
            call(c.end_position, handle.db, end)
        return end.value

    def save_snapshot(self, stream: str, value: Any, version: int, *, read_at: int) -> None:
        """Saves a state, JSON or bytes.

        `read_at` is end_position() before its events were read: a later erasure is a Conflict."""
        is_json = not isinstance(value, bytes)
        snapshot = c.NewSnapshot(version=c.number(version), state=json_or_bytes(value), json=is_json)
        with self._pool.borrow() as handle:
            call(c.snapshot_save_of, handle.db, c.text(stream), snapshot, c.number(read_at), None)

    def load_snapshot(self, stream: str) -> State | None:
        """The stream's latest snapshot, if it has one."""
        latest = c.SnapshotQuery(min_version=0, max_version=c.UINT64_MAX, as_of=c.UINT64_MAX)
        snapshot = c.Snapshot()
        try:
            with self._pool.borrow() as handle:
                call(c.snapshot_load, handle.db, c.text(stream), latest, snapshot)
        except NotFound:
            return None
        value = c.bytes_of(snapshot.state)
        is_json = snapshot.json
        version = snapshot.version
        c.snapshot_release(snapshot)
        if is_json:
            return State(json.loads(value), version)
        return State(value, version)

    def delete(self, stream: str, *, expect: int = c.ANY, hard: bool = False) -> None:
        """Deletes a stream; with `hard`, permanently."""
        if not isinstance(hard, bool):
            raise TypeError(f"hard must be a bool, not {type(hard).__name__}")
        with self._pool.borrow() as handle:
            call(c.stream_delete, handle.db, c.text(stream), c.number(expect, least=c.EXISTS), hard, None)

    def erase(self, *event_ids: str, reason: str = "") -> int:
        """Erases the events with these ids, in all streams, and returns their number.

        The next compaction removes their bytes."""
        counts = (c_uint64 * len(event_ids))()
        with self._pool.borrow() as handle:
            ids, id_count = c.texts(event_ids)
            any_source = c.Text()
            call(c.event_erase_all, handle.db, ids, id_count, any_source, c.text(reason), counts)
        return sum(counts)

    def _reader(self, query: Any, after: str | None, follows: bool) -> Reader:
        bookmark = None
        if after is not None:
            bookmark = c.Bookmark()
            call(c.bookmark_parse, c.text(after), bookmark)
        reader = Reader(self._pool.borrow(), query, bookmark, follows)
        return self._track(reader)

    def _track(self, source: S) -> S:
        with lock:
            self._pool.sources.add(source)
        return source
