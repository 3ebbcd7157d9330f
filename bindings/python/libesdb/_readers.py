"""Iterators over events. They fetch one at a time, so that none is delivered after it was erased.

Only one call at a time may use a cursor or consumer. A lock keeps other threads out. A signal handler runs in the
thread that may hold this lock, so the lock is reentrant, and `_is_in_use` tells the handler that it has interrupted a
call. close() then only marks the iterator as closed, and the interrupted call releases it when it ends.
"""

import json
import threading
from abc import abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from ctypes import c_uint64, c_void_p, create_string_buffer
from typing import Any, Self

from . import _native as c
from ._errors import Closed, Corrupt, Error, Incomplete, Invalid, UsageError, call
from ._handles import Handle
from ._values import Event, decode_event

WAIT_MS = 200  # how long stop() and close() may go unnoticed
STEP_MAX = 100_000  # a long search returns now and then, so that signals are handled
CLIENT = 1  # a consumer can serve several clients, but here it has only one


class Source(Iterator[Event]):
    """Owns a cursor or consumer, and keeps its handle until it is closed."""

    def __init__(self, handle: Handle, opener: Any, *arguments: Any) -> None:
        self._handle = handle
        self._native = c_void_p()
        self._event = c.Event()
        self._arguments = arguments  # the library borrows them
        self._lock = threading.RLock()
        self._is_stopped = False
        self._is_closed = False
        self._is_in_use = False
        try:
            call(opener, handle.db, *arguments, self._native)
        except Error:
            handle.pool.take_back(handle)
            raise

    @abstractmethod
    def _advance(self) -> bool:
        """Fetches the next event, or waits a little. Returns whether there is one."""

    @abstractmethod
    def _release(self, native: c_void_p) -> None:
        """Closes the cursor or consumer."""

    @contextmanager
    def _use(self) -> Iterator[None]:
        if self._handle.is_inherited():
            raise Closed(f"this {type(self).__name__} belongs to the parent process")
        with self._lock:
            if self._is_closed:
                raise Closed(f"this {type(self).__name__} is closed")
            if self._is_in_use:
                raise UsageError("a signal handler may only call stop() and close()")
            try:
                self._is_in_use = True
                yield
            finally:
                self._is_in_use = False
                if self._is_closed:
                    self.close()

    def _release_replaced(self) -> None:
        """Unless the handle is in use, calls the library, which then closes the files that compaction has replaced."""
        if self._handle.is_inherited():
            return
        if not self._lock.acquire(blocking=False):
            return
        try:
            with suppress(Closed, UsageError), self._use():
                c.end_position(self._handle.db, c_uint64(), None)
        finally:
            self._lock.release()

    def _copy_event(self) -> Event:
        assert self._is_in_use  # the event points into the library's memory
        line = create_string_buffer(c.event_json_room(self._event))
        length = c.event_json(self._event, line)
        members = json.loads(line.raw[:length].decode())
        return decode_event(members)

    def __next__(self) -> Event:
        while True:
            with self._use():
                if self._advance():
                    return self._copy_event()
            if self._is_stopped:
                raise StopIteration

    def stop(self) -> None:
        """Ends the iteration after the current event. For other threads and signal handlers."""
        self._is_stopped = True

    def close(self) -> None:
        """Gives up the files and locks. A subscription saves its progress first."""
        self._is_closed = True
        if self._handle.is_inherited():
            return
        with self._lock:
            if not self._native or self._is_in_use:
                return
            native, self._native = self._native, c_void_p()
            with self._handle:
                self._release(native)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    __del__ = close


class Reader(Source):
    """From Store.read() and Store.follow(). After Incomplete, Invalid or Corrupt it can go on with the next event."""

    def __init__(self, handle: Handle, query: Any, bookmark: Any, follows: bool) -> None:
        self._follows = follows
        self._is_reversed = query.flags & c.REVERSE
        query.step_max = STEP_MAX
        super().__init__(handle, c.cursor_resume, query, bookmark, 0)

    @property
    def bookmark(self) -> str:
        """The place after the events that were returned, for the argument `after`."""
        if self._is_reversed:
            raise UsageError("reading backwards has no bookmark")
        bookmark = c.Bookmark()
        word = create_string_buffer(c.BOOKMARK_SIZE)
        with self._use():
            c.cursor_bookmark(self._native, bookmark)
        c.bookmark_print(bookmark, word)
        return bytes(word.value).decode()

    def _advance(self) -> bool:
        if self._is_stopped:
            return False
        try:
            code = call(c.cursor_next, self._native, self._event)
            if code == c.END and self._follows:
                call(c.cursor_wait, self._native, WAIT_MS)
            elif code == c.END:
                self.stop()
            return code == 0
        except (Incomplete, Invalid, Corrupt):
            raise  # the cursor can go on
        except Error:
            self.close()
            raise

    def _release(self, native: c_void_p) -> None:
        c.cursor_close(native)


class Subscription(Source):
    """From Store.subscribe().

    Asking for the next event acknowledges the current one; leaving the loop early does not."""
    _is_unanswered = False

    def ack(self) -> None:
        """Acknowledges the current event now, for instance before a `break`."""
        with self._use():
            self._answer(c.HANDLED, None)

    def fail(self, reason: str, *, retry: bool = True) -> None:
        """Has the current event delivered again after a delay.

        After the last retry, or without `retry`, it is parked."""
        with self._use():
            answer = c.FAILED if retry else c.REFUSED
            self._answer(answer, c.string(reason))

    def _answer(self, answer: int, reason: bytes | None) -> None:
        assert self._is_in_use
        if not self._is_unanswered:
            raise UsageError("there is no event to answer")
        call(c.consumer_answer, self._native, CLIENT, self._event.position, answer, reason)
        self._is_unanswered = False

    def _advance(self) -> bool:
        if self._is_unanswered:
            self._answer(c.HANDLED, None)
        if self._is_stopped:
            return False
        code = call(c.consumer_take, self._native, CLIENT, c.UINT64_MAX, self._event)
        if code == 0:
            self._is_unanswered = True
            return True
        code = call(c.consumer_wait, self._native, WAIT_MS)
        if code == c.END:
            self.stop()
        return False

    def _release(self, native: c_void_p) -> None:
        call(c.consumer_close, native)
