"""Iterators over events. They fetch one at a time, so that none is delivered after it was erased.

An event reaches the program in two steps:

 1. _advance() fetches it from the library and copies it into a Delivery. This can take long, and under asyncio it runs
    in another thread. If it is interrupted, or its caller has gone, the next call produces the same event again.
 2. Delivery.hand_over() marks the event as received, and __next__() or __anext__() returns it. Only this mark moves a
    bookmark, or lets a subscription acknowledge the event.

Nothing can come between the mark and the return. CPython runs signal handlers and switches threads only where a Python
function begins, a C function has returned or a loop repeats, and asyncio cancels only at an `await`. None of these may
follow the mark, and that includes the end of a `with` block.

Only one call at a time may use a cursor or consumer. The handle's lock keeps other threads out. A signal handler runs
in the thread that may hold this lock, so the lock is reentrant, and `_is_in_use` tells the handler that it has
interrupted a call. close() then only marks the iterator as closed, and the interrupted call releases it when it ends.
"""

import json
import math
import os
import sys
import time
from abc import abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from ctypes import c_char, c_uint64, c_void_p, create_string_buffer, string_at
from typing import Any, Self, TypeVar

from . import _native as c
from ._errors import Closed, Corrupt, Error, Incomplete, Invalid, NotFound, Timeout, UsageError, ask, call, check
from ._handles import Finalized, Handle, in_sources
from ._numbers import Rounded, exact_decoder, find_rounded_large_number, warn_of_rounding
from ._values import Event, decode_event
from ._warnings import Audience, fail, refuse_doubts, warn

T = TypeVar("T")

WAIT_MS = 200  # how long stop() and close() may go unnoticed
POLL_MS = 50  # how often a follower looks for events if it cannot wait in its handle, because that is shared
STEP_MAX = 100_000  # a long search returns now and then, so that signals are handled
CLIENT = 1  # a consumer can serve several clients, but here it has only one


def _has_overlong_integer(text: str) -> bool:
    """Integers of thousands of digits are the only JSON in a store that Python refuses."""
    integers: list[str] = []
    json.loads(text, parse_int=integers.append)
    return any(len(integer.lstrip("-")) > sys.get_int_max_str_digits() > 0 for integer in integers)


def print_bookmark(bookmark: Any) -> str:
    word = create_string_buffer(c.BOOKMARK_SIZE)
    c.bookmark_print(bookmark, word)
    return bytes(word.value).decode()


class Delivery:
    """An event on its way to the program, or an error in its place."""

    content: Event | Error | None = None
    is_received = False

    def hand_over(self) -> Event | None:
        """Returns the event or raises the error. None: there is neither, or another thread has received it."""
        content = self.content
        if isinstance(content, Error):
            if self.is_received:
                return None
            self.is_received = True
            self.content = None  # the traceback will refer to the reader, and would keep it open
            raise content
        if content is None or self.is_received:
            return None
        self.is_received = True
        return content


