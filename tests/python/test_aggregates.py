"""load_aggregate() gives the whole history of a stream or raises Incomplete, whatever happens to the store.

Each event has a number as its data, and a state is the list of the numbers so far."""

import asyncio
import contextlib
import json
import os
import random
import shlex
import subprocess
import threading

import libesdb
import pytest
from libesdb import NO_STREAM, Conflict, Incomplete, NewEvent, Query, Store
from pytest import raises

SEED = int(os.environ.get('SEED', 1))


def tool(store, command):
    subprocess.run([*shlex.split(command), '-S', store.path], check=True, stdout=subprocess.DEVNULL)


def add(store, *numbers, **conditions):
    store.append('a', *(NewEvent('T', number, event_id=f'e{number}') for number in numbers), **conditions)


def state(aggregate):
    return (aggregate.snapshot.value if aggregate.snapshot else []) + [event.data for event in aggregate.events]


def save(store, aggregate):
    store.save_snapshot('a', state(aggregate), aggregate.version, read_at=aggregate.read_at)


@pytest.fixture
def store(esdb_store):
    """Versions 0 to 4, and a snapshot of version 2."""
    add(esdb_store, 0, 1, 2)
    save(esdb_store, esdb_store.load_aggregate('a'))
    add(esdb_store, 3, 4)
    return esdb_store


@pytest.fixture
def small_store(tmp_path):
    subprocess.run(['esdb-init', '--segment-size', '64K', tmp_path / 'small'], check=True, capture_output=True)
    with Store(tmp_path / 'small') as store:
        yield store


def seal(store):
    """Fills a segment of the small store, so that a scavenge compacts it."""
    for _ in range(3):
        store.append('filler', NewEvent('T', os.urandom(30000)))


def save_as_other_program(store, value, version):
    store.save_snapshot('a', value, version, read_at=store.end_position())


def test_its_own_snapshot_is_preferred_to_a_newer_one_of_another_program(store, caplog):
    save_as_other_program(store, ['other'], 3)
    tool(store, 'esdb-scavenge -q --before-version 3 a')
    assert state(store.load_aggregate('a')) == [0, 1, 2, 3, 4]
    assert caplog.text == ''


def test_the_snapshot_of_another_program_is_used_if_events_after_its_own_are_gone(store):
    store.erase('e3')
    save_as_other_program(store, ['other'], 3)
    assert state(store.load_aggregate('a')) == ['other', 4]
    assert state(store.load_aggregate('a', skip_erased=True)) == [0, 1, 2, 4]
    tool(store, 'esdb-scavenge -q --no-require-snapshot --before-version 4 a')
    assert state(store.load_aggregate('a', skip_erased=True)) == ['other', 4]


def test_a_snapshot_of_the_same_version_replaces_its_own_and_hides_older_ones(store):
    save(store, store.load_aggregate('a'))
    save_as_other_program(store, ['corrected'], 4)
    assert state(store.load_aggregate('a')) == ['corrected']
    add(store, 5)
    save_as_other_program(store, ['other'], 5)
    assert state(store.load_aggregate('a')) == ['corrected', 5]


def test_a_snapshot_and_the_later_events(store):
    aggregate = store.load_aggregate('a', consistent=True)
    assert (aggregate.snapshot, aggregate.events, aggregate.version) == (([0, 1, 2], 2), store.load('a')[0][3:], 4)
    assert asyncio.run(store.load_aggregate_async('a')) == aggregate
    store.save_snapshot('a', b'', 4, read_at=aggregate.read_at)
    aggregate = store.load_aggregate('a')
    assert (aggregate.snapshot, aggregate.events, aggregate.version) == ((b'', 4), [], 4)


def test_a_new_stream(esdb_store):
    for name in 'a', '*':
        aggregate = esdb_store.load_aggregate(name)
        assert (aggregate.snapshot, aggregate.events, aggregate.version) == (None, [], NO_STREAM)
        esdb_store.append(name, NewEvent('T'), expect=aggregate.version, seen=aggregate.seen)
    for name in '$meta:a', '$link:a', '':
        raises(ValueError, esdb_store.load_aggregate, name)


