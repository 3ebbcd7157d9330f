#!/usr/bin/env bats
# esdb-append: versions, frames, receipts.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# one TYPE...: an event line for each type.
one() { for type in "$@"; do printf '{"event_type":"%s"}\n' "$type"; done; }

# bats test_tags=quick
@test "an event goes in and comes out, with a receipt" {
    run_split esdb-append orders-1 <<<'{"event_type":"Placed","data":{"total":12.50},"metadata":{"by":"me"}}'
    assert_success
    assert_equal "$stderr" ''
    assert_output '{"frame":1,"first_position":0,"last_position":0,"count":1,"lines":1,"stream_id":"orders-1","first_version":0,"last_version":0}'
    run esdb-read orders-1 --fields position,stream_id,version,event_type,data,metadata
    assert_output '{"position":0,"stream_id":"orders-1","version":0,"event_type":"Placed","data":{"total":12.50},"metadata":{"by":"me"}}'
}

@test "ids are UUIDv7 and times are now, when they are not given" {
    before=$(($(date +%s%N) / 1000))
    one A A | esdb-append -q s
    after=$(($(date +%s%N) / 1000))
    run esdb-read s --fields event_id
    assert_line --index 0 --regexp '^\{"event_id":"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}"\}$'
    refute_line --index 1 "${lines[0]}"
    for t in $(esdb-read s | jq .epoch_us); do
        assert [ "$t" -ge "$before" ]
        assert [ "$t" -le "$after" ]
    done
}

# bats test_tags=quick
@test "several streams in one frame: the receipt lists them" {
    run_split esdb-append <<<'{"stream_id":"a","event_type":"A"}{"stream_id":"b","event_type":"B"}{"stream_id":"a","event_type":"A"}'
    assert_success
    assert_output '{"frame":1,"first_position":0,"last_position":2,"count":3,"lines":1,"stream_count":2,"streams":[{"stream_id":"a","first_version":0,"last_version":1},{"stream_id":"b","first_version":0,"last_version":0}]}'
}

@test "the receipt of more than 100 streams counts them only" {
    for i in {1..101}; do printf '{"stream_id":"s-%d","event_type":"A"}\n' "$i"; done >in
    run_split esdb-append <in
    assert_output '{"frame":1,"first_position":0,"last_position":100,"count":101,"lines":101,"stream_count":101}'
    run_split esdb-append < <(head -100 in)
    assert_equal "$(jq '.streams | length' <<<"$output")" 100
}

@test "-q prints no receipt" {
    run_split esdb-append -q s < <(one A)
    assert_message 0 ''
}

# bats test_tags=quick
@test "frames end after --batch events" {
    run_split esdb-append --batch 2 s < <(one A A A A A)
    assert_success
    assert_equal "$(jq -c '[.frame, .count, .lines, .first_version, .last_version]' <<<"$output")" '[1,2,2,0,1]
[2,2,4,2,3]
[3,1,5,4,4]'
}

@test "frames end after a mebibyte" {
    events 20000 s >in
    esdb-append <in >receipts
    [ "$(lines_of receipts)" -gt 4 ]
    assert_equal "$(jq -s 'map(.count) | add' receipts)" 20000
    assert_equal "$(tail -1 receipts | jq .lines)" 20000
    run esdb-read s --count
    assert_output 20000
}

@test "a large import: every receipt in order, every line once" {
    events 300000 s >in
    esdb-append --batch 1000 <in >receipts
    assert_equal "$(lines_of receipts)" 300
    assert_equal "$(jq -s 'map(.first_version) == [range(300) * 1000]' receipts)" true
    run diff <(esdb-read s --fields stream_id,event_type,data) in
    assert_output ''
}

