"""Subscriptions that continue at a bookmark of the program's own."""

import asyncio
import json
import shlex
import shutil
import subprocess

import libesdb
import pytest
from libesdb import NewEvent, Query, Store
from pytest import raises

ORDERS = Query('order-*', types='Placed', erasures=True)


def tool(store, command):
    return subprocess.check_output([*shlex.split(command), '-S', store.path], text=True)


def checkpoint(store):
    return json.loads(tool(store, 'esdb-sub info --json model'))['checkpoint']


def run(store, after, query=ORDERS, most=None, **options):
    """Returns the streams of the events, with the types of notices, and the last bookmark."""
    got = []
    with store.subscribe('model', query, after=after, once=True, **options) as events:
        for event in events:
            got.append(event.stream_id + event.event_type.removeprefix('Placed'))
            if len(got) == most:
                break
        return got, events.bookmark


def remove(store, streams, how='--archive'):
    tool(store, f'esdb-scavenge -q {how} --before-version 1 --no-require-snapshot --ignore-subscriptions {streams}')


@pytest.fixture
def store(esdb_store):
    for n in range(4):
        esdb_store.append(f'order-{n}', NewEvent('Placed', event_id=f'e{n}'))
    return esdb_store


ALL = ['order-0', 'order-1', 'order-2', 'order-3']


def test_the_bookmark_says_where_to_continue(store):
    first, early = run(store, None, most=1)
    rest, late = run(store, early)
    assert first + rest == ALL
    assert run(store, late)[0] == []
    assert run(store, early)[0] == ALL[1:]
    assert run(store, None)[0] == ALL


def test_retention_waits_for_the_last_bookmark_that_was_saved(store):
    with store.subscribe('model', ORDERS, after=None, once=True) as events:
        next(events)
        saved = events.bookmark
        assert len(list(events)) == 3
    assert checkpoint(store) == 1
    with raises(KeyError), store.subscribe('model', ORDERS, after=saved) as events:
        next(events)
        raise KeyError(events.bookmark)
    assert checkpoint(store) == 1
    run(store, saved)
    assert checkpoint(store) >= 4
    run(store, saved, most=1)
    assert checkpoint(store) == 2


@pytest.mark.parametrize('saves_at_end', [True, False])
def test_rejected_events_cause_no_false_alarm(store, saves_at_end):
    store.append('order-3', *[NewEvent('Scanned')] * 4)
    _, bookmark = run(store, None, most=None if saves_at_end else 4)
    tool(store, 'esdb-scavenge -q --keep 1 --no-require-snapshot --allow-kept order-3')
    assert len(list(store.read('order-3'))) == (1 if saves_at_end else 4)
    assert run(store, bookmark)[0] == []


def test_a_follower_has_a_bookmark_when_it_has_caught_up(store):
    _, bookmark = run(store, None)

    async def follow():
        async with store.subscribe('model', ORDERS, after=bookmark, timeout=0) as events:
            position = store.append('order-3', NewEvent('Scanned')).position
            for _ in range(3):
                with raises(libesdb.Timeout):
                    await anext(events)
            assert events.bookmark != bookmark
            return position

    assert asyncio.run(follow()) < checkpoint(store)


def test_a_bookmark_does_not_pass_the_later_events_of_other_streams(store):
    last = store.append('order-3', NewEvent('Scanned')).position
    store.append('user-1', NewEvent('Placed'))
    run(store, None)
    assert checkpoint(store) == last + 1


def test_runs_without_news_write_nothing(store):
    _, bookmark = run(store, None)
    end = store.end_position()
    run(store, run(store, bookmark)[1])
    assert store.end_position() == end


@pytest.mark.parametrize('most', [1, 2, 3, 4])
def test_a_rebuild_includes_the_archives_and_can_be_interrupted(store, most):
    remove(store, 'order-0 order-2 order-3')
    first, bookmark = run(store, None, most=most)
    store.erase('e0')
    store.append('order-4', NewEvent('Placed'))
    rest, bookmark = run(store, bookmark)
    assert first + rest == [*ALL, 'order-0$event-erased', 'order-4']
    assert run(store, bookmark)[0] == []
    assert run(store, None)[0] == [*ALL[1:], 'order-0$event-erased', 'order-4']


def test_a_rebuild_searches_the_directories_of_archive_policies_too(store, tmp_path):
    remove(store, 'order-0')
    for stream in 'order-1', 'order-2':
        (tmp_path / stream).mkdir()
        tool(store, f'esdb-stream set --max-count 1 --archive={tmp_path / stream} {stream}')
        store.append(stream, NewEvent('Scanned'))
    tool(store, 'esdb-scavenge -q')
    assert [event.stream_id for event in store.read(ORDERS, archive=False)] == ['order-3']
    first, bookmark = run(store, None, most=2)
    assert first + run(store, bookmark)[0] == ALL
    (tmp_path / 'order-2').rename(tmp_path / 'away')
    raises(libesdb.Incomplete, run, store, None).match('order-2')


def test_an_interrupted_rebuild_does_not_need_what_it_has_read(store):
    remove(store, 'order-0 order-3')
    first, bookmark = run(store, None, most=2)
    tool(store, 'esdb-archive delete -q --before tomorrow order-0')
    remove(store, 'order-1', how='--no-warn removed-events')
    second, bookmark = run(store, bookmark, most=2)
    assert first + second == ALL
    assert run(store, bookmark)[0] == []


def test_an_interrupted_rebuild_ignores_a_since_that_has_moved(store):
    remove(store, 'order-0')
    times = [event.epoch_us for event in store.read('order-*', archive=True)]
    first, bookmark = run(store, None, Query('order-*', since=times[0]), most=1)
    assert first + run(store, bookmark, Query('order-*', since=times[3]))[0] == ALL


