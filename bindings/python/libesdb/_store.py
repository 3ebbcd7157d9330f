"""The operations on a store.

Each one borrows a handle from the pool, which is why threads can share a Store. A result that points into the handle's
memory is copied before the handle goes back. Readers and subscriptions keep theirs until they are closed.
"""

import errno
import functools
import os
import time
import weakref
from collections.abc import Callable, Coroutine, Iterable, Mapping
from contextlib import ExitStack
from ctypes import POINTER, c_char_p, c_int64, c_size_t, c_uint64, c_void_p
from types import EllipsisType
from typing import Any, Concatenate, ParamSpec, Self, TypeVar, cast, overload
from uuid import UUID

from . import _native as c
from ._errors import (
    TELL_CONTEXT,
    Conflict,
    Incomplete,
    NotFound,
    PermanentlyDeleted,
    SystemFailure,
    Unavailable,
    UsageError,
    ask,
    call,
)
from ._handles import Handle, Pool
from ._numbers import parse_json
from ._query import (
    Query,
    Selection,
    as_query,
    check_can_follow,
    encode_for_reader,
    encode_query,
    leave_out_later_archives,
    set_subscribed_query,
)
from ._read_models import BookmarkedSubscription
from ._readers import Reader, Source, Subscription, WholeReader, open_archives, open_needed_archives
from ._values import (
    Aggregate,
    Event,
    NewEvent,
    ReadAt,
    Receipt,
    State,
    decode_event,
    decode_snapshot,
    describe_aggregate,
    encode_event,
    encode_program,
    json_or_bytes,
    json_text,
)
from ._warnings import Audiences, fail, refuse_doubts

M = TypeVar("M", bound=Callable[..., Any])
P = ParamSpec("P")
S = TypeVar("S", bound=Source)
T = TypeVar("T")

CATCH_UP_SECONDS = 0.005  # about as long as a node lags behind
BACKOFF_SECONDS = 1


def _in_turn(method: M) -> M:
    """Makes a method wait while too many others have a handle open, and gives it an audience."""

    @functools.wraps(method)
    def run(self: "Store", /, *arguments: Any, **keywords: Any) -> Any:
        operation: Callable[[], object] = functools.partial(method, self, *arguments, **keywords)
        return self._pool.run_in_turn(lambda: self._audiences.run(operation))

    return cast(M, run)


def _awaitable(
    method: Callable[Concatenate["Store", P], T]
) -> Callable[Concatenate["Store", P], Coroutine[Any, Any, T]]:
    """The same method for asyncio."""

    async def run(self: "Store", /, *arguments: P.args, **keywords: P.kwargs) -> T:
        import asyncio  # importing it takes longer than all the rest, and many programs do not need it

        return await asyncio.to_thread(lambda: method(self, *arguments, **keywords))

    functools.update_wrapper(run, method)
    run.__name__ += "_async"
    run.__qualname__ += "_async"
    run.__doc__ = f"Runs {method.__name__}() in a thread. If it is cancelled, that call may still be carried out."
    return run


def _no_match_after(handle: Handle, query: Selection, after: int | None, archive: bool) -> str:
    end_position = 0 if after is None else c.number(after, least=-1) + 1
    condition = c_char_p()
    q = encode_query(query, handle.db, is_fail_if=True)
    q.flags |= 0 if archive else c.NO_ARCHIVE
    call(c.seen_before, handle.db, q, end_position, condition)
    return c.take(condition)


def _is_permanently_deleted(handle: Handle, conflict: Conflict) -> bool:
    """Only such a stream fails an empty append that accepts any version. In a cluster, the leader answers that."""
    if not conflict.stream_id or conflict.stream_id.startswith("$"):
        return False
    stream = c.text(conflict.stream_id)
    versions_differ = conflict.expected not in (c.ANY, c.EXISTS, conflict.actual)
    if versions_differ and c.stream_info(handle.db, stream, c.StreamInfo(), None) == 0:
        return False  # an ordinary lost race, for which the append lock is not taken a second time
    c.batch_clear(handle.batch)
    call(c.batch_expect, handle.batch, stream, c.ANY)
    return bool(c.append(handle.db, handle.batch, 0, c.Receipt(), None) == c.ECONFLICT)


