"""The library's handles, and a pool of them for each Store.

A handle serves one thread of one process, so each operation, reader and subscription borrows its own:

    opened --> borrowed --take_back()--> idle --> closed
                   ^                       |
                   +-------borrow()--------+

After a fork, the handles still belong to the parent. The child never uses them, and opens new ones.
"""

import os
import threading
import weakref
from ctypes import c_void_p
from typing import Any

from . import _native as c
from ._errors import Closed, Unavailable, call

IDLE_MAX = 32  # each handle keeps several files open

lock = threading.RLock()  # no fork while a handle is opened or closed; reentrant, because finalizers take it
_open: set["Handle"] = set()


class Handle:
    """An esdb * with a batch. Leaving `with` returns it to its pool."""

    def __init__(self, pool: "Pool") -> None:
        self.pool = pool
        self.pid = os.getpid()
        self.log_changed_ns = 0  # the time of log/ when the handle was last borrowed
        self.db = c_void_p()
        self.batch = c_void_p()
        with lock:
            call(c.open, c.string(pool.path), pool.flags, self.db)
            if c.batch_open(self.batch) < 0:
                c.close(self.db)
                raise MemoryError
            _open.add(self)
        c.set_lock_timeout(self.db, pool.timeout_ms)

    def is_inherited(self) -> bool:
        return self.pid != os.getpid()  # also where a server forks in C, without Python's hooks

    def close(self) -> None:
        if self.is_inherited():
            return
        with lock:
            _open.remove(self)
            c.batch_close(self.batch)
            c.close(self.db)

    def __enter__(self) -> "Handle":
        return self

    def __exit__(self, *exception: object) -> None:
        self.pool.take_back(self)


class Pool:
    """The handles of one store. Borrowing rarely takes a lock: pop(), append() and remove() of a list are atomic."""

    def __init__(self, path: str, flags: int, timeout_ms: int) -> None:
        self.path = path
        self.flags = flags
        self.timeout_ms = timeout_ms
        self.is_closed = False
        self.sources: weakref.WeakSet[Any] = weakref.WeakSet()  # readers and subscriptions; guarded by `lock`
        self.log_changed_ns = 0  # when they last released their files
        self.idle = [Handle(self)]
        self.directory = os.stat(path)

    def borrow(self) -> Handle:
        if self.is_closed:
            raise Closed(f"{self.path}: the store is closed")
        is_replaced = not os.path.samestat(os.stat(self.path), self.directory)
        if is_replaced:  # old and new handles would answer from different stores
            raise Unavailable(f"{self.path}: the store was replaced; open it again")

        log_changed_ns = self._log_changed_ns()
        handle = self._pop()
        if handle is None:
            handle = Handle(self)
        handle.log_changed_ns = log_changed_ns
        self._close_outdated(log_changed_ns)
        if log_changed_ns != self.log_changed_ns:
            self.log_changed_ns = log_changed_ns
            for source in self.list_sources():
                source._release_replaced()
        return handle

    def list_sources(self) -> list[Any]:
        """A copy of `sources`, which the caller can go through without holding the lock."""
        with lock:
            return list(self.sources)

    def _log_changed_ns(self) -> int:
        try:
            return os.stat(self.path + "/log").st_ctime_ns
        except OSError:
            return 0  # the library reports what is wrong

    def _close_outdated(self, log_changed_ns: int) -> None:
        """A handle releases replaced files when it is used, but a spare one may never be used again."""
        for spare in self.idle.copy():
            if spare.log_changed_ns == log_changed_ns:
                continue
            try:
                self.idle.remove(spare)
            except ValueError:
                continue  # another thread has taken it
            spare.close()

    def take_back(self, handle: Handle) -> None:
        assert handle.pool is self
        if len(self.idle) < IDLE_MAX:
            self.idle.append(handle)
        else:
            handle.close()
        if self.is_closed:  # tested last, because another thread may close the pool at any moment
            self.close()

    def close(self) -> None:
        self.is_closed = True
        while handle := self._pop():
            handle.close()

    def _pop(self) -> Handle | None:
        while True:
            try:
                handle = self.idle.pop()
            except IndexError:
                return None
            if not handle.is_inherited():
                return handle


def _abandon_inherited() -> None:
    while _open:
        handle = _open.pop()
        c.abandon(handle.db)
    lock.release()


os.register_at_fork(before=lock.acquire, after_in_parent=lock.release, after_in_child=_abandon_inherited)
