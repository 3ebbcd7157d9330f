#!/usr/bin/env bats
# The Python package on the nodes of a replicated store.
load ../lib/load
load ../lib/cluster

PATH=$BATS_TEST_DIRNAME/bin:$PATH
# shellcheck disable=SC2034 # read by cluster_start
election_timeout=10s

teardown() {
    cluster_stop
}

@test "Python reads consistently and hands a read model over on another node, or fails without a majority" {
    needs_built esdb-raftd
    cluster_start a b c
    python3 - <<'END'
import libesdb
from libesdb import NewEvent, Store
from pytest import raises

a, b, c = (Store(node, timeout=30) for node in "abc")
for version in range(10):
    position = a.append("s", NewEvent("T")).position
    assert b.load("s", consistent=True)[1] == version
c.wait_for(position)
assert c.load("s")[1] == 9
b.append("s", NewEvent("T"), fail_if="s", after=position)
raises(libesdb.Conflict, c.append, "s", NewEvent("T"), fail_if="s", after=position)
a.delete("s", hard=True)
raises(libesdb.PermanentlyDeleted, b.append, "s", NewEvent("T"))
END
    python3 - <<'END'
import libesdb
from libesdb import NewEvent, Store
from pytest import raises

a, b = (Store(node, timeout=30) for node in "ab")
for _ in range(2):
    a.append("t", NewEvent("T"))
with a.subscribe("model", "t", after=None, lease=3600) as events:
    next(events)
    bookmark = events.bookmark
    b.end_position(consistent=True)
    raises(libesdb.Unavailable, b.subscribe, "model", "t", after=bookmark)
b.end_position(consistent=True)
with b.subscribe("model", "t", after=bookmark, once=True) as events:
    assert [event.version for event in events] == [1]
END
    kill_node a
    kill_node c
    python3 - <<'END'
import libesdb
from pytest import raises

b = libesdb.Store("b", readonly=True, timeout=0.05, no_warn="stale-node")
for read in b.load, b.read, b.follow, b.fold, b.seen, b.load_snapshot:
    read("t")
    raises(libesdb.Unavailable, read, "t", consistent=True)
raises(libesdb.Unavailable, b.wait_for, 1000)
END
}
