#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # names and variables of esdb and jq; run sets stderr
# Each warning that doubts a result, through each interface that can meet it: by default, accepted, and in strict mode.
# A test is a row of the table. It is named after its warning, prepares the store, and has a line for each interface.
load ../lib/load
load ../lib/http
load ../lib/cluster

MODES=(strict default accepted) # strict comes first, because it must leave the doubt for the others

setup() {
    esdb_setup
    new_store
    NAME=${BATS_TEST_DESCRIPTION%%:*}
    KIND=note # a row sets it to failure if its doubt fails by default
}

teardown() {
    stop_server
    [ ! -e a.yaml ] || cluster_stop
}

# given DATA...: appends these to the stream s. The stream big gets them with metadata that makes an answer large.
given() {
    printf '{"data":%s}\n' "$@" >input
    esdb-append -q --batch 1 -t T s <input
    esdb-append -q --batch 1 -t T -m "padding=$(printf %0100000d 0)x" big <input
}

# A row redefines this if one run uses its doubt up.
renew() { :; }

# judge MODE HAS-FAILED MESSAGES
judge() {
    local -A expected=([default]='0 1' [accepted]='0 0' [strict]='1 1')
    [ "$KIND" = note ] || expected[default]='1 1'
    [ "$2 $(grep -o -F "[$NAME]" <<<"$3" | wc -l)" = "${expected[$1]}" ] || fail "${FUNCNAME[1]}, $1: failed: $2: ${3:0:2000}"
}

# ---- the interfaces ----

tool() {
    local -A options=([default]='' [accepted]="--strict --no-warn $NAME" [strict]=--strict)
    touch input
    for mode in "${MODES[@]}"; do
        renew
        # shellcheck disable=SC2086 # several words
        run --separate-stderr "$@" ${options[$mode]} <input
        assert_regex "$status $stderr" '^[09] '
        judge "$mode" $((status == 9)) "$stderr"
        [ "$mode" != default ] || at_terminal_too "$status" "$@"
    done
}

# at_terminal_too STATUS COMMAND...: a terminal changes neither the status nor the warning.
at_terminal_too() {
    local command=("${@:2}")
    renew
    run script -qec "${command[*]@Q} <input >/dev/null" /dev/null </dev/null
    assert_equal "$status $(grep -o -F "[$NAME]" <<<"$output" | wc -l)" "$1 1"
}

tool_and_address() {
    tool "$@"
    [ -n "${SERVER:-}" ] || start_server
    tool "$@" -S "$URL"
}

# fetch MODE PATH [OPTION...]
fetch() {
    local -A parameters=([default]='' [accepted]="&strict&no-warn=$NAME" [strict]='&strict')
    renew
    run curl -s -g -D headers -o body -w '%{http_code}' "$URL$2${parameters[$1]}" "${@:3}"
}

small_answer() {
    for mode in "${MODES[@]}"; do
        fetch "$mode" "$@"
        assert_regex "$status $output $(head -c 300 body)" '^0 (200|204|409) '
        if [ "$output" = 409 ]; then judge "$mode" 1 "$(jq .detail body)"; else judge "$mode" 0 "$(cat headers)"; fi
    done
}

# A warning that comes after the headers is not sent, and must not appear among the events.
large_answer() {
    local refusing=strict passing=(accepted default)
    [ "$KIND" = note ] || refusing=default passing=(accepted)
    for mode in "${passing[@]}"; do
        fetch "$mode" "$1"
        assert_equal "$status $output" '0 200'
        assert [ "$(wc -c <body)" -gt $((128 << 10)) ]
        refute grep -q -F "[$NAME]" body
        [ "$mode" = default ] || judge "$mode" 0 "$(cat headers)"
    done
    fetch $refusing "$1"
    judge $refusing "$(tail -n 1 body | jq 'if .exit_status == 9 then 1 else 0 end')" "$(tail -n 1 body | jq .detail)"
}

# both_answers PARAMETERS: of a read.
both_answers() {
    small_answer "/streams/s?$1"
    large_answer "/streams/big?$1"
}

in_python() {
    local -A keywords=([default]='' [accepted]="strict=True, no_warn='$NAME'" [strict]='strict=True')
    for mode in "${MODES[@]}"; do
        renew
        run "$REPO/tests/python/bin/python3" -c "
from libesdb import *
try:
    with Store('$ESDB_STORE', ${keywords[$mode]}) as store:
        $1
except Incomplete:
    exit(9)"
        assert_regex "$status $output" '^[09] '
        judge "$mode" $((status == 9)) "$output"
    done
}

