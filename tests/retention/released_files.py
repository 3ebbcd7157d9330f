"""For released_files.bats: library handles, in copies of the store that the test has prepared."""
import os
import re
import shutil
import subprocess
import time
from ctypes import c_uint64, c_void_p, string_at

from libesdb import NewEvent, Query, Store, _native as c
from libesdb._query import encode_query

EINCOMPLETE = -10011


def deleted_files():
    names = subprocess.check_output(f"ls -l /proc/{os.getpid()}/fd; cat /proc/{os.getpid()}/maps", shell=True, text=True)
    return set(re.findall(r"/(?:log|tables)/(\S+) \(deleted\)", names))


def fresh_store():
    shutil.rmtree("copy", ignore_errors=True)
    return Store(shutil.copytree("store", "copy"))


def scavenge():
    subprocess.run(["esdb-scavenge", "-q", "-S", "copy"], check=True)
    # sleep: a handle checks its files at most once for each tick of the kernel's clock.
    time.sleep(0.02)
    assert deleted_files()


def check_next_call(name, call):
    with fresh_store() as store:
        for reader in [store.read("s") for _ in range(3)]:  # each has a handle of its own
            assert len(list(reader)) == 4000
            reader.close()
        scavenge()
        call(store)
        assert not deleted_files(), (name, deleted_files())


def check_forgotten_reader():
    with fresh_store() as store, store.read("s") as reader:
        assert len(list(reader)) == 4000
        scavenge()
        store.end_position()
        assert len({name[:16] for name in deleted_files()}) <= 1, deleted_files()  # the segment in which it has stopped


def check_lent_event(query, flags):
    with fresh_store() as store, store._pool.borrow() as handle:
        q, cursor, event = encode_query(query, handle.db), c_void_p(), c.Event()
        q.flags |= flags
        assert c.cursor_resume(handle.db, q, None, 0, cursor, None) == 0
        for _ in range(1500):
            assert c.cursor_next(cursor, event, None) == 0
        data = string_at(c_void_p.from_buffer(event.data), event.data.len)
        scavenge()
        assert c.end_position(handle.db, c_uint64(), None) == 0
        segments = {name[:16] for name in deleted_files()}
        assert 1 <= len(segments) <= 2, (query, segments)  # the event's segment, and the one in which the log ended
        assert string_at(c_void_p.from_buffer(event.data), event.data.len) == data
        while (code := c.cursor_next(cursor, event, None)) == 0:
            pass
        assert code == EINCOMPLETE, (query, code)
        c.cursor_close(cursor)


def check_cursor_that_has_not_begun():
    with fresh_store() as store, store._pool.borrow() as handle:
        cursor = c_void_p()
        assert c.cursor_resume(handle.db, encode_query("s", handle.db), None, 0, cursor, None) == 0
        scavenge()
        assert c.end_position(handle.db, c_uint64(), None) == 0
        assert c.cursor_next(cursor, c.Event(), None) == EINCOMPLETE
        c.cursor_close(cursor)


check_forgotten_reader()
check_cursor_that_has_not_begun()
check_next_call("append", lambda store: store.append("s", NewEvent("A")))
check_next_call("load", lambda store: store.load("s", from_version=3990))
check_next_call("read", lambda store: list(store.read("s")))
check_next_call("end_position", lambda store: store.end_position())
check_next_call("load_snapshot", lambda store: store.load_snapshot("s"))
for selection in Query(), Query(types=["Odd"]), "s":
    check_lent_event(selection, 0)
    check_lent_event(selection, c.REVERSE)
