#!/usr/bin/env bats
# esdb-fold --per-stream --save-snapshot saves many snapshots with one append.
# shellcheck disable=SC2016 # $sum and $snapshot: are not the shell's
load ../lib/load
load ../lib/paused

STREAMS=1200
SAVE=(esdb-fold --per-stream 's-*' --save-snapshot)

# The streams s-0001 and so on have two events each, of which the first in s-0007 has the id id-0007.
setup() {
    esdb_setup
    new_store store
    seq -f '%04g' "$STREAMS" | sed 's/.*/{"stream_id":"s-&","event_type":"T","event_id":"id-&","data":{"name":"secret &"}}/' | esdb-append -q
    seq -f '{"stream_id":"s-%04g","event_type":"T","data":{"n":{"$sum":2}}}' "$STREAMS" | esdb-append -q
}

teardown() { kill_paused; }

saved() { esdb-read --all --system | jq -s 'map(select(.stream_id | startswith("$snapshot:"))) | length'; }

# The states are those of the events, and so many of them begin with a snapshot.
assert_states() {
    esdb-fold --per-stream 's-*' >with
    esdb-fold --per-stream 's-*' --no-snapshot >without
    assert_equal "$(jq -c '[.stream_id, .version, .state]' with)" "$(jq -c '[.stream_id, .version, .state]' without)"
    assert_equal "$(grep -c snapshot_version with)" "$1"
}

# Stops the fold when it has prepared its first batch, and finds the append lock taken. A trial on a copy finds that call.
pause_before_first_append() {
    local save=(sh -c 'exec "$@" >printed 2>errors' sh "${SAVE[@]}")
    cp -a store trial
    esdb-append -q -S ./trial other -t T --no-data # the first writer of a copy takes further locks
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -qq -o trial.calls -e trace=fcntl "${save[@]}" -S ./trial
    pause_after fcntl "$(awk '/F_WRLCK/ { print NR; exit }' trial.calls):error=EAGAIN" "${save[@]}"
    grep -q 'F_WRLCK.*INJECTED' paused.calls
    assert_equal "$(saved)" 0
}

# bats test_tags=quick
@test "the snapshots of many streams take few syncs, and the next run saves only those that are due" {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -qq -o syncs -e trace=fsync,fdatasync "${SAVE[@]}" >printed
    assert_equal "$(lines_of printed)" "$STREAMS"
    assert [ "$(lines_of syncs)" -le 10 ]
    assert_states "$STREAMS"
    esdb-append -q s-0900 -t T -d late=1
    "${SAVE[@]}" >/dev/null
    assert_equal "$(esdb-read '$snapshot:*' --count)" $((STREAMS + 1))
    assert_states "$STREAMS"
}

@test "after a kill at any write or sync, each snapshot is right or absent, and the next run saves the rest" {
    local call when counts=()
    mv store fresh
    for call in pwrite64 fdatasync; do
        for when in 1 2 3; do
            rm -rf store
            cp -a fresh store
            run -137 strace -f -qq -o calls -P "$(pwd -P)"/store/log/*.log -e "trace=$call" -e "inject=$call:signal=KILL:when=$when" "${SAVE[@]}"
            esdb-append -q other -t T --no-data # so that a frame which was written but not synced counts
            counts+=("$(saved)")
            assert_states "${counts[-1]}"
            "${SAVE[@]}" >/dev/null
            assert_equal "$(esdb-read '$snapshot:*' --count)" "$STREAMS"
            assert_states "$STREAMS"
            esdb-verify >/dev/null
        done
    done
    assert_regex " ${counts[*]} " ' 500 .* 1000 '
}

@test "a snapshot that another process saves meanwhile stays the latest, and the batch is saved all the same" {
    pause_before_first_append
    esdb-append -q s-0007 -t T -d late=1
    esdb-fold s-0007 --save-snapshot >/dev/null
    finish_paused
    assert_equal "$(cat errors)" ''
    assert_states "$STREAMS"
    assert_equal "$(esdb-fold --per-stream s-0007 | jq .snapshot_version)" 2
}

@test "a state whose event is erased meanwhile is not saved, and the next run saves the rest" {
    local status=0
    pause_before_first_append
    esdb-scavenge -q --erase id-0007
    finish_paused || status=$?
    assert_equal "$status" 3
    assert_regex "$(cat errors)" 's-0007: an event was erased in the meantime'
    assert_states 6
    "${SAVE[@]}" >/dev/null
    assert_states "$STREAMS"
    run -1 grep -r 'secret 0007' store
}

@test "a stream that is deleted before its batch is prepared gets no snapshot, and those before it do" {
    local status=0
    pause_before_first_append
    esdb-stream delete s-0700
    finish_paused || status=$?
    assert_equal "$status" 4
    assert_regex "$(cat errors)" 's-0700: no such stream: it was deleted'
    assert_states 699
    "${SAVE[@]}" >/dev/null
    assert_states $((STREAMS - 1))
}
