"""200 threads share a Store of many segments, under the usual limit of open files."""

import resource
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from libesdb import Conflict, NewEvent, Query, Store

THREADS = 200
OLD = 40  # events, each in a segment of its own


@pytest.fixture
def store(tmp_path):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, limits[1]))
    subprocess.check_call(['esdb-init', '--durability', 'none', '--segment-size', '64K', tmp_path / 'store'])
    with Store(tmp_path / 'store', timeout=120) as store:
        for _ in range(OLD):
            store.append_all([('old', NewEvent('T')), ('filler', NewEvent('T', b'x' * 60000))])
        yield store
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)


def in_all_threads(work):
    barrier = threading.Barrier(THREADS)

    def run(number):
        try:
            work(f'own-{number}', barrier.wait)
        except threading.BrokenBarrierError:
            pass  # another thread has the cause
        except BaseException:
            barrier.abort()
            raise

    with ThreadPoolExecutor(THREADS) as threads:
        list(threads.map(run, range(THREADS)))


def test_all_load_and_append(store):
    def work(stream, wait_for_all):
        def events():
            wait_for_all()
            yield stream, NewEvent('T')

        store.append_all(events())
        assert len(store.load('old')[0]) == OLD
        store.append(stream, NewEvent('T'), expect=store.load(stream)[1])

    in_all_threads(work)
    assert len(list(store.read('own-*'))) == 2 * THREADS


def test_one_of_many_appends_with_the_same_condition_succeeds(store):
    def work(stream, wait_for_all):
        wait_for_all()
        with suppress(Conflict):
            store.append(stream, NewEvent('Booked'), fail_if=Query(types='Booked'), after=0)

    in_all_threads(work)
    assert len(list(store.read('own-*'))) == 1


def test_all_read_and_follow(store):
    def work(stream, wait_for_all):
        with store.read('old') as reader, store.follow(stream) as follower:
            wait_for_all()
            assert [event.version for event in reader] == list(range(OLD))
            store.append(stream, NewEvent('T', stream))
            assert next(follower).data == stream

    in_all_threads(work)
