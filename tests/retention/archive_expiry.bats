#!/usr/bin/env bats
# esdb-archive delete --before: which archives go, and what the other tools say afterwards.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

teardown() {
    if mountpoint -q cold; then umount cold; fi
}

# days N STREAM…: gives each stream two events for each DAY from 1 to N, at the seconds DAY000 and DAY001.
days() {
    jq -nc --argjson days "$1" 'range(1; $days + 1) as $day | (0, 1) as $n | $ARGS.positional[] |
        {stream_id: ., event_id: "\(.)-\($day)-\($n)", event_type: "T", data: 1, epoch_us: (($day * 1000 + $n) * 1000000)}' \
        --args "${@:2}" | esdb-append -q --preserve --batch 100
}

# nights DAY…: archives the events of each DAY, to $place or the store.
nights() {
    local day
    for day; do assert_silent esdb-scavenge -q "--archive${place:+=$place}" --before-version $((2 * day)) --no-require-snapshot --all; done
}

files() {
    find "${place:-store/archive}" -type f -printf '%P\n' | sort | xargs
}

# bats test_tags=quick
@test "only archives of the given streams that lie wholly before the time are deleted, and a dry run lists the same" {
    days 4 a b
    nights 1 2 3
    all=$(files)
    index=$(stat -c %s store/tables/archives)
    esdb-archive delete --before @2001 --dry-run 'a*' >planned
    assert_equal "$(jq -r .key planned)" a/0-1.archive
    assert_equal "$(files)" "$all"
    esdb-archive delete --before @2001 'a*' | cmp - planned
    assert_equal "a/0-1.archive $(files)" "$all"
    assert_equal "$(stat -c %s store/tables/archives)" $((index * 5 / 6))
    count=$(esdb-read --all --system --count)
    assert_silent esdb-archive delete --before @2001 'a*'
    assert_equal "$(esdb-read --all --system --count)" "$count"
}

@test "no tool misses expired archives, but another loss is still reported" {
    days 4 a
    nights 1 2 3
    esdb-backup -q copy
    assert_silent esdb-archive delete -q --before @3000 a
    run -0 esdb-read a --with-archive --count
    assert_output 4
    assert_silent esdb-archive verify -q
    assert_silent esdb-verify -q
    assert_silent esdb-backup -q copy
    assert_equal "$(find copy -name '*.archive' -printf '%f')" 4-5.archive
    run -0 esdb-doctor --deep
    nights 4
    assert_silent esdb-scavenge -q --erase a-4-0
    rm store/archive/a/4-5.archive
    run -5 esdb-archive verify -q
    assert_output --partial 4-5
}

@test "damaged archives and those of another store do not expire" {
    days 4 a
    nights 1 2 3
    esdb-init other
    ESDB_STORE=other days 1 a
    ESDB_STORE=other nights 1
    cp other/archive/a/0-1.archive store/archive/a/
    truncate -s -2 store/archive/a/2-3.archive
    run -5 esdb-archive delete -q --before @9000 a
    assert_equal "$(files)" 'a/0-1.archive a/2-3.archive'
    esdb-archive delete "${output##* }"
    assert_silent esdb-archive delete --before @9000 a
    assert_equal "$(files)" a/0-1.archive
}

@test "delete --before refuses what it would have to ignore" {
    days 2 a
    nights 1
    for words in '' a/0-1.archive 'a --type T' 'a --grep x' 'a --since @1' 'a --lost' 'a --versions 1' 'a --archive x --archive y'; do
        # shellcheck disable=SC2086
        run -2 esdb-archive delete --before @9000 $words
    done
    run -2 esdb-archive delete --before soon a
    for time in -365 '365 ago'; do
        run -2 esdb-archive delete --before "$time" a
        assert_output --partial -365d
    done
    run -2 esdb-archive delete --dry-run a/0-1.archive
    run -4 esdb-archive delete --before @9000 --archive nowhere a
    assert_equal "$(files)" a/0-1.archive
}

@test "--strict deletes nothing if the time is in doubt" {
    days 2 a
    nights 1
    TZ=CET-1CEST,M3.5.0,M10.5.0/3 run -9 esdb-archive delete --strict --before 2024-10-27T02:30 a
    assert_output --partial '[time-zone]'
    assert_equal "$(files)" a/0-1.archive
}

@test "an expiry waits for a locked directory longer than other commands" {
    days 2 a
    nights 1
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 assert_silent strace -o trace -P "$(realpath store/archive)" \
        -e trace=flock -e inject=flock:error=EAGAIN:when=1..260 esdb-archive delete -q --before @9000 a
    assert_equal "$(grep -c INJECTED trace)" 260
    assert_equal "$(files)" ''
}