@test "a failed import continues after the lines of the last receipt" {
    { events 5000 s; echo '{"oops"}'; events 100 s 5000; } >in
    run_split esdb-append --batch 1000 <in
    assert_equal "$status" 8
    assert_equal "$stderr" "esdb-append: line 5001, byte 8: invalid JSON: expected ':' after key
esdb-append: 5000 events written, up to line 5000; continue with line 5001"
    done_lines=$(tail -1 <<<"$output" | jq .lines)
    tail -n "+$((done_lines + 2))" in | esdb-append -q
    run diff <(esdb-read s --fields stream_id,event_type,data) <(grep -v oops in)
    assert_output ''
}

@test "a slow pipe: events are durable within the linger time" {
    mkfifo pipe
    esdb-append s >receipts <pipe &
    pid=$!
    exec 7>pipe
    one A >&7
    wait_for 60 test -s receipts
    run esdb-read s --count
    assert_output 1
    one B C >&7
    wait_for 60 eval 'tail -1 receipts | jq_true ".lines == 3" >/dev/null'
    exec 7>&-
    wait "$pid"
    run esdb-read s --count
    assert_output 3
}

@test "a slow pipe after a fast one: events are durable within the linger time" {
    mkfifo pipe
    esdb-append >receipts <pipe &
    pid=$!
    exec 7>pipe
    events 100000 s >&7
    one X | sed 's/{/{"stream_id":"s",/' >&7
    wait_for 60 eval 'tail -1 receipts | jq_true ".lines == 100001" >/dev/null'
    one Y | sed 's/{/{"stream_id":"s",/' >&7
    wait_for 60 eval 'tail -1 receipts | jq_true ".lines == 100002" >/dev/null'
    exec 7>&-
    wait "$pid"
}

@test "an event that comes in pieces is one event" {
    (printf '{"event_'; pause 0.1; printf 'type":"A"'; pause 0.1; printf '}{"event_type":'; pause 0.1; printf '"B"}') |
        esdb-append --linger 20 s >receipts
    run esdb-read s --fields event_type
    assert_output '{"event_type":"A"}
{"event_type":"B"}'
}

# ---- expected versions ----

@test "--expect: any, no-stream, exists, a number" {
    run_split esdb-append -e exists s < <(one A)
    assert_message 3 'esdb-append: s: expected an existing stream, found no stream'
    run_split esdb-append -e 0 s < <(one A)
    assert_message 3 'esdb-append: s: expected version 0, found no stream'
    one A | esdb-append -q -e no-stream s
    run_split esdb-append -e no-stream s < <(one A)
    assert_message 3 'esdb-append: s: expected no stream, found version 0'
    run_split esdb-append -e -1 s < <(one A)
    assert_message 3 'esdb-append: s: expected no stream, found version 0'
    one A | esdb-append -q -e 0 s
    one A | esdb-append -q -e exists s
    one A | esdb-append -q -e any s
    one A | esdb-append -q -e -2 s
    run_split esdb-append --expect 5 s < <(one A)
    assert_message 3 'esdb-append: s: expected version 5, found 4'
    run esdb-read s --count
    assert_output 5
}

@test "any other negative expected version is a usage error" {
    for bad in -3 -4 -99 1x '' 9223372036854775808 nothing; do
        run_split esdb-append -e "$bad" s < <(one A)
        assert_message 2 "esdb-append: -e: invalid value '$bad'; use any (-2), no-stream (-1), exists, a version
esdb-append: try 'esdb-append --help'"
    done
    run_split esdb-append -e s=-3 s < <(one A)
    assert_message 2 "esdb-append: -e: invalid value '-3'; use any (-2), no-stream (-1), exists, a version
esdb-append: try 'esdb-append --help'"
    run esdb-read --all --count
    assert_output 0
}

@test "of 20 parallel appends that expect no stream, one succeeds" {
    for i in {1..20}; do
        (
            status=0
            one "T$i" | esdb-append -q -e no-stream s 2>/dev/null || status=$?
            echo $status >>statuses
        ) &
    done
    wait
    assert_equal "$(grep -c '^0$' statuses)" 1
    assert_equal "$(grep -c '^3$' statuses)" 19
    run esdb-read s --count
    assert_output 1
}

