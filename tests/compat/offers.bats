#!/usr/bin/env bats
# Options, routes and parameters may be added. Those of 0.2.0 stay as they are, and so does what a client may pass by address.
load ../lib/load
load ../lib/http

@test "no option, route or parameter of 0.2.0 is missing or changed, and the server passes on the same ones" {
    start_server
    python3 "$BATS_TEST_DIRNAME/offers.py" "$URL" >now
    sed -f "$BATS_TEST_DIRNAME/reworded.sed" "$BATS_TEST_DIRNAME/0.2.0/offers.txt" >released
    run -1 grep -vxFf now released
    assert_output ''
}
