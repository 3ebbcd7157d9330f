"""The operations on a store."""

import errno
import json
import os
import weakref
from collections.abc import Iterable, Mapping
from ctypes import c_char_p, c_int64, c_uint64, c_void_p, pointer
from typing import Any, Self, TypeVar

from . import _native as c
from ._errors import NotFound, SystemFailure, call, warn
from ._handles import Pool, lock
from ._readers import Reader, Source, Subscription
from ._values import Event, NewEvent, Query, Receipt, State, decode_event, encode_event, encode_query, json_or_bytes, json_text

S = TypeVar("S", bound=Source)


class Store:
    """An open store, which threads and forked children may share. `timeout`: how many seconds to wait for a lock."""

    def __init__(self, path: str | os.PathLike[str], *, readonly: bool = False, timeout: float = 5) -> None:
        self.path = os.fspath(path) if os.path.isabs(path) else os.path.join(os.getcwd(), path)
        self._pool = Pool(self.path, c.READ if readonly else c.APPEND, c.number(round(timeout * 1000), most=2**31 - 1))
        weakref.finalize(self, self._pool.close).atexit = False

    @classmethod
    def create(cls, path: str | os.PathLike[str], *, exist_ok: bool = False, durable: bool = True) -> "Store":
        """Creates and opens a store. One that is not `durable` never syncs: a system crash can lose its events."""
        try:
            call(c.create, c.string(os.fspath(path)), c.Settings(durability=c.DURABLE if durable else c.NOT_DURABLE))
        except SystemFailure as error:
            if not (exist_ok and error.errno == errno.EEXIST):
                raise
        return cls(path)

    def close(self) -> None:
        """Also closes the readers and subscriptions. Other calls that are under way finish."""
        self._pool.close()
        with lock:
            sources = list(self._pool.sources)
        for source in sources:
            source.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def append(self, stream: str, *events: NewEvent, expect: int = c.ANY, seen: str | None = None,
               idempotent: bool = False) -> Receipt:
        """Appends all events or none, and returns when they are durable.

        Raises Conflict unless the stream is at version `expect` (or ANY, NO_STREAM, EXISTS) and the condition `seen` holds.
        With `idempotent`, events that are already there with the same ids are not written again."""
        return self.append_all([(stream, event) for event in events], expect={stream: expect}, seen=seen, idempotent=idempotent)

    def append_all(self, events: Iterable[tuple[str, NewEvent]], *, expect: Mapping[str, int] | None = None,
                   seen: str | None = None, idempotent: bool = False) -> Receipt:
        """Like append(), for pairs of stream and event, and with the expected versions of any streams."""
        receipt = c.Receipt()
        with self._pool.borrow() as handle:
            c.batch_clear(handle.batch)
            for stream, event in events:
                call(c.batch_add, handle.batch, encode_event(stream, event))
            for stream, version in dict({} if expect is None else expect).items():
                call(c.batch_expect, handle.batch, c.text(stream), c.number(version, c.EXISTS))
            if seen is not None:
                call(c.batch_expect_seen, handle.batch, c.text(seen))
            call(c.append, handle.db, handle.batch, c.IDEMPOTENT if idempotent else 0, receipt)
            versions = {c.bytes_of(s.stream_id).decode(): s.last_version for s in receipt.streams[:receipt.stream_count]}
        return Receipt(receipt.last_position if receipt.count else -1, versions, receipt.existed)

    def seen(self, query: Query | str) -> str:
        """The condition that the query's result has not changed. Take it before reading; join several with +."""
        condition = c_char_p()
        with self._pool.borrow() as handle:
            call(c.seen, handle.db, encode_query(query), condition)
        return c.take(condition)

    def load(self, stream: str, *, from_version: int = 0, upcast: bool = False) -> tuple[list[Event], int]:
        """The events of one stream, and the version to expect when appending to it: NO_STREAM if it does not exist."""
        array, version = c_char_p(), c_int64()
        with self._pool.borrow() as handle:
            call(c.stream_load, handle.db, c.text(stream), c.number(from_version), c.UPCAST if upcast else 0, array, version)
        return [decode_event(members) for members in json.loads(c.take(array))], version.value

    def read(self, query: Query | str = Query(), *, after: str | None = None, reverse: bool = False, limit: int | None = None,
             from_version: int = 0) -> Reader:
        """Iterates over the selected events in the order of the log, from its start or `after` a bookmark."""
        q = encode_query(query)
        q.flags |= c.REVERSE if reverse else 0
        q.limit = c.UINT64_MAX if limit is None else c.number(limit)
        q.from_version = c.number(from_version)
        return self._reader(q, after, follows=False)

    def follow(self, query: Query | str = Query(), *, after: str | None = None) -> Reader:
        """Like read(), but at the end it waits for new events."""
        return self._reader(encode_query(query), after, follows=True)

    def subscribe(self, name: str, query: Query | str | None = None, *, once: bool = False, from_end: bool = False,
                  group: bool = False, retries: int = 5, backoff: float = 1, lease: float = 15) -> Subscription:
        """Holds a durable subscription, as esdb-tail --name does. Without a query it must exist. Times are in seconds."""
        options = c.ConsumeOptions()
        c.consume_options_init(options)
        options.name, options.once, options.group, options.tell = c.string(name), once, group, warn
        options.from_position = c.FROM_END if from_end else 0
        options.retries = c.number(retries, most=2**31 - 1)
        options.backoff_ms, options.lease_ms = c.number(round(backoff * 1000)), c.number(round(lease * 1000), 1)
        if query is not None:
            options.query = pointer(encode_query(query))
        return self._track(Subscription(self._pool.borrow(), c.consumer_open, options))

    def fold(self, query: Query | str, *, reduce: str | None = None, init: Any = None, save_every: int | None = None) -> State:
        """Merges the events' data as esdb-fold does, or runs the jq program `reduce` on them.

        A fold of one stream starts from its snapshot, and saves a new one if it had to fold `save_every` events or more."""
        options, fold, result = c.FoldOptions(c.FOLD_TAGGED), c_void_p(), c.FoldResult()
        options.flags = 0 if save_every is None else c.FOLD_WILL_SAVE
        if reduce is not None:
            options.kind, options.program = c.FOLD_REDUCE, c.text(reduce)
        if init is not None:
            options.init = json_text(init)
        q = encode_query(query)
        with self._pool.borrow() as handle:
            try:
                call(c.fold_open, options, fold)
                call(c.fold_read, fold, handle.db, q)
                call(c.fold_next, fold, result)
                state = State(json.loads(c.bytes_of(result.state)), result.version)
                if save_every is not None:
                    call(c.fold_save, fold, handle.db, c.number(save_every, 1))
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
        """Saves a state, JSON or bytes. `read_at` is end_position() before its events were read: a later erasure is a Conflict."""
        snapshot = c.NewSnapshot(c.number(version), json_or_bytes(value), not isinstance(value, bytes))
        with self._pool.borrow() as handle:
            call(c.snapshot_save_of, handle.db, c.text(stream), snapshot, c.number(read_at), None)

    def load_snapshot(self, stream: str) -> State | None:
        """The stream's latest snapshot, if it has one."""
        snapshot = c.Snapshot()
        try:
            with self._pool.borrow() as handle:
                call(c.snapshot_load, handle.db, c.text(stream), c.SnapshotQuery(0, c.UINT64_MAX, c.UINT64_MAX), snapshot)
        except NotFound:
            return None
        value, is_json, version = c.bytes_of(snapshot.state), snapshot.json, snapshot.version
        c.snapshot_release(snapshot)
        return State(json.loads(value) if is_json else value, version)

    def delete(self, stream: str, *, expect: int = c.ANY, hard: bool = False) -> None:
        """Deletes a stream; with `hard`, permanently."""
        if not isinstance(hard, bool):
            raise TypeError(f"hard must be a bool, not {type(hard).__name__}")
        with self._pool.borrow() as handle:
            call(c.stream_delete, handle.db, c.text(stream), c.number(expect, c.EXISTS), hard, None)

    def erase(self, *event_ids: str, reason: str = "") -> int:
        """Erases the events with these ids, in all streams, and returns their number. The next compaction removes their bytes."""
        counts = (c_uint64 * len(event_ids))()
        with self._pool.borrow() as handle:
            call(c.event_erase_all, handle.db, *c.texts(event_ids), c.Text(), c.text(reason), counts)
        return sum(counts)

    def _reader(self, query: Any, after: str | None, follows: bool) -> Reader:
        bookmark = None
        if after is not None:
            bookmark = c.Bookmark()
            call(c.bookmark_parse, c.text(after), bookmark)
        return self._track(Reader(self._pool.borrow(), query, bookmark, follows))

    def _track(self, source: S) -> S:
        with lock:
            self._pool.sources.add(source)
        return source
