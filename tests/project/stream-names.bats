#!/usr/bin/env bats
# shellcheck disable=SC2016 # the names of system streams begin with $
# The source has one list of system streams: scripts/check-system-streams.
load ../lib/load

@test "every system stream that the source names is in the table, and is named nowhere else" {
    cd "$REPO"
    run -0 scripts/check-system-streams
}

@test "a name that is spelled again, or that the table lacks, is found; comments and messages are not" {
    mkdir format cmd
    cp "$REPO"/format/{system_streams.[ch],FORMAT.md} format
    echo '#define FMT_NEW_PREFIX "$new:"' >>format/system_streams.h
    cat >cmd/x.c <<'C'
f("$sub:%s");
f("$tokens");
f("$unknown:");
f("$unknown");
if (name[0] == '$')
f("$sub-removed", "see $sub:NAME"); /* "$sub:" */
C
    run -1 "$REPO/scripts/check-system-streams"
    assert_line --index 0 'format/system_streams.c: has no row for FMT_NEW_PREFIX'
    assert_equal "$(grep -o '^cmd/x.c:[0-9]*' <<<"$output" | cut -d: -f2 | xargs)" '1 2 3 4 5'
}
