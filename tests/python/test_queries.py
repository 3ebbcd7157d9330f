"""Queries against esdb-read, conditions with a position, and what a program learns of removed events."""

import copy
import json
import pickle
import shlex
import shutil
import subprocess
import uuid
from datetime import UTC, datetime

import libesdb
import pytest
from libesdb import NewEvent, Query
from pytest import raises

SECOND = 1_700_000_000


def tool(store, command, lines=None):
    return subprocess.check_output([*shlex.split(command), '-S', store.path], input=lines, text=True)


def positions(events):
    return [event.position for event in events]


@pytest.fixture
def store(esdb_store):
    """Eight events, a second apart, in the streams a and b by turns."""
    events = [{'stream_id': 'ab'[n % 2], 'event_type': 'XYZ'[n % 3], 'event_id': f'e{n}', 'epoch_us': (SECOND + n) * 10**6,
               'data': {'time': f'2020-01-0{8 - n}T00:00:00Z'}, 'metadata': {'n': n, 'who': 'ann', 'tags': [f't{n}']}} for n in range(8)]
    tool(esdb_store, 'esdb-append -q --preserve', '\n'.join(map(json.dumps, events)))
    return esdb_store


@pytest.mark.parametrize('options, query', {
    '--all --from 2 --to 5': Query(from_position=2, to_position=5),
    'a --versions 1..2': Query('a', from_version=1, to_version=2),
    f'--all --since @{SECOND + 2} --until @{SECOND + 4}': Query(since=datetime.fromtimestamp(SECOND + 2, UTC), until=f'@{SECOND + 4}'),
    f'b --until @{SECOND + 3}': Query('b', until=(SECOND + 3) * 10**6),
    '--all --log-time .data.time --log-time-format %Y-%d-%m --since 2020-01-06T00:00Z --order position':
        Query(log_time='.data.time', log_time_format='%Y-%d-%m', since='2020-01-06T00:00Z'),
    '--all --log-time .data.time --since 2020-01-06T00:00Z --order position': Query(log_time='.data.time', since='2020-01-06T00:00Z'),
    '--all --as-of pos:3': Query(as_of=3),
    f'--all --as-of @{SECOND + 1}': Query(as_of=datetime.fromtimestamp(SECOND + 1)),
    '--all --where n=3 --where who=ann': Query(where={'n': 3, 'who': 'ann'}),
    '--all -v -t X': Query(types='X', invert=True),
    '--regex ^[b-z]': Query('^[b-z]', regex=True),
    '--all --system --from 7': Query(system=True, from_position=7),
    '--all --partition 2/3': Query(partition=(2, 3)),
    '--link of-a -t X': Query(link='of-a', types='X'),
}.items())
def test_a_query_selects_what_the_tool_selects(store, options, query):
    tool(store, 'esdb-link create of-a a')
    expected = [json.loads(line)['position'] for line in tool(store, f'esdb-read {options}').splitlines()]
    assert 0 < len(expected) < 8
    assert positions(store.read(query)) == expected
    assert positions(store.read(query, reverse=True)) == expected[::-1]
    assert store.fold(query, reduce='. + 1', init=0).value == len(expected)
    assert positions(store.read(pickle.loads(pickle.dumps(query)))) == expected


def test_a_pickled_query_keeps_its_relative_time_and_what_an_iterator_gave(store):
    pickled = pickle.dumps(Query(iter(['a']), until='now', select='.position > $n', args={'n': 2}))
    tool(store, 'esdb-append -q -t Later --no-data a')
    assert positions(store.read(pickle.loads(pickled))) == [4, 6]


def test_a_store_says_how_to_open_it_in_a_worker(store):
    with raises(TypeError, match=r'open Store\(.*\) in the worker'):
        pickle.dumps(store)
    assert positions(copy.copy(store).read('a')) == [0, 2, 4, 6]


def test_log_time_only_reads_no_date_in_a_message(esdb_store):
    tool(esdb_store, 'esdb-append -q --lines -t Line app', '2024-03-05 10:00:00 failed\ndue 2020-01-01 00:00:00\n')
    times = {'log_time': '.data', 'log_time_format': '%F %T', 'since': '2024-01-01'}
    assert positions(esdb_store.read(Query(**times))) == [0]
    assert positions(esdb_store.read(Query(**times, log_time_only=True))) == [0, 1]


