#!/usr/bin/env bats
# A store in a container's image lies in a lower layer of overlayfs, which copies each file when it is first written.
load ../lib/load

teardown() {
    umount "$BATS_TEST_TMPDIR/mounted" 2>/dev/null || true
}

# sees_appends_as USER_ID
sees_appends_as() {
    needs_root
    open_to_others
    mkdir lower upper work mounted
    esdb-init lower/s
    events 200 a | esdb-append -q -S lower/s --batch 1
    mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work mounted 2>/dev/null ||
        skip 'overlayfs cannot be mounted here'
    "$BATS_TEST_DIRNAME/bin/python3" - "$1" <<'END'
import os, subprocess, sys
import libesdb

os.seteuid(int(sys.argv[1]))
store = libesdb.Store("mounted/s", readonly=True)
for count in range(200, 204):
    assert len(store.load("a")[0]) == count
    assert len(list(store.read())) == count
    os.seteuid(0)
    subprocess.run("esdb-append -q -S mounted/s -t A --no-data a".split(), check=True)
    os.seteuid(int(sys.argv[1]))
END
}

@test "overlayfs: a reader that may write sees later appends" { sees_appends_as 0; }
@test "overlayfs: a reader that may not write sees later appends" { sees_appends_as 65534; }
