"""Questions whose answer would be wrong without an error or a warning."""

import subprocess
import time

from libesdb import Incomplete, NewEvent, Query, Store, UsageError
from pytest import raises


def test_as_of_refuses_a_unix_time(esdb_store):
    esdb_store.append('s', NewEvent('T', {'n': 1}))
    for moment in (int(time.time()), time.time_ns() // 1000):
        with raises(UsageError, match='has no position'):
            esdb_store.fold(Query('s', as_of=moment))
    assert esdb_store.fold(Query('s', as_of=99)).value == {'n': 1}


def test_a_fold_takes_the_snapshot_of_a_program_only_if_that_names_the_fold(esdb_store, caplog):
    esdb_store.append('s', NewEvent('T', {'n': 1}))
    esdb_store.save_snapshot('s', {'steps': 1}, 0, read_at=esdb_store.end_position())
    assert esdb_store.fold('s').value == {'n': 1}
    subprocess.run(['esdb-snapshot', 'save', '-S', esdb_store.path, '--version', '0', '-m', 'fold=tagged', 's'], input=b'{"steps":1}', check=True)
    assert esdb_store.fold('s').value == {'steps': 1}
    assert caplog.text == ''


def test_a_filtered_fold_is_refused_for_removed_events(esdb_store, caplog):
    esdb_store.append('s', *(NewEvent('T', {'n': {'$sum': n}}) for n in (1, 2)))
    assert esdb_store.fold(Query('s', types='T')).value == {'n': 3}
    assert caplog.text == ''
    subprocess.run(['esdb-scavenge', '-S', esdb_store.path, '-q', '--no-require-snapshot', '--before-version', '1', 's'], check=True)
    assert raises(Incomplete, esdb_store.fold, Query('s', types='T')).match('retention has removed events.*removed-events')
    assert esdb_store.fold(Query('s', types='T'), snapshot=False).value == {'n': 2}
    assert caplog.text == ''


def test_seen_refuses_destroyed_events_that_no_snapshot_covers(esdb_store, caplog):
    esdb_store.append('s', *(NewEvent('T', {'n': {'$sum': n}}) for n in (1, 2)))
    esdb_store.seen('s')
    assert caplog.text == ''
    subprocess.run(['esdb-scavenge', '-S', esdb_store.path, '-q', '--no-require-snapshot', '--before-version', '1', 's'], check=True)
    raises(Incomplete, esdb_store.seen, 's')
    assert 'a decision may be wrong' in caplog.text
    caplog.clear()
    with Store(esdb_store.path, no_warn='removed-events') as accepting:
        assert esdb_store.seen(Query('s', from_version=1)) == accepting.seen('s')
    esdb_store.seen('other')
    esdb_store.save_snapshot('s', {'n': 3}, 1, read_at=esdb_store.end_position())
    esdb_store.seen('s')
    assert caplog.text == ''
    raises(Incomplete, esdb_store.seen, Query('s', types='T'))
    assert 'a decision may be wrong' in caplog.text


def test_a_filtered_fold_is_refused_for_truncated_events(esdb_store, caplog):
    esdb_store.append('s', *(NewEvent('T', {'n': {'$sum': n}}) for n in (1, 2)))
    subprocess.run(['esdb-stream', 'truncate', '-S', esdb_store.path, '--before', '1', 's'], check=True)
    assert raises(Incomplete, esdb_store.fold, Query('s', types='T')).match('before version 1 were truncated.*removed-events')
    assert esdb_store.fold(Query('s', types='T'), snapshot=False).value == {'n': 2}
    assert caplog.text == ''


def test_as_of_tells_of_removed_events_only_if_the_reader_passes_them(tmp_path, caplog):
    subprocess.run(['esdb-init', '--segment-size', '64K', tmp_path / 's'], check=True)
    with Store(tmp_path / 's') as store:
        for stream in 's', 's', 's', 'pad', 'pad', 'pad':
            store.append(stream, NewEvent('T', 'x' * 33000))
    subprocess.run(['esdb-scavenge', '-q', '-S', tmp_path / 's', '--keep', '1', '--no-require-snapshot', 's'], check=True)
    past = Query('s', as_of=2)
    with Store(tmp_path / 's') as store:
        assert [event.version for event in store.read(past, reverse=True, limit=1)] == [2]
        raises(Incomplete, list, store.read(past, reverse=True, limit=2))
        assert caplog.text == ''
        raises(Incomplete, list, store.read(past, limit=1))
        caplog.clear()
        with store.read(past) as reader:
            assert next(reader).version == 2
        assert 'may not be the first event' in caplog.text


def test_load_is_refused_for_a_gap_that_a_salvage_has_left(tmp_path, caplog):
    subprocess.run(['esdb-init', tmp_path / 'bad'], check=True)
    with Store(tmp_path / 'bad') as store:
        for text in 'first', 'MARK', 'last':
            store.append('s', NewEvent('T', text))
    for log in (tmp_path / 'bad/log').glob('*.log'):
        log.write_bytes(log.read_bytes().replace(b'MARK', b'MURK'))
    assert subprocess.run(['esdb-backup', 'restore', '-q', '--salvage', tmp_path / 'bad', tmp_path / 'saved']).returncode == 9
    with Store(tmp_path / 'saved') as store:
        assert len(store.load('s', from_version=2)[0]) == 1
        assert caplog.text == ''
        assert raises(Incomplete, store.load, 's').match('s: version 1 was lost')
    with Store(tmp_path / 'saved', no_warn='lost-events') as store:
        assert len(store.load('s')[0]) == 2


def test_load_and_folds_read_archives_only_if_they_need_them(esdb_store, tmp_path):
    store, cold, away = esdb_store, tmp_path / 'cold', tmp_path / 'away'
    store.append('s', *(NewEvent('T', {'n': {'$sum': n}}) for n in (1, 2, 4)))
    subprocess.run(['esdb-scavenge', '-S', store.path, '-q', '--no-require-snapshot', f'--archive={cold}', '--keep', '1', 's'], check=True)
    typed = Query('s', types='T')
    assert [event.version for event in store.load('s')[0]] == [0, 1, 2]
    assert [event.version for event in store.load('s', from_version=1)[0]] == [1, 2]
    assert store.fold('s').value == store.fold(typed).value == {'n': 7}
    assert store.fold(typed, archive=False).value == {'n': 4}
    raises(Incomplete, store.fold, 's', archive=False)
    assert raises(Incomplete, store.load, 's', archive=False).match('from_version=2')
    cold.rename(away)
    for needs_archives in store.load, store.load_aggregate, store.fold:
        raises(Incomplete, needs_archives, 's')
    assert len(store.load('s', from_version=2)[0]) == 1
    assert store.fold('s', archive=away, save_every=1).value == store.fold('s').value == {'n': 7}


def test_the_same_day_for_since_and_until_fails_if_it_leaves_out_an_event(esdb_store):
    esdb_store.append('s', NewEvent('T', {'at': '2024-03-05 09:00:00', 'day': '2024-03-05'}))
    day = {'since': '2024-03-05', 'until': '2024-03-05'}
    for query in (Query('s', log_time='.data.at', **day), Query('s', since='today', until='today')):
        with raises(Incomplete, match='doubtful-argument'):
            list(esdb_store.read(query))
    assert len(list(esdb_store.read(Query('s', log_time='.data.day', **day)))) == 1
    assert list(esdb_store.read(Query('s', since='2024-03-04', until='2024-03-04'))) == []


def test_types_that_are_joined_by_a_comma_fail(esdb_store):
    esdb_store.append('s', NewEvent('warn'), NewEvent('error'), NewEvent('error,warn'))
    for use in (esdb_store.read, esdb_store.fold, esdb_store.follow):
        with raises(Incomplete, match='no event has the type warn,error.*no_warn="doubtful-argument"'):
            use(Query('s', types='warn,error'))
    assert len(list(esdb_store.read(Query('s', types='error,warn')))) == 1
    assert list(esdb_store.read(Query('s', types='warn,other'))) == []
    with Store(esdb_store.path, no_warn='doubtful-argument') as store:
        assert list(store.read(Query('s', types='warn,error'))) == []


def test_a_written_date_before_the_first_append_fails_if_it_was_meant_for_the_log(esdb_store):
    esdb_store.append('log', NewEvent('Line', '2024-03-05 10:00:00 x'))
    for bounds in ({'since': '2024-03-06'}, {'until': '2024-03-06'}, {'since': '2024-03-05', 'until': '2024-03-05'}):
        for use in (esdb_store.read, esdb_store.fold):
            with raises(Incomplete, match='before the first event was appended.*no_warn="append-time"'):
                use(Query('log', **bounds))
    for correct in ({'since': '2024-03-04'}, {'since': '-7d'}, {'until': '2024-03-07', 'log_time': '.data'}):
        assert len(list(esdb_store.read(Query('log', **correct)))) == 1
    with Store(esdb_store.path, no_warn='append-time') as store:
        assert list(store.read(Query('log', until='2024-03-06'))) == []


def test_incomplete_names_the_cause_of_a_failure_in_the_events(esdb_store):
    esdb_store.append('s', NewEvent('T', {'n': '7'}))
    with raises(Incomplete, match='^the text "7" was compared with a number.*no_warn="text-order"$'):
        list(esdb_store.read(Query('s', select='.data.n > 100')))