def test_what_cannot_be_honoured_is_refused(store):
    for wrong in {'since': SECOND}, {'until': 'soon'}, {'invert': True}, {'regex': True}, {'partition': (3, 2)}, {'to_version': -1}:
        raises(ValueError, Query, **wrong)
    for wrong in {'to_position': 3}, {'from_version': 1}, {'as_of': 1}, {'link': 'x'}, {'since': '-1h', 'from_position': 1}:
        raises(libesdb.UsageError, store.subscribe, 'sub', Query(**wrong))
    raises(libesdb.UsageError, store.follow, Query(as_of=1))
    raises(libesdb.UsageError, store.append, 'a', after=1)
    raises(libesdb.NotFound, store.read, Query(link='none'))
    raises(ValueError, store.follow, timeout=-1)


def test_the_ends_of_ranges(store):
    assert positions(store.follow(Query(from_position=6, to_position=7))) == [6, 7]
    assert positions(store.follow(Query(until=f'@{SECOND}'))) == [0]
    assert positions(store.read(Query(as_of='2001-01-01'), limit=5)) == []


def test_changing_a_subscription(store):
    def taken(*query, **options):
        return positions(store.subscribe('sub', *query, once=True, **options))

    assert taken(Query('a', from_position=3)) == [4, 6]
    new = store.append('b', NewEvent('T')).position
    assert raises(libesdb.UsageError, taken, 'b').match('pass change=True')
    assert 'change' not in str(raises(libesdb.UsageError, taken, 'a', group=True).value)
    assert taken('b', change=True) == [new]
    assert taken(Query('b', since=f'@{SECOND + 5}'), change=True, restart=True) == [5, 7, new]
    part = Query(partition=(2, 3))
    assert positions(store.subscribe('parts', part, once=True)) == positions(store.read(part))


def test_removed_events_are_not_left_out_silently(store, caplog):
    store.erase('e3')
    tool(store, 'esdb-scavenge -q --keep 2 --no-require-snapshot --archive a')
    assert raises(libesdb.Incomplete, store.load, 'a', from_version=1, archive=False).value.stream_id == 'a'
    assert positions(store.load('a', from_version=2)[0]) == [4, 6]
    assert positions(store.load('b')[0]) == [1, 5, 7]
    assert positions(store.load('b', from_version=1)[0]) == [5, 7]
    assert positions(store.read('a', from_version=2)) == [4, 6]
    assert positions(store.read('a', archive=True)) == [0, 2, 4, 6]
    assert positions(store.read(Query('a', as_of=f'@{SECOND + 2}'), archive=True, reverse=True)) == [2, 0]
    assert caplog.text == ''
    assert positions(store.read('a', from_version=1)) == [2, 4, 6]
    assert positions(store.load('a')[0]) == [0, 2, 4, 6]
    past = store.read(Query('a', as_of=5), archive=False)
    raises(libesdb.Incomplete, list, past)
    assert list(past) == []
    raises(libesdb.Incomplete, store.fold, Query('b', as_of=5))


@pytest.mark.parametrize('archive', [False, True])
@pytest.mark.parametrize('query', [Query(), Query(['log', 'orders']), Query(types='T'), Query(upcast=True), Query(select='.version >= 0')],
                         ids=['scan', 'streams', 'keys', 'upcast', 'select'])
def test_a_reverse_reader_goes_on_after_retention_has_overtaken_it(tmp_path, query, archive):
    subprocess.run(['esdb-init', '--segment-size', '64K', '--durability', 'none', tmp_path / 's'], check=True)
    with libesdb.Store(tmp_path / 's') as store:
        for _ in range(8):
            store.append('orders', NewEvent('T'))
            store.append('log', NewEvent('T', 'x' * 33000))
        tool(store, 'esdb-scavenge -q --archive --keep 7 --no-require-snapshot log')
        store.load('orders')  # which builds the directory of streams
    with libesdb.Store(tmp_path / 's') as store:  # it has no old segment open, in which removed events would stay readable
        reader = store.read(query, reverse=True, archive=archive)
        events, reports = [next(reader)], 0
        tool(store, 'esdb-scavenge -q --archive --keep 1 --no-require-snapshot log')
        for _ in range(3):
            try:
                events.extend(reader)
            except libesdb.Incomplete:
                reports += 1
        assert list(reader) == []
    assert positions(events) == sorted(set(positions(events)), reverse=True)
    assert [event.version for event in events if event.stream_id == 'orders'] == [7, 6, 5, 4, 3, 2, 1, 0]
    # A reader of archives looks up the removals first, which may keep the old segments open.
    lost_nothing = [event.version for event in events if event.stream_id == 'log'] == [7, 6, 5, 4, 3, 2, 1, 0]
    assert reports > 0 or (archive and lost_nothing)


