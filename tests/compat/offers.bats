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

# Prints "TOOL PREFIX" for the shortest abbreviation of each option of 0.2.0.
abbreviations() {
    awk -F '\t' '$1 == "option" { for (n = 3; n <= length($4); n++) count[$2 " " substr($4, 1, n)]++ }
        END { for (a in count) { shorter = substr(a, 1, length(a) - 1); if (count[a] == 1 && !(shorter in count && count[shorter] == 1)) print a } }' \
        "$BATS_TEST_DIRNAME/0.2.0/offers.txt"
}

@test "no abbreviation that named one option in 0.2.0 has become ambiguous" {
    abbreviations >tried
    grep -qx 'esdb-sub --u' tried
    sed 's/$/ --help --help/' tried >script
    sh script </dev/null >/dev/null 2>messages || true
    run grep 'ambiguous option' messages
    assert_output ''
}