def test_the_snapshot_of_a_fold_is_not_taken(store):
    store.fold('a', reduce='. + 1', init=0, save_every=1)
    assert store.load_aggregate('a').snapshot == ([0, 1, 2], 2)
    tool(store, 'esdb-scavenge -q --keep 1 --no-require-snapshot a')
    raises(Incomplete, store.load_aggregate, 'a')


def test_the_snapshot_of_a_fold_lets_retention_remove_nothing_that_a_load_needs(small_store):
    store = small_store
    add(store, 0, 1, 2)
    save(store, store.load_aggregate('a'))
    add(store, 3, 4)
    store.fold('a', reduce='. + 1', init=0, save_every=1)
    seal(store)
    tool(store, "esdb-stream set --max-count 1 a")
    tool(store, "esdb-stream set --max-count 1 $snapshot:a")
    assert subprocess.run(['esdb-scavenge', '-q', '-S', store.path], check=False).returncode == 9
    assert [event.data for event in store.read('a')] == [3, 4]
    assert state(store.load_aggregate('a')) == [0, 1, 2, 3, 4]


@pytest.mark.parametrize('own', [0, 2, 3])
def test_pruning_spares_the_snapshot_that_a_load_needs(esdb_store, own):
    store = esdb_store
    for number in range(5):
        add(store, number)
        if number == own:
            save(store, store.load_aggregate('a'))
        store.fold('a', reduce='. + 1', init=0, save_every=1)
    for _ in range(2):
        tool(store, 'esdb-snapshot prune --keep 1 a')
        listed = subprocess.check_output(['esdb-snapshot', 'list', '-S', store.path, 'a'])
        assert sorted(json.loads(line)['version'] for line in listed.splitlines()) == [own, 4]
        assert store.load_aggregate('a').snapshot == (list(range(own + 1)), own)


def test_an_erasure_takes_the_snapshot_that_stood_for_archived_events(store, tmp_path):
    elsewhere = tmp_path / 'elsewhere'
    tool(store, f'esdb-scavenge -q --keep 3 --archive={elsewhere} a')
    assert state(store.load_aggregate('a', archive='exec:false')) == [0, 1, 2, 3, 4]
    tool(store, f'esdb-scavenge -q --erase e2 --archive={elsewhere}')
    assert raises(Incomplete, store.load_aggregate, 'a', skip_erased=True, archive=False).match('^a: version 0 was removed by retention')
    assert state(store.load_aggregate('a', skip_erased=True)) == [0, 1, 3, 4]
    assert raises(Incomplete, store.load_aggregate, 'a', archive=elsewhere).match('^a: version 2 was erased')
    save(store, store.load_aggregate('a', skip_erased=True, archive=elsewhere))
    assert state(store.load_aggregate('a')) == [0, 1, 3, 4]


def test_an_event_whose_erasure_is_unfinished_is_not_read_from_its_archive(small_store, tmp_path, caplog):
    store, elsewhere = small_store, tmp_path / 'elsewhere'
    add(store, 0, 1, 2)
    seal(store)
    tool(store, f'esdb-scavenge -q --keep 1 --no-require-snapshot --archive={elsewhere} a')
    raises(Incomplete, store.erase, 'e0')
    assert [event.data for event in store.read('a', archive=elsewhere)] == [1, 2]
    raises(Incomplete, store.load_aggregate, 'a', skip_erased=True, archive=elsewhere)
    assert 'an erased event is still in these archives' in caplog.text
    tool(store, f'esdb-scavenge -q --archive={elsewhere}')
    assert state(store.load_aggregate('a', skip_erased=True, archive=elsewhere)) == [1, 2]


def test_upcasting(store):
    tool(store, "esdb-schema register -q T --version 2 --step-jq '1=.data *= 10'")
    aggregate = store.load_aggregate('a', upcast=True)
    assert state(aggregate) == [0, 10, 20, 30, 40]
    save(store, aggregate)
    assert state(store.load_aggregate('a')) == [0, 1, 2, 3, 4]
    tool(store, "esdb-schema register -q Other --version 2 --step-jq '1=.data *= 10'")
    assert store.load_aggregate('a', upcast=True).snapshot == ([0, 10, 20, 30, 40], 4)

    tool(store, "esdb-schema register -q T --version 3 --step-jq '1=.data *= 10' --step-jq '2=.data += 1'")
    save(store, aggregate)
    assert state(store.load_aggregate('a', upcast=True)) == [1, 11, 21, 31, 41]
    tool(store, 'esdb-scavenge -q --no-require-snapshot --keep 1 a')
    assert raises(Incomplete, store.load_aggregate, 'a', upcast=True).match('was made with other schemas')


