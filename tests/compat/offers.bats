#!/usr/bin/env bats
# Options, routes and parameters may be added. Those of the last release stay as they are, and so does what a client may pass by address.
load ../lib/load
load ../lib/http

# Those of options and parameters, which may be reworded.
without_help_texts() {
    cut -f 1-5 | sed -E 's/"description":"([^"\\]|\\.)*",//'
}

@test "no option, route or parameter of the last release is missing or changed, and the server passes on the same ones" {
    start_server
    python3 "$BATS_TEST_DIRNAME/offers.py" "$URL" | without_help_texts >now
    without_help_texts <"$BATS_TEST_DIRNAME/2.0.0/offers.txt" >released
    [ -e "$BUILD_DIR/bin/esdb-raftd" ] || sed -i '/^option\tesdb-raftd\t/d' released # the build left it out
    run -1 grep -vxFf now released
    assert_output ''
}