def _check_decision(handle: Handle, q: Any) -> None:
    """Raises Incomplete if events are gone that a decision may need. A stream's snapshot stands for those that it covers."""
    if q.as_of != c.UINT64_MAX:
        return  # a reader of the past has a stricter check
    if not any(ask(c.range_lacks, handle.db, q, reason) for reason in (c.LACK_REMOVED, c.LACK_LOST)):
        return
    if q.stream_count == 1 and not q.flags & c.REGEX and not c.query_has_filter(q):
        snapshots, count = POINTER(c.Snapshot)(), c_size_t()
        if c.snapshots_list(handle.db, q.streams[0], c.UINT64_MAX, snapshots, count, None) == 0:
            if count.value > 0:
                q.from_version = max(q.from_version, snapshots[0].version + 1)
            c.snapshots_free(snapshots, count)
    archives = c_void_p()
    try:
        open_needed_archives(handle.db, q, True, archives)
        call(c.query_check_missing, handle.db, q, archives, True)
    finally:
        c.archive_close(archives)


def _provide_archives(fold: c_void_p, handle: Handle, query: Selection, q: Any, where: bytes | None, opened: c_void_p) -> None:
    """Without a location, the fold opens the archives by itself if it needs them. Otherwise the caller closes `opened`."""
    then = c.Query.from_buffer_copy(q)
    leave_out_later_archives(as_query(query), then)
    if where is None:
        c.fold_search_archives(fold, then.until_us)
    else:
        open_archives(handle.db, where, opened)
        c.fold_use_archive(fold, opened, then.until_us)


def _location(archive: bool | str | os.PathLike[str]) -> bytes | None:
    """None stands for all directories in which the store has archives."""
    return None if isinstance(archive, bool) else c.string(os.fspath(archive))


def _check_can_use_bookmark(query: Selection | None, has_own_place: bool, retries: int | None, backoff: float, auto_ack: bool) -> None:
    if query is None:
        raise UsageError("after needs a query")
    if has_own_place or as_query(query)._native.partitions > 0:
        raise UsageError("after cannot be used with from_end, restart, group or partition")
    if (retries, backoff, auto_ack) != (None, BACKOFF_SECONDS, True):
        raise UsageError("after cannot be used with retries, backoff or auto_ack: saving the bookmark acknowledges events")


def _copy_receipt(receipt: Any) -> Receipt:
    versions = {}
    for stream in receipt.streams[:receipt.stream_count]:
        name = c.bytes_of(stream.stream_id).decode()
        versions[name] = stream.last_version
    position = receipt.last_position if receipt.count else -1
    return Receipt(position=position, versions=versions, existed=receipt.existed)


def _consent(keep_state: bool | str | Iterable[str], require_snapshot: bool, ignore_subscriptions: bool = False) -> Any:
    if not isinstance(require_snapshot, bool) or not isinstance(ignore_subscriptions, bool):
        raise TypeError("require_snapshot and ignore_subscriptions must be bools")
    names, count = c.texts([] if isinstance(keep_state, bool) else keep_state)
    return c.Consent(not require_snapshot, ignore_subscriptions, keep_state is True, names, count)