@test "--atomic writes nothing if the second event is invalid" {
    run_split esdb-append --atomic s <<<'{"event_type":"A"}{"event_type":""}'
    assert_message 8 'esdb-append: line 1, byte 33: event_type is empty
esdb-append: nothing was written'
    run esdb-read --all --count
    assert_output 0
}

@test "an expectation chains from frame to frame" {
    one A | esdb-append -q s
    run_split esdb-append -e 0 --batch 1 s < <(one A A A)
    assert_success
    assert_equal "$(jq .last_version <<<"$output")" '1
2
3'
    # Somebody else comes between two frames.
    mkfifo pipe
    esdb-append -e 3 s >receipts 2>errors <pipe &
    pid=$!
    exec 7>pipe
    one A >&7
    wait_for 30 test -s receipts
    one Other | esdb-append -q s
    one A >&7
    exec 7>&-
    status=0
    wait "$pid" || status=$?
    assert_equal "$status" 3
    run cat errors
    assert_line --index 0 'esdb-append: s: expected version 4, found 5'
    run esdb-read s --count
    assert_output 6
}

@test "-e without a stream holds for the only stream of the input" {
    events 3 s | esdb-append -q -e no-stream
    events 1 s | esdb-append -q -e 2
    run_split esdb-append -e 3 < <(events 2 s; events 1 t)
    assert_message 2 'esdb-append: line 3: a second stream, t: --expect is ambiguous (use -e STREAM=VERSION)
esdb-append: nothing was written'
    run esdb-read --all --count
    assert_output 4
}

@test "--atomic with an expectation for each stream: all or nothing" {
    { events 1 a; events 1 b; } >in
    run_split esdb-append --atomic -e a=no-stream -e b=0 <in
    assert_message 3 'esdb-append: b: expected version 0, found no stream'
    run esdb-read --all --count
    assert_output 0
    esdb-append -q --atomic -e a=no-stream -e b=-1 <in
    esdb-append -q --atomic -e a=0 -e b=0 <in
    run_split esdb-append --atomic -e a=1 -e b=0 <in
    assert_message 3 'esdb-append: b: expected version 0, found 1'
    run esdb-read --all --count
    assert_output 4
    # A stream without an event in the input can be guarded too.
    run_split esdb-append -e c=exists < <(events 1 a)
    assert_message 3 'esdb-append: c: expected an existing stream, found no stream'
    # A name with '='.
    events 1 'x=y' | esdb-append -q -e 'x=y=no-stream'
}

@test "the same expectation twice is a usage error" {
    run_split esdb-append -e a=1 -e a=2 </dev/null
    assert_equal "$status" 2
    run_split esdb-append -e 1 -e 2 a </dev/null
    assert_equal "$status" 2
}

@test "empty input writes nothing, checks the expectation, and says so" {
    run_split esdb-append s </dev/null
    assert_message 0 'esdb-append: no events on standard input'
    run_split esdb-append -e no-stream s < <(printf ' \n\n')
    assert_message 0 'esdb-append: no events on standard input'
    run_split esdb-append -e 0 s </dev/null
    assert_message 3 'esdb-append: s: expected version 0, found no stream'
    run_split esdb-append -e s=exists </dev/null
    assert_message 3 'esdb-append: s: expected an existing stream, found no stream'
    run_split esdb-append -e exists </dev/null
    assert_message 2 'esdb-append: no events on standard input: --expect needs a STREAM'
    run esdb-read --all --count
    assert_output 0
}

# ---- idempotent appends ----

@test "--idempotent: the same events again give the old receipt and write nothing" {
    printf '{"event_type":"A","event_id":"1"}{"event_type":"B","event_id":"2"}' >in
    first=$(esdb-append --idempotent s <in)
    run_split esdb-append --idempotent s <in
    assert_success
    assert_equal "$(jq -c 'del(.existed)' <<<"$output")" "$(jq -c 'del(.frame)' <<<"$first")"
    assert_equal "$(jq .existed <<<"$output")" true
    # ids are looked up before versions are checked
    run_split esdb-append --idempotent -e no-stream s <in
    assert_success
    run esdb-read s --count
    assert_output 2
}