python_read() { in_python "list(store.read(Query('s', $1)))"; }

# in_sql [OPTIONS]
in_sql() {
    local -A options=([default]='' [accepted]="strict no-warn=$NAME" [strict]=strict)
    needs_built esdb.so
    for mode in "${MODES[@]}"; do
        run "$REPO/tests/sql/with-extension" sqlite3 -batch -init /dev/null :memory: '.load esdb' \
            "SELECT count(data) FROM esdb_events('$ESDB_STORE', '', '', '${1:-} ${options[$mode]}') WHERE stream_id = 's' ${WHERE:-}"
        judge "$mode" "$status" "$output"
    done
}

# ---- the table ----

LONG_COLUMNS='last=.metadata&last=.metadata.padding'
LONG_STATE='reduce=.%2B[$event]'

# bats test_tags=quick
@test "each warning that doubts a result has a row" {
    diff <(sed -n 's/.*{"\(.*\)", .doubts_result = true.*/\1/p' "$REPO/libcore/base/warning.c") \
        <(sed -n 's/^@test "\([a-z-]*\):.*/\1/p' "$BATS_TEST_FILENAME")
}

@test "removed-events: a range begins before what retention has left" {
    esdb-append -q -t T --tag other --no-data s
    given 1 2 3 4
    esdb-scavenge -q --keep 2 --no-require-snapshot '*'
    KIND=failure
    tool_and_address esdb-read s --from 1
    small_answer /streams/s?from=1
    python_read from_position=1
    fetch default '/streams/new?fail-if=[{"tags":["booked"]}]' --json '{"event_type":"T"}'
    assert_regex "$output $(jq .detail body)" '^409 .*no-warn=removed-events'
    fetch accepted '/streams/new?fail-if=[{"tags":["booked"]}]' --json '{"event_type":"T"}'
    assert_output 200
    in_python 'store.append("new", NewEvent("T"), fail_if=Query("s", tags=["booked"]))'
    WHERE='AND version > 0' in_sql
}

