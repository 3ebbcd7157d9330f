#!/usr/bin/env bats
# Readers while the store changes under them: retention, erasure, an older copy.
load ../lib/load

@test "a reader that retention overtakes exits with status 9, in both directions" {
    local direction reader status
    for direction in '' --reverse; do
        rm -rf store pipe
        new_store store --segment-size 64K
        events 9000 a | esdb-append -q --batch 100
        mkfifo pipe
        esdb-read a $direction >pipe 2>err 3>&- &
        reader=$!
        exec 7<pipe
        read -r -u 7 _ # it has begun, and cannot finish until the pipe is read
        esdb-scavenge -q --keep 1 --no-require-snapshot a
        cat <&7 >out
        exec 7<&-
        status=0
        wait $reader || status=$?
        assert_equal "$direction: $status" "$direction: 9"
        assert_regex "$(cat err)" 'a: retention removed events up to version [0-9]+ before they were read'
    done
}

@test "--as-of does not show a stream that was permanently deleted later, even before compaction" {
    new_store
    events 2 a | esdb-append -q
    events 3 b | esdb-append -q
    esdb-stream delete --hard --confirm b b
    run_split esdb-read b --as-of pos:3 --count
    assert_equal "$output, status $status" '0, status 9'
    run_split esdb-read --all --as-of pos:3 --count
    assert_equal "$output, status $status" '2, status 9'
    assert_equal "$(esdb-read a --as-of pos:3 --count)" 2
}

@test "--as-of does not show an event that was erased later, even before compaction" {
    new_store
    esdb-append -q -t T --event-id secret -d who=ann a
    events 5 a | esdb-append -q
    esdb-scavenge -q --erase secret --no-compact
    local what
    for what in a --all '--all --reverse' 'a* --type T --type Odd --type Even'; do
        set -f
        # shellcheck disable=SC2086 # several words
        run_split esdb-read $what --as-of pos:2 --count
        set +f
        assert_equal "$what: $output, status $status" "$what: 2, status 9"
    done
}

@test "a follower reports an older copy that was put back and written to" {
    local count follower
    for count in 1 2; do # as many frames as it has read, then more
        rm -rf store older out
        new_store
        events 1 a | esdb-append -q
        cp -a store older
        events 1 a 1 | esdb-append -q
        esdb-tail a --from start >out 2>err 3>&- &
        follower=$!
        wait_for 30 grep -qs '"n":1' out
        freeze $follower
        events "$count" a 3 | esdb-append -q --batch 1 -S older
        dd if=older/log/0000000000000001.log of=store/log/0000000000000001.log conv=notrunc status=none
        rm store/head
        esdb-verify -q --rebuild
        kill -CONT $follower
        wait_for 30 test -s err
        kill $follower 2>/dev/null || true # after damage it continues
        wait $follower || true
        assert_regex "$(cat err)" 'overwritten with an older copy|does not continue the checksum chain'
        assert_equal "$(lines_of out)" 2
    done
}
