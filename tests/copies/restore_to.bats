#!/usr/bin/env bats
# A restored store shows what readers saw at its point, and the restore names each stream that lacks events.
# shellcheck disable=SC2154 # $stderr is set by run_split
load ../lib/load

setup() {
    esdb_setup
    new_store s --segment-size 64K --durability none
}

# add STREAM N...: appends events with the ids STREAM-N, two of which fill a segment
add() {
    local stream=$1 n
    shift
    for n; do
        printf '{"event_id":"%s","event_type":"T","data":{"n":%d,"pad":"%33000s"}}\n' "$stream-$n" "$n" ''
    done | esdb-append -q --batch 1 "$stream"
}

# mark: sets `point` to a new position that stays in the log
mark() {
    esdb-append -q -t Marked --no-data marks
    point=pos:$(esdb-read marks -r -n 1 --jq .position)
}

remove() {
    esdb-scavenge -q --no-require-snapshot "$@"
}

# restore STATUS OPTION... SOURCE: goes on in the new store
restore() {
    run_split esdb-backup restore -q "${@:2}" r
    assert_equal "$status" "$1"
    export ESDB_STORE=$PWD/r
    esdb-verify -q r
}

assert_shows() {
    run -0 esdb-read "$1" "${3:---with-archive}" --jq .data.n
    assert_equal "$(xargs <<<"$output")" "$2"
}

@test "a stream that expired later is read from its archive, and goes on" {
    add a 1 2 3
    mark
    add a 4 5
    add filler 1 2 3
    remove --archive --before-version 5 a
    restore 0 --to "$point" s
    assert_equal "$stderr" 'esdb-backup: some events of that time were archived later, so reading them needs their archives'
    assert_shows a '1 2 3'
    add a 6 7
    assert_equal "$(esdb-read --no-archive a --jq .version | xargs)" '3 4'
    remove --archive --keep 1 a
    assert_shows a '1 2 3 6 7'
    esdb-verify -q r
}

@test "a time among events that were compacted together brings no later ones from the archive" {
    echo '{"event_type":"T","data":{"n":1}}' | esdb-append -q a
    local time
    time=$(esdb-read a --jq .epoch_us)
    add a 2 3 4 5
    remove --archive --keep 1 a
    restore 0 --to "$time" s
    assert_shows a 1
    add a 6
    assert_equal "$(esdb-read --no-archive a --jq .version)" 1
}

@test "a subscription that had not processed the events that were archived later is named" {
    add a 1 2 3
    add passed 1 2 3
    esdb-sub create waiting a
    esdb-sub create other passed --from end
    add filler 1 2 3
    mark
    remove --archive --ignore-subscriptions --keep 1 a passed
    restore 9 --to "$point" s
    assert_regex "$stderr" 'a: the subscription or link waiting may miss events'
    refute_regex "$stderr" passed
}

@test "a stream whose last event was emptied can be scavenged again" {
    add a 1 2 3
    mark
    add filler 1 2 3
    remove --archive --before-version 3 a
    restore 0 --to "$point" s
    add a 4 5
    remove --archive --keep 1 a
    assert_equal "$(esdb-fold --with-archive --sum .data.n a)" 15
}

@test "a stream that had expired before the point goes on without a gap" {
    add a 1 2
    remove --archive --before-version 2 a
    mark
    add a 3 4 5 6
    remove --archive --keep 1 a
    restore 0 --to "$point" s
    assert_equal "$stderr" ''
    add a 7
    assert_equal "$(esdb-fold --with-archive --sum .data.n a)" 10
}

@test "the last archived event can be erased before, during and after the restore" {
    add a 1 2 3
    mark
    add a 4 5 6
    remove --archive --keep 1 a
    esdb-backup -q --copy b
    esdb-scavenge -q --erase a-3
    for source in s '--erasures s b' b; do
        rm -rf r
        # shellcheck disable=SC2086 # several words
        restore 0 --to "$point" $source
        if [ "$source" = b ]; then
            esdb-scavenge -q --erase a-3
        else
            [[ $stderr == *'a: lacks 1 event that was erased later'* ]]
        fi
        assert_shows a '1 2'
        assert_equal "$(tar -xOf r/archive/a/*.archive events.jsonl | jq .data.n | xargs)" '1 2'
    done
}

@test "each stream that lacks events is named, and no other" {
    add one 1 2
    add two 1 2
    add archived 1 2
    add deleted 1 2
    esdb-stream delete deleted
    mark
    add later 1 2 3
    add deleted 3 4
    add filler 1 2 3
    remove --keep 1 one later deleted
    esdb-stream truncate two --before 1
    remove --archive --keep 1 archived
    restore 9 --to "$point" s
    assert_equal "$(grep lack <<<"$stderr" | sort)" "\
esdb-backup: one: lacks versions 0..0, which were removed without an archive
esdb-backup: two: lacks versions 0..0, which were removed without an archive"
    run -4 esdb-read deleted
    run -4 esdb-read later
}

