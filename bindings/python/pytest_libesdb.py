"""A plugin for pytest, which loads it into every project's tests: so libesdb is imported only when it is needed."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from libesdb import Store


@pytest.fixture
def esdb_store(tmp_path_factory: pytest.TempPathFactory) -> Iterator["Store"]:
    """An empty event store for one test. It never syncs."""
    from libesdb import Store

    with Store.create(tmp_path_factory.mktemp("esdb") / "store", durable=False) as store:
        yield store