class Source(Finalized, Iterator[Event], AsyncIterator[Event]):
    """Owns a cursor or consumer, and keeps its handle until it is closed.

    `timeout` is how many seconds each request for an event may take before it raises Timeout, or None. It may be
    changed between two requests."""

    _handle: Handle | None = None  # None: it was given back
    _is_follower = True  # a doubt about one event fails only that event

    def __init__(self, handle: Handle, audience: Audience, timeout: float | None) -> None:
        self.timeout = timeout
        self._audience = audience
        self._native = c_void_p()
        self._event = c.Event()
        self._thread: ThreadPoolExecutor | None = None
        self._failure: Delivery | None = None
        self._is_stopped = False
        self._is_closed = False
        self._is_in_use = False
        self._must_sleep = False  # _advance() has left the waiting to its caller
        self._has_warned_of_rounding = False
        self._key = object()
        self._db = handle.db
        self._lock = handle.lock
        self._pid = handle.pid
        self._handle = handle
        try:
            in_sources[self._key] = handle
            self._deadline()  # a wrong timeout is reported here rather than in the loop
            self._use(self._open)
            if not audience.is_strict and audience.may_refuse:  # for a mistake in the query
                self._use(refuse_doubts)
        except BaseException:
            self.close()
            raise

    @abstractmethod
    def _open(self) -> None:
        """Opens the cursor or consumer."""

    @abstractmethod
    def _advance(self, wait_ms: int) -> Delivery:
        """Fetches the next event. If there is none, waits at most wait_ms and returns an empty Delivery."""

    @abstractmethod
    def _release(self) -> None:
        """Closes the cursor or consumer, if it is open."""

    def _check_process(self) -> None:
        if self._pid != os.getpid():
            raise Closed(f"this {type(self).__name__} belongs to the parent process")

    def _check_open(self) -> None:
        self._check_process()
        if self._is_closed:
            raise Closed(f"this {type(self).__name__} is closed")

    def _use(self, action: Callable[..., T], *arguments: Any) -> T:
        self._check_open()
        try:
            with self._lock:
                if self._is_in_use:
                    raise UsageError("a signal handler may only call stop() and close()")
                try:
                    self._is_in_use = True
                    self._check_open()
                    return self._audience.run(action, arguments)
                finally:
                    self._is_in_use = False
        finally:
            if self._is_closed:
                self.close()

    def _release_replaced(self) -> None:
        """Unless the handle is in use, calls the library, which then closes the files that compaction has replaced."""
        is_locked: list[bool] = []
        try:
            c.call_into(is_locked, self._lock.acquire, False)
            if is_locked[0]:
                with suppress(Closed, UsageError):
                    self._use(c.end_position, self._db, c_uint64(), None)
        finally:
            if is_locked == [True]:
                self._lock.release()

    def _parse(self, text: str) -> Any:
        try:
            return exact_decoder.raw_decode(text)[0]  # faster than decode(), which looks for white space around it
        except Rounded:
            place = f"position {self._event.position}"
        if (doubt := find_rounded_large_number(text)) and not self._audience.accepts("rounded-number"):
            if self._is_follower and not self._audience.is_strict:
                return Invalid(f'{place}: in doubt (no_warn="rounded-number" accepts it): {doubt}')
            fail("rounded-number", f"{place}: {doubt}")
        if not self._has_warned_of_rounding:
            warn_of_rounding(f"{place}, and perhaps later events")
            self._has_warned_of_rounding = True
        return json.loads(text)

    def _copy_event(self) -> Event | Invalid:
        assert self._is_in_use  # the event points into the library's memory
        line = (c_char * c.event_json_room(self._event))()
        length = c.event_json(self._event, line)
        text = line.raw[:length].decode()
        try:
            members = self._parse(text)
        except ValueError as cause:
            if not _has_overlong_integer(text):
                raise  # it is from a signal handler
            return Invalid(f"position {self._event.position}: {cause}")
        return members if isinstance(members, Invalid) else decode_event(members)

    def _deadline(self) -> float:
        if self.timeout is None:
            return math.inf
        if math.isnan(self.timeout) or self.timeout < 0:
            raise ValueError(f"timeout must be 0 or more seconds, not {self.timeout}")
        return time.monotonic() + self.timeout

    def _step(self, deadline: float) -> Delivery | None:
        """Takes about WAIT_MS at most. Returns None at the end of the iteration."""
        left_ms = (deadline - time.monotonic()) * 1000
        wait_ms = WAIT_MS if left_ms > WAIT_MS else max(math.ceil(left_ms), 0)
        if self._failure is not None and not self._failure.is_received:
            return self._failure
        try:
            delivery = self._use(self._advance_unless_in_doubt, wait_ms)
        except UsageError:
            raise
        except Error as error:
            return self._keep_failure(error)
        if delivery.content is not None:
            return delivery
        if self._is_stopped:
            return None
        if wait_ms == 0:
            raise Timeout(f"no event arrived within {self.timeout} seconds")
        if self._must_sleep:
            self._must_sleep = False
            time.sleep(min(wait_ms, POLL_MS) / 1000)
        return delivery

    def _advance_unless_in_doubt(self, wait_ms: int) -> Delivery:
        try:
            return self._advance(wait_ms)
        finally:
            if self._audience.may_refuse:
                self._stop_if_in_doubt()

    def _stop_if_in_doubt(self) -> None:
        try:
            refuse_doubts()
        except Incomplete:
            self.close()  # a program that goes on after Incomplete would get it for ever
            raise

    def _keep_failure(self, error: Error) -> Delivery:
        """The library may report a failure only once, and the request that met it may have been cancelled."""
        failure = Delivery()
        failure.content = error.with_traceback(None)
        self._failure = failure
        return failure

    def _in_thread(self, action: Callable[..., T], *arguments: Any) -> Awaitable[T]:
        """Each iterator has its own thread, so that waiting ones cannot fill the default executor of the loop."""
        import asyncio  # importing it takes longer than all the rest, and many programs do not need it

        self._check_process()
        thread = self._thread or ThreadPoolExecutor(1, "libesdb")
        self._thread = thread
        return asyncio.get_running_loop().run_in_executor(thread, action, *arguments)

    def __next__(self) -> Event:
        deadline = self._deadline()
        while delivery := self._step(deadline):
            event = delivery.hand_over()
            if event is not None:
                return event
        raise StopIteration

    async def __anext__(self) -> Event:
        deadline = self._deadline()
        while delivery := await self._in_thread(self._step, deadline):
            event = delivery.hand_over()
            if event is not None:
                return event
        raise StopAsyncIteration

    def stop(self) -> None:
        """Ends the iteration after the current event. For other threads, other tasks and signal handlers."""
        self._is_stopped = True

    def close(self) -> None:
        """Gives up the files and locks. A subscription saves its progress first."""
        self._is_closed = True
        if self._handle is None or self._pid != os.getpid():
            return
        handle = None
        try:
            with self._lock:
                if self._is_in_use:
                    return
                try:
                    self._is_in_use = True
                    self._audience.run(self._release)
                finally:
                    self._is_in_use = False
                    if not self._native:  # or else _release() was interrupted, and the next close() repeats it
                        handle, self._handle = self._handle, None
                        in_sources.pop(self._key, None)
        finally:
            self._thread = None  # which ends it
            if handle is not None:
                self._cancel_finalizer()
                handle.pool.take_back(handle)

    async def aclose(self) -> None:
        """Like close(), without blocking the event loop. Closing goes on even if this is cancelled."""
        import asyncio

        self._is_closed = True
        await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, self.close))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    _finalize = close


