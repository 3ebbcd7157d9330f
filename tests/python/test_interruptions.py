"""Signals, time-outs, cancellations and other threads must not make a program miss an event."""

import asyncio
import contextlib
import itertools
import random
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import libesdb
import pytest
from libesdb import NewEvent, Store
from pytest import raises

KINDS = ['subscription', 'bookmark']


class Interrupted(Exception):
    pass


@pytest.fixture
def store(esdb_store):
    esdb_store.append('s', *(NewEvent('T', event_id=f'e{n}') for n in range(3)))
    return esdb_store


def open_source(store, kind, bookmark=None, name='sub', **options):
    if kind == 'subscription':
        return store.subscribe(name, 's', **options)
    return store.follow('s', after=bookmark, **options)


def reopen(store, kind, events, **options):
    bookmark = events.bookmark if kind == 'bookmark' else None
    events.close()
    return open_source(store, kind, bookmark, **options)


def rest(events):
    events.timeout = 0
    versions = []
    with raises(libesdb.Timeout):
        for event in events:
            versions.append(event.version)
    return versions


def interrupt(function, is_due):
    """Raises in `function` where a signal handler could, once is_due(frame) is true. Returns whether it did."""
    def profile(frame, what, _):
        if what in ('call', 'c_return') and frame.f_code is not interrupt.__code__ and is_due(frame):
            raise Interrupted

    sys.setprofile(profile)
    try:
        function()
    except Interrupted:
        return True
    finally:
        sys.setprofile(None)
    return False


def at_step(step):
    steps = itertools.count()
    return lambda _: next(steps) == step


def in_function(name):
    return lambda frame: frame.f_code.co_name == name


def wait_until(condition):
    while not condition():
        # sleep: between two looks at the condition.
        time.sleep(0.001)


@pytest.mark.parametrize('reopens', [False, True])
@pytest.mark.parametrize('kind', KINDS)
def test_an_exception_at_any_step_skips_nothing(store, kind, reopens):
    for step in itertools.count():
        events = open_source(store, kind, name=f'sub{step}')
        assert next(events).version == 0
        if not interrupt(events.__next__, at_step(step)):
            break
        if reopens:
            events = reopen(store, kind, events, name=f'sub{step}')
        may_repeat = reopens and kind == 'subscription'
        assert rest(events) in ([1, 2], [0, 1, 2] if may_repeat else None), step
        events.close()
    assert step > 10


@pytest.mark.parametrize('kind', KINDS)
def test_an_event_that_is_erased_after_an_interruption_is_withheld(store, kind):
    events = open_source(store, kind)
    assert interrupt(events.__next__, in_function('hand_over'))
    store.erase('e0')
    assert rest(events) == [1, 2]


def test_an_interruption_does_not_hide_a_removal(store, caplog):
    bookmark = store.read('s').bookmark
    store.subscribe('sub', 's').close()
    subprocess.check_call(['esdb-scavenge', '-q', '-S', store.path, '--keep', '1', '--no-require-snapshot', '--ignore-subscriptions', 's'])
    events = store.follow('s', after=bookmark)
    assert interrupt(events.__next__, in_function('hand_over'))
    raises(libesdb.Incomplete, next, store.read('s', after=events.bookmark))
    raises(libesdb.Incomplete, next, events)
    assert rest(events) == [2]
    events = store.subscribe('sub')
    assert interrupt(events.__next__, in_function('warning'))
    assert rest(events) == [2]
    assert 'retention removed' in caplog.text


def test_an_interrupted_failure_is_no_acknowledgement(store):
    events = store.subscribe('sub', 's')
    next(events)
    assert interrupt(lambda: events.fail('no ink'), in_function('_answer'))
    assert rest(events) == [0, 1, 2]


def test_an_abandoned_thread_does_not_get_its_event_acknowledged(esdb_store):
    with ThreadPoolExecutor(1) as thread, esdb_store.subscribe('sub', 's') as events:
        abandoned = thread.submit(next, events)
        wait_until(lambda: events._is_asked)
        raises(libesdb.UsageError, next, events).match('still waiting')
        esdb_store.append('s', NewEvent('T'))
        abandoned.result()
        assert rest(events) == [0]