class Store:
    """An open store, which threads and forked children may share.

    `timeout` is how many seconds a call waits for a lock or for the cluster before it raises Unavailable.
    A read that is `consistent` includes everything that any node of a cluster had committed when it began.
    Any read raises Unavailable on a node that stays out of touch with its cluster, unless `no_warn` has "stale-node".

    A warning that is a failure raises Incomplete, unless `no_warn` names it; see esdb-warnings(7). With `strict`, so does a
    note that doubts a result. An append raises it only before it writes, and a reader or subscription is closed by it.
    Without `strict`, follow() and subscribe() treat an event that causes a failure like one on which `select` fails."""

    def __init__(
        self,
        path: str | os.PathLike[str],
        *,
        readonly: bool = False,
        timeout: float = 5,
        no_warn: str | Iterable[str] = (),
        strict: bool = False,
    ) -> None:
        if "://" in os.fspath(path) and not os.path.isdir(path):
            raise UsageError(f"{path}: Store takes the directory of a store, and no address; for a server, use its HTTP API")
        if os.path.isabs(path):
            self.path = os.fspath(path)
        else:
            self.path = os.path.join(os.getcwd(), path)  # more handles are opened later, perhaps after a chdir()
        flags = c.READ if readonly else c.APPEND
        timeout_ms = c.milliseconds(timeout, most=c.INT_MAX)
        self._audiences = Audiences(no_warn, strict)
        self._pool = self._audiences.run(lambda: Pool(self.path, flags, timeout_ms))
        self._finalizer = weakref.finalize(self, self._pool.close)
        self._finalizer.atexit = False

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
        """Also closes all readers and subscriptions, even if one of them raises. Calls that are under way finish."""
        with ExitStack() as closing:
            self._pool.close()
            for source in self._pool.list_sources():
                source._is_closed = True  # so that all stop waiting at the same time
                closing.callback(source.close)
            self._finalizer.detach()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __getstate__(self) -> object:
        raise TypeError(f"a Store cannot be pickled; pass its path, and open Store({self.path!r}) in the worker")

    def __copy__(self) -> Self:
        """A shallow copy stays in this process, so it can share the handles."""
        copy = object.__new__(type(self))
        vars(copy).update(vars(self))
        return copy

    def append(
        self,
        stream: str | UUID,
        *events: NewEvent,
        expect: int = c.ANY,
        seen: str | None = None,
        fail_if: Selection | None = None,
        after: int | None = None,
        archive: bool = True,
        idempotent: bool = False,
    ) -> Receipt:
        """Appends all events or none, and returns when they are durable.

        Raises Conflict unless the stream is at version `expect` (or ANY, NO_STREAM, EXISTS) and the condition
        `seen` holds. Also raises it if an event matches the query `fail_if`; with `after`, only events after that
        position count. That condition cannot read archives, so it raises Incomplete if a match may be archived, unless
        archive=False says that only the log counts.
        With `idempotent`, events that are already there with the same ids are not written again.
        Archived events count too, unless archive=False. An event without an id then raises Incomplete, and so does one
        that may be in an archive which is away."""
        pairs = [(stream, event) for event in events]
        versions: dict[Any, int] = {stream: expect}
        return self.append_all(
            pairs, expect=versions, seen=seen, fail_if=fail_if, after=after, archive=archive, idempotent=idempotent
        )

    def append_all(
        self,
        events: Iterable[tuple[str | UUID, NewEvent]],
        *,
        expect: Mapping[str, int] | Mapping[UUID, int] | None = None,
        seen: str | None = None,
        fail_if: Selection | None = None,
        after: int | None = None,
        archive: bool = True,
        idempotent: bool = False,
    ) -> Receipt:
        """Like append(), for pairs of stream and event, and with the expected versions of any streams."""
        if after is not None and fail_if is None:
            raise UsageError("after needs fail_if")
        if not archive and fail_if is None and not idempotent:
            raise UsageError("archive needs fail_if or idempotent")
        encoded = [encode_event(stream, event) for stream, event in events]  # before the turn: a generator may block
        versions: dict[Any, int] = {} if expect is None else dict(expect)
        operation = functools.partial(self._append, encoded, versions, seen, fail_if, after, archive, idempotent)
        return self._pool.run_in_turn(lambda: self._audiences.run(operation, may_refuse_result=False))

    def _append(
        self,
        encoded: list[Any],
        versions: dict[str | UUID, int],
        seen: str | None,
        fail_if: Selection | None,
        after: int | None,
        archive: bool,
        idempotent: bool,
    ) -> Receipt:
        if idempotent and not all(event.event_id.len for event in encoded):
            fail("idempotency", "an event has no event_id, so idempotent cannot recognize a repeat of it")
        receipt = c.Receipt()
        with self._pool.borrow() as handle:
            c.batch_clear(handle.batch)
            for event in encoded:
                call(c.batch_add, handle.batch, event)
            for stream, version in versions.items():
                call(c.batch_expect, handle.batch, c.text(stream), c.number(version, least=c.EXISTS))
            if seen is not None:
                call(c.batch_expect_seen, handle.batch, c.text(seen))
            if fail_if is not None:
                call(c.batch_expect_seen, handle.batch, c.text(_no_match_after(handle, fail_if, after, archive)))
            refuse_doubts()  # only now, because Incomplete means that nothing was written
            flags = c.IDEMPOTENT if idempotent else 0
            try:
                if not (idempotent and archive and call(c.batch_find_archived, handle.db, handle.batch, receipt)):
                    call(c.append, handle.db, handle.batch, flags, receipt)
            except Conflict as conflict:
                if not _is_permanently_deleted(handle, conflict):
                    raise
                final = PermanentlyDeleted(*conflict.args)
                vars(final).update(vars(conflict))
                raise final from None
            return _copy_receipt(receipt)

    @_in_turn
    def seen(self, query: Selection, *, consistent: bool = False) -> str:
        """The condition that the query's result has not changed. Take it before reading; join several with +.

        Raises Incomplete if events in the query's range were destroyed or lost. The range is no part of the condition."""
        condition = c_char_p()
        with self._borrow(consistent) as handle:
            q = encode_query(query, handle.db)
            call(c.seen, handle.db, q, condition)
            seen = c.take(condition)
            _check_decision(handle, q)
        return seen

    @_in_turn
    def load_aggregate(
        self,
        stream: str | UUID,
        *,
        upcast: bool = False,
        skip_erased: bool = False,
        archive: bool | str | os.PathLike[str] = True,
        consistent: bool = False,
    ) -> Aggregate:
        """The stream's latest snapshot from save_snapshot(), all later events, and the version to expect.

        Its own snapshot is one that was saved with the `read_at` of an Aggregate. It prefers that to a newer one of another
        program, unless events between the two are gone.

        Raises Incomplete if one of these events is missing. With `skip_erased`, erased events are left out instead.
        `archive` says where to find archived events, as for read(). No archive is opened unless an event is needed from it."""
        chosen = {
            c.AGGREGATE_UPCAST: upcast,
            c.AGGREGATE_SKIP_ERASED: skip_erased,
            c.AGGREGATE_WITH_ARCHIVE: archive,
            c.SEARCH_ARCHIVES: archive is True,
        }
        flags = sum(flag for flag, is_set in chosen.items() if is_set)
        query = Query([stream], literal=True, upcast=upcast)
        condition = c_char_p()
        begin, end, bookmark = c_uint64(), c_uint64(), c.Bookmark()
        loaded = c.Aggregate()
        try:
            with self._borrow(consistent) as handle:
                call(c.end_position, handle.db, begin)
                call(c.seen, handle.db, encode_query(query, handle.db), condition)
                seen = c.take(condition)
                call(c.aggregate_load, handle.db, c.text(stream), flags, _location(archive), loaded)
                call(c.end_position, handle.db, end)
                call(c.bookmark_make, handle.db, end.value, bookmark)
            snapshot = decode_snapshot(stream, loaded.snapshot) if loaded.snapshot.memory else None
            events = [decode_event(members) for members in parse_json(loaded.events.decode(), stream)]
            metadata = describe_aggregate(loaded.snapshot, events, begin.value if upcast else None)
            read_at = ReadAt(begin.value, bytes(bookmark), metadata, str(stream), loaded.version)
            return Aggregate(snapshot, events, loaded.version, seen, read_at)
        finally:
            c.aggregate_release(loaded)

    @_in_turn
    def load(
        self,
        stream: str | UUID,
        *,
        from_version: int = 0,
        upcast: bool = False,
        archive: bool = True,
        consistent: bool = False,
    ) -> tuple[list[Event], int]:
        """The events of one stream, and the version to expect when appending to it: NO_STREAM if it does not exist.

        Includes archived events, unless `archive` is False. Raises Incomplete if versions from `from_version` on are
        missing; a later `from_version` loads what is left. From version 0, a stream that was deleted and appended to
        begins after the deletion. To start from a snapshot, or to name a location of archives, use load_aggregate()."""
        if not isinstance(archive, bool):
            raise UsageError("archive: load() takes True or False; load_aggregate() also takes a location")
        array = c_char_p()
        version = c_int64()
        with self._borrow(consistent) as handle:
            flags = (c.UPCAST if upcast else 0) | (c.SEARCH_ARCHIVES if archive else 0)
            call(c.stream_load, handle.db, c.text(stream), c.number(from_version), flags, array, version)
        objects = parse_json(c.take(array), stream)
        events = [decode_event(members) for members in objects]
        return events, version.value

    @_in_turn
    def read(
        self,
        query: Selection = Query(),
        *,
        after: str | None = None,
        reverse: bool = False,
        limit: int | None = None,
        from_version: int = 0,
        archive: bool | str | os.PathLike[str] = True,
        consistent: bool = False,
        timeout: float | None = None,
    ) -> Reader:
        """Iterates over the selected events in the order of the log, from its start or `after` a bookmark.

        Archived events are included, from all directories to which the store has archived. `archive` can name one location
        instead, and False reads only the log. Raises Incomplete if an archive is away, or if the query has a start that
        reaches destroyed events. If finding an event takes more than `timeout` seconds, the reader raises Timeout."""
        handle = self._borrow(consistent)  # if an argument is wrong, it is dropped and closes itself
        q = encode_for_reader(as_query(query), handle.db, from_version)
        if reverse:
            q.flags |= c.REVERSE
        if limit is not None:
            q.limit = min(q.limit, c.number(limit))
        return self._reader(handle, q, after, archive, follows=False, timeout=timeout)

    @_in_turn
    def follow(
        self,
        query: Selection = Query(),
        *,
        after: str | None = None,
        archive: bool | str | os.PathLike[str] = True,
        consistent: bool = False,
        timeout: float | None = None,
    ) -> Reader:
        """Like read(), but at the end it waits for new events."""
        query = as_query(query)
        check_can_follow(query)
        handle = self._borrow(consistent)
        q = encode_for_reader(query, handle.db, follows=True)
        return self._reader(handle, q, after, archive, follows=True, timeout=timeout)

    @overload
    def subscribe(
        self,
        name: str,
        query: Selection | None = None,
        *,
        archive: bool = True,
        once: bool = False,
        from_end: bool = False,
        group: bool = False,
        retries: int | None = None,
        backoff: float = BACKOFF_SECONDS,
        lease: float = 15,
        change: bool = False,
        restart: bool = False,
        auto_ack: bool = True,
        timeout: float | None = None,
    ) -> Subscription: ...

    @overload
    def subscribe(
        self,
        name: str,
        query: Selection,
        *,
        after: str | None,
        archive: bool | str | os.PathLike[str] = True,
        once: bool = False,
        lease: float = 15,
        change: bool = False,
        timeout: float | None = None,
    ) -> BookmarkedSubscription: ...

    def subscribe(
        self,
        name: str,
        query: Selection | None = None,
        *,
        after: str | None | EllipsisType = ...,
        archive: bool | str | os.PathLike[str] = True,
        once: bool = False,
        from_end: bool = False,
        group: bool = False,
        retries: int | None = None,
        backoff: float = BACKOFF_SECONDS,
        lease: float = 15,
        change: bool = False,
        restart: bool = False,
        auto_ack: bool = True,
        timeout: float | None = None,
    ) -> Subscription | BookmarkedSubscription:
        """Holds a durable subscription, as esdb-tail --name does. Times are in seconds.

        Without a query it must exist. If it exists with another query, `change` replaces that one and keeps the
        position; with `restart` too, it begins again where a new subscription would.
        Without `auto_ack`, an event is delivered again and again until ack() or fail() is called.
        After fail(), an event is retried until it succeeds; with `once`, the subscription raises Incomplete after five
        retries. With `retries`, the event is parked after that many instead.
        If no event arrives within `timeout`, the subscription raises Timeout.
        A new subscription includes archived events, unless archive=False says that only the log counts.

        With `after`, it feeds a read model, and continues at a bookmark that the program has saved with its data.
        after=None rebuilds: it begins at the start, adds the events in `archive` as read() does, and raises Incomplete
        if some are missing. See BookmarkedSubscription."""
        if after is ... and not isinstance(archive, bool):
            raise UsageError("a location of archives needs after")
        if after is not ...:
            _check_can_use_bookmark(query, from_end or group or restart, retries, backoff, auto_ack)
        if change and query is None:
            raise UsageError("change needs a query")
        if restart and not change:
            raise UsageError("restart needs change")
        options = c.ConsumeOptions()
        c.consume_options_init(options)
        options.name = c.string(name)
        options.once = once
        options.group = group
        options.change = change
        options.seek = restart
        audience = self._audiences.make()
        options.tell = audience.tell
        options.tell_context = TELL_CONTEXT
        options.from_position = c.FROM_END if from_end else 0
        options.retries = c.RETRIES_NOT_GIVEN if retries is None else c.number(retries, most=c.INT_MAX)
        options.backoff_ms = c.milliseconds(backoff)
        options.lease_ms = c.milliseconds(lease, least=1)
        if query is not None:
            self._audiences.run(functools.partial(set_subscribed_query, options, as_query(query)))
            if not archive:
                options.query.contents.flags |= c.NO_ARCHIVE
        if after is ...:
            return self._track(Subscription(self._pool.borrow(), audience, options, auto_ack, timeout))
        where = _location(archive) or bool(archive)
        return self._track(BookmarkedSubscription(self._pool.borrow(), audience, options, after, where, timeout))

    @_in_turn
    def fold(
        self,
        query: Selection,
        *,
        reduce: str | None = None,
        args: Mapping[str, Any] | None = None,
        init: Any = None,
        save_every: int | None = None,
        snapshot: bool = True,
        archive: bool | str | os.PathLike[str] = True,
        consistent: bool = False,
    ) -> State:
        """Merges the events' data as esdb-fold does, or runs the jq program `reduce` with the variables `args`.

        A fold of one stream starts from its snapshot, and saves a new one if it had none, or had to fold
        `save_every` events or more. `archive` says where to find archived events, as for read().

        Raises Incomplete if selected events were removed. snapshot=False ignores snapshots, and folds what is left."""
        if args and ("event" in args or "state" in args):
            raise UsageError("args: a reducer has its own $event and $state; choose another name")
        options = c.FoldOptions(kind=c.FOLD_TAGGED, program=encode_program(reduce, args))
        chosen = {
            c.FOLD_WILL_SAVE: save_every is not None,
            c.FOLD_NO_SNAPSHOTS: not snapshot,
            c.FOLD_NO_ARCHIVES: not archive,
        }
        options.flags = sum(flag for flag, is_set in chosen.items() if is_set)
        if reduce is not None:
            options.kind = c.FOLD_REDUCE
        if init is not None:
            options.init = json_text(init)

        fold, archives = c_void_p(), c_void_p()
        result = c.FoldResult()
        with self._borrow(consistent) as handle:
            q = encode_query(query, handle.db)
            try:
                call(c.fold_open, options, fold)
                _provide_archives(fold, handle, query, q, _location(archive), archives)
                call(c.fold_read, fold, handle.db, q)
                if q.limit > 0 and (missing := ask(c.fold_past_is_whole, fold, handle.db, q)):
                    raise Incomplete(f"as_of: {missing}")
                call(c.fold_next, fold, result)
                value = parse_json(c.bytes_of(result.state).decode(), "the result of a fold", has_sums=reduce is None)
                state = State(value, result.version)
                if save_every is not None:
                    call(c.fold_save, fold, handle.db, c.number(save_every, least=1))
                return state
            finally:
                c.fold_close(fold)
                c.archive_close(archives)

    @_in_turn
    def end_position(self, *, consistent: bool = False) -> int:
        """The position that the next event will get."""
        end = c_uint64()
        with self._borrow(consistent) as handle:
            call(c.wait_in_touch, handle.db, self._pool.timeout_ms)
            call(c.end_position, handle.db, end)
        return end.value

    def wait_for(self, position: int) -> None:
        """Waits until this node has the event at a position, such as that of a Receipt from another node."""
        deadline = time.monotonic() + self._pool.timeout_ms / 1000
        while self.end_position() <= c.number(position, least=-1):
            if time.monotonic() >= deadline:
                raise Unavailable(f"{self.path}: position {position} does not exist yet")
            time.sleep(CATCH_UP_SECONDS)  # without a handle, so that waiting threads do not keep the others out

    @_in_turn
    def save_snapshot(self, stream: str | UUID, value: Any, version: int, *, read_at: int | ReadAt) -> None:
        """Saves a state, JSON or bytes.

        `read_at` is that of an Aggregate, or end_position() before the events were read: a later erasure is a Conflict.
        With the former, a restore from a backup raises OtherHistory."""
        is_json = not isinstance(value, bytes)
        snapshot = c.NewSnapshot(version=c.number(version), state=json_or_bytes(value), json=is_json)
        with self._pool.borrow() as handle:
            if isinstance(read_at, ReadAt):
                call(c.bookmark_check, handle.db, c.Bookmark.from_buffer_copy(read_at.bookmark))
                snapshot.metadata = json_text(read_at.metadata_for(stream, version))
                read_at = read_at.position
            call(c.snapshot_save_of, handle.db, c.text(stream), snapshot, c.number(read_at), None)

    @_in_turn
    def load_snapshot(self, stream: str | UUID, *, consistent: bool = False) -> State | None:
        """The stream's latest snapshot of a program or, if no program saves any, of a fold. See also load_aggregate()."""
        latest = c.SnapshotQuery(min_version=0, max_version=c.UINT64_MAX, as_of=c.UINT64_MAX)
        snapshot = c.Snapshot()
        try:
            with self._borrow(consistent) as handle:
                call(c.snapshot_load, handle.db, c.text(stream), latest, snapshot)
        except NotFound:
            return None
        try:
            return decode_snapshot(stream, snapshot)
        finally:
            c.snapshot_release(snapshot)

    @_in_turn
    def delete(
        self,
        stream: str | UUID,
        *,
        expect: int = c.ANY,
        hard: bool = False,
        keep_state: bool | str | Iterable[str] = False,
        require_snapshot: bool = True,
    ) -> None:
        """Deletes a stream; with `hard`, permanently. `keep_state` and `require_snapshot` then work as in erase()."""
        if not isinstance(hard, bool):
            raise TypeError(f"hard must be a bool, not {type(hard).__name__}")
        if not hard and (keep_state or not require_snapshot):
            raise UsageError("keep_state and require_snapshot need hard=True")
        consent = _consent(keep_state, require_snapshot)
        with self._pool.borrow() as handle:
            name, expected = c.text(stream), c.number(expect, least=c.EXISTS)
            if hard:
                call(c.stream_delete_with, handle.db, name, expected, consent, None)
            else:
                call(c.stream_delete, handle.db, name, expected, False, None)

    @_in_turn
    def truncate(self, stream: str | UUID, *, before: int, require_snapshot: bool = True, ignore_subscriptions: bool = False) -> None:
        """Permanently hides the versions below `before`.

        Raises StillNeeded if a saved state, or a subscription that is not running, needs them. The two options accept that."""
        consent = _consent(False, require_snapshot, ignore_subscriptions)
        with self._pool.borrow() as handle:
            call(c.stream_truncate_with, handle.db, c.text(stream), c.number(before), consent, None)

    @_in_turn
    def erase(
        self, *event_ids: str | UUID, reason: str = "", keep_state: bool | str | Iterable[str] = False, require_snapshot: bool = True
    ) -> int:
        """Erases the events with these ids, in all streams, and returns their number, which may be 0.

        That includes archived, deleted and truncated events. The next compaction removes their bytes. Raises Incomplete
        if some archives are out of reach; the next scavenge that reaches them erases the events there.

        Raises StillNeeded if that would destroy the only copy of a saved state. keep_state=True keeps all such states
        unchanged, and a list of names keeps those. require_snapshot=False gives up the others."""
        consent = _consent(keep_state, require_snapshot)
        counts = (c_uint64 * len(event_ids))()
        with self._pool.borrow() as handle:
            ids, id_count = c.texts(event_ids)
            any_source = c.Text()
            call(c.event_erase_with, handle.db, ids, id_count, any_source, c.text(reason), consent, counts)
        return sum(counts)

    load_aggregate_async = _awaitable(load_aggregate)
    load_async = _awaitable(load)
    append_async = _awaitable(append)
    append_all_async = _awaitable(append_all)

    def _borrow(self, consistent: bool) -> Handle:
        if consistent:
            with self._pool.borrow() as handle:
                call(c.confirm, handle.db, self._pool.timeout_ms)
        return self._pool.borrow()

    def _reader(
        self, handle: Handle, query: Any, after: str | None, archive: bool | str | os.PathLike[str], follows: bool, timeout: float | None
    ) -> Reader:
        bookmark = None
        if after is not None:
            bookmark = c.Bookmark()
            call(c.bookmark_parse, c.text(after), bookmark)
        where = _location(archive) or bool(archive)
        return self._track(WholeReader(self._pool.share_if_crowded(handle), self._audiences.make(), query, bookmark, where, follows, timeout))

    def _track(self, source: S) -> S:
        self._pool.add_source(source)
        return source
