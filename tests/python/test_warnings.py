"""Named warnings, no_warn and strict."""

import subprocess
import threading

import pytest
from libesdb import Closed, Incomplete, Invalid, NewEvent, Query, Store, UsageError
from pytest import raises

TIMED = {'log_time': '.data.time', 'since': '2024-01-01'}
DOUBTS = [
    ('missing-time', lambda store: list(store.read(Query('web', **TIMED)))),
    ('unparsed-lines', lambda store: list(store.read(Query('text', parse='took <ms>')))),
    ('rounded-number', lambda store: store.load('long')),
    ('rounded-number', lambda store: next(store.follow('long'))),
]
FAILURES = [
    ('text-order', lambda store: next(store.read(Query('web', select='.data.time > 1')))),
    ('text-order', lambda store: store.fold(Query('web', select='.data.time > 1'))),
    ('doubtful-argument', lambda store: list(store.read(Query('web', select='env.A == null')))),
    ('doubtful-argument', lambda store: store.follow(Query('web', select='.ms == 1')).close()),
    ('doubtful-argument', lambda store: store.subscribe('worker', Query('web', select='.ms == 1')).close()),
    ('rounded-number', lambda store: store.load('large')),
    ('rounded-number', lambda store: next(store.read('large'))),
    ('removed-events', lambda store: store.seen('old')),
    ('removed-events', lambda store: store.read('old', from_version=1).close()),
    ('idempotency', lambda store: store.append('new', NewEvent('T'), idempotent=True)),
]


@pytest.fixture
def path(esdb_store):
    esdb_store.append('web', NewEvent('T', {'time': '2024-03-05T10:00:00Z'}), NewEvent('T', {'time': 'soon'}))
    esdb_store.append('text', *(NewEvent('T', line) for line in ('took 1', 'other', 'other', 'took 2')))
    esdb_store.append('old', *[NewEvent('T')] * 3)
    subprocess.run(['esdb-append', '-q', '-S', esdb_store.path, 'long'], check=True,
                   input=b'{"event_type":"T","data":0.12345678901234567890123}\n')
    subprocess.run(['esdb-append', '-q', '-S', esdb_store.path, '-t', 'T', 'large'], check=True,
                   input=b'{"data":9007199254740993.5}\n{"data":"-"}\n{"data":1e999}\n{"data":"7"}\n{"data":1}\n')
    subprocess.check_call(['esdb-scavenge', '-q', '-S', esdb_store.path, '--keep', '1', '--no-require-snapshot', 'old'])
    return esdb_store.path


def names(caplog):
    found = [record.esdb_warning for record in caplog.records]
    caplog.clear()
    return found


@pytest.mark.parametrize('name, ask', DOUBTS)
def test_a_doubt_is_refused_logged_or_accepted(path, caplog, monkeypatch, name, ask):
    with Store(path, strict=True, no_warn=['clock', 'lost-events']) as store:
        end = store.end_position()
        with raises(Incomplete, match=name):
            ask(store)
        assert store.end_position() == end
    assert names(caplog) == [name]
    with Store(path) as store:
        ask(store)
    assert names(caplog) == [name]
    with Store(path, strict=True, no_warn=name) as store:
        ask(store)
    monkeypatch.setenv('ESDB_NO_WARN', f'of-a-later-version,{name}')
    with Store(path, strict=True) as store:
        ask(store)
    assert names(caplog) == []


@pytest.mark.parametrize('name, ask', FAILURES)
def test_a_failure_is_refused_unless_it_is_accepted(path, name, ask):
    with Store(path) as store:
        end = store.end_position()
        with raises(Incomplete, match=f'add no_warn="{name}"'):
            ask(store)
        assert store.end_position() == end
    with Store(path, no_warn=name) as store:
        ask(store)


def test_a_follower_goes_on_after_each_event_that_is_in_doubt(path):
    query = Query('large', select='.data > 0')
    with Store(path) as store:
        follower = store.follow(query)
        for name in ['rounded-number', 'text-order'] * 2:
            with raises(Invalid, match=f'no_warn="{name}"'):
                next(follower)
        assert next(follower).version == 4
        assert [event.version for event in store.subscribe('worker', query, once=True)] == [4]
    with Store(path, no_warn='rounded-number,text-order') as store:
        assert len(list(store.subscribe('other', query, once=True))) == 5


def test_a_follower_reports_each_line_whose_zone_is_in_doubt(esdb_store):
    lines = ['no time', *(f'2024-03-05 10:00:00{zone} up' for zone in (' IST', 'Z', ' IST', 'Z'))]
    esdb_store.append('log', *(NewEvent('T', line) for line in lines))
    follower = esdb_store.follow(Query('log', log_time='.data', since='2024-01-01'))
    for version in 2, 4:
        raises(Invalid, next, follower).match('no_warn="time-zone"')
        assert next(follower).version == version


def test_an_address_is_refused():
    with raises(UsageError, match='takes the directory of a store, and no address'):
        Store('http://127.0.0.1:1')


def test_an_unknown_name_is_refused(esdb_store):
    with raises(UsageError, match="no warning is named 'nonsense'"):
        Store(esdb_store.path, no_warn='nonsense')


def test_a_doubt_stops_only_its_own_reader(path):
    with Store(path, strict=True) as store:
        doubtful, other = store.follow(Query('text', parse='took <ms>')), store.read('text')
        assert next(doubtful).version == next(other).version == 0
        raises(Incomplete, next, doubtful)
        raises(Closed, next, doubtful)
        assert len(list(other)) == 3


def test_a_strict_subscription_does_not_acknowledge_the_doubtful_event(path):
    with Store(path, strict=True) as store:
        raises(Incomplete, next, store.subscribe('worker', 'long'))
    with Store(path) as store:
        assert len(list(store.subscribe('worker', once=True))) == 1


def test_readers_keep_their_counts_apart(path, caplog):
    with Store(path) as store:
        first, second = (store.read(Query('text', parse='took <ms>', from_version=n)) for n in (0, 2))
        assert len(list(zip(first, second))) == 2
        first.close()
    assert [message.split()[1] for message in caplog.messages] == ['1', '2']


def test_a_warning_is_logged_by_the_thread_that_caused_it(path, caplog):
    with Store(path) as lenient, Store(path, strict=True) as strict:
        thread = threading.Thread(target=lambda: [lenient.load('long') for _ in range(200)])
        thread.start()
        while thread.is_alive():
            strict.load('web')
    assert [record.thread for record in caplog.records] == [thread.ident] * 200


@pytest.mark.parametrize('limit', ['until', 'as_of'])
def test_a_time_that_leaves_out_future_events_is_logged_but_not_refused(esdb_store, caplog, limit):
    esdb_store.append('a', NewEvent('T'))
    subprocess.run(['esdb-append', '-q', '-S', esdb_store.path, '--system', '--preserve', 'a'], check=True,
                   input=b'{"event_type":"T","epoch_us":"2200-01-01T00:00:00Z"}\n')
    query = Query('a', **{limit: 'now'})
    with Store(esdb_store.path, strict=True) as store:
        assert len(list(store.read(query))) == 1
        assert names(caplog) == ['clock']
        store.fold(query)
        assert names(caplog) == ['clock']
