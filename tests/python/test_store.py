"""The operations of a store, as one thread sees them."""

import errno
import gc
import json
import os
import pickle
import subprocess
from pathlib import Path

import libesdb
import pytest
from libesdb import NewEvent, Query, Store
from pytest import raises


@pytest.fixture
def store(esdb_store):
    esdb_store.append('s', *(NewEvent('AB'[n % 2], {'n': {'$sum': n}}, {'tags': [f't{n}', 'all']}, f'e{n}') for n in range(4)))
    return esdb_store


def tool(store, *command):
    return subprocess.check_output([*command, '-S', store.path], text=True)


def ids(events):
    return ' '.join(event.event_id for event in events)


def test_events_are_those_of_the_tools(store):
    values = ['é\0😀', 2**70, 0, False, [], None]
    store.append('ü*', *(NewEvent('T', value) for value in values))
    store.append('üx', NewEvent('T'))
    assert [vars(event) for event in store.read()] == [json.loads(line) for line in tool(store, 'esdb-read', '--all').splitlines()]
    assert store.load('ü*') == (list(store.read(Query('ü*', literal=True))), 5)
    assert [event.data for event in store.load('ü*')[0]] == values


@pytest.mark.parametrize('size', [0, 1, 100_000])
def test_binary_data(store, size):
    store.append('b', NewEvent('T', b'\0\xff' * size, data_content_type='image/png'))
    for event in store.load('b')[0][0], next(store.read('b')):
        assert (event.data, event.data_content_type) == (b'\0\xff' * size, 'image/png')


def test_expected_versions(store):
    with raises(libesdb.Conflict) as caught:
        store.append_all([('t', NewEvent('T'))], expect={'s': 2})
    error = pickle.loads(pickle.dumps(caught.value))
    assert (error.stream_id, error.expected, error.actual) == ('s', 2, 3)
    assert store.load('t') == ([], libesdb.NO_STREAM)
    assert store.append('s', expect=libesdb.EXISTS) == libesdb.Receipt(-1, {}, False)
    events = [('t', NewEvent('T', event_id='x')), ('s', NewEvent('T', event_id='y'))]
    for existed in False, True:
        assert store.append_all(events, expect={'s': 3}, idempotent=True) == libesdb.Receipt(5, {'t': 0, 's': 4}, existed)


def test_idempotent_refuses_an_event_without_an_id(store, caplog):
    store.append('t', NewEvent('T', event_id='x'), idempotent=True)
    store.append('t', NewEvent('T'))
    assert caplog.messages == []
    end = store.end_position()
    with raises(libesdb.Incomplete, match='no_warn="idempotency"'):
        store.append('t', NewEvent('T', event_id='y'), NewEvent('T'), idempotent=True)
    assert store.end_position() == end


def test_load_tells_the_version_to_expect(store):
    assert ids(store.load('s', from_version=3)[0]) == 'e3'
    assert store.load('s', from_version=4) == ([], 3)
    assert store.erase() == 0
    assert store.erase('e3', 'none', reason='asked') == 1
    for _ in range(2):
        events, version = store.load('s')
        assert (ids(events), version) == ('e0 e1 e2', 3)
        tool(store, 'esdb-scavenge')
    store.delete('s', expect=version)
    assert store.load('s') == ([], libesdb.NO_STREAM)
    store.append('s', NewEvent('T'), expect=libesdb.NO_STREAM)
    assert store.load('s')[1] == 4


def test_selections(store):
    assert ids(store.read(Query(types='A'))) == 'e0 e2'
    assert ids(store.read(Query(tags=['t1', 'all'], all_tags=True))) == 'e1'
    assert ids(store.read(Query(ids=['e3', 'e0']))) == 'e0 e3'
    assert ids(store.read(Query(match={'version': 2}))) == 'e2'
    assert ids(store.read(Query(select='.version > 2'))) == 'e3'
    assert ids(store.read('s', reverse=True, limit=2)) == 'e3 e2'
    assert ids(store.read('s', from_version=3)) == 'e3'
    assert ids(store.read(limit=0)) == ''


def test_grep(store):
    store.append('log', NewEvent('Line', 'Timeout', event_id='a'), NewEvent('Line', b'timeout \xe9', event_id='b'))
    assert ids(store.read(Query(grep='timeout'))) == 'b'
    assert ids(store.read(Query(grep=['refused', 'TIMEOUT'], ignore_case=True))) == 'a b'
    assert ids(store.read(Query(grep=['refused', 'TIMEOUT'], exclude='OUT ', ignore_case=True))) == 'a'
    assert ids(store.read(Query('log', exclude=['refused', 'Timeout']))) == 'b'