@test "--idempotent: the same id with other content, or only some ids, is a conflict" {
    printf '{"event_type":"A","event_id":"1"}' | esdb-append -q s
    run_split esdb-append --idempotent s <<<'{"event_type":"B","event_id":"1"}'
    assert_equal "$status" 3
    run_split esdb-append --idempotent s <<<'{"event_type":"A","event_id":"1"}{"event_type":"A","event_id":"2"}'
    assert_equal "$status" 3
    run esdb-read s --count
    assert_output 1
}

@test "an import is repeated with --idempotent: only what is missing is written" {
    for i in {1..30}; do printf '{"event_type":"A","event_id":"id-%d"}\n' "$i"; done >in
    head -20 in | esdb-append -q --batch 10 s
    esdb-append --idempotent --batch 10 -e no-stream s <in >receipts || true
    assert_equal "$(jq -s -c 'map(.existed)' receipts)" '[true,true,null]'
    run esdb-read s --count
    assert_output 30
}

# ---- read into append ----

@test "what esdb-read prints, esdb-append accepts" {
    { events 10 a; events 10 b; } | esdb-append -q
    esdb-init copy
    esdb-read --all | esdb-append -q -S copy
    run diff <(esdb-read --all | jq -c 'del(.epoch_us)') <(esdb-read -S copy --all | jq -c 'del(.epoch_us)')
    assert_output ''
}

@test "--preserve keeps ids and times" {
    events 10 a | esdb-append -q
    printf 'x\xff' | esdb-append -q --raw -t R a
    echo line | esdb-append -q --lines -t L a
    esdb-init copy
    esdb-read --all | esdb-append -q -S copy --preserve
    run diff <(esdb-read --all) <(esdb-read -S copy --all)
    assert_output ''
}

@test "--preserve takes times in ISO 8601 too" {
    esdb-append -q --preserve s <<<'{"event_type":"A","epoch_us":"2020-01-02T03:04:05.25+01:00"}{"event_type":"B","epoch_us":"2020-01-02 02:04:06Z"}'
    assert_equal "$(esdb-read s | jq .epoch_us | paste -sd' ')" '1577930645250000 1577930646000000'
    for time in 2020-01-02 2020-01-02T03:04:05 yesterday; do
        run_split esdb-append --preserve s <<<"{\"event_type\":\"A\",\"epoch_us\":\"$time\"}"
        assert_message 8 "esdb-append: line 1, byte 30: epoch_us must be like 2025-11-23T15:04:05.123456Z (RFC 3339)
esdb-append: nothing was written"
    done
}

@test "--preserve: a time far ahead is refused, so that later events keep their own; a copied store keeps it" {
    local ahead='is more than a day ahead of the clock (a number counts microseconds since 1970)'
    run_split esdb-append --preserve s <<<"{\"event_type\":\"A\",\"epoch_us\":$(date +%s%N)}"
    assert_message 8 "esdb-append: line 1, byte 30: epoch_us $ahead
esdb-append: nothing was written"
    run_split esdb-append --preserve s <<<'{"specversion":"1.0","id":"1","source":"/s","type":"t","time":"9018-04-05T19:31:00Z"}'
    assert_message 8 "esdb-append: line 1, byte 1: CloudEvent: time $ahead
esdb-append: nothing was written"
    esdb-append -q --preserve s <<<"{\"event_type\":\"A\",\"epoch_us\":$(($(date +%s) + 3600))000000}"
    esdb-append -q s <<<"{\"event_type\":\"A\",\"epoch_us\":$(date +%s%N)}" # ignored
    # A store that holds such an event is written, read and copied.
    esdb-append -q -S old --create --preserve --system s <<<'{"event_type":"A","epoch_us":1797751900000000000}'
    esdb-append -q -S old s <<<'{"event_type":"B"}'
    esdb-read -S old --all --system | esdb-append -q -S copy --create --preserve --system
    run diff <(esdb-read -S old --all) <(esdb-read -S copy --all)
    assert_success
    assert_equal "$(esdb-read -S copy s --count)" 2
}