def test_a_snapshot_of_a_later_version_depends_on_the_types_that_were_not_loaded(store):
    read_at = store.load_aggregate('a', upcast=True).read_at
    store.append('a', NewEvent('New', 5))
    store.save_snapshot('a', [0, 1, 2, 3, 4, 5], 5, read_at=read_at)
    assert store.load_aggregate('a', upcast=True).events == []
    tool(store, "esdb-schema register -q New --version 2 --step-jq '1=.data *= 10'")
    assert state(store.load_aggregate('a', upcast=True)) == [0, 1, 2, 3, 4, 50]


def test_read_at_of_another_stream_is_refused(store):
    read_at = store.load_aggregate('b').read_at
    assert raises(libesdb.UsageError, store.save_snapshot, 'a', [], 4, read_at=read_at).match('another stream')


def test_a_snapshot_from_elsewhere_serves_until_a_schema_changes(store):
    tool(store, 'esdb-snapshot delete -q a')
    store.save_snapshot('a', ['given'], 4, read_at=store.end_position())
    assert state(store.load_aggregate('a', upcast=True)) == ['given']
    tool(store, "esdb-schema register -q T --version 2 --step-jq '1=.data *= 10'")
    assert state(store.load_aggregate('a', upcast=True)) == [0, 10, 20, 30, 40]


@pytest.mark.parametrize('change', ['esdb-scavenge -q --erase e4', 'esdb-stream delete a'])
def test_a_change_after_loading_fails_the_append_and_the_snapshot(store, change):
    aggregate = store.load_aggregate('a')
    tool(store, change)
    raises(Conflict, add, store, 5, expect=aggregate.version, seen=aggregate.seen)
    raises((Conflict, libesdb.NotFound), save, store, aggregate)


def test_a_permanently_deleted_stream(store):
    store.delete('a', hard=True)
    aggregate = store.load_aggregate('a')
    assert (state(aggregate), aggregate.version) == ([], NO_STREAM)
    raises(libesdb.PermanentlyDeleted, add, store, 5, expect=aggregate.version, seen=aggregate.seen)


def test_a_restore(store, tmp_path):
    tool(store, f'esdb-backup -q {tmp_path}/backup')
    add(store, 5)
    lost = store.load_aggregate('a')
    save(store, lost)
    subprocess.run(['esdb-backup', 'restore', '-q', tmp_path / 'backup', tmp_path / 'restored'], check=True)
    with Store(tmp_path / 'restored') as restored:
        add(restored, 6)
        aggregate = restored.load_aggregate('a')
        assert (state(aggregate), aggregate.version) == ([0, 1, 2, 3, 4, 6], lost.version)
        raises(libesdb.OtherHistory, add, restored, 7, expect=lost.version, seen=lost.seen)
        raises(libesdb.OtherHistory, save, restored, lost)


class Model:
    """Changes a stream at random, and knows what is left of it. The number of each event is its version."""

    def __init__(self, store, chance):
        self.store, self.chance = store, chance
        self.end = self.deleted_before = self.removed_before = 0
        self.erased, self.lost = set(), set()  # lost: in no archive
        self.snapshots = []  # pairs of deleted_before and version

    def history(self):
        return [version for version in range(self.deleted_before, self.end) if version not in self.erased]

    def missing(self, skip_erased, archive):
        covered = [version + 1 for begin, version in self.snapshots if begin == self.deleted_before]
        needed = set(range(max(covered, default=self.deleted_before), self.end))
        gone = self.lost if archive else set(range(self.removed_before))
        return needed & (gone - self.erased if skip_erased else gone | self.erased)

    def append(self):
        add(self.store, self.end, self.end + 1)
        self.end += 2

    def save(self):
        if not self.missing(True, True):
            save(self.store, self.store.load_aggregate('a', skip_erased=True, archive=True))
            self.snapshots.append((self.deleted_before, self.end - 1))

    def erase(self):
        version = self.chance.randrange(self.deleted_before, self.end)
        if version not in self.erased | self.lost:
            self.store.erase(f'e{version}', require_snapshot=False)
            self.erased.add(version)
            self.snapshots = [snapshot for snapshot in self.snapshots if snapshot[1] < version]

    def archive(self):
        tool(self.store, f'esdb-scavenge -q --archive --no-require-snapshot --before-version {self.end - 1} a')
        self.removed_before = max(self.removed_before, self.end - 1)

    def truncate(self):
        before = self.chance.randint(self.deleted_before, self.end)
        tool(self.store, f'esdb-stream truncate --no-require-snapshot --before {before} a')
        self.removed_before = max(self.removed_before, before)
        self.lost |= set(range(before))

    def delete(self):
        self.store.delete('a')
        self.deleted_before = self.end

    def change(self):
        changes = [self.append, self.save, self.erase, self.archive, self.truncate, self.delete]
        [change] = [self.append] if self.deleted_before == self.end else self.chance.choices(changes, [5, 4, 2, 2, 1, 1])
        change()