@test "an archive that was deleted later is named, and is no damage" {
    add a 1 2 3 4
    remove --archive --keep 2 a
    mark
    esdb-archive delete a/0-1.archive
    restore 9 --to "$point" s
    [[ $stderr == *'a: lacks versions 0..1, whose archive was deleted'* ]]
}

@test "the new store knows of events that were archived outside later" {
    add a 1 2
    mark
    add filler 1 2 3
    remove --archive=far --keep 1 a
    restore 0 --to "$point" s
    assert_shows a '1 2' --with-archive=far
    assert_shows a '1 2' --with-archive
    run -9 esdb-scavenge -q --erase a-2
    assert_output --partial far
}

@test "after a second restore, an outside archive that reaches past the point is read up to there" {
    add first 1
    restore 0 s
    mv r s2
    export ESDB_STORE=$PWD/s2
    add a 1 2 3 4
    remove --archive=far --keep 1 a
    restore 0 --to pos:2 s2
    run esdb-read a --with-archive=far --jq .data.n
    assert_equal "$(grep -x '[0-9]' <<<"$output" | xargs)" '1 2'
}

@test "erasures are taken from a damaged store" {
    add a 1 2
    esdb-backup -q --copy b
    esdb-scavenge -q --erase a-1
    add filler 1 2 3 4
    local segments=(s/log/*.log)
    rm "${segments[-1]}"
    restore 9 --erasures s b
    [[ $stderr == *'--erasures: s is damaged; its intact erasures'* ]]
    assert_shows a 2
    assert_equal "$(find . -name '*.esdb-new*')" ''
}

@test "a restore warns if an import may bring an erased line back" {
    import() { esdb-append -q --lines -t Line --resume app --files app.log app; }
    echo started >app.log
    import
    esdb-backup -q --copy b
    echo secret >>app.log
    import
    add other 1
    esdb-scavenge -q --erase other-1
    run_split esdb-backup restore -q --erasures s b unaffected
    assert_message 0 ''
    esdb-scavenge -q --erase "$(esdb-read app --grep secret -R --jq .event_id)"
    restore 0 --erasures s b
    [[ $stderr == *'warning: the import app continues from an earlier point'* ]]
}

@test "a restore warns if an import may bring a permanently deleted stream back" {
    import() { esdb-append -q --resume app --files app.log; }
    echo '{"stream_id":"old","event_type":"T"}' >app.log
    import
    esdb-backup -q --copy b
    echo '{"stream_id":"new","event_type":"T"}' >>app.log
    import
    esdb-stream delete --hard --confirm=old old
    assert_silent esdb-backup restore -q --erasures s b unaffected
    esdb-stream delete --hard --confirm=new new
    restore 0 --erasures s b
    [[ $stderr == *'warning: the import app continues from an earlier point'* ]]
    assert_silent esdb-read --all
}

@test "a permanently deleted stream does not come back with a second restore that ends within its first batch" {
    mark
    esdb-backup restore -q s first
    export ESDB_STORE=$PWD/first
    for name in a b; do seq 3 | esdb-append -q --lines -t T $name; done
    esdb-backup -q --copy backup
    for name in a b; do esdb-stream delete --hard --confirm=$name $name; done
    for state in deleted compacted; do
        for position in 2 5; do
            esdb-backup restore -q --to pos:$position --erasures first backup $state-$position
            assert_equal "$(esdb-read -S $state-$position --all -R --jq .stream_id)" marks
        done
        esdb-scavenge -q
    done
}

@test "--erasures spares a stream whose name another restored store has used and deleted" {
    mark
    esdb-backup restore -q s ours
    esdb-backup restore -q s other
    ESDB_STORE=ours add a 1
    for _ in 1 2; do esdb-append -S other -q -t T --no-data a; done
    esdb-stream delete -S other --hard --confirm=a a
    restore 0 --erasures other ours
    assert_shows a 1
    rm -r r
    esdb-scavenge -S other -q
    restore 0 --erasures other ours
    assert_shows a 1
}

@test "a restore begins again if a merge takes a segment from its source" {
    strace -qq -o /dev/null true || skip 'strace cannot run'
    for n in 1 2 3 4 5 6 7 8; do
        esdb-append -q -t Placed -d n=$n orders
        add log $n
    done
    remove --keep 1 --no-compact log
    : >calls
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o calls -e trace=linkat -e inject=linkat:signal=STOP:when=1 esdb-backup restore -q s r 3>&- &
    local tracer=$!
    wait_for 60 grep -q 'stopped by' calls
    esdb-scavenge -q
    kill -CONT "$(xargs <"/proc/$tracer/task/$tracer/children")"
    wait "$tracer"
    esdb-verify -q r
    esdb-diff s r
}

@test "a stream that expired later is restored while schemas are registered or enforced" {
    echo '.data.n > 0' >check.jq
    esdb-schema register T --version 1 --check check.jq
    add a 1 2 3
    mark
    local registered=$point to
    esdb-schema enforce T
    mark
    add a 4
    add filler 1 2 3
    remove --archive --keep 1 a
    for to in "$registered" "$point"; do
        rm -rf r
        restore 0 --to "$to" s
        assert_shows a '1 2 3'
    done
    run ! esdb-append -q -t T -d n:=0 a
    assert_regex "$output" check
}

@test "a snapshot that was removed later is named if the stream lacks the events that it stood for" {
    local stream
    for stream in a whole; do
        add "$stream" 1 2 3
        echo 1 | esdb-snapshot save --version 2 "$stream"
    done
    esdb-scavenge -q --keep 1 a
    mark
    for stream in a whole; do
        add "$stream" 4
        echo 2 | esdb-snapshot save --version 3 "$stream"
    done
    esdb-backup restore -q --to "$point" s complete
    # shellcheck disable=SC2016 # the name of a stream
    esdb-stream set --max-count 1 '$snapshot:*'
    add filler 1 2 3
    esdb-scavenge -q
    restore 9 --to "$point" s
    assert_equal "${stderr%%$'\n'*}" 'esdb-backup: a: may lack its snapshot of that time, which was removed later'
    [[ $stderr != *whole* ]]
}

@test "an erased event is named although only a summary says that it was archived" {
    local n
    add a 1
    for n in {2..10}; do
        add a "$n"
        remove --archive --keep 1 a
        [ "$n" != 3 ] || esdb-scavenge -q --erase a-1
        [ "$n" != 8 ] || esdb-scavenge -q --erase a-7
    done
    add filler 1 2 3
    esdb-scavenge -q
    mark
    esdb-scavenge -q --erase a-2
    restore 0 --to "$point" s
    assert_equal "${stderr%%$'\n'*}" 'esdb-backup: a: lacks 1 event that was erased later'
}

@test "an erased event that may have followed the point is not said to be missing for certain" {
    add a 1
    mark
    add a 2 3
    esdb-link create copies a --jq '{data: .data.n}'
    esdb-link run --once
    add filler 1 2 3
    remove --archive --ignore-subscriptions --before-version 3 a
    esdb-scavenge -q --erase a-2
    run_split esdb-backup restore -q --to "$point" s r
    assert_regex "$stderr" 'a: may lack up to 1 event that was erased later'
}

@test "a link's copy that was erased before the point and archived after it is not said to be missing for certain" {
    add a 1 2 3 4
    esdb-link create copies a --jq '{data}'
    esdb-link run --once
    esdb-scavenge -q --erase a-2
    mark
    remove --archive --keep 1 --link copies
    restore 0 --to "$point" s
    assert_regex "$stderr" 'copies: may lack up to 1 event that was erased later'
}

@test "a second restore does not take a link's erased copy for a deleted archive" {
    add a 1 2 3 4
    esdb-link create copies a --jq '{data}'
    esdb-link run --once
    esdb-scavenge -q --erase a-2
    remove --archive=cold --keep 1 --link copies
    mark
    add filler 1
    esdb-backup restore -q --to "$point" s first
    ESDB_STORE=first add filler 2
    restore 0 --to "$point" first
    assert_equal "$stderr" ''
}

@test "a backup that ends with the placeholder of a restore is continued after that was compacted" {
    add a 1 2
    mark
    add a 3 4 5
    remove --archive --keep 1 a
    restore 0 --to "$point" s
    esdb-backup -q backup
    for _ in {1..12}; do
        events 2 a | esdb-append -q
        remove --archive --keep 1 a
    done
    add filler 4 5 6
    esdb-scavenge -q --erase filler-4 # this compacts the segment
    assert_silent esdb-backup -q backup
}

@test "a backup keeps the events that a restore to a time has dropped from a hole" {
    events 3 a | esdb-append -q --batch 1
    time=$(esdb-read a --first --jq .epoch_us)
    esdb-backup -q backup
    esdb-backup -q --tar backup.tar
    mark
    add a 4 5 6
    remove --archive --keep 1 a
    restore 0 --to "$time" s
    assert_equal "$(esdb-read a --with-archive --count)" 1
    run -3 esdb-backup -q backup
    run -3 esdb-backup -q --tar backup.tar
    add a 7 8 9
    remove --archive --keep 1 a
    run -3 esdb-backup -q backup
    assert_equal "$(esdb-read -S backup a --count)" 3
}

@test "a restored store continues an older backup after a part of its last frame was erased" {
    events 2 a | esdb-append -q --batch 2
    esdb-backup -q backup
    restore 0 backup
    esdb-scavenge -q --erase "$(esdb-read a --first -R --jq .event_id)"
    assert_silent esdb-backup -q backup
}

@test "the placeholder of an earlier restore is not named as a loss" {
    add a 1 2
    add filler 1 2 3
    remove --before-version 2 a
    mark
    add a 3 4
    add filler 4 5 6
    remove --keep 1 a
    restore 0 --to "$point" s
    add a 5
    add filler 7 8 9
    esdb-scavenge -q
    mv r first
    restore 0 --to "$point" first
    assert_equal "$stderr" ''
}

@test "a restore does not end between a placeholder and its truncation" {
    add a 1 2
    mark
    add a 3
    add filler 1 2 3
    remove --archive --keep 1 a
    esdb-backup restore -q --to "$point" s first
    local placeholder=$((${point#pos:} + 1))
    run_split esdb-backup restore -q --to "pos:$placeholder" first r
    assert_equal "$status" 4
    assert_regex "$stderr" "positions $placeholder to $((placeholder + 1)) were written together by a restore"
    restore 0 --to "pos:$((placeholder + 1))" first
    assert_shows a '1 2'
}

@test "--erasures spares a removed event and its copies if the other store gave its version to a new one" {
    mark
    esdb-backup restore -q --to "$point" s other
    add a 1 2
    esdb-link create copies a --jq '{data: {n: .data.n}}'
    esdb-link run --once
    add filler 1 2 3
    remove --archive --keep 1 a
    ESDB_STORE=$PWD/other add a 7 8
    esdb-scavenge -q -S other --erase a-7
    restore 0 --erasures other s
    assert_shows a '1 2'
    # shellcheck disable=SC2016 # the name of a stream
    assert_shows '$link:copies' '1 2'
}

# A merge can join both frames in one hole, which keeps only the first clock. A restore to the event's time would end before it.
@test "an event that begins a segment is not older than the barrier that closed the previous one" {
    mark
    printf '{"event_type":"T","data":"%66000s"}\n' '' | esdb-append -q a
    local barrier
    barrier=$(esdb-dump --json s/log/0000000000000001.log | jq 'select(.kind == "barrier") | .clock_us')
    assert [ "$(esdb-read a --jq .epoch_us)" -ge "$barrier" ]
}

@test "after many nights, a store that is restored to any of them reads its archives whole and in order" {
    local night
    for night in {1..12}; do
        seq -f '%0200.0f' 200 | esdb-append -q --lines -t Line --batch 10 web
        mark
        esdb-read --all --with-archive --jq .position >"night$night"
        seq 20 | esdb-append -q --lines -t Line web
        remove --keep 30 --archive web
    done
    for night in {1..12}; do
        rm -rf r
        restore 0 --to "pos:$(tail -n 1 "night$night")" s
        esdb-read --all --with-archive --strict --jq .position >forwards
        cmp forwards "night$night"
        esdb-read --all --with-archive --strict --reverse --jq .position >backwards
        tac backwards | cmp - "night$night"
    done
}

@test "a second restore keeps the last event of a record that the first one has cut" {
    add a 1 2 3 4
    mark
    local earlier=$point
    add filler 1 2 3
    mark
    add a 5
    add filler 4 5 6
    remove --archive --before-version 5 a
    restore 0 --to "$point" s
    mv r s2
    mv s2/archive far
    run -9 esdb-backup restore -q --to "$earlier" s2 r # the backup lacks the archive
    export ESDB_STORE=$PWD/r
    assert_shows a '1 2 3 4' --with-archive=far
}

@test "--erasures spares an event whose version the other store has used again, archived and erased" {
    mark
    add a 1
    esdb-backup restore -q --to "$point" s other
    ESDB_STORE=$PWD/other add a 7 8 9
    esdb-link create -S other copies a --jq '{data: {n: .data.n}}'
    esdb-link run -S other --once
    ESDB_STORE=$PWD/other add filler 1 2 3
    remove -S other --archive --keep 1 a
    esdb-scavenge -q -S other --erase a-7
    restore 0 --erasures other s
    assert_shows a 1
}

@test "a link's erased copy is not expected in the outside archives that were written later" {
    add a 1
    esdb-link create copies a --jq '{data}'
    esdb-link run --once
    esdb-scavenge -q --erase a-1
    mark
    add a 2 3 4
    esdb-link run --once
    add filler 1 2 3
    remove --archive=far --keep 1 --link copies
    esdb-backup restore -q --to "$point" s r || (($? == 9)) # the link has lost its checkpoint
    esdb-archive verify -q -S r --archive=far
}