@test "--preserve: a time before the newest event's is a conflict" {
    one A | esdb-append -q s
    run_split esdb-append --preserve s <<<'{"event_type":"A","epoch_us":5}'
    assert_equal "$status" 3
    assert_equal "$output" ''
    run_split esdb-append --preserve s <<<'{"event_type":"A","epoch_us":"5"}'
    assert_message 8 'esdb-append: line 1, byte 30: epoch_us must be like 2025-11-23T15:04:05.123456Z (RFC 3339)
esdb-append: nothing was written'
    # Without it, the time is that of the append.
    one A | sed 's/}/,"epoch_us":"ignored","version":-5,"position":null}/' | esdb-append -q s
    run esdb-read s --count
    assert_output 2
}

# ---- the store ----

@test "a mistyped store path: exit 2, and nothing is created" {
    run_split esdb-append -S "$PWD/stoer" s < <(one A)
    assert_equal "$status" 2
    assert_equal "$stderr" "esdb-append: $PWD/stoer: no such store (create it with esdb-init); on a cluster node, check its mount and daemon instead"
    assert_not_exist stoer
}

@test "--create makes the store when there is none" {
    one A | esdb-append -q -S new --create s
    one A | esdb-append -q -S new --create s
    run esdb-read -S new s --count
    assert_output 2
    mkdir full && touch full/file
    run_split esdb-append -S full --create s < <(one A)
    assert_equal "$status" 2
    run ls -A full
    assert_output file
}

@test "system streams are not written by users" {
    run_split esdb-append '$sub:x' < <(one A)
    assert_equal "$status" 8
    run_split esdb-append <<<'{"stream_id":"$sub:x","event_type":"A"}'
    assert_equal "$status" 8
}

@test "options that contradict each other are usage errors" {
    for bad in '--atomic --on-error=skip' '--atomic --batch 5' '--lines --raw' '--raw' '--lines -t X' '--raw -t X' \
        '--content-type a/b' '--batch 0' '--batch 1048577' '--linger x' '--on-error=maybe' 'a b' '-m novalue' \
        '-m =x' '-m a=1 -m a=2' '--lines -t X --preserve s'; do
        # shellcheck disable=SC2086
        run_split esdb-append $bad < <(one A)
        assert_equal "$bad: $status" "$bad: 2"
        assert_equal "$output" ''
    done
    run esdb-read --all --count
    assert_output 0
}

@test "SIGPIPE and EPIPE end quietly" {
    events 20000 s >in
    run bash -c 'esdb-append --batch 1 <in | head -1 | jq .frame; echo ${PIPESTATUS[0]}'
    assert_line --index 0 1
    assert_line --index 1 141
    assert_equal "${#lines[@]}" 2
}

@test "a poisoned store refuses appends" {
    one A | esdb-append -q s
    rm store/head # which remembers that there is none
    echo 'syncing the log: Input/output error' >store/poison
    run_split esdb-append s < <(one A)
    assert_equal "$status" 1
    assert_equal "$output" ''
    assert_regex "$stderr" '^esdb-append: .*: poisoned by an I/O error: .*; appends are refused until esdb-verify --repair$'
}

@test "a wildcard in the name of a new stream gets a warning" {
    run_split esdb-append -q 'order-*' <<<'{"event_type":"A"}'
    assert_message 0 'esdb-append: warning: order-* is taken as the name of a new stream, not as a pattern [doubtful-argument]'
    run_split esdb-append -q 'order-*' <<<'{"event_type":"A"}'
    assert_message 0 ''
    assert_equal "$(esdb-read 'order-\*' --count)" 2
}

