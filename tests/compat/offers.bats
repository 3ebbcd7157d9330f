#!/usr/bin/env bats
# Options, routes and parameters may be added. Those of a release stay as they are, and so does what a client may pass by address.
load ../lib/load
load ../lib/http

@test "no option, route or parameter of a release is missing or changed, and the server passes on the same ones" {
    start_server
    python3 "$BATS_TEST_DIRNAME/offers.py" "$URL" >now
    sed -f "$BATS_TEST_DIRNAME/reworded.sed" "$BATS_TEST_DIRNAME"/*/offers.txt >released
    [ -e "$BUILD_DIR/bin/esdb-raftd" ] || sed -i '/^option\tesdb-raftd\t/d' released # the build left it out
    run -1 grep -vxFf now released
    assert_output ''
}