def test_no_appended_event_passes_for_a_notice_in_a_rebuild(store, caplog):
    store.append('order-1', NewEvent('$stream-closed'), NewEvent('$event-erased'), NewEvent('Placed'))
    remove(store, 'order-0')
    assert run(store, None, Query('order-*', erasures=True))[0] == [*ALL, 'order-1']
    assert [record.esdb_warning for record in caplog.records] == ['skipped-events']
    assert 'order-1$stream-closed' in run(store, None, 'order-*')[0]


@pytest.mark.parametrize('loss', ['never archived', 'truncated', 'elsewhere', 'deleted', 'missing'])
def test_a_rebuild_that_would_lack_events_does_not_begin(store, tmp_path, loss):
    run(store, None)
    if loss == 'truncated':
        store.append('order-1', NewEvent('Scanned'))
        tool(store, 'esdb-stream truncate --before 1 order-1')
    else:
        remove(store, 'order-1', {'never archived': '', 'elsewhere': f'--archive={tmp_path}/old'}.get(loss, '--archive'))
    if loss == 'elsewhere':
        shutil.move(tmp_path / 'old/order-1', tmp_path)
    if loss == 'deleted':
        tool(store, 'esdb-archive delete -q --before tomorrow order-1')
    if loss == 'missing':
        shutil.rmtree(f'{store.path}/archive/order-1')
    with raises(libesdb.Incomplete, match='order-1.*archive=WHERE'):
        store.subscribe('model', ORDERS, after=None)
    assert checkpoint(store) >= 4
    with Store(store.path, no_warn='removed-events') as lenient:
        if loss in ('elsewhere', 'missing'):
            raises(libesdb.Incomplete, run, lenient, None)
        assert run(lenient, None, archive=loss not in ('elsewhere', 'missing'))[0] == ['order-0', 'order-2', 'order-3']
    if loss == 'elsewhere':
        assert run(store, None, archive=tmp_path)[0] == ALL


def test_an_old_bookmark_reports_removed_events(store):
    _, bookmark = run(store, None, most=1)
    remove(store, 'order-2')
    assert run(store, bookmark)[0] == ALL[1:]
    remove(store, 'order-3', how='')
    with raises(libesdb.Incomplete):
        run(store, bookmark)


def test_a_rebuild_that_version_2_0_began_in_the_archives_goes_on(store):
    remove(store, 'order-0 order-2')
    assert run(store, f'1+{run(store, None)[1]}')[0] == ALL[1:]


def test_another_query_needs_a_rebuild_or_change(store):
    _, bookmark = run(store, None, most=2)
    with raises(libesdb.UsageError, match='change=True'):
        run(store, bookmark, 'order-3')
    assert run(store, bookmark, 'order-3', change=True)[0] == ['order-3']
    assert run(store, None, 'order-0')[0] == ['order-0']


def test_one_process_holds_it_and_options_without_effect_are_refused(store):
    with store.subscribe('model', ORDERS, after=None), raises(libesdb.Unavailable):
        run(store, None)
    for options in {'group': True}, {'from_end': True}, {'retries': 1}, {'auto_ack': False}, {'query': None}:
        with raises(libesdb.UsageError):
            run(store, None, **options)
    for bookmark in '', 'x+1', '2+1':
        with raises(libesdb.UsageError):
            run(store, bookmark)
    with raises(libesdb.UsageError):
        store.subscribe('model', ORDERS, archive='elsewhere')


COPIES = Query('$link:orders')


def create_link(store, options=''):
    tool(store, f"esdb-link create orders 'order-*' --jq . {options}")
    tool(store, 'esdb-link run --once')


def recreate_link(store, options=''):
    tool(store, 'esdb-link delete --with-stream orders')
    create_link(store, options)


@pytest.mark.parametrize('query', [COPIES, Query('$link:*', types='Placed')])
def test_a_link_that_copies_again_stops_a_strict_model_until_it_is_rebuilt(store, query):
    create_link(store)
    _, bookmark = run(store, None, query)
    recreate_link(store)
    tool(store, 'esdb-sub seek model end')
    with Store(store.path, strict=True) as strict:
        for _ in range(2):
            with raises(libesdb.Incomplete):
                run(strict, bookmark, query)
        copies, bookmark = run(strict, None, query)
        assert len(copies) == 4
        assert run(strict, bookmark, query)[0] == []


def test_a_link_that_copies_again_is_reported_once_even_to_a_running_model(store, caplog):
    create_link(store)
    with store.subscribe('model', COPIES, after=None, timeout=60) as events:
        for _ in range(4):
            next(events)
        recreate_link(store)
        next(events)
        assert 'may get its sources twice' in caplog.text
        bookmark = events.bookmark
    with Store(store.path, strict=True) as strict:
        assert len(run(strict, bookmark, COPIES)[0]) == 3


@pytest.mark.parametrize('waiting', ['source', 'copy', None])
def test_a_link_that_begins_at_the_end_is_reported_if_events_were_waiting(store, caplog, waiting):
    create_link(store)
    _, bookmark = run(store, None, COPIES)
    if waiting:
        store.append('order-4', NewEvent('Placed'))
    if waiting == 'copy':
        tool(store, 'esdb-link run --once')
    recreate_link(store, '--from end')
    _, bookmark = run(store, bookmark, COPIES)
    assert ('misses events' in caplog.text) == bool(waiting)
    store.append('order-5', NewEvent('Placed'))
    tool(store, 'esdb-link run --once')
    with Store(store.path, strict=True) as strict:
        assert len(run(strict, bookmark, COPIES)[0]) == 1