# cut_off SIGNAL ARGUMENT...: esdb-append gets two lines and the begin of a third one, and then the signal.
cut_off() {
    local pid status=0
    rm -f pipe
    mkfifo pipe
    esdb-append "${@:2}" >receipts 2>errors <pipe 3>&- &
    pid=$!
    exec 7>pipe
    printf '{"event_type":"A"}\n{"event_type":"A"}\n{"event' >&7
    wait_for 60 was_read pipe
    wait_for 60 is_quiet "$pid"
    kill -"$1" "$pid"
    wait "$pid" || status=$?
    exec 7>&-
    echo "$status"
}

@test "SIGTERM ends the input: what was read whole is written, the receipt printed, and the signal is the end" {
    assert_equal "$(cut_off TERM --linger 1min s)" 143
    assert_equal "$(jq -c '[.count, .lines]' receipts)" '[2,2]'
    assert_equal "$(cat errors)" 'esdb-append: 2 events written, up to line 2; continue with line 3'
    assert_equal "$(esdb-read s --count)" 2
    assert_equal "$(cut_off TERM --atomic t)" 143
    assert_equal "$(cat receipts errors)" 'esdb-append: nothing was written'
    assert_equal "$(cut_off TERM --raw -t T t)" 143
    run esdb-stream exists t
    assert_failure 4
}

@test "SIGTERM in a large import: the rest comes after the lines of the last receipt" {
    events 150000 s >in
    local pid
    esdb-append --batch 100 <in >receipts 2>errors 3>&- &
    pid=$!
    wait_for 20 test -s receipts
    kill "$pid"
    wait "$pid" || true
    tail -n "+$(($(tail -n 1 receipts | jq .lines) + 1))" in | esdb-append -q
    run diff <(esdb-read s --fields stream_id,event_type,data) in
    assert_output ''
}

# import FORM SECONDS: one run, from a file or a pipe, that is killed after so long.
import() {
    local append=(timeout -s KILL "$2" esdb-append -q --resume "$1" --batch 50)
    case $1 in
    json) "${append[@]}" <in ;;
    one-line) tr '\n' ' ' <in | "${append[@]}" ;;
    lines) "${append[@]}" --lines -t L lines <in ;;
    cloudevents) "${append[@]}" <cloudevents ;;
    esac
}

@test "a name that breaks a rule is named as the input names it, with its place" {
    run_split esdb-append -q <<<'{"event_type":"A","stream_id":"$x"}'
    assert_equal "$status ${stderr_lines[0]}" \
        "8 esdb-append: line 1, byte 31: stream_id begins with '\$': such names are reserved for system streams"
    run_split esdb-append -q <<<'{"specversion":"1.0","id":"a","source":"s","type":"t","subject":"$x"}'
    assert_equal "$status ${stderr_lines[0]}" \
        "8 esdb-append: line 1, byte 1: CloudEvent: subject begins with '\$': such names are reserved for system streams"
    run_split esdb-append -q --lines -t $'a\a' s <<<x
    assert_equal "$status ${stderr_lines[0]}" '8 esdb-append: line 1, byte 1: event_type holds a control character'
}

@test "--resume: however often an import is killed, each event is written once" {
    events 100000 json >in
    awk '{ printf "{\"specversion\":\"1.0\",\"id\":\"%d\",\"source\":\"/x\",\"type\":\"T\",\"subject\":\"cloudevents\",\"data\":%d}\n", NR, NR }' in >cloudevents
    local form killed=0
    for form in json one-line lines cloudevents; do
        if [ "$form" = one-line ]; then sed -i 's/"json"/"one-line"/' in; fi
        for _ in 1 2 3 4 5 6; do
            import "$form" "0.$((RANDOM % 3))$((RANDOM % 10))" || killed=$((killed + 1))
        done
        import "$form" 100
        import "$form" 100
        assert_equal "$form: $(esdb-read "$form" --count)" "$form: 100000"
    done
    [ "$killed" -gt 0 ]
    run diff <(esdb-read one-line --fields stream_id,event_type,data) in
    assert_output ''
    run diff <(esdb-read lines --output data) in
    assert_output ''
    esdb-read cloudevents --output data >numbers
    assert_empty_stdout awk '$1 != NR' numbers
    esdb-verify
}

