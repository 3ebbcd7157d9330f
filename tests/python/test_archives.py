"""Reads include archived events, and refuse what they cannot read."""
import shutil
import subprocess

import libesdb
import pytest
from libesdb import Incomplete, NewEvent, Query
from pytest import raises


def tool(store, name, *arguments):
    subprocess.run([name, '-q', '-S', store.path, *arguments], check=True)


def remove(store, stream, before, *options):
    tool(store, 'esdb-scavenge', '--no-require-snapshot', f'--before-version={before}', *options, stream)


def numbers(events):
    return [event.data for event in events]


@pytest.fixture
def store(esdb_store, tmp_path):
    """Stream a has the even numbers below 8, and b the odd ones. 0, 2 and 4 are in an archive outside the store."""
    for n in range(8):
        esdb_store.append('ab'[n % 2], NewEvent('T', n, event_id=f'e{n}'))
    remove(esdb_store, 'a', 3, f'--archive={tmp_path}/cold')
    return esdb_store


def test_archived_events_are_read_by_default(store, caplog):
    assert numbers(store.read()) == list(range(8))
    assert numbers(store.read('a', reverse=True)) == [6, 4, 2, 0]
    assert numbers(store.read('a', from_version=1)) == [2, 4, 6]
    assert numbers(store.read(Query(from_position=2, to_position=4))) == [2, 3, 4]
    assert numbers(store.read(Query('a', as_of=3))) == [0, 2]
    assert numbers(store.read(archive=False)) == [1, 3, 5, 6, 7]
    assert numbers(store.read('a', from_version=1, archive=False)) == [6]
    assert store.seen('a')
    assert caplog.text == ''


def test_an_archive_that_is_away_fails_only_the_reads_that_need_it(store, tmp_path):
    shutil.move(tmp_path / 'cold', tmp_path / 'away')
    raises(Incomplete, lambda: list(store.read('a')))
    raises(Incomplete, lambda: list(store.read(limit=1)))
    assert numbers(store.read('b')) == [1, 3, 5, 7]
    assert numbers(store.read(Query(from_position=5))) == [5, 6, 7]
    assert numbers(store.read(reverse=True, limit=3)) == [7, 6, 5]
    assert numbers(store.read(Query(ids='e3'))) == [3]
    assert numbers(store.read('a', archive=False)) == [6]
    assert numbers(store.read('a', archive=tmp_path / 'away')) == [0, 2, 4, 6]


def test_destroyed_events_fail_a_start_or_a_decision_that_reaches_them(store):
    since = next(store.read('b')).epoch_us
    remove(store, 'b', 2)
    assert numbers(store.read()) == [0, 2, 4, 5, 6, 7]
    assert numbers(store.read('b', from_version=2)) == [5, 7]
    assert numbers(store.read(Query(since=since), reverse=True, limit=2)) == [7, 6]
    assert store.seen(Query('b', from_version=2))
    for query in Query('b', from_version=1), Query(from_position=1), Query(since=since):
        raises(Incomplete, store.read, query)
        raises(Incomplete, store.read, query, archive=False)
    raises(Incomplete, store.seen, 'b')
    with libesdb.Store(store.path, no_warn='removed-events') as accepting:
        assert numbers(accepting.read('b', from_version=1)) == [5, 7]
        assert accepting.seen('b')


def test_a_deleted_archive_counts_as_destroyed(store, tmp_path):
    tool(store, 'esdb-archive', 'delete', f'--archive={tmp_path}/cold', 'a/0-2.archive')
    assert numbers(store.read('a')) == [6]
    raises(Incomplete, store.read, 'a', from_version=1)
    raises(Incomplete, store.seen, 'a')


@pytest.mark.parametrize('limit', [1, 3, None])
def test_bookmarks_lead_through_archives_and_on_into_the_log(store, limit):
    got, after = [], None
    for _ in range(10):
        with store.read(after=after, limit=limit) as reader:
            got += numbers(reader)
            after = reader.bookmark
    assert got == list(range(8))
    store.append('a', NewEvent('T', 8))
    remove(store, 'a', 5, '--archive')
    assert numbers(store.read(after=after)) == [8]


def test_a_bookmark_leads_past_archived_events_that_are_not_selected(store):
    with store.read(Query(types='U')) as reader:
        assert numbers(reader) == []
        after = reader.bookmark
    store.append('b', NewEvent('U', 8))
    store.append('a', NewEvent('T', 9))
    remove(store, 'a', 5, '--archive')
    assert numbers(store.read(Query(types='U'), after=after)) == [8]
    assert numbers(store.read(after=after, limit=1)) == [8]


def test_a_bookmark_among_archived_events_reports_none_as_removed(store):
    reader = store.read()
    next(reader)
    assert numbers(store.read(after=reader.bookmark)) == numbers(store.read())[1:]
    assert numbers(store.read(after=reader.bookmark, archive=False)) == numbers(store.read(archive=False))


def test_a_follower_begins_in_the_archives(store):
    with store.follow('a', timeout=60) as follower:
        assert [next(follower).data for _ in range(4)] == [0, 2, 4, 6]
        follower.timeout = 0
        raises(libesdb.Timeout, next, follower)
        store.append('a', NewEvent('T', 8))
        assert next(follower).data == 8
        assert numbers(store.read('a', after=follower.bookmark)) == []
    assert next(store.follow('a', archive=False)).data == 6


def test_a_follower_gives_no_event_while_an_earlier_archive_is_away(store, tmp_path):
    shutil.move(tmp_path / 'cold', tmp_path / 'away')
    raises(Incomplete, lambda: next(store.follow('a', timeout=60)))
    assert next(store.follow(Query(from_position=5), timeout=60)).data == 5


def test_an_idempotent_append_does_not_double_archived_ones(store, tmp_path):
    def append(stream, *ns, **options):
        return store.append(stream, *[NewEvent('T', n, event_id=f'e{n}') for n in ns], idempotent=True, **options)

    tool(store, 'esdb-scavenge', '--erase', 'e7', f'--archive={tmp_path}/cold')  # it compacts the log
    assert append('a', 0, 2).existed and append('a', 4).existed
    raises(libesdb.Conflict, append, 'a', 4, 8)
    assert [append('a', 1, 8).existed for _ in range(2)] == [False, True]
    assert numbers(store.read('a')) == [0, 2, 4, 6, 1, 8]
    shutil.move(tmp_path / 'cold', tmp_path / 'away')
    raises(Incomplete, append, 'a', 0, 2)
    assert not append('b', 0, 2).existed
    assert not append('a', 10).existed
    assert not append('a', 11, 12, archive=False).existed