def test_without_auto_ack_only_an_answer_moves_on(store):
    events = store.subscribe('sub', 's', auto_ack=False)
    assert [next(events).version, next(events).version] == [0, 0]
    events.ack()
    assert next(events).version == 1


def test_an_event_that_python_cannot_decode_is_reported(store, caplog):
    subprocess.run(['esdb-append', '-q', '-S', store.path, 's'], input=b'{"event_type":"T","data":%s}' % (b'7' * 5000), check=True)
    store.append('s', NewEvent('T'))
    reader = store.read('s', from_version=3)
    raises(libesdb.Invalid, next, reader).match('position 3')
    assert next(reader).version == 4
    assert [event.version for event in store.subscribe('sub', 's', once=True)] == [0, 1, 2, 4]
    assert 'parked' in caplog.text


def test_closing_a_store_goes_on_after_an_exception(store):
    subscriptions = [store.subscribe(name, 's') for name in 'abc']
    assert interrupt(store.close, in_function('check'))
    for name, events in zip('abc', subscriptions):
        raises(libesdb.Closed, next, events)
        Store(store.path).subscribe(name)


def test_asyncio(store):
    async def main():
        _, version = await store.load_async('s')
        await store.append_async('s', NewEvent('T'), expect=version)
        with raises(libesdb.Conflict):
            await store.append_all_async([], expect={'s': version})
        assert [event.version async for event in store.read('s')] == [0, 1, 2, 3]
        async with store.subscribe('sub', 's', backoff=0) as events:
            for answer in events.fail_async('no ink'), events.ack_async():
                assert (await anext(events)).version == 0
                await answer
        assert [event.version async for event in store.subscribe('sub', once=True)] == [1, 2, 3]

        waiting = asyncio.gather(*(anext(store.follow('new')) for _ in range(40)))  # more than the default executor has threads
        # sleep: takes no time, but lets the tasks begin.
        await asyncio.sleep(0)
        await store.append_async('new', NewEvent('T', 7))
        assert [event.data for event in await waiting] == [7] * 40

    asyncio.run(main())


def take_under_signals(events, got, chance):
    """The handler raises anywhere in the package, but not in this loop, which has received its event."""
    def on_alarm(_, frame):
        if frame.f_code.co_filename != __file__:
            raise Interrupted

    signal.signal(signal.SIGALRM, on_alarm)
    try:
        signal.setitimer(signal.ITIMER_REAL, chance.uniform(1e-6, 2e-4))
        for event in itertools.islice(events, 10):
            got.append(event.version)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


async def take_under_cancellations(events, got, chance):
    got.append((await asyncio.wait_for(anext(events), chance.uniform(0, 5e-4))).version)
    async with asyncio.timeout(chance.uniform(0, 5e-4)):
        async for event in events:
            got.append(event.version)


@pytest.mark.filterwarnings('ignore::pytest.PytestUnraisableExceptionWarning')  # the handler may also raise in a finalizer
@pytest.mark.parametrize('kind', KINDS)
def test_ten_thousand_events(esdb_store, kind):
    count, chance, got, troubles = 10_000, random.Random(1), [-1], set()
    is_wanted = threading.Semaphore(0)

    def write():
        for _ in range(count // 100):
            is_wanted.acquire()
            esdb_store.append('s', *[NewEvent('T')] * 100)

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    events = open_source(esdb_store, kind)
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        while got[-1] < count - 1:
            events.timeout = chance.choice([0, 0.001, 0.01])
            try:
                if chance.random() < 0.7:
                    take_under_signals(events, got, chance)
                else:
                    loop.run_until_complete(take_under_cancellations(events, got, chance))
            except (Interrupted, TimeoutError) as trouble:
                troubles.add(type(trouble))
                if isinstance(trouble, libesdb.Timeout):
                    is_wanted.release()
            if chance.random() < 0.05:
                events = reopen(esdb_store, kind, events)
    writer.join()
    if kind == 'subscription':  # a new session repeats the last event
        got = [version for version, _ in itertools.groupby(got)]
    assert got[1:] == list(range(count))
    assert troubles == {Interrupted, TimeoutError, libesdb.Timeout}
