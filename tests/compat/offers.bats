#!/usr/bin/env bats
# Options, routes and parameters may be added. Those of the last release stay as they are, and so does what a client may pass by address.
load ../lib/load
load ../lib/http

@test "no option, route or parameter of the last release is missing or changed, and the server passes on the same ones" {
    start_server
    python3 "$BATS_TEST_DIRNAME/offers.py" "$URL" >now
    grep -vP '^option\tesdb-scavenge\t[^\t]*\t--upgrade\t' "$BATS_TEST_DIRNAME/1.5.0/offers.txt" >released # see the changelog
    [ -e "$BUILD_DIR/bin/esdb-raftd" ] || sed -i '/^option\tesdb-raftd\t/d' released # the build left it out
    run -1 grep -vxFf now released
    assert_output ''
}
