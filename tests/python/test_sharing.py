"""One Store in several threads and processes."""

import contextlib
import itertools
import multiprocessing
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import libesdb
import pytest
from libesdb import NewEvent, Store
from pytest import raises


def fork(function, *arguments):
    child = multiprocessing.get_context('fork').Process(target=function, args=arguments, daemon=True)
    child.start()
    return child


def succeeds(child):
    child.join()
    return child.exitcode == 0


def count(store, times=15):
    while times:
        events, version = store.load('counter')
        with contextlib.suppress(libesdb.Conflict):
            store.append('counter', NewEvent('Counted', len(events)), expect=version)
            times -= 1


def test_threads_and_children_count_together(esdb_store):
    count(esdb_store)
    children = [fork(count, esdb_store) for _ in range(2)]
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(count, [esdb_store] * 4))
    assert all(map(succeeds, children))
    events = list(esdb_store.read())
    assert [event.data for event in events] == list(range(105))
    assert len({event.event_id[14:] for event in events}) == 105


def test_threads_share_a_reader(esdb_store):
    esdb_store.append('s', *[NewEvent('T')] * 500)
    with ThreadPoolExecutor(3) as threads:
        parts = threads.map(list, [esdb_store.read()] * 3)
    assert sorted(event.version for part in parts for event in part) == list(range(500))


def test_another_thread_wakes_and_closes_a_follower(esdb_store):
    follower = esdb_store.follow()
    with ThreadPoolExecutor(1) as thread:
        first, second = thread.submit(next, follower), thread.submit(next, follower)
        esdb_store.append('s', NewEvent('T', 1))
        assert first.result().data == 1
        esdb_store.close()
        raises(libesdb.Closed, second.result)


@pytest.mark.parametrize('method, result', [('stop', StopIteration), ('close', libesdb.Closed)])
def test_a_signal_handler_ends_a_subscription(esdb_store, method, result):
    with esdb_store.subscribe('sub', 's') as events:
        signal.signal(signal.SIGALRM, lambda *_: getattr(events, method)())
        signal.setitimer(signal.ITIMER_REAL, 0.02)
        raises(result, next, events)
    esdb_store.subscribe('sub')


def test_a_child_leaves_its_parent_the_subscription_and_jq(esdb_store):
    def upcast():
        assert esdb_store.load('s', upcast=True)[0][0].data == 2

    def child():
        raises(libesdb.Closed, next, events)
        upcast()
        esdb_store.close()

    subprocess.check_call(['esdb-schema', 'register', '-S', esdb_store.path, 'T', '--version', '2', '--step-jq', '1=.data |= length'])
    esdb_store.append('s', NewEvent('T', 'ab'))
    with esdb_store.subscribe('sub', 's') as events:
        upcast()
        assert succeeds(fork(child))
        raises(libesdb.Unavailable, esdb_store.subscribe, 'sub')
        assert next(events).data == 'ab'
        upcast()


def test_a_child_does_not_keep_the_locks_of_a_dead_parent(esdb_store):
    ours, theirs = multiprocessing.Pipe()

    def parent():
        ours.close()
        with esdb_store.subscribe('sub', 's'):
            if os.fork() == 0:
                theirs.send('forked')
                theirs.poll(None)
            os._exit(0)

    with ours:
        assert succeeds(fork(parent))
        ours.recv()
        esdb_store.subscribe('sub')


def test_a_child_does_not_keep_the_requests_of_contending_writers(esdb_store):
    requests = os.path.realpath(esdb_store.path) + '/appends'

    def child():
        assert requests not in Path('/proc/self/maps').read_text()
        assert not any(os.path.realpath(fd).startswith(requests) for fd in Path('/proc/self/fd').iterdir())

    rounds = itertools.count()
    with ThreadPoolExecutor(8) as threads:
        while requests not in Path('/proc/self/maps').read_text():
            assert next(rounds) < 10000, 'writers that contend do not combine their requests'
            list(threads.map(lambda _: esdb_store.append('s', NewEvent('T', b'x' * 2000)), range(100)))
    assert succeeds(fork(child))


def test_a_relative_path_survives_a_change_of_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    store = Store.create('shop')
    monkeypatch.chdir('/')
    assert succeeds(fork(count, store, 1))