@test "--resume: receipts describe the input; new lines are appended; a shorter input is refused" {
    printf 'a\nb\n' >in
    assert_equal "$(esdb-append --resume x --lines -t L s <in | jq -c 'del(.frame)')" \
        '{"first_position":0,"last_position":1,"count":2,"lines":2,"stream_id":"s","first_version":0,"last_version":1}'
    run esdb-append --resume x --lines -t L s <in
    assert_success
    refute_output
    printf 'c\n' >>in
    assert_equal "$(esdb-append --resume x --lines -t L s <in | jq -c '[.count, .lines]')" '[1,3]'
    assert_equal "$(esdb-read s --output data | paste -sd' ')" 'a b c'
    run_split esdb-append --resume x --lines -t L s <<<a
    assert_message 8 'esdb-append: --resume x: 6 bytes were imported, but this input has only 2; use a new NAME for another input'
    run esdb-append --resume '' s <in
    assert_failure 2
    run esdb-append --resume x --idempotent s <in
    assert_failure 2
}

@test "--resume: another input under the same name is refused, and nothing of it is written" {
    seq 2000 >in
    esdb-append -q --resume x --lines -t L s <in
    seq 5000 9000 >rotated
    run_split esdb-append --resume x --lines -t L s <rotated
    assert_equal "$output" ''
    assert_equal "$status" 9
    assert_equal "${stderr_lines[0]}" \
        'esdb-append: --resume x: this input differs from the 8893 bytes that were imported; use a new NAME for it'
    assert_equal "$(esdb-read s --count)" 2000
    # the beginning may come in pieces
    printf 'a\n' | esdb-append -q --resume y --lines -t L t
    { printf a; pause 0; printf '\nb\n'; } | esdb-append -q --resume y --lines -t L t
    run esdb-append -q --resume y --lines -t L t < <(printf 'b\nb\nc\n')
    assert_failure 9
    seq 2001 2100 >>in
    esdb-append -q --resume x --lines -t L s <in
    assert_equal "$(esdb-read s --output data | cmp - in && esdb-read t --output data | paste -sd' ')" 'a b'
}

@test "--resume: a record without a checksum of the input, as older versions write it, is accepted" {
    printf '%s\n' '{"stream_id":"$import:x","event_type":"$imported","data":{"bytes":4,"lines":2}}' |
        esdb-append -q --preserve --system
    printf 'a\nb\nc\n' | esdb-append -q --resume x --lines -t L s
    assert_equal "$(esdb-read s --output data)" c
    run esdb-append -q --resume x --lines -t L s < <(printf 'x\nb\nc\nd\n')
    assert_failure 9
}

@test "--resume: a bad line stops the import until it is fixed" {
    printf '{"event_type":"A"}\n{"event_type":7}\n{"event_type":"C"}\n' >in
    run esdb-append -q --resume x s <in
    assert_failure 8
    assert_output --partial '1 event written, up to line 1: --resume x continues from there'
    sed -i 's/7/"B"/' in
    esdb-append -q --resume x s <in
    assert_equal "$(esdb-read s --jq .event_type | paste -sd' ')" '"A" "B" "C"'
}

@test "--resume: a change anywhere in the imported part is detected" {
    seq 100000 300000 >in
    esdb-append -q --resume x --lines -t L s <in
    seq 300001 300002 >>in
    run esdb-append -q --resume x --lines -t L s < <(sed 150000d in)
    assert_failure 9
    cat in | esdb-append -q --resume x --lines -t L s
    assert_equal "$(esdb-read s --count)" 200003
}

