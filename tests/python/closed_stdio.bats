#!/usr/bin/env bats
# A program that has closed its standard descriptors must not find files of the library under their numbers.
load ../lib/load

# bats test_tags=quick
@test "the library takes none of the descriptors 0, 1 and 2, so a stray message cannot overwrite the log" {
    new_store
    ESDB_TRACE=$PWD/trace "$BATS_TEST_DIRNAME/bin/python3" - <<'END'
import ctypes, os, sys
import libesdb

library = ctypes.CDLL(os.environ["ESDB_LIBRARY"])
sys.stderr = os.fdopen(os.dup(2), "w")
os.closerange(0, 3)

def check(step):
    taken = [os.readlink(path) for path in map("/proc/self/fd/{}".format, range(3)) if os.path.islink(path)]
    assert not taken, (step, taken)

with libesdb.Store("store") as store:
    check("open")
    store.append("a", libesdb.NewEvent("A"))
    check("append")
    assert len(store.load("a")[0]) == 1
    check("load")
    store.fold("a", reduce=". + 1", init=0)
    check("the helper for jq")
    with store.subscribe("worker", "a") as events:
        assert library.esdb_consumer_fd(events._native, None) > 2
        check("the descriptors of a subscription")
END
    esdb-verify
}
