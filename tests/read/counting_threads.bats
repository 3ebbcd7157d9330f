#!/usr/bin/env bats
# Counts that threads have summarized have the output, messages and status of those that take one event at a time.
load ../lib/load

# Streams a and b have long stretches of their own, and then take turns with c. A few events are unusual.
setup() {
    esdb_setup
    [ "${SANITIZE:-}" != thread ] || skip 'ThreadSanitizer does not start under a limit on address space'
    new_store store --durability none --segment-size 6M 2>/dev/null
    awk -v seed="$SEED" 'BEGIN { srand(seed % 1000000); for (i = 0; i < 36000; i++) {
        stream = i < 15000 ? "a" : i < 24000 ? "b" : substr("abc", i % 3 + 1, 1)
        odd = rand() < 0.0003 ? "\"" i "\"" : i % 7
        printf "{\"stream_id\":\"%s\",\"event_type\":\"T%d\",", stream, rand() * 3
        printf "\"data\":{\"n\":%d.%de%d,\"odd\":%s,", rand() * 1000, rand() * 1000, rand() * 40 - 20, odd
        printf "\"id\":%d,\"list\":[%s],\"pad\":\"%0200d\"}}\n", rand() * 3000, substr("1,2,1", 1, i % 4 * 2 - 1), 0 } }' |
        esdb-append -q --batch 100
}

outcome() {
    local status=0
    esdb-read "$@" --explain >printed 2>messages || status=$?
    cksum <printed
    sed '/: reason: /d; s/, [0-9.]* ms$//; s/[0-9]* looked at, //' messages
    echo "it ends with $status"
}

# agree ARGUMENT...: a limit on address space turns reading ahead off.
agree() {
    local expected
    echo "$*"
    expected=$(ulimit -v $((1 << 46)) && outcome "$@")
    [[ $expected != *'ends with 2' ]]
    assert_equal "$(outcome "$@" --threads 1)" "$expected"
    assert_equal "$(outcome "$@" --threads $((RANDOM % 7 + 2)))" "$expected"
}

selections_agree() {
    agree a "$@"
    agree a --reverse "$@"
    agree a b c "$@"
    agree --all "$@"
}

@test "keys and statistics do not depend on threads" {
    selections_agree --count-by type
    selections_agree --count-by .data.id --select '.data.odd > 2'
    selections_agree --count-by 'stream,.data.list[]'
    selections_agree --count-by '.data.odd + 1' --last .data.n
    selections_agree --count-by type --sum .data.n --mean .data.n --max .data.odd --percentile 90 .data.n --distinct .data.id
    selections_agree --sum .data.odd
}

@test "a summary does not reach beyond the selection" {
    selections_agree --count-by type --select '.data.id > 9' -n $((RANDOM % 5000 + 12000))
    selections_agree --count-by type --from $((RANDOM % 3000)) --to $((RANDOM % 5000 + 28000))
    selections_agree --count-by type --versions "$((RANDOM % 3000))..$((RANDOM % 3000 + 10000))"
    agree a --count-by type --grep '"odd":3'
    assert_equal "$(grep -c '19000 looked at' messages)" 1
    agree --regex '^[ac]$' --count-by stream
    agree 'a*' 'c*' --count-by stream
}

@test "hidden and damaged events are not counted" {
    local version
    for version in $((RANDOM % 5000 + 6000)) $((RANDOM % 2000 + 16000)); do
        esdb-scavenge -q --no-compact --erase "$(esdb-read a --versions "$version" | jq -r .event_id)"
    done
    esdb-stream truncate b --before $((RANDOM % 5000 + 1)) >/dev/null
    esdb-stream delete c >/dev/null
    selections_agree --count-by stream,type
    selections_agree --count-by stream,type --as-of 35000
    esdb-scavenge -q --compact-only
    selections_agree --count-by stream,type
    local files=(store/log/*.log)
    flip "${files[0]}" $((RANDOM * 50 + 2000000))
    selections_agree --count-by stream,type
}

@test "keys and warnings of parsed lines do not depend on threads" {
    awk -v seed="$SEED" 'BEGIN { srand(seed % 1000000); for (i = 0; i < 30000; i++)
        printf "{\"stream_id\":\"log%d\",\"event_type\":\"Line\",\"data\":\"%s\"}\n", i % 2,
            rand() < 0.0002 ? "?" : sprintf("v=%d.1%s pad=x%0200d", i % 9, (i > 20000 && rand() < 0.01) ? "0" : "", 0) }' | esdb-append -q
    agree log0 --parse logfmt --count-by .data.v
    agree log0 log1 --parse logfmt --count-by .data.v
    grep -q '\.10,' printed
}

@test "an event that is erased during a count is left out" {
    skip_if_variant
    strace -o /dev/null true || skip 'needs strace'
    local id pid
    id=$(esdb-read a --versions 12345 | jq -r .event_id)
    # The reader stops when it starts its thread, and keeps the segment that has the event.
    strace -D -qq -o calls -e trace=clone,clone3 -e inject=clone,clone3:signal=STOP:when=1 \
        esdb-read a --count-by stream --threads 2 >counted 3>&- &
    pid=$!
    wait_for 60 grep -qs 'stopped by SIGSTOP' calls
    run esdb-scavenge -q --no-compact --erase "$id"
    kill -CONT $pid
    wait $pid
    assert_equal "$(jq .count counted)" 18999
}