@test "--resume leaves a half-written last line to the next run" {
    printf 'a,b\n1,2\n3,4' >in
    for form in lines csv; do
        run_split esdb-append -q --resume $form --$form -t L $form <in
        assert_message 0 'esdb-append: warning: the last line has no line feed and was not imported; --resume imports it once it has one [incomplete-line]'
    done
    printf '5\n6,7\n' >>in
    for form in lines csv; do esdb-append -q --resume $form --$form -t L $form <in; done
    esdb-read lines --output data | cmp - in
    assert_equal "$(esdb-read csv --jq .data.b | paste -sd' ')" '2 45 7'
}

@test "--resume never skips half an event" {
    printf '{"event_type":"A","data":1}\n{"event_type":"A","da' >json
    printf '{"event_type":"A","data":1}\n{"event_type":"A",\n"da' >pretty
    printf 'n\n1\n"a\nb' >csv
    run -0 esdb-append -q --resume json --on-error skip json <json
    assert_output --partial 'the last line has no line feed'
    run -8 esdb-append -q --resume pretty --on-error skip pretty <pretty
    run -8 esdb-append -q --resume csv --on-error skip --csv -t A csv <csv
    printf '"\n' >>csv
    esdb-append -q --resume csv --on-error skip --csv -t A csv <csv
    assert_equal "$(esdb-read csv --jq .data.n | paste -sd ' ')" '1 "a\nb"'
    for name in json pretty; do
        printf 'ta":2}\n{"event_type":"A","data":3}' >>$name
        esdb-append -q --resume $name --on-error skip $name <$name
        assert_equal "$(esdb-read $name --output data | xargs)" '1 2 3'
    done
}

@test "--resume refuses another stream or form, but not other defaults" {
    echo '{"a":"x","b":"y"}' >in
    esdb-append -q --resume i --lines -t L oders <in
    esdb-append -q --resume m -t L --map stream_id=.a <in
    echo '{"a":"x","b":"y"}' >>in
    run_split esdb-append -q --resume i --lines -t L orders <in
    assert_message 9 'esdb-append: --resume i: that import has another STREAM, --map stream_id or form of input; use a new NAME'
    run -9 esdb-append -q --resume i --csv -t L oders <in
    run -9 esdb-append -q --resume m -t L --map stream_id=.b <in
    run -9 esdb-append -q --resume m -t L <in
    assert_equal "$(esdb-read --all --count)" 2
    esdb-append -q --resume i --lines -t M -m run=2 oders <in
    assert_equal "$(esdb-read oders --count)" 2
}

@test "--resume imports old events with their times, over several frames and runs" {
    seq 1600000001 1600000010 | sed 's/.*/{"ts":&}/' >in
    head -n 5 in | esdb-append -q --resume x --batch 2 -t T --map epoch_us=.ts s
    esdb-append -q --resume x --batch 2 -t T --map epoch_us=.ts s <in
    assert_equal "$(esdb-read s --jq '.epoch_us / 1000000')" "$(seq 1600000001 1600000010)"
}

@test "a host and a container with another boot id append and follow at the same time" {
    unshare -m true 2>/dev/null || skip 'needs unshare -m'
    cat /proc/sys/kernel/random/uuid >boot
    # shellcheck disable=SC2016 # for the inner shell
    inside=(unshare -m sh -c 'mount --bind boot /proc/sys/kernel/random/boot_id && exec "$@"' sh)
    events 1 first | esdb-append -q
    "${inside[@]}" esdb-tail --all --from start >seen 3>&- &
    local follower=$! writers=() k
    slowly() { events 20 "$1" | while read -r line; do echo "$line"; pause 0.02; done; }
    for k in 1 2; do
        slowly "host-$k" | esdb-append -q --batch 1 3>&- & writers+=($!)
        slowly "container-$k" | "${inside[@]}" esdb-append -q --batch 1 3>&- & writers+=($!)
    done
    for k in "${writers[@]}"; do wait "$k" || fail "an append ends with status $?"; done
    all_seen() { [ "$(lines_of seen)" -eq 81 ]; }
    wait_for 20 all_seen
    kill "$follower"
    wait "$follower" || true
    assert_equal "$(esdb-read --all --count)" 81
}
