"""A handle of the library serves one thread of one process. So each operation, reader and subscription borrows its own."""

import os
import threading
from ctypes import c_void_p

from . import _native as c
from ._errors import Closed, Unavailable, call

IDLE_MAX = 32  # each handle keeps several files open

lock = threading.RLock()  # no fork while a handle is opened or closed; reentrant, because finalizers take it
_open: set["Handle"] = set()


class Handle:
    """An esdb * with a batch. Leaving `with` returns it to its pool."""

    def __init__(self, pool: "Pool") -> None:
        self.pool, self.pid = pool, os.getpid()
        self.db, self.batch = c_void_p(), c_void_p()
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
        if not self.is_inherited():
            with lock:
                _open.remove(self)
                c.batch_close(self.batch)
                c.close(self.db)

    def __enter__(self) -> "Handle":
        return self

    def __exit__(self, *exception: object) -> None:
        self.pool.take_back(self)


class Pool:
    """The handles of one store. Borrowing takes no lock: list.pop() and list.append() are atomic."""

    def __init__(self, path: str, flags: int, timeout_ms: int) -> None:
        self.path, self.flags, self.timeout_ms = path, flags, timeout_ms
        self.is_closed = False
        self.idle = [Handle(self)]
        self.directory = os.stat(path)

    def borrow(self) -> Handle:
        if self.is_closed:
            raise Closed(f"{self.path}: the store is closed")
        if not os.path.samestat(os.stat(self.path), self.directory):  # old and new handles would answer from different stores
            raise Unavailable(f"{self.path}: the store was replaced; open it again")
        return self._pop() or Handle(self)

    def take_back(self, handle: Handle) -> None:
        if len(self.idle) < IDLE_MAX:
            self.idle.append(handle)
        else:
            handle.close()
        if self.is_closed:
            self.close()

    def close(self) -> None:
        self.is_closed = True
        while handle := self._pop():
            handle.close()

    def _pop(self) -> Handle | None:
        try:
            while True:
                handle = self.idle.pop()
                if not handle.is_inherited():
                    return handle
        except IndexError:
            return None


def _abandon_inherited() -> None:
    while _open:
        c.abandon(_open.pop().db)
    lock.release()


os.register_at_fork(before=lock.acquire, after_in_parent=lock.release, after_in_child=_abandon_inherited)