def test_a_union_as_a_condition(store):
    query = Query(any_of=[{'types': ['A'], 'tags': ['t0']}, {'tags': ['t3']}])
    seen = store.seen(query) + store.seen('other')
    assert ids(store.read(query)) == 'e0 e3'
    store.append('t', NewEvent('B', metadata={'tags': ['t0']}))
    store.append('t', NewEvent('B', metadata={'tags': ['t3']}), seen=seen)
    raises(libesdb.Conflict, store.append, 't', NewEvent('T'), seen=seen)


def test_bookmarks(store, tmp_path):
    reader = store.read()
    next(reader)
    assert ids(store.read(after=reader.bookmark)) == ids(reader) == 'e1 e2 e3'
    assert ids(store.read(after=reader.bookmark)) == ''
    raises(libesdb.OtherHistory, Store.create(tmp_path / 'other').read, after=reader.bookmark)


def test_a_reader_withholds_what_is_erased_meanwhile(store):
    reader = store.read('s')
    next(reader)
    store.erase('e1')
    assert ids(reader) == 'e2 e3'


def test_a_subscriber_is_told_of_erasures(store):
    def notices():
        return [(event.event_type, event.stream_id, event.version) for event in store.subscribe('model', once=True)]

    store.subscribe('model', Query('s', types='A', erasures=True), from_end=True).close()
    store.erase('e2')
    assert notices() == [('$event-erased', 's', 2)]
    store.delete('s', hard=True)
    assert notices() == [('$stream-closed', 's', 3)]


def test_an_event_that_cannot_be_upcast_is_an_error(store):
    tool(store, 'esdb-schema', 'register', 'A', '--version', '2', '--step-jq', '1=.data = 4 / .version')
    raises(libesdb.Invalid, store.load, 's', upcast=True)
    assert store.load('s', from_version=2, upcast=True)[0][0].data == 2
    reader = store.read(Query(upcast=True))
    raises(libesdb.Invalid, next, reader)
    assert ids(reader) == 'e1 e2 e3'


def test_folds_and_snapshots(store):
    assert store.load_snapshot('s') is None
    assert store.fold('none') == ({}, -1)
    assert store.fold('s', reduce='. + 1', init=10) == (14, 3)
    assert store.fold('s', save_every=4) == ({'n': 6}, 3)
    assert store.load_snapshot('s').version == 3
    for value in {'a': 1}, b'\0\xff', b'':
        end = store.end_position()
        store.save_snapshot('s', value, 3, read_at=end)
        assert store.load_snapshot('s') == (value, 3)
    store.erase('e0')
    raises(libesdb.Conflict, store.save_snapshot, 's', {}, 3, read_at=end)


def test_a_subscription_acknowledges_only_what_was_handled(store):
    with raises(ZeroDivisionError), store.subscribe('sub', 's') as events:
        raises(libesdb.Unavailable, store.subscribe, 'sub')
        for event in events:
            1 / (event.version - 1)
    with store.subscribe('sub') as events:
        assert next(events).event_id == 'e1'
        events.ack()
        raises(libesdb.UsageError, events.ack)
    assert ids(store.subscribe('sub', once=True)) == 'e2 e3'
    assert ids(store.subscribe('sub', once=True)) == ''


@pytest.mark.parametrize('group', [False, True])
def test_failed_events_are_retried_and_parked(store, caplog, group):
    got = []
    with store.subscribe('sub', 's', once=True, retries=1, backoff=0.001, group=group) as events:
        for event in events:
            got.append(event)
            if event.event_type == 'A':
                events.fail('no ink', retry=event.version == 0)
    assert ids(got) == 'e0 e0 e1 e2 e3'
    assert json.loads(tool(store, 'esdb-sub', 'lag', 'sub'))['parked'] == 2
    assert 'no ink' in caplog.text


def test_without_retries_a_failed_event_is_not_passed(store, caplog):
    got = []
    with pytest.raises(libesdb.Incomplete), store.subscribe('sub', 's', once=True, backoff=0.001) as events:
        for event in events:
            got.append(event)
            if event.version == 1:
                events.fail('no ink')
    assert ids(got) == 'e0' + ' e1' * 6
    assert 'has failed 6 times' in caplog.text
    assert json.loads(tool(store, 'esdb-sub', 'lag', 'sub'))['failing']['reason'] == 'no ink'
    with store.subscribe('sub', once=True) as events:
        assert ids(events) == 'e1 e2 e3'


def test_statuses(store, tmp_path):
    assert raises(libesdb.SystemFailure, Store.create, store.path).value.errno == errno.EEXIST
    assert Store.create(store.path, exist_ok=True).end_position() == 4
    raises(libesdb.UsageError, Store, tmp_path / 'none')
    raises(libesdb.UsageError, Store(store.path, readonly=True).append, 's', NewEvent('T'))
    raises(libesdb.UsageError, Query, [])
    raises(libesdb.UsageError, lambda: store.read(reverse=True).bookmark)
    raises(libesdb.NotFound, store.subscribe, 'none')
    raises(libesdb.Invalid, store.append, '$system', NewEvent('T'))
    raises(ValueError, store.append, 's', NewEvent('T'), NewEvent('T', float('nan')))
    raises(ValueError, store.append, 's', NewEvent('T'), expect=2**64 + 3)
    raises(ValueError, Store, store.path + '\0x')
    assert store.append('s', NewEvent('T')).position == 4


