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

# abbreviations OFFERS: prints "TOOL PREFIX" for the shortest abbreviation of each option in that file.
abbreviations() {
    awk -F '\t' '$1 == "option" { for (n = 3; n <= length($4); n++) count[$2 " " substr($4, 1, n)]++ }
        END { for (a in count) { shorter = substr(a, 1, length(a) - 1); if (count[a] == 1 && !(shorter in count && count[shorter] == 1)) print a } }' \
        "$1"
}

@test "no abbreviation that named one option in a release has become ambiguous" {
    for offers in "$BATS_TEST_DIRNAME"/*/offers.txt; do abbreviations "$offers"; done | sort -u >tried
    grep -qx 'esdb-sub --u' tried
    grep -qx 'esdb-proof --k' tried
    sed 's/$/ --help --help/' tried >script
    sh script </dev/null >/dev/null 2>messages || true
    run grep 'ambiguous option' messages
    assert_output ''
}

@test "every abbreviation of a release means the same option" {
    needs_built esdb-httpd
    needs_built esdb-raftd
    released=("$BATS_TEST_DIRNAME"/*/abbreviations.txt)
    python3 "$BATS_TEST_DIRNAME/abbreviations.py" "${released[@]/%abbreviations.txt/offers.txt}" >now
    grep -qx 'esdb-read --ti --timeout' now
    cat "${released[@]}" | diff - now
}
