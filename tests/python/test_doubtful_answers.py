"""Questions whose answer would be wrong without an error or a warning."""

import subprocess
import time

from libesdb import NewEvent, Query, UsageError
from pytest import raises


def test_as_of_refuses_a_unix_time(esdb_store):
    esdb_store.append('s', NewEvent('T', {'n': 1}))
    for moment in (int(time.time()), time.time_ns() // 1000):
        with raises(UsageError, match='has no position'):
            esdb_store.fold(Query('s', as_of=moment))
    assert esdb_store.fold(Query('s', as_of=99)).value == {'n': 1}


def test_a_fold_warns_of_a_snapshot_that_a_program_saved(esdb_store, caplog):
    esdb_store.append('s', NewEvent('T', {'n': 1}))
    esdb_store.save_snapshot('s', {'steps': 1}, 0, read_at=esdb_store.end_position())
    assert esdb_store.fold('s').value == {'steps': 1}
    assert 'starts from the snapshot of version 0' in caplog.text


def test_the_warning_outlasts_the_snapshots_of_folds(esdb_store, caplog):
    esdb_store.append('s', NewEvent('T', {'n': 1}))
    esdb_store.save_snapshot('s', {'steps': 1}, 0, read_at=esdb_store.end_position())
    for _ in range(3):
        esdb_store.append('s', NewEvent('T', {'n': 1}))
        esdb_store.fold('s', save_every=1)
    assert caplog.text.count('goes back to one that a program saved') == 2
    subprocess.run(['esdb-snapshot', 'save', '-S', esdb_store.path, '--version', '3', '-m', 'fold=tagged', 's'], input=b'{}', check=True)
    caplog.clear()
    assert esdb_store.fold('s').value == {}
    assert caplog.text == ''


def test_a_filtered_fold_warns_of_removed_events(esdb_store, caplog):
    esdb_store.append('s', *(NewEvent('T', {'n': {'$sum': n}}) for n in (1, 2)))
    assert esdb_store.fold(Query('s', types='T')).value == {'n': 3}
    assert caplog.text == ''
    subprocess.run(['esdb-scavenge', '-S', esdb_store.path, '-q', '--no-require-snapshot', '--before-version', '1', 's'], check=True)
    assert esdb_store.fold(Query('s', types='T')).value == {'n': 2}
    assert 'retention has removed events' in caplog.text


def test_a_filtered_fold_warns_of_truncated_events(esdb_store, caplog):
    esdb_store.append('s', *(NewEvent('T', {'n': {'$sum': n}}) for n in (1, 2)))
    subprocess.run(['esdb-stream', 'truncate', '-S', esdb_store.path, '--before', '1', 's'], check=True)
    assert esdb_store.fold(Query('s', types='T')).value == {'n': 2}
    assert 'before version 1 were truncated' in caplog.text