def test_damage_is_an_error(store):
    store.append('t', NewEvent('T'))
    with open(next(Path(store.path).glob('log/*.log')), 'r+b') as log:
        log.seek(log.read(65536).index(b'"t2"'))
        log.write(b'x')
    raises(libesdb.Corrupt, store.load, 's')
    raises(libesdb.Corrupt, list, store.read())


def test_a_replaced_store_does_not_answer(store):
    os.rename(store.path, store.path + '.old')
    Store.create(store.path)
    raises(libesdb.Unavailable, store.load, 's')


@pytest.mark.parametrize('readonly', [False, True])
def test_no_argument_crashes(store, readonly):
    store = Store(store.path, readonly=readonly)
    calls = [(lambda stream, **event: store.append(stream, NewEvent(**event)), {'stream': 't', 'event_type': 'T'},
              'data metadata event_id data_content_type'),
             (store.append, {'stream': 's'}, 'expect seen'), (store.append_all, {'events': []}, 'expect'),
             (store.load, {'stream': 's'}, 'from_version'), (store.seen, {'query': 's'}, ''),
             (lambda **given: list(store.read(**given)), {}, 'query after limit from_version'),
             (lambda **given: list(store.read(Query(**given))), {}, 'streams types tags ids any_of match'),
             (store.subscribe, {'name': 'sub', 'query': 's'}, 'retries backoff lease'),
             (store.fold, {'query': 's'}, 'init save_every'), (store.load_snapshot, {'stream': 's'}, ''),
             (store.save_snapshot, {'stream': 's', 'value': 1, 'version': 0, 'read_at': 4}, ''),
             (lambda id, **given: store.erase(id, **given), {'id': 'e0'}, 'reason'), (store.delete, {'stream': 't'}, 'expect')]
    for function, good, others in calls:
        for name in [*good, *others.split()]:
            for bad in None, 7, -3, 2**63 - 1, 2**64, 1.5, '', '{', '$', 'a\0b', '\ud800', 'x' * 5000, b'x', [7], {7: 7}, object():
                try:
                    function(**good | {name: bad})
                except (TypeError, ValueError, libesdb.Error):
                    pass
    tool(store, 'esdb-verify')


def test_closing(store):
    reader, subscription = store.read(), store.subscribe('sub', 's')
    store.close()
    for use in store.read, store.end_position, reader.__next__, subscription.__next__, subscription.ack, lambda: reader.bookmark:
        raises(libesdb.Closed, use)
    Store(store.path).subscribe('sub')


def test_what_is_dropped_is_closed(store):
    gc.collect()
    before = os.listdir('/proc/self/fd')
    reader = Store(store.path).read()
    reader.cycle = reader
    assert ids(reader) == 'e0 e1 e2 e3'
    del reader
    gc.collect()
    assert os.listdir('/proc/self/fd') == before


def test_flags_and_versions_are_not_confused(store):
    event = NewEvent('A')
    store.append('two', event, event)
    for wrong in {'hard': 'no'}, {'hard': 1}, {'expect': True}:
        with raises(TypeError):
            store.delete('two', **wrong)
    with raises(TypeError):
        store.append('two', event, expect=True)
    store.append('two', event, expect=1)


def test_arguments_of_jq_programs(store, caplog):
    query = Query('s', select='.event_id == $id', args={'id': 'e2'})
    assert ids(store.read(query)) == 'e2'
    args = {'text': '" | \\(1) \0', 'n': -1}
    assert store.fold(query, reduce='[$n, $ARGS.named]', args=args).value == [-1, args]
    with raises(libesdb.UsageError, match='is not a name'):
        Query(select='.', args={'a | b': 1})
    with raises(libesdb.UsageError, match='needs a jq program'):
        Query(args={'a': 1})
    with raises(libesdb.UsageError, match='choose another name'):
        store.fold('s', reduce='$state', args={'state': 'CA'})
    raises(libesdb.Incomplete, store.read, Query(select='.event_id == env.ID'))
    assert 'env.ID is null' in caplog.text


def test_a_scavenge_finishes_an_erasure_in_a_location_outside_the_store(store, tmp_path):
    cold = f'--archive={tmp_path}/cold'
    tool(store, 'esdb-scavenge', '-q', cold, '--keep', '1', '--no-require-snapshot', 's')
    for event_id in 'e0', 'e1':  # the first is still in the log, too
        with raises(libesdb.Incomplete):
            store.erase(event_id)
        tool(store, 'esdb-scavenge', '-q', cold)
    assert tool(store, 'esdb-read', 's', f'--with-archive={tmp_path}/cold', '--jq', '.version').split() == ['2', '3']
