#!/usr/bin/env bats
# Long scans give the same output, messages and status with one thread, with eight, and without reading ahead.
load ../lib/load

# Segments of 3 MiB, with large frames and small ones, escapes, members of the wrong type, and hidden events.
setup() {
    esdb_setup
    new_store store --durability none --segment-size 3M 2>/dev/null
    awk -v seed="$SEED" 'BEGIN { srand(seed % 1000000); for (i = 0; i < 30000; i++) {
        r = rand()
        note = r < 0.01 ? "\"a gate\"" : r < 0.02 ? "\"a g\\u0061te\"" : r < 0.0202 ? 7 : "\"a door\""
        printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T%d\",", i % 50, i % 3
        printf "\"data\":{\"n\":%d.5,\"note\":%s,\"pad\":\"%0" int(rand() * 300 + 1) "d\"}}\n", i, note, 0 } }' >input
    head -n 15000 input | esdb-append -q
    tail -n 15000 input | esdb-append -q --batch 7
    esdb-stream truncate s-3 --before 400 >/dev/null
}

# outcome ARGUMENT...
outcome() {
    local status=0
    esdb-read "$@" --explain >printed 2>&1 || status=$?
    sed 's/, [0-9.]* ms$//' printed | cksum
    echo "$status"
}

# agree ARGUMENT...: a limit on address space turns reading ahead off.
agree() {
    local one
    one=$(outcome "$@" --threads 1)
    assert_equal "$(outcome "$@" --threads 8)" "$one"
    [ "${SANITIZE:-}" != thread ] || return 0 # ThreadSanitizer does not start under any such limit
    assert_equal "$(ulimit -v $((1 << 46)) && outcome "$@")" "$one"
}

all_agree() {
    agree --all
    agree --all --select '.data.note | contains("gate")'
    agree --all --match '{"data":{"note":"a gate"}}' --from $((RANDOM % 5000)) --to $((RANDOM % 15000 + 15000))
    agree 's-1*' --select '.data.note == "a gate"' -n $((RANDOM % 50 + 80))
    agree --all --count-by type,day --sum .data.n
    agree --all --count-by 'type,.data.note | split(" ")[-1]' --sum '.data.n * 2'
}

@test "threads change nothing, in plain and in compressed segments" {
    all_agree
    agree --all --count-by type --sum .data.note
    agree --all --fields 'time,data.note,data[]' --output csv
    agree --all --fields position --until "$(esdb-read --all --from 25000 -n 1 --fields epoch_us | tr -dc 0-9)"
    assert_equal "$(esdb-read --all --count --match '{"data":{"note":"a gate"}}' --threads 8)" \
        "$(esdb-read --all | grep -c 'a g')"
    esdb-scavenge --compress >/dev/null
    all_agree
}

@test "threads change nothing on a damaged store" {
    for file in store/log/*.log; do
        size=$(stat -c %s "$file")
        flip "$file" $(((RANDOM * 32768 + RANDOM) % (size * 2 / 3)))
        flip "$file" $(((RANDOM * 32768 + RANDOM) % size))
    done
    run -5 esdb-read --all --count --threads 8 --select '.data.note == "absent"'
    all_agree
}

@test "an event that is erased while the reader is held back is not delivered from what was read ahead" {
    mkfifo pipe
    esdb-read --all --threads 8 >pipe &
    exec 5<pipe
    head -c 2500000 <&5 >/dev/null
    esdb-scavenge -q --erase "$(esdb-read s-7 --versions 450 | jq -r .event_id)"
    cat <&5 >rest
    wait $!
    assert_equal "$(grep -c '"s-7","version":[45]..,' rest)" 199
    assert_equal "$(grep -c '"s-8","version":[45]..,' rest)" 200
}

@test "short reads and single streams start no thread" {
    strace -o /dev/null true || skip 'needs strace'
    skip_if_variant
    threads() { strace -o calls -e trace=clone,clone3 esdb-read "$@" --count --threads 4 >/dev/null && grep -c clone calls; }
    assert_equal "$(threads --all)" 3
    assert_equal "$(threads --all -n 20000)" 0
    assert_equal "$(threads --all --from 29000)" 0
    assert_equal "$(threads s-1)" 0
    run -2 esdb-read --all --threads 0
}

@test "threads for named streams leave a limited address space to the reader" {
    [ -z "${SANITIZE:-}" ] || skip 'sanitizers do not start under this limit'
    run_split bash -c "ulimit -v 100000 && esdb-read s-{0..49} --threads 8 --select '.data.note | strings | test(\"g.te\")' --count"
    assert_equal "$stderr" ''
    assert_equal "$status" 0
    assert_equal "$output" "$(esdb-read --all --select '.data.note == "a gate"' --count)"
}