@test "lost-events: a salvage has left a gap" {
    given 1 '"MARK"' 3
    log=$(grep -la MARK "$ESDB_STORE"/log/*.log)
    for offset in $(grep -boa MARK "$log" | cut -d: -f1); do flip "$log" "$offset"; done
    run -9 esdb-backup restore -q --salvage "$ESDB_STORE" saved
    ESDB_STORE=$PWD/saved
    KIND=failure
    tool_and_address esdb-read s --seen seen
    small_answer /streams/s?seen
    in_python 'store.load("s")'
    KIND=note in_sql
}

@test "skipped-events: an event would pass for the notice of an erasure" {
    given 1 2
    for stream in s big; do esdb-append -q -t '$event-erased' --no-data $stream; done
    tool_and_address esdb-read s --erasures
    both_answers erasures
    python_read erasures=True
    in_sql erasures
}

@test "saved-state: a fold has taken over another kind than the one that is named" {
    given 1 2 3
    esdb-snapshot save -q --version 0 -m fold=tagged -m replaces=one s <<<'{}'
    tool_and_address esdb-fold s --keep-state=another --upto 0
    small_answer '/state/s?keep-state=another&upto=0'
}

@test "stale-node: a lag is measured on a node whose daemon is stopped" {
    election_timeout=60s cluster_start a # so that the node does not refuse reads yet
    ESDB_STORE=$PWD/a
    esdb-sub create mail s
    start_server
    esdb-sub lag
    cluster_stop
    tool_and_address esdb-sub lag
    small_answer '/lag?'
}

@test "doubtful-argument: a selector reads the environment, or a field that events lack" {
    KIND=failure
    given 1 2
    tool_and_address esdb-read s --select 'env.A == null'
    both_answers 'select=env.A==null'
    python_read 'select="env.A == null"'
    both_answers 'select=.ms==null'
    python_read 'select=".ms == null"'
}

@test "unparsed-lines: a line has another form" {
    given '"n=1"' '"n=2"' '"restart"'
    tool_and_address esdb-read s --parse 'n=<n>'
    both_answers 'parse=n=%3Cn%3E'
    python_read 'parse="n=<n>"'
}

@test "wrong-format: no line has the form" {
    KIND=failure
    given '"started"' '"stopped"'
    tool_and_address esdb-read s --parse combined
    both_answers 'parse=combined'
    ESDB_NO_WARN=unparsed-lines python_read 'parse="combined"'
}

@test "missing-time: a field has no time" {
    given '{"at":"2024-03-05T10:00:00Z"}' '{"at":"2024-03-05T11:00:00Z"}' '{"at":"soon"}'
    asks_for_times .data.at
}

@test "unreadable-times: no field has a time" {
    KIND=failure
    given '{"at":"soon"}' '{"at":"later"}'
    tool_and_address esdb-read s --log-time .data.at --since 2020-01-01
    ESDB_NO_WARN=missing-time python_read "log_time='.data.at', since='2020-01-01'"
}

@test "append-time: a day before the store began is asked of an imported log" {
    KIND=failure
    given '"2024-03-05 09:00:00 a"' '"2024-03-05 10:00:00 b"'
    tool_and_address esdb-read s --since 2024-03-06
    small_answer '/streams/s?since=2024-03-06'
}

# asks_for_times PATH
asks_for_times() {
    tool_and_address esdb-read s --log-time "$1" --since 2020-01-01
    both_answers "log-time=$1&since=2020-01-01"
    python_read "log_time='$1', since='2020-01-01'"
}

@test "guessed-time: PM may begin the message" {
    KIND=failure
    given '"2024-03-05 09:00:00 started"' '"2024-03-05 10:00:00 PM: suspend"'
    asks_for_times .data
}

@test "time-zone: a line names another zone" {
    KIND=failure
    given '"2024-03-05 09:00:00 EST a"' '"2024-03-05 10:00:00 EST b"'
    asks_for_times .data
}

@test "text-order: a dash is compared with a number" {
    KIND=failure
    given 5 6 '"-"'
    tool_and_address esdb-read s --select '.data > 1'
    both_answers 'select=.data%3E1'
    python_read 'select=".data > 1"'
}

@test "no-values: a field is misspelt" {
    given '{"total":1}'
    tool_and_address esdb-read s --sum .data.totl
    tool_and_address esdb-fold s --sum .data.totl
    small_answer '/streams/s?sum=.data.totl'
    small_answer '/state/s?sum=.data.totl'
    large_answer "/streams/big?sum=.data.totl&$LONG_COLUMNS"
}

@test "rounded-number: jq computes with a long integer" {
    KIND=failure
    given 1 2 9007199254740993
    [ "$(jq . <<<9007199254740993)" != 9007199254740993 ] || skip 'this libjq keeps large numbers'
    tool_and_address esdb-read s --select '.data + 1 > 0'
    both_answers 'select=.data%2B1%3E0'
    python_read 'select=".data + 1 > 0"'
}

@test "input-format: a column mixes numbers and text" {
    printf 'n,m\n1,1\nx,1\n' >input
    tool_and_address esdb-append --csv -t T s
    small_answer '/streams/s?csv&type=T' --data-binary @input
}

@test "file-identity: no file has what was imported from a pipe" {
    echo other >a.log
    renew() {
        rm -rf "$ESDB_STORE"
        esdb-append -q --create --resume logs --lines -t T s <<<earlier
    }
    tool esdb-append --resume logs --files a.log --lines -t T s
}

@test "idempotency: an event has no id" {
    KIND=failure
    echo '{"event_type":"T"}' >input
    tool_and_address esdb-append --idempotent s
    small_answer '/streams/s?idempotent' --json @input
    in_python 'store.append("s", NewEvent("T"), idempotent=True)'
}

@test "encryption: an optional field is in no line" {
    export ESDB_CRYPT_KEYS=$PWD/keys ESDB_CRYPT_MASTER=$PWD/master
    esdb-crypt keygen
    echo '{"user":"a"}' >input
    tool esdb-crypt encrypt --subject .user --optional .mail
}

@test "missing-archives: the earlier archives are gone" {
    renew() {
        given 1 2
        rm -rf old/*
    }
    given 1 2
    esdb-stream set --max-count 1 s
    mkdir old
    echo "defaults: {retention: {archive: $PWD/old}}" >config.yaml
    export ESDB_CONFIG=$PWD/config.yaml
    esdb-scavenge -q
    tool_and_address esdb-scavenge -q
}

@test "incomplete-backup: a restore ends before the first event" {
    given 1
    esdb-backup -q backup
    renew() { rm -rf new; }
    tool esdb-backup restore -q --to 2020-01-01 backup new
}

@test "incomplete-erasure: an event cannot be upcast" {
    KIND=failure
    given '"text"'
    esdb-schema register -q T --version 2 --step-jq '1=.data = {n: .data.n}'
    renew() { given '{"n":1}'; }
    tool_and_address esdb-scavenge -q --erase-selected s --match '{"data":{"n":1}}'
}