@test "a fold is refused if its range reaches deleted archives" {
    days 10 a
    nights {1..10}
    esdb-archive delete -q --before @2500 a
    run -9 esdb-fold a --with-archive --sum .data --strict
    assert_output --regexp 'deleted with their archives.*--no-warn removed-events'
    run -9 esdb-fold --all --sum .data --name total
    assert_output --partial 'deleted with their archives'
    run -0 esdb-fold a --with-archive --sum .data --strict --since @2500
    run -0 esdb-fold a --with-archive --sum .data --strict --no-snapshot
    esdb-archive delete a/8-9.archive
    run -9 esdb-fold a --with-archive --sum .data --strict --since @2500
    run -0 esdb-fold a --with-archive --sum .data --strict --since @7000
}

@test "a count or statistic fails if its start reaches deleted archives" {
    days 4 a b
    nights 1 2 3
    esdb-archive delete -q --before @2500 a
    for answer in --count --sum=.data --count-by=type; do
        run -9 esdb-read a $answer --since @1
        assert_output --regexp 'a: .*deleted with their archives.*later range.*\[removed-events\]'
        assert_empty_stderr esdb-read a $answer
        run -9 esdb-read a $answer --strict
        run -0 esdb-read a $answer --strict --since @2500
        run -0 esdb-read b $answer --strict --since @1
    done
    run -0 esdb-read a --sum .data --since @1 --reverse -n 4
    run -9 esdb-read a --sum .data --since @1 --reverse -n 5
    run -0 esdb-read a --any --since @1 --id a-3-0
    run -9 esdb-read a --count --since @1 --as-of now
    run -9 esdb-read a --seen seen
    assert_output --regexp 'deleted with their archives.*a decision may be wrong'
    rm store/archive/b/2-3.archive
    run -9 esdb-read b --with-archive --count --strict
    refute_output --partial deleted
}

@test "the record keeps one range for each stream, and an idle night opens one archive of each" {
    days 4 s{1..101}
    nights 1 2 3 4
    esdb-scavenge -q --erase s1-1-1
    for time in 2000 3000; do assert_silent esdb-archive delete -q --before @$time 's*'; done
    seq 3000 | esdb-append -q --lines -t T --batch 100 filler
    assert_silent esdb-scavenge -q
    assert_equal "$(esdb-read --all --system --type '$archives-expired' --jq '.data.ranges | length' | xargs)" '100 1'
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -o trace -e trace=/^open esdb-archive delete --before @3000 's*'
    assert_equal "$(grep -c '\.archive"' trace)" 101
    assert_silent esdb-verify -q
}

@test "an expiry that is killed raises no alarm, and the next one finishes it" {
    place=cold
    days 4 a
    nights 1 2
    for call in fdatasync fsync fsync; do
        run -137 strace -o /dev/null -e trace=$call -e inject=$call:signal=KILL esdb-archive delete --archive cold --before @3000 a
        assert_silent esdb-archive verify -q --archive cold
        assert_silent esdb-scavenge -q --archive=cold
    done
    assert_silent esdb-archive delete -q --archive cold --before @3000 a
    assert_equal "$(files)" ''
    assert_equal "$(stat -c %s store/tables/archives-*)" 0
    nights 3
}

@test "archives expire on a full disk" {
    needs_root
    mkdir cold
    mount -t tmpfs -o size=64k none cold 2>/dev/null || skip 'cannot mount'
    place=cold
    days 4 a
    nights 1 2
    run -1 cp /dev/zero cold/full
    assert_silent env TMPDIR="$PWD/cold" esdb-archive delete -q --archive cold --before @2000 a
    assert_equal "$(files)" 'a/2-3.archive full'
}

@test "giving up an archive or a location warns only if an erasure awaits it" {
    days 2 a b
    nights 1
    rm -r store/archive/b
    assert_silent esdb-archive delete -q --lost b/0-1.archive
    mv store/archive/a mislaid
    run ! esdb-scavenge -q --erase a-1-0
    run -0 esdb-archive delete -q --lost a/0-1.archive
    assert_output --regexp 'repeat the erasure \[incomplete-erasure\]'
    mv mislaid store/archive/a
    esdb-scavenge -q --erase a-1-0
    assert_equal "$(esdb-archive read a --count)" 1

    place=cold nights 2
    rm -r cold
    run ! esdb-scavenge -q --erase a-2-0
    run -0 esdb-archive delete -q --lost --archive cold
    assert_output --partial '[incomplete-erasure]'
}

