#!/usr/bin/env bats
# Checks that let a failure pass: "scripts/lint assertions" finds them, and lib/assertions.bash has what to use instead.
load ../lib/load

# plant: makes a test of each line of stdin, in which that line is not the last. "\n" stands for a line break.
plant() {
    local line
    mkdir -p tests/lib tests/planted
    ln -sf "$REPO/scripts" .
    echo 'positions() { esdb-read "$@" | jq .position; }' >tests/lib/planted.bash
    while IFS= read -r line; do
        printf '@%s "planted" {\n    %b\n    true\n}\n' test "$line"
    done >tests/planted/planted.bats
}

# assert_each_is_found MESSAGE: lint reports the first line of each planted test, and no other line.
assert_each_is_found() {
    run -1 "$REPO/scripts/lint" assertions
    assert_equal "$(grep '^tests/' <<<"$output")" \
        "$(awk -v message="$1" '/^@/ { print FILENAME ":" FNR + 1 ": " message }' tests/planted/planted.bats)"
}

# bats test_tags=quick
@test "lint finds a check before &&" {
    plant <<'LINES'
[ "$a" -ge 1 ] && [ "$a" -le 2 ]
[[ $a == b || $a == c ]] && [ -e f ]
((a > (1 << 2))) && ((a < 9))
grep -q 'if a || b' f && grep -q c f # it's a comment
sort f | cmp - g && rm f
assert_success && assert_output a
A=$(cat f) esdb-verify && touch verified
positions a && touch read
touch f && test -e g && rm f
[ -e f ] &&\n[ -e g ]
for f in a b; do [ -e $f ] && [ -s $f ]; done
LINES
    assert_each_is_found 'a failure before && is ignored; write two statements, or "if"'
}

# bats test_tags=quick
@test "lint finds a substitution of a tool that must be empty" {
    plant <<'LINES'
assert_equal "$(esdb-read "$stream")" ''
assert_equal "$(ESDB_STORE=a esdb read s | jq .data)" ""
assert_equal "$(positions s)" ''
[ -z "$(esdb-sub list)" ]
[ "$(esdb-sub list)" = '' ]
[ "$(esdb-sub list | wc -l)" -eq 0 ]
assert_equal "$(esdb-read s | grep -c secret)" 0
assert_equal "$(esdb-read s | lines_of)" 0
LINES
    assert_each_is_found 'a tool that fails prints nothing too; use assert_empty_stdout'
}

# bats test_tags=quick
@test "lint finds a run of a tool that must print nothing, whatever its status" {
    plant <<'LINES'
run esdb-read s\nassert_output ''
run --separate-stderr positions s\nrefute_output
run_split esdb-read s\nassert_equal "$output" ''
run esdb-read s\n[ -z "$output" ]\nrun esdb-read t\nassert_success
LINES
    assert_each_is_found 'a tool that fails prints nothing too; give the status, as in "run -0"'
}

# bats test_tags=quick
@test "lint accepts conditions, results of functions, quoted text, and checks of the status" {
    plant <<'LINES'
[[ -e f && -e g ]]
((a > 1 && a < 9))
if [ -e f ] && [ -e g ]; then rm f; fi
until [ -e f ] && [ -e g ]; do step; done
[ -e f ] && [ -e g ] || fail 'one is missing'
[ $# -gt 0 ] && shift
grep secret f && fail 'it is still there'
both() { [ -e f ] && [ -e g ]; }
both() {\n[ -e f ] && [ -e g ] # the result\n    }
(esdb-init a && esdb-init b)
wait_for 60 eval '\n[ -e f ] && [ -e g ]\n'
# [ -e f ] && [ -e g ]
cat <<END\n[ -e f ] && [ -e g ]\nEND
assert_empty_stdout esdb-read s
assert_equal "$(find . -name '*.esdb-new')" ''
assert_equal "$(esdb-read s --count)" 0
assert_equal "$(esdb-read s | wc -l)" 10
run -4 esdb-read s\nassert_output ''
run esdb-read s\nassert_output ''\nassert_success
run esdb-read s\nrun ls\nassert_output ''
LINES
    run -0 "$REPO/scripts/lint" assertions
    assert_line '1 passed, 0 failed'
}

# bats test_tags=quick
@test "assert_empty_stdout fails on output and on a status, also inside a pipeline" {
    piped() { (exit "$1") | cat; }
    assert_empty_stdout piped 0
    run -1 assert_empty_stdout piped 99
    assert_line 'status  : 99'
    run -1 assert_empty_stdout echo something
    assert_line 'stdout  : something'
}
