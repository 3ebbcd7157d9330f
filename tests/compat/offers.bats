#!/usr/bin/env bats
# Options, routes and parameters may be added. Those of the last release stay as they are, and so does what a client may pass by address.
load ../lib/load
load ../lib/http

@test "no option, route or parameter of the last release is missing or changed, and the server passes on the same ones" {
    start_server
    # The sixth field is an option's help text, which may change. The changelog has the step for --upgrade.
    python3 "$BATS_TEST_DIRNAME/offers.py" "$URL" | cut -f 1-5 >now
    cut -f 1-5 "$BATS_TEST_DIRNAME/1.5.0/offers.txt" | grep -v -P '\tesdb-scavenge\t+(--)?upgrade\t' >released
    [ -e "$BUILD_DIR/bin/esdb-raftd" ] || sed -i '/^option\tesdb-raftd\t/d' released # the build left it out
    run -1 grep -vxFf now released
    assert_output ''
}
