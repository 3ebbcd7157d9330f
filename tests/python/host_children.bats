#!/usr/bin/env bats
# The library starts helpers, checks and the commands of archives, whatever its program has done to the process.
load ../lib/load

# runs_commands_after STATEMENTS
runs_commands_after() {
    new_store
    export XDG_CONFIG_HOME=$PWD
    mkdir -p esdb/checks
    printf '#!/bin/sh -e\necho checking >&2\nif grep -q wrong; then exit 42; fi\necho true\n' >esdb/checks/mine
    printf '#!/bin/sh -e\necho listing >&2\n' >carrier
    chmod +x esdb/checks/mine carrier
    esdb-schema register -q A --version 1 --check-with mine
    esdb-schema enforce A
    "$BATS_TEST_DIRNAME/bin/python3" - "$1" <<'END'
import ctypes, os, signal, sys
import libesdb

sys.stderr = os.fdopen(os.dup(2), "w")
exec(sys.argv[1])

with libesdb.Store("store") as store:
    store.append("a", libesdb.NewEvent("A", "right"))
    try:
        store.append("a", libesdb.NewEvent("A", "wrong"))
    except libesdb.Error as error:
        assert "exited with status 42" in str(error), error
    assert store.fold("a", reduce='. + ($event.data | gsub("r"; "l"))', init="").value == "light"

library = ctypes.CDLL(os.environ["ESDB_LIBRARY"])
db, archive = ctypes.c_void_p(), ctypes.c_void_p()
assert library.esdb_open(b"store", 0, ctypes.byref(db), None) == 0
for command, succeeds in (b"exec:./carrier", True), (b"exec:false", False):
    assert library.esdb_archive_open(db, command, 0, ctypes.byref(archive), None) == 0
    assert (library.esdb_archive_list(archive, None, None, None, None) == 0) == succeeds, command
    library.esdb_archive_close(archive)
END
}

# bats test_tags=quick
@test "commands work in a program that ignores SIGCHLD" { runs_commands_after 'signal.signal(signal.SIGCHLD, signal.SIG_IGN)'; }

# bats test_tags=quick
@test "commands work in a program that has closed its standard descriptors" { runs_commands_after 'os.closerange(0, 3)'; }
