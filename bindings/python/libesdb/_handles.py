"""The library's handles, and a pool of them for each Store.

A handle serves one thread of one process at a time, so each operation, reader and subscription borrows one:

    opened --> borrowed --take_back()--> idle --> closed
                   ^                       |
                   +-------borrow()--------+

A handle keeps about ten files open. To stay within the limit of open files, operations take turns, and readers share
a few handles once there are many of them.

A signal handler may raise an exception before a handle is back in its pool. The handle then closes itself when it is
dropped. After a fork, the handles still belong to the parent. The child never uses them, and opens new ones.
"""

import itertools
import os
import resource
import sys
import threading
import weakref
from collections.abc import Callable
from ctypes import c_void_p
from operator import attrgetter
from queue import SimpleQueue
from typing import Any, TypeVar

from . import _native as c
from ._errors import Closed, Unavailable, call, from_os_error

T = TypeVar("T")

IDLE_MAX = 32
SHARED_MAX = 4  # handles of a pool that serve several readers each
FILES_PER_TURN = 64  # of the limit of open files. Most of them are left to readers and to the program
TURNS_MIN = 2
TURNS_MAX = 256

lock = threading.RLock()  # no fork while a handle is opened or closed; reentrant, because finalizers take it
_open: dict[int, c_void_p] = {}  # each esdb * of this process, by the id of its Handle

# The handles of readers and subscriptions, by their `_key`. The garbage collector finalizes a cycle in any order,
# so without this reference it could close a handle before its cursor.
in_sources: dict[object, "Handle"] = {}


class Finalized:
    """Calls `_finalize` when it is collected, unless _cancel_finalizer() was called.

    Python discards an exception that is raised in a finalizer, even the KeyboardInterrupt of Ctrl-C. Signal handlers
    run only in Python code, so `__del__` is made of built-ins, and a closed object runs no such code."""

    _finalize: Callable[..., object] = object  # a built-in whose call has no effect
    __del__ = property(attrgetter("_finalize"))

    def _cancel_finalizer(self) -> None:
        self._finalize = Finalized._finalize


class Handle(Finalized):
    """An esdb * with a batch. Leaving `with` returns it to its pool."""

    pid = 0

    def __init__(self, pool: "Pool") -> None:
        self.pool = pool
        self.log_changed_ns = 0  # the time of log/ when the handle was last borrowed
        self.is_shared = False
        self.lock = threading.RLock()  # for readers and subscriptions, which any thread may use
        self.db = c_void_p()
        self.batch = c_void_p()
        self.pid = os.getpid()
        with lock:
            _open[id(self)] = self.db
            call(c.open, c.string(pool.path), pool.flags, self.db)
        if c.batch_open(self.batch) < 0:
            raise MemoryError
        c.set_lock_timeout(self.db, pool.timeout_ms)

    def is_inherited(self) -> bool:
        return self.pid != os.getpid()  # also where a server forks in C, without Python's hooks

    def close(self) -> None:
        if self.is_inherited():
            return
        key = id(self)
        with lock:
            if key in _open:
                del _open[key]
                c.close(self.db)
                c.batch_close(self.batch)
        self._cancel_finalizer()

    def __enter__(self) -> "Handle":
        return self

    def __exit__(self, *exception: object) -> None:
        self.pool.take_back(self)

    def _finalize(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if not is_finalizing():  # or else `in_sources` may be gone already
            self.close()


class Turns:
    """Limits how many threads run an operation at once.

    This is a semaphore, but one that loses no permit when a signal handler raises an exception."""

    def __init__(self) -> None:
        files, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.count = max(TURNS_MIN, min(files // FILES_PER_TURN, TURNS_MAX))
        self.pid = os.getpid()
        self._holders: dict[int, list[None]] = {}
        self._permits: SimpleQueue[None] = SimpleQueue()
        for _ in range(self.count):
            self._permits.put(None)

    def run(self, operation: Callable[[], T]) -> T:
        thread = threading.get_ident()
        if thread in self._holders:  # called by a signal handler, or by a handler of the log
            return operation()
        permit: list[None] = []
        try:
            self._holders[thread] = permit
            c.call_into(permit, self._permits.get)
            return operation()
        finally:
            del self._holders[thread]
            if permit:
                self._permits.put(None)


class Pool:
    """The handles of one store. Borrowing rarely takes a lock: pop(), append() and remove() of a list are atomic."""

    def __init__(self, path: str, flags: int, timeout_ms: int) -> None:
        self.path = path
        self.flags = flags
        self.timeout_ms = timeout_ms
        self.is_closed = False
        self._sources: set[weakref.ref[Any]] = set()  # readers and subscriptions
        self.log_changed_ns = 0  # when they last released their files
        self._turns = Turns()
        self._shared: weakref.WeakValueDictionary[int, Handle] = weakref.WeakValueDictionary()  # guarded by `lock`
        self._shared_keys = itertools.cycle(range(SHARED_MAX))
        self.idle = [Handle(self)]
        self.directory = self._stat()

    def run_in_turn(self, operation: Callable[[], T]) -> T:
        if self._turns.pid != os.getpid():  # the parent's threads will not return their permits
            self._turns = Turns()
        return self._turns.run(operation)

    def borrow(self) -> Handle:
        if self.is_closed:
            raise Closed(f"{self.path}: the store is closed")
        is_replaced = not os.path.samestat(self._stat(), self.directory)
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

    def share_if_crowded(self, handle: Handle) -> Handle:
        """If many readers are open, exchanges a new reader's handle for a shared one.

        A shared handle is closed when its last reader drops it."""
        with lock:
            own_count = sum(not other.is_shared for other in in_sources.copy().values())
            if own_count < self._turns.count:
                return handle
            key = next(self._shared_keys)
            shared = self._shared.get(key)
            if shared is None or shared.is_inherited():
                handle.is_shared = True
                self._shared[key] = handle
                return handle
        self.take_back(handle)
        return shared

    def add_source(self, source: object) -> None:
        """A WeakSet would run Python code when the source is collected: see Finalized."""
        self._sources.add(weakref.ref(source, self._sources.discard))

    def list_sources(self) -> list[Any]:
        sources = [reference() for reference in self._sources.copy()]
        return [source for source in sources if source is not None]

    def _stat(self) -> os.stat_result:
        try:
            return os.stat(self.path)
        except OSError as cause:
            if cause.filename is None:  # from a signal handler: TimeoutError is an OSError
                raise
            raise from_os_error(cause) from None

    def _log_changed_ns(self) -> int:
        try:
            return os.stat(self.path + "/log").st_ctime_ns
        except OSError as cause:
            if cause.filename is None:  # as in _stat()
                raise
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
        if handle.is_shared:
            return
        if len(self.idle) < min(self._turns.count, IDLE_MAX):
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
        _, db = _open.popitem()
        if db:  # or else opening it has failed
            c.abandon(db)
    in_sources.clear()
    lock.release()


os.register_at_fork(before=lock.acquire, after_in_parent=lock.release, after_in_child=_abandon_inherited)
