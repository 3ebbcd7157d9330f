#!/usr/bin/env bats
# -h, the examples in the help, and the pager for all that is long.
load ../lib/load
load ../lib/pages

# at_terminal ROWS COMMAND: what the command shows, with a pager that marks its lines.
at_terminal() {
    NO_COLOR=1 PAGER='sed s/^/paged:/' script -qec "stty cols 80 rows $1; $2" /dev/null </dev/null | tr -d '\r'
}

# The commands of the examples in a help, a line each.
help_examples() {
    "$@" | sed '1,/^Examples:/d; /^$/,$d; /^  #/d' | sed -z 's/ *\\\?\n    */ /g'
}

@test "-h of every tool fits a screen, with three examples and at most eight options" {
    for tool in "$BUILD_DIR"/bin/*; do
        "$tool" -h >short
        echo "$tool"
        [ "$(lines_of short)" -le 23 ] # and the prompt
        [ "$(help_examples cat short | lines_of)" = 3 ]
        [ "$(sed '1,/^Options:/d' short | grep -cE '^  (-., |    )--')" -le 8 ]
        grep -qF "'${tool##*/} --help'" short
    done
}

@test "every option that a tool names for its -h is there" {
    needs_built esdb-raftd esdb-httpd
    for source in "$REPO"/cmd/esdb-*.c; do
        tool=${source##*/}
        "${tool%.c}" -h >short
        read -ra names < <(sed -n 's/^ *\.main_options = "\(.*\)",$/\1/p' "$source" && echo)
        for name in "${names[@]}"; do
            grep -qE "^  (-., |    )--$name\b" short || fail "$tool: --$name"
        done
    done
}

@test "esdb-append -h has the options that the README uses" {
    esdb-append -h >short
    grep -o 'esdb-append .*' "$REPO/README.md" | grep -o -e ' --[a-z-]*' | sort -u >used
    grep -q -e --files used
    while read -r option; do
        grep -qE "^  (-., |    )$option " short || fail "$option is missing"
    done <used
}

@test "no help has a heading twice" {
    for tool in "$BUILD_DIR"/bin/*; do
        "$tool" --help >long
        assert_equal "$tool: $(grep -B 1 '^  ' long | grep '^[A-Z].*:$' | sort | uniq -d)" "$tool: "
    done
}

@test "the tools know all options in the examples of their help" {
    needs_built esdb-raftd esdb-httpd
    for tool in "$BUILD_DIR"/bin/esdb-*; do help_examples "$tool" --help; done |
        grep -oP "esdb-[a-z]+( +('[^']*'|(?!-- )[^ '|&<>()])+)*" | sed 's/$/ -h/' >commands
    [ "$(lines_of commands)" -gt 100 ]
    run -0 bash -ec '. ./commands >/dev/null'
}

@test "the examples of -h run, where they need no more than a store" {
    fixture
    printf 'item,total\npen,3\n' | gzip >sales.csv.gz
    export ESDB_STORE=$PWD/shop
    for tool in append read stream fold snapshot sub link verify dump backup diff config; do
        help_examples "esdb-$tool" -h
    done >commands
    run -0 unless_it_hangs bash -exo pipefail commands </dev/null
}

@test "esdb names its tools in groups" {
    run -0 esdb help
    assert_output --regexp $'\nServers:\n  httpd '
    run -0 esdb -h
    assert_line --regexp '^  Servers +httpd, token, '
    run at_terminal 24 'esdb; echo status $?'
    assert_line --regexp '^  Servers +httpd, token, '
    assert_line 'status 2'
}

@test "--help goes through the pager if it is longer than the terminal, and never in a pipe" {
    run at_terminal 24 'esdb-read --help'
    assert_output "$(esdb-read --help | sed s/^/paged:/)"
    run at_terminal 24 'esdb help'
    assert_output "$(esdb help | sed s/^/paged:/)"
    run at_terminal 500 'esdb-read --help'
    assert_output "$(esdb-read --help)"
    run at_terminal 24 'esdb-read --help | cat; esdb-read --no-pager --help; esdb-read --help=options; esdb-read -h'
    refute_output --partial paged:
}

@test "so does a list, whole and in order" {
    new_store
    seq -f '{"event_type":"T","stream_id":"s-%04.0f"}' 3000 | esdb-append -q
    for command in 'esdb-stream list' 'esdb-read --all --count-by stream'; do
        at_terminal 3002 "$command" >whole
        assert_equal "$(grep -c '^ .* s-' whole)" 3000
        at_terminal 3001 "$command" | diff - <(sed s/^/paged:/ whole)
        at_terminal 24 "$command" | diff - <(sed s/^/paged:/ whole)
    done
    run at_terminal 24 'esdb-stream list --json; esdb-stream list | cat; esdb-read --all --count-by stream --no-pager'
    refute_output --partial paged:
}