class Fetch(Delivery):
    """One call of esdb_cursor_next(), with the bookmarks before and after it. A cursor cannot go back, so the result
    is kept until the program has received it."""

    is_last = False

    def __init__(self, before: Any) -> None:
        self.before = before
        self.after = c.Bookmark()
        self.code: list[int] = []  # empty until the call has been made
        self.cause = c.Error()


def open_archives(db: c_void_p, where: bytes | None, out: c_void_p) -> None:
    """Without a location, opens all directories in which the store has archives."""
    call(c.archive_open, db, where, c.SEARCH_ARCHIVES if where is None else c.READ, out)


def open_needed_archives(db: c_void_p, query: Any, where: bool | bytes, out: c_void_p) -> None:
    """Opens a location that is named. True opens all of the store's, but only if the query needs any."""
    if isinstance(where, bytes):
        open_archives(db, where, out)
    elif where and c.query_needs_archives(db, query):
        open_archives(db, None, out)


class Reader(Source):
    """From Store.read() and Store.follow(), for `for` and `async for`.

    After Incomplete, Invalid or Corrupt it can go on with the next event. After Timeout, a cancellation or an
    exception from a signal handler, it goes on with the first event that it has not returned."""

    def __init__(
        self, handle: Handle, audience: Audience, query: Any, after: Any, where: bool | bytes, follows: bool, timeout: float | None
    ) -> None:
        self._query = query
        self._where = where  # as for open_needed_archives()
        self._archive = c_void_p()
        self._after = after
        self._follows = follows
        if follows:
            query.flags |= c.FOLLOW
        self._is_follower = bool(query.flags & c.FOLLOW)
        self._is_reversed = bool(query.flags & c.REVERSE)
        self._shares_handle = handle.is_shared
        self._fetch = Fetch(c.Bookmark())
        self._count = 0  # with as_of: the events so far,
        self._last: tuple[int, int] | None = None  # and the position and version of the last one
        query.step_max = STEP_MAX
        super().__init__(handle, audience, timeout)

    @property
    def bookmark(self) -> str:
        """The place after the events that were returned, for the argument `after`."""
        if self._is_reversed:
            raise UsageError("reading backwards has no bookmark")
        return print_bookmark(self._place())

    def _place(self) -> Any:
        self._check_open()
        fetch = self._fetch
        return fetch.after if fetch.is_received else fetch.before

    def _open_needed_archives(self) -> bool:
        if not self._archive:
            open_needed_archives(self._db, self._query, self._where, self._archive)
        return bool(self._archive)

    def _close_archives(self) -> None:
        archive, self._archive = self._archive, c_void_p()
        c.archive_close(archive)

    def _close_unnamed_archives(self) -> None:
        """The cursor opens those by itself, and only while it needs them."""
        if self._where is True:
            self._close_archives()

    def _open(self) -> None:
        query = self._cursor_query = c.Query.from_buffer_copy(self._query)  # the cursor borrows it
        query.flags |= c.WITH_ARCHIVES if self._where is True else 0
        call(c.cursor_resume, self._db, query, self._after, 0, self._native)
        if isinstance(self._where, bytes) and self._open_needed_archives():
            query.from_position = max(query.from_position, 0 if self._after is None else self._after.position)
            call(c.cursor_add_archives, self._native, query, self._archive)
        self._note_bookmark(self._fetch.before)

    def _note_bookmark(self, bookmark: Any) -> None:
        if not self._is_reversed:
            c.cursor_bookmark(self._native, bookmark)

    def _find_missing_past(self, query: Any) -> str | None:
        missing = ask(c.past_is_whole_archived, self._db, self._archive, query) if self._archive else ask(c.past_is_whole, self._db, query)
        return None if missing and self._audience.accepts("removed-events") and not self._lacks_archives(query) else missing

    def _lacks_archives(self, query: Any) -> bool:
        """An archive that is missing is not destroyed, so accepting removed events does not accept that."""
        today = c.Query.from_buffer_copy(query)
        today.to_position, today.as_of = min(query.to_position, query.as_of), c.UINT64_MAX
        return bool(self._archive and ask(c.archive_is_whole, self._archive, today))

    def _covered_so_far(self) -> Any:
        """Returns the query without the versions after the last event, if it names one stream; or else all of it."""
        query = c.Query.from_buffer_copy(self._query)
        if self._last is None or query.stream_count != 1 or query.flags & c.REGEX:
            return query
        name = string_at(query.streams[0].at, query.streams[0].len)
        if query.flags & c.LITERAL or not (b"*" in name or b"?" in name):
            setattr(query, "from_version" if self._is_reversed else "to_version", self._last[1])
        return query

    def _note_past_event(self) -> None:
        """Incomplete comes at the end, which a program that takes only the first event never reaches."""
        place = (self._event.position, self._event.version)
        if place != self._last:
            self._last, self._count = place, self._count + 1
        if self._count == 1 and (missing := self._find_missing_past(self._covered_so_far())):
            warn("removed-events", f"as_of: {missing}, so this may not be the first event of the answer")

    def _advance(self, wait_ms: int) -> Delivery:
        if self._is_stopped:
            return Delivery()
        try:
            delivery = self._fetch_next(wait_ms)
            while self.timeout == 0 and self._fetch.code == [c.PAUSED] and not (self._is_stopped or self._is_closed):
                delivery = self._fetch_next(wait_ms)  # 0 asks not to wait for events, and a pause in a search is no waiting
            return delivery
        except (Incomplete, Invalid, Corrupt):
            raise  # the cursor can go on
        except Error:
            self.close()
            raise

    def _fetch_next(self, wait_ms: int) -> Delivery:
        fetch = self._fetch
        is_left_over = not fetch.is_received and fetch.code == [0]
        if is_left_over and call(c.cursor_recheck, self._native, self._event) == c.END:
            self._note_bookmark(fetch.after)
            fetch.is_received = True  # it was erased meanwhile, so nobody may get it
        if fetch.is_received:
            if fetch.is_last:
                self.stop()
                return Delivery()
            fetch = self._fetch = Fetch(fetch.after)
        if not fetch.code:
            c.call_into(fetch.code, c.cursor_next, self._native, self._event, fetch.cause)
        if fetch.content is None:
            self._fill(fetch)
        if fetch.content is not None:
            return fetch

        fetch.is_received = True  # there is nothing to receive, but the bookmark may have moved
        if fetch.is_last:
            self.stop()
        elif fetch.code == [c.END]:
            self._wait(wait_ms)
        return fetch

    def _fill(self, fetch: Fetch) -> None:
        """Sets `content` last, so that this is repeated if it was interrupted."""
        try:
            code = check(fetch.code[0], fetch.cause)
        except (Incomplete, Invalid, Corrupt) as report:
            self._note_bookmark(fetch.after)
            fetch.content = report.with_traceback(None)
            return
        self._note_bookmark(fetch.after)
        reads_past = self._query.as_of != c.UINT64_MAX and self._query.limit > 0
        if code == 0:
            event = self._copy_event()
            if reads_past:
                self._note_past_event()
            fetch.content = event
        elif code == c.END:
            fetch.is_last = not self._follows or fetch.after.position > self._query.to_position
            covered = self._covered_so_far() if self._count == self._query.limit else self._query
            if reads_past and (missing := self._find_missing_past(covered)):
                fetch.content = Incomplete(f"as_of: {missing}")

    def _wait(self, wait_ms: int) -> None:
        try:
            code = call(c.cursor_wait, self._native, 0 if self._shares_handle else wait_ms)
            self._must_sleep = self._shares_handle and code == c.END
        except NotFound:  # the range has ended
            self.stop()

    def _release(self) -> None:
        native, self._native = self._native, c_void_p()
        c.cursor_close(native)
        self._close_archives()


