"""A number that a float cannot hold is not rounded silently."""

import random
import subprocess

import pytest
from libesdb import Incomplete, NewEvent, Store


def store_with(path, number):
    subprocess.run(['esdb-init', path], check=True, capture_output=True)
    for _ in range(2):
        subprocess.run(['esdb-append', '-q', '-S', path, '-t', 'T', '--data-json', f'[{number}]', 'a'], check=True)
    return Store(path)


@pytest.mark.parametrize('number', ['1.000000000000000001', '99999999999999.99', '-1E-999'])
def test_each_call_warns_once(tmp_path, caplog, number):
    with store_with(tmp_path / 's', number) as store:
        for read in lambda: list(store.read('a')), lambda: store.load('a')[0], lambda: store.load_aggregate('a').events:
            caplog.clear()
            assert [event.data for event in read()] == [[float(number)]] * 2
            assert caplog.text.count('a number was rounded') == 1


def test_floats_cause_no_warning(tmp_path, caplog):
    numbers = '0.0, -0.0, 0e5, 19.90, 1.500000000000000000000, 0.10000000000000001, 1E2, 5e-324, 1.7976931348623157e308'
    floats = [random.Random(seed).random() * 10.0 ** (seed - 200) for seed in range(400)]
    with store_with(tmp_path / 's', numbers) as store:
        store.append('a', NewEvent('T', floats))
        assert list(store.read('a'))[2].data == store.load('a')[0][2].data == floats
    assert caplog.text == ''


@pytest.mark.parametrize('number', ['9007199254740993.0', '1e999'])
def test_a_large_number_is_not_rounded(tmp_path, number):
    with store_with(tmp_path / 's', number) as store:
        for read in lambda: list(store.read('a')), lambda: store.load('a'), lambda: store.load_aggregate('a'):
            pytest.raises(Incomplete, read).match('rounded-number')


@pytest.mark.parametrize('summands, warnings', [((0.1 + 0.2, 1000.0), 0), ((99999999999999, 0.99), 1)])
def test_a_sum_warns_only_if_it_loses_more_than_the_noise_of_floats(esdb_store, caplog, summands, warnings):
    esdb_store.append('a', *(NewEvent('T', {'n': {'$sum': n}}) for n in summands))
    assert esdb_store.fold('a').value == {'n': sum(summands)}
    assert caplog.text.count('a number was rounded') == warnings
