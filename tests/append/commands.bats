#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# esdb-append --commands. For a cluster, see decide/cluster_seen.bats.
load ../lib/load
load ../lib/http

# chain N: commands for the new stream s, each of which expects what the one before it wrote.
chain() {
    seq -f '{"events":[{"stream_id":"s","event_type":"A"}],"expect":{"s":%g}}' -- -1 $(($1 - 2))
}

# assert_answers FILTER EXPECTED: the array of the filter's results for all answers.
assert_answers() {
    assert_equal "$(jq -sc "map($1)" <<<"$output")" "$2"
}

# Starts the tool for the stream s, as $tool.
start_pipe() {
    mkfifo commands answers
    esdb-append --commands -t A s <commands >answers 3>&- &
    tool=$!
    exec 7>commands 8<answers
}

# ask STATUS LINE: sends a line, and waits for its answer, which becomes $output.
ask() {
    echo "$2" >&7
    read -r -t 120 output <&8
    assert_output --partial "{\"exit_status\":$1,"
}

assert_ends_with() {
    local ended=0
    wait "$tool" || ended=$?
    assert_equal "$ended" "$1"
}

traced() {
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o trace "$@"
}

# decides STORE: versions, conditions and schemas.
decides() {
    local seen
    echo '.data.n > 0' >check.jq
    esdb-schema register -q Checked --version 1 --check check.jq
    esdb-schema enforce Checked
    esdb-read --all --tag seat --count --seen seen
    seen=$(<seen)
    run -3 esdb-append -S "$1" --commands -t A <<END
{"events":[],"expect":{"a":"no-stream"}}
{"events":[{"stream_id":"a"},{"stream_id":"b"}],"expect":{"a":"no-stream","b":-1,"c":"any"}}
{"events":[{"stream_id":"a"},{"stream_id":"b"}],"expect":{"a":0,"b":7}}
{"events":[{"stream_id":"a","metadata":{"tags":["seat"]}}],"expect":{"b":"exists"},"seen":$seen}
{"events":[{"stream_id":"c"}],"seen":[$seen,$seen]}
{"events":[{"stream_id":"c"}],"seen":$(jq -c '.end_position += 99' seen)}
{"events":[{"stream_id":"c"},{"stream_id":"c","event_type":"Checked","data":{"n":0}}]}
{"events":[{"stream_id":"c","event_type":"Checked","data":{"n":1}}],"expect":{"\u0061":1}}
END
    assert_answers .exit_status '[0,0,3,0,3,9,8,0]'
    assert_answers .lines '[1,2,3,4,5,6,7,8]'
    assert_line -n 0 '{"exit_status":0,"count":0,"lines":1}'
    assert_line -n 2 '{"exit_status":3,"lines":3,"detail":"b: expected version 7, found 0","stream_id":"b","expected":7,"actual":0}'
    assert_line -n 6 --partial 'event 2'
    assert_equal "$(esdb-read --all -R --jq .stream_id | xargs)" 'a b a c'
}

@test "each line is one atomic append with its conditions" {
    decides "$ESDB_STORE"
}

@test "a store at an address gives the same answers" {
    start_server
    decides "$URL"
}

