#!/usr/bin/env bats
# Processes that keep running release the files that esdb-scavenge replaces, even if nothing is appended afterwards.
load ../lib/load
load ../lib/http
load ../lib/deleted_files

setup() {
    esdb_setup
    new_store store --segment-size 64K --durability none
    events 4000 s | esdb-append -q --batch 50
    esdb-stream set --max-count 10 s >/dev/null
    echo '{"event_type":"T","event_id":"secret"}' | esdb-append -q people
    mkfifo input
}

# start FILE COMMAND…: runs it in the background, with its output in FILE and an input that never ends.
# FILE exists when this returns, so that a pattern finds it.
start() {
    : >"$1"
    "${@:2}" <>input >"$1" 3>&- &
    CLIENTS+=($!)
}

has_lines() {
    [ "$(lines_of "$1")" -ge "$2" ]
}

# Replaces every segment. The erasure makes that include the active one.
scavenge() {
    esdb-scavenge -q --ignore-subscriptions
    esdb-scavenge -q --erase secret
}

@test "idle followers of every kind release replaced files, and continue with the next event" {
    start out.stream esdb-tail s --from start
    start out.type esdb-tail --all -t Even -t Odd --from start
    start out.upcast esdb-tail 's*' --upcast --from start
    start out.named esdb-tail s --name named
    start out.group esdb-tail s --name group --group
    start out.queue esdb-tail s --name queue --overflow drop-oldest --max-queue 5000
    start out.ack esdb-tail s --name ack --ack stdin --max-queue 5000
    start out.exec esdb-tail s --name exec --batch 500 --exec -- cat
    for file in out.*; do wait_for 60 has_lines "$file" 4000; done
    scavenge
    assert_releases "${CLIENTS[@]}"
    events 1 s 4000 | esdb-append -q
    for file in out.*; do
        wait_for 60 has_lines "$file" 4001
        assert_equal "$(jq .version "$file")" "$(seq 0 4000)"
    done
}

@test "readers of a link release replaced files" {
    esdb-link create view s
    start out.plain esdb-tail --link view --from start
    start out.named esdb-tail --link view --name named
    start out.exec esdb-tail --link view --name exec --batch 500 --exec -- cat
    for file in out.*; do wait_for 60 has_lines "$file" 4000; done
    scavenge
    assert_releases "${CLIENTS[@]}"
}

@test "standbys release replaced files, and take over afterwards" {
    start out.holder esdb-tail s --name named
    start out.part esdb-tail s --name parts --partition 1/1
    for file in out.*; do wait_for 60 has_lines "$file" 4000; done
    local holders=("${CLIENTS[@]}")
    start next.named esdb-tail s --name named --wait
    start next.part esdb-tail s --name parts --partition 1/1 --wait
    local standbys=("${CLIENTS[@]:2}")
    for pid in "${standbys[@]}"; do wait_until_polling "$pid"; done
    scavenge
    assert_releases "${standbys[@]}"
    kill "${holders[@]}"
    wait "${holders[@]}"
    events 1 s 4000 | esdb-append -q
    for file in next.*; do wait_for 60 grep -q '"version":4000' "$file"; done
}

@test "a subscriber releases the segment from which it has read an event again for a retry" {
    start out esdb-tail people --name retry --backoff 10ms --exec -- sh -c '[ "$ESDB_ATTEMPT" -ge 2 ] && cat'
    wait_for 60 has_lines out 1
    scavenge
    assert_releases "${CLIENTS[@]}"
}

@test "a link's runner, a continuous backup and esdb-stat --watch release replaced files" {
    has_copies() { [ "$(esdb-read --link copy --count)" = "$1" ]; }
    esdb-link create copy s --jq .
    start out.link esdb-link run
    start out.backup esdb-backup --follow target
    start out.stat esdb-stat --watch
    wait_for 60 has_copies 4000
    scavenge
    assert_releases "${CLIENTS[@]}"
    events 1 s | esdb-append -q
    wait_for 60 has_copies 4001
}

@test "an esdb-append that waits for input releases replaced files, also when it has started its threads" {
    has_version() { esdb-read s | tail -n 1 | jq_true ".version == $1"; }
    start receipts esdb-append --batch 50
    events 1 s >input
    wait_for 60 has_version 4000
    scavenge
    assert_releases "${CLIENTS[@]}"
    events 30000 s >many
    cat many >input
    wait_for 60 has_version 34000
    esdb-scavenge -q
    assert_releases "${CLIENTS[@]}"
    events 1 s >input
    wait_for 60 has_version 34001
}

@test "the server releases replaced files while its workers are idle and its clients wait" {
    esdb-token keygen admin.key | xargs esdb-token trust
    # shellcheck disable=SC2034 # for http()
    TOKEN=$(esdb-token issue --key admin.key --allow='*=*')
    start_server
    follow followed '/events?stream=s'
    expect 200 GET '/events?stream=s&count'
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    expect 201 PUT '/subscriptions/held?stream=s&type=A'
    expect 200 POST '/subscriptions/held/take?client=me&limit=10&lease=1h'
    wait_for 60 has_events followed 4001
    scavenge
    assert_releases "$SERVER"
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    wait_for 60 has_events followed 4002
}

@test "the server releases replaced files of a handle that only a follower by address still uses" {
    esdb-token keygen admin.key | xargs esdb-token trust
    esdb-token issue --key admin.key --allow='*=*' >token
    # shellcheck disable=SC2034 # for http()
    TOKEN=$(<token)
    start_server
    start out.old env ESDB_TOKEN_FILE=token esdb-tail -S "$URL" s --from start
    wait_for 60 has_lines out.old 4000
    cp -p store/store.yaml copy.yaml
    mv copy.yaml store/store.yaml # workers open new handles when they see this
    sleep 1.5 # sleep: the server looks at that file once a second
    expect 200 GET '/events?stream=s&count'
    start out.new env ESDB_TOKEN_FILE=token esdb-tail -S "$URL" s --from start
    wait_for 60 has_lines out.new 4000
    scavenge
    assert_releases "$SERVER"
    events 1 s 4000 | esdb-append -q
    for file in out.*; do wait_for 60 has_lines "$file" 4001; done
}

@test "a Store releases replaced files at its next call, and a handle keeps the events that it has lent out" {
    "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/released_files.py"
}
