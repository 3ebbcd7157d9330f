"""Python discards an exception that is raised in a finalizer, so Ctrl-C is lost if one runs at that moment."""

import gc
import subprocess
import sys
import weakref

import pytest
from libesdb import NewEvent, Query, Store


@pytest.mark.parametrize('open_from', [
    lambda store: store.read('s'),
    lambda store: store.follow('s'),
    lambda store: store.read('s', archive=True),
    lambda store: store.read(Query(link='of-s')),
    lambda store: store.subscribe('sub', 's'),
    lambda store: Store(store.path),
], ids=['read', 'follow', 'archive', 'link', 'subscribe', 'store'])
def test_collecting_what_is_closed_runs_no_python_code(esdb_store, open_from):
    esdb_store.append('s', NewEvent('T'))
    subprocess.check_call(['esdb-link', 'create', '-S', esdb_store.path, 'of-s', 's'])
    gc.collect()
    with open_from(esdb_store) as opened:
        if not isinstance(opened, Store):
            next(opened)
    reference = weakref.ref(opened)
    called = []

    def note(frame, what, _):
        if what == 'call':
            called.append(frame.f_code.co_qualname)

    sys.setprofile(note)
    del opened
    gc.collect()
    sys.setprofile(None)
    assert reference() is None
    assert called == []