@test "an invalid line is answered with the place, and leaves nothing to the next one" {
    cat >cases <<'END'
|the line is empty
{"events":[{}|byte 14: invalid JSON: unexpected end of input
[{}]|a command must be an object, like {"events":[...]}
{}|events is missing
{"events":{}}|events must be an array
{"events":[{}],"expected":{"s":0}}|unknown key "expected": a command has events, expect and seen
{"events":[{}],"events":[]}|"events" is given twice
{"events":[{},1]}|event 2: must be an object
{"events":[{},{"event_type":1}]}|event 2: event_type must be a string
{"events":[{"data":1,"data":2}]}|event 1: invalid JSON: duplicate key "data"
{"events":[{"stream_id":"t"}]}|event 1: stream_id is not the STREAM that was given
{"events":[{}],"expect":null}|expect must be an object, like {"order-1":4}
{"events":[{}],"expect":{"s":99,"s":"any"}}|expect: "s": is given twice
{"events":[{}],"expect":{"s":1.5}}|expect: "s": invalid value '1.5'; use any (-2), no-stream (-1), exists, a version
{"events":[{}],"expect":{"":0}}|expect: "": the name is empty
{"events":[{}],"expect":{"\ud800":0}}|expect: "\ud800": the name contains an unpaired surrogate escape
{"events":[{}],"seen":null}|seen must be an object from esdb-read --seen, or an array of them
{"events":[{}],"seen":[]}|seen is empty
{"events":[{}],"seen":{}}|seen: invalid condition: expected exactly the members end_position, history and selector
END
    run -8 esdb-append --commands --ignore-unknown -t A s < <(sed 's/|.*/\n{"events":[{"other":1}]}/' cases)
    diff <(jq -r 'select(.exit_status == 8).detail' <<<"$output") <(cut -d'|' -f2 cases)
    assert_equal "$(esdb-read s --count)" "$(lines_of cases)"
}

@test "an overlong line gets one reply; a mark, CRLF and a missing last newline do no harm" {
    run -8 esdb-append --commands -t A s < <(
        printf '\xef\xbb\xbf{ "events": [ {"data": [1.50, "a b"]} ] }\r\n'
        head -c 64M /dev/zero
        printf '{"events":[{}]}\n{"events":[{"data":"%200000s"}]}' ''
    )
    assert_answers '.detail // .last_version' '[0,"the line is longer than 64 MiB",1]'
    assert_equal "$(esdb-read s -n 1 --fields data)" '{"data":[1.50,"a b"]}'
}

@test "options apply to every command, or are refused" {
    local option line='{"events":[{"specversion":"1.0","id":"7","source":"/web","type":"A"}],"expect":{"s":-1}}'
    run -0 esdb-append -S new --create --commands --idempotent -m by=ann --tag t s <<<"$line"$'\n'"$line"
    assert_answers .existed '[null,true]'
    assert_equal "$(esdb-read -S new s --tag t --jq .metadata.by)" '"ann"'
    for option in -q --expect=0 --seen=f --csv --no-data --batch=1 --source=a:1 --preserve; do
        run -2 esdb-append --commands "$option" </dev/null
        assert_line "esdb-append: ${option%=*} cannot be used with --commands; leave it out"
    done
}

@test "a client that waits gets each answer, even before half of a line; a signal drops that half" {
    start_pipe
    ask 0 '{"events":[{}],"expect":{"s":-1}}'
    esdb-append -q -t B --no-data s
    ask 3 '{"events":[{}],"expect":{"s":0}}'
    ask 8 '{'
    env printf '{"events":[{}]}\n{"events":[{}]}' >&7
    read -r -t 120 output <&8
    assert_answers .last_version '[2]'
    kill "$tool"
    assert_ends_with 143
    assert_equal "$(esdb-read s --count)" 3
}

@test "commands do not go on in a store that was replaced" {
    start_pipe
    ask 0 '{"events":[{}]}'
    mv "$ESDB_STORE" old
    esdb-init "$ESDB_STORE"
    ask 6 '{"events":[{}]}'
    exec 7>&-
    assert_ends_with 6
    assert_equal "$(esdb-read -S old s --count) $(esdb-read --all --count)" '1 0'
}

@test "lines that arrive together share syncs, and no answer comes before its sync" {
    chain 300 >input
    run -0 traced -e trace=pwrite64,fdatasync,write esdb-append --commands <input
    assert_answers .last_version "[$(seq -s, 0 299)]"
    assert [ "$(grep -c ^fdatasync trace)" -lt 200 ]
    awk '/^pwrite/ { unsynced = 1 } /^fdatasync/ { unsynced = 0 } /^write\(1,/ && unsynced { exit 1 }' trace
}

@test "if a shared sync fails, none of its commands is acknowledged" {
    esdb-append -q -t A --no-data other
    chain 3 >input
    run -1 --separate-stderr traced -e trace=fdatasync -e inject=fdatasync:error=EIO esdb-append --commands <input
    assert_answers '[.lines, .exit_status, .outcome]' '[[1,1,"unknown"],[2,1,"unknown"],[3,1,"unknown"]]'
}

@test "a full disk fails the command that does not fit, and no other" {
    esdb-append -q -t A --no-data s
    printf '{"events":[{"data":"%*s"}]}\n' 1 '' 9000000 '' 1 '' >input
    run -1 traced -e trace=fallocate -e inject=fallocate:error=ENOSPC esdb-append --commands -t A s <input
    assert_answers '[.exit_status, .last_version]' '[[0,1],[1,null],[0,2]]'
    assert_line -n 1 --partial 'No space left on device"}'
    esdb-verify
}

@test "no command is begun once answers cannot be written" {
    local count
    chain 300 >input
    run -1 sh -c 'esdb-append --commands <input >/dev/full'
    count=$(esdb-read s --count)
    assert_line "esdb-append: answers are lost; the commands up to line $count were processed, and no later one"
    assert [ "$count" -lt 300 ]
    start_pipe
    exec 8<&-
    echo '{"events":[{}]}' >&7
    assert_ends_with 141
}