class WholeReader(Reader):
    """A Reader that refuses a range which reaches destroyed events. `query` is from encode_for_reader()."""

    def _open(self) -> None:
        """The cursor comes first, because it reports whatever is removed later, and whatever was removed since its bookmark."""
        reads_past = self._query.as_of != c.UINT64_MAX
        if reads_past and self._open_needed_archives():
            self._query.until_us = self._query.archived_until_us
        super()._open()
        if self._after is not None or reads_past:  # a reader of the past has a stricter check
            return
        self._open_needed_archives()
        if self._query.has_start:
            call(c.query_check_missing, self._db, self._query, self._archive, False)
        else:
            call(c.query_check_end, self._db, self._query, self._archive)
        self._close_unnamed_archives()


class Subscription(Source):
    """From Store.subscribe(), for `for` and `async for`.

    Asking for the next event acknowledges the one that was returned last; leaving the loop early does not. An event
    that was not returned, because of a cancellation or an exception from a signal handler, is delivered again."""

    def __init__(self, handle: Handle, audience: Audience, options: Any, auto_ack: bool, timeout: float | None) -> None:
        self._options = options  # the library borrows them
        self._auto_ack = auto_ack
        self._taken: Delivery | None = None  # None: the consumer holds no event for us
        self._is_asked = False  # a request for an event is under way
        self._is_in_doubt = False  # only ack() may acknowledge the event of the latest request
        super().__init__(handle, audience, timeout)

    def ack(self) -> None:
        """Acknowledges the current event now, for instance before a `break`."""
        self._use(self._answer, c.HANDLED, None)

    def fail(self, reason: str, *, retry: bool = True) -> None:
        """Has the current event delivered again after a delay.

        It is parked if the subscription's `retries` are used up, or without `retry`."""
        self._is_in_doubt = True
        self._use(self._answer, c.FAILED if retry else c.REFUSED, c.string(reason))

    async def ack_async(self) -> None:
        """Like ack(), without blocking the event loop."""
        await self._in_thread(self.ack)

    async def fail_async(self, reason: str, *, retry: bool = True) -> None:
        """Like fail(), without blocking the event loop. If it is cancelled, the event may come again at once."""
        self._is_in_doubt = True
        await self._in_thread(self._use, self._answer, c.FAILED if retry else c.REFUSED, c.string(reason))

    def __next__(self) -> Event:
        self._begin_request()
        try:
            return Source.__next__(self)
        finally:
            self._is_asked = False

    async def __anext__(self) -> Event:
        self._begin_request()
        try:
            return await Source.__anext__(self)
        finally:
            self._is_asked = False

    def _begin_request(self) -> None:
        self._check_open()
        if self._is_asked:
            self._is_in_doubt = True  # the program has probably stopped waiting for the other request
            raise UsageError(
                "another call is still waiting for an event of this subscription; give each worker its own, and "
                "use `timeout` or `async for` instead of abandoning a call in a thread"
            )
        taken = self._taken
        if taken is not None and (self._is_in_doubt or not self._auto_ack):
            taken.is_received = False
        self._is_in_doubt = False
        self._is_asked = True

    def _open(self) -> None:
        try:
            call(c.consumer_open, self._db, self._options, self._native)
        except UsageError as error:
            if error.stream_id:  # the library names the subscription there if its selector is another one
                error.stream_id = ""
                error.args = (f"{error}; pass change=True to replace its query",)
            raise

    def _answer(self, answer: int, reason: bytes | None) -> None:
        assert self._is_in_use
        if self._taken is None or not self._taken.is_received:
            raise UsageError("there is no event to answer")
        call(c.consumer_answer, self._native, CLIENT, self._event.position, answer, reason)
        self._taken = None

    def _settle(self, taken: Delivery) -> None:
        """Acknowledges an event that was received. Gives any other one back, so that it is read from the log again."""
        if taken.is_received:
            try:
                call(c.consumer_answer, self._native, CLIENT, self._event.position, c.HANDLED, None)
            except NotFound:
                pass  # an interrupted call has answered already
        else:
            c.consumer_lease(self._native, CLIENT, 0)
        self._taken = None

    def _advance(self, wait_ms: int) -> Delivery:
        delivery = Delivery()
        if self._taken is not None:
            self._settle(self._taken)
        if self._is_stopped:
            return delivery
        self._taken = delivery  # before the call, whose result an exception may keep from us
        if call(c.consumer_take, self._native, CLIENT, c.UINT64_MAX, self._event) != 0:
            self._taken = None
            if call(c.consumer_wait, self._native, wait_ms) == c.END:
                self.stop()
            return delivery
        content = self._copy_event()
        if isinstance(content, Invalid):
            call(c.consumer_answer, self._native, CLIENT, self._event.position, c.REFUSED, c.string(str(content)))
        else:
            delivery.content = content
        return delivery

    def _release(self) -> None:
        cause = c.Error()
        native, self._native = self._native, c_void_p()
        check(c.consumer_close(native, cause), cause)