@pytest.mark.parametrize('seed', range(SEED, SEED + 4))
def test_random_changes(esdb_store, seed):
    model = Model(esdb_store, random.Random(seed))
    for _ in range(60):
        model.change()
        for skip_erased, archive in (False, False), (False, True), (True, False), (True, True):
            options = {'skip_erased': skip_erased, 'archive': archive}
            if model.missing(**options):
                raises(Incomplete, esdb_store.load_aggregate, 'a', **options)
                continue
            aggregate = esdb_store.load_aggregate('a', **options)
            assert state(aggregate) == model.history()
            esdb_store.append('a', expect=aggregate.version, seen=aggregate.seen)


@contextlib.contextmanager
def loading_all_the_time(store, **options):
    """Yields a set, which collects the states with their versions, and the errors."""
    results, is_done = set(), threading.Event()

    def load():
        while not is_done.is_set():
            try:
                aggregate = store.load_aggregate('a', **options)
                results.add((aggregate.version, *state(aggregate)))
            except libesdb.Error as error:
                results.add(error)

    thread = threading.Thread(target=load)
    thread.start()
    try:
        yield results
    finally:
        is_done.set()
        thread.join()


@pytest.mark.parametrize('seed', range(SEED, SEED + 2))
def test_a_load_that_races_gives_a_state_that_the_stream_has_had(esdb_store, seed):
    model, possible = Model(esdb_store, random.Random(seed)), {(NO_STREAM,)}
    with loading_all_the_time(esdb_store, skip_erased=True, archive=True) as results:
        for _ in range(100):
            model.change()
            if model.end > model.deleted_before:
                possible.add((model.end - 1, *model.history()))
    assert results & possible
    assert {result for result in results if not isinstance(result, Incomplete)} <= possible


def test_retention_behind_new_snapshots_causes_no_false_alarm(store):
    with loading_all_the_time(store) as results:
        for number in range(5, 30):
            add(store, number)
            save(store, store.load_aggregate('a'))
            tool(store, 'esdb-scavenge -q --keep 1 a')
    assert results and results <= {(version, *range(version + 1)) for version in range(30)}


def test_the_directories_of_archive_policies_are_searched_with_the_stores_own(small_store, tmp_path):
    store, cold = small_store, tmp_path / 'cold'
    cold.mkdir()
    add(store, 0, 1, 2)
    tool(store, 'esdb-scavenge -q --keep 1 --no-require-snapshot --archive a')
    add(store, 3, 4)
    tool(store, f'esdb-stream set --max-count 1 --archive={cold} a')
    tool(store, 'esdb-scavenge -q')
    assert state(store.load_aggregate('a', archive=True)) == [0, 1, 2, 3, 4]
    assert [event.data for event in store.read('a', archive=True)] == [0, 1, 2, 3, 4]
    raises(Incomplete, store.load_aggregate, 'a', archive=cold)
    assert raises(Incomplete, lambda: list(store.read('a', archive=cold))).match('0..1 were archived, but are not in')

    cold.rename(tmp_path / 'away')
    raises(Incomplete, store.load_aggregate, 'a', archive=True)
    assert raises(Incomplete, lambda: list(store.read('a', archive=True))).match('2..3 were archived, but are not in')
    assert [event.data for event in store.read(Query('a', to_version=1), archive=True)] == [0, 1]