@test "an expiry and its dry run name the snapshot that still needs the events" {
    events 2 a | esdb-append -q
    esdb-fold a --reduce '. + 1' --init 0 --save-snapshot
    events 4 a | esdb-append -q
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot a
    run -9 esdb-archive delete -q --before now --dry-run a
    assert_output --partial 'a: old archives are kept for the fold'
    run -0 esdb-archive delete -q --before now --no-require-snapshot a
    assert_output --partial '[affected-consumers]'
}

@test "archives expire in a store that was restored to a time between two expiries" {
    days 4 a
    nights 1 2 3
    esdb-archive delete -q --before @2000 a
    position=$(esdb-read --all --system --reverse --limit 1 --jq .position)
    esdb-archive delete -q --before @3000 a
    seq 3000 | esdb-append -q --lines -t T --batch 100 filler
    esdb-scavenge -q
    esdb-backup -q copy
    run -9 esdb-backup restore -q --to "pos:$position" copy restored
    assert_output --partial 'whose archive was deleted'
    assert_silent esdb-archive -S restored verify -q
    assert_silent esdb-archive -S restored delete -q --before @4000 a
    assert_silent esdb-archive -S restored verify -q
    assert_empty_stdout find restored -name '*.archive'
}

# Archives two of four days of the stream a to the directory of a policy.
archive_by_policy() {
    place=cold
    mkdir -p cold
    days 4 a
    esdb-stream set --archive=cold a
    nights 1 2
}

@test "a restored copy deletes in an inherited directory only after that is confirmed" {
    archive_by_policy
    esdb-backup -q --no-archive copy
    esdb-backup restore -q copy restored
    run -3 esdb-archive -S restored delete a/0-1.archive
    run -3 esdb-archive -S restored delete --before @9000 a
    option=$(grep -o -e '--archive=[^ ]*' <<<"$output")
    assert_equal "$(files)" 'a/0-1.archive a/2-3.archive'
    assert_silent esdb-archive -S restored delete -q --before @2000 "$option" a
    assert_equal "$(files)" a/2-3.archive
    esdb-stream set -S restored "$option" a
    esdb-backup -q --no-archive -S restored second
    esdb-backup restore -q second again
    run -3 esdb-archive -S again delete --before @9000 a
    assert_silent esdb-archive -S restored delete -q --before @9000 a
    assert_equal "$(files)" ''
}

@test "an expiry refuses a disk that is not mounted, but not one that it has emptied" {
    needs_root
    mkdir cold
    mount -t tmpfs -o size=1m,mode=755 none cold 2>/dev/null || skip 'cannot mount'
    archive_by_policy
    assert_silent esdb-archive delete -q --before @9000 a
    assert_silent esdb-archive delete --before @9000 a
    nights 3
    umount cold
    run ! esdb-archive delete --before @9000 a
    assert_output --partial mount
}

@test "an expiry warns of old archives of another history, and a dry run names them" {
    archive_by_policy
    esdb-backup -q copy
    events 2 a | esdb-append -q
    nights 5
    rm -r store
    esdb-backup restore -q copy store
    esdb-stream set --archive=cold a
    assert_silent esdb-archive delete -q --before @2000 a
    run -0 esdb-archive delete -q --before tomorrow a
    assert_output --regexp 'another history.*\[missing-archives\]'
    assert_equal "$(files)" a/4-9.archive
    run -0 esdb-archive delete --dry-run --before tomorrow a
    rm "${output##*: }"
    assert_silent esdb-archive delete --before tomorrow a
    assert_silent esdb-archive verify -q
}

@test "archives that expired after the backup can be given up in the restored store" {
    archive_by_policy
    esdb-backup -q --no-archive copy
    esdb-archive delete -q --before @9000 a
    esdb-backup restore -q copy restored
    run -5 esdb-archive -S restored verify -q
    assert_output --partial 'delete --lost'
    assert_silent esdb-archive -S restored delete -q --lost a/0-1.archive a/2-3.archive
    assert_silent esdb-archive -S restored verify -q
    assert_silent esdb-archive -S restored delete --archive=cold --before @9000 a
}

@test "archives that were moved to another directory are read, erased and expired there" {
    archive_by_policy
    mv cold new
    esdb-stream set --archive=new a
    assert_silent esdb-archive delete -q --lost --archive=cold
    assert_silent esdb-scavenge -q --erase a-1-0
    assert_equal "$(esdb-read a --with-archive --count)" 7
    assert_silent esdb-archive delete -q --before @2000 a
    assert_equal "$(place=new files)" a/2-3.archive
}