@pytest.mark.parametrize('removal, cause', [('delete', 'deleted'), ('truncate --before 4', 'truncated')])
def test_loading_after_a_snapshot_notices_a_removal_by_hand(store, removal, cause):
    seen = store.seen('a')
    tool(store, f'esdb-stream {removal} a')
    new = store.append('a', NewEvent('T')).position
    for version in 1, 3:
        assert raises(libesdb.Incomplete, store.load, 'a', from_version=version).match(f'^a: .*{cause}')
    assert positions(store.load('a', from_version=4)[0]) == [new]
    if cause == 'deleted':
        assert positions(store.load('a')[0]) == [new]
    else:
        raises(libesdb.Incomplete, store.load, 'a')
    raises(libesdb.Conflict, store.append, 'a', NewEvent('T'), seen=seen)
    store.delete('a')
    assert store.load('a', from_version=1) == ([], libesdb.NO_STREAM)


def test_a_condition_of_a_query_and_a_position(store):
    query = Query(any_of=[{'types': ['X'], 'tags': ['t3']}, {'tags': ['t0']}])
    event = NewEvent('T', metadata={'tags': ['t0']}, event_id='once')
    for after in None, -1, 0, 2:
        raises(libesdb.Conflict, store.append, 'c', event, fail_if=query, after=after)
    raises(libesdb.Conflict, store.append, 'c', event, fail_if=Query(tags='t0'))
    raises(libesdb.OtherHistory, store.append, 'c', event, fail_if=query, after=8)
    for existed in False, True:
        assert store.append('c', event, fail_if=query, after=3, idempotent=True).existed == existed
    raises(libesdb.Conflict, store.append, 'c', NewEvent('T'), fail_if=query, after=7)


def test_a_condition_without_items_matches_every_event(store):
    empty = Query(any_of=[])
    raises(libesdb.Conflict, store.append, 'c', NewEvent('T'), fail_if=empty, after=6)
    store.append('c', NewEvent('T'), fail_if=empty, after=7)
    assert raises(libesdb.UsageError, store.read, empty).match('any_of: the list is empty')
    assert raises(libesdb.UsageError, store.subscribe, 'sub', empty).match('any_of: the list is empty')


def test_what_no_reader_sees_does_not_fail_a_condition_for_ever(store):
    store.erase('e6')
    store.delete('b')
    assert positions(store.read(Query(types='X'))) == [0]
    store.append('c', NewEvent('X'), fail_if=Query(types='X'), after=0)


def test_a_permanently_deleted_stream_is_no_lost_race(store):
    store.delete('a')
    assert raises(libesdb.Conflict, store.append, 'a', NewEvent('T'), expect=0).type is libesdb.Conflict
    store.delete('a', hard=True)
    for _ in range(2):
        raises(libesdb.PermanentlyDeleted, store.append, 'a', NewEvent('T'), expect=store.load('a')[1])
        tool(store, 'esdb-scavenge -q')


def test_uuids(store):
    stream, event_id = uuid.UUID(int=1), uuid.UUID(int=2)
    store.append(stream, NewEvent('T', event_id=event_id), expect=libesdb.NO_STREAM)
    [event] = store.read(Query(stream, ids=event_id))
    assert (event.stream_id, event.event_id) == (str(stream), str(event_id))
    assert store.load(stream) == ([event], 0)
    assert store.erase(event_id) == 1


def test_a_removed_store(store):
    shutil.rmtree(store.path)
    assert isinstance(raises(libesdb.Error, store.load, 'a').value, FileNotFoundError)


def test_parse_splits_lines_into_fields(store):
    tool(store, 'esdb-append -q --lines -t Line lines', 'a=1\n')
    assert [e.data for e in store.read(Query('lines', parse='logfmt'))] == [{'a': 1, 'line': 'a=1'}]
    with raises(libesdb.UsageError, match='invert needs a filter'):
        Query(parse='logfmt', invert=True)
