#!/usr/bin/env bats
# An erasure that has missed an archive stays unfinished until it has searched that archive, or the archive is given up.
load ../lib/load
load ../lib/doctor

setup() {
    esdb_setup
    new_store store --durability none 2>/dev/null
}

# archived STREAM [=LOCATION]: afterwards, the ids STREAM.0 to STREAM.2 are only in an archive, and STREAM.3 is in the log.
archived() {
    seq 0 3 | sed "s/.*/{\"event_id\":\"$1.&\",\"event_type\":\"T&\"}/" | esdb-append -q "$1"
    esdb-scavenge -q --keep 1 --no-require-snapshot "--archive${2:-}" "$1"
    compact "--archive${2:-}"
}

# compact [OPTION]: an erasure makes even a small log be compacted.
compact() {
    esdb-append -q -t T --no-data --event-id filler filler
    run esdb-scavenge -q "$@" --erase filler
}

# ids_in FILE…: the ids in these archives, whether or not readers get them.
ids_in() {
    zstdcat "$@" | grep -ao '"event_id":"[^"]*"' | cut -d '"' -f 4 | xargs
}

must_be_repeated() {
    run -9 esdb-scavenge -q "$@"
    assert_output --partial 'repeat the original'
    finds erasures warning
    assert_regex "$(jq -r .advice finding)" 'repeat the original'
    assert_equal "$(jq .command finding)" null
}

is_finished() {
    finds erasures ok
    esdb-scavenge -q
}

@test "a scavenge applies an erasure by id to an archive that has come back" {
    archived a
    mv store/archive/a lost
    run -4 esdb-scavenge -q --erase a.1 --reason asked
    run -9 esdb-scavenge -q
    mv lost store/archive/a
    finds erasures warning
    take_advice
    assert_equal "$(ids_in store/archive/a/*)" 'a.0 a.2'
    assert_equal "$(esdb-read '$meta:a' -t '$event-erased' --jq .data.reason)" '"asked"'
    is_finished
}

@test "only the same filters finish an erasure by filters, in whatever order" {
    archived a
    mv store/archive/a lost
    run -9 esdb-scavenge -q --erase-selected a -t T1 -t T7 --reason 'ticket 12'
    run -9 esdb-scavenge -q --erase-selected a -t T2
    mv lost store/archive/a
    must_be_repeated
    esdb-scavenge -q --dry-run --erase-selected a -t T1 -t T7
    run -9 esdb-scavenge -q --erase a.3
    run -9 esdb-scavenge -q --erase-selected a -t T2
    run -4 esdb-scavenge -q --erase-selected a -t T7
    must_be_repeated
    assert_output --partial 'ticket 12'
    esdb-scavenge -q --erase-selected a -t T7 -t T1
    is_finished
    assert_equal "$(ids_in store/archive/a/*)" a.0
}

@test "another erasure does not hide one whose archive was damaged and repaired" {
    archived a
    esdb-backup -q --copy backup
    flip store/archive/a/0-2.archive 40
    run -5 esdb-scavenge -q --erase a.1
    esdb-verify -q --repair --from-backup backup
    esdb-scavenge -q --no-compact --erase a.3
    finds erasures warning
    compact
    assert_equal "$(ids_in store/archive/a/*)" 'a.0 a.2'
    is_finished
}

@test "giving up finishes an erasure only if no missed archive is left" {
    archived a
    archived b
    mv store/archive/a store/archive/b .
    run -9 esdb-scavenge -q --erase-selected a -t T1
    mv a store/archive
    esdb-archive delete -q --lost b/0-2.archive
    must_be_repeated
    esdb-archive delete -q a/0-2.archive
    is_finished
}

@test "the repetition must name the location of the missed archive" {
    archived a =cold
    mv cold unmounted
    run ! esdb-scavenge -q --archive=cold --erase-selected a -t T1
    mv -T unmounted cold
    run -9 esdb-scavenge -q --erase-selected a -t T1
    must_be_repeated --archive=cold
    esdb-scavenge -q --archive=cold --erase-selected a -t T1
    is_finished
}

@test "a scavenge of a location that an erasure has left out erases there, but not newer events" {
    archived a =cold
    run -4 esdb-scavenge -q --erase a.1
    run -9 esdb-scavenge -q
    assert_output --partial "--archive=$(pwd -P)/cold"
    esdb-append -q -t T --no-data --event-id a.1 newer
    esdb-scavenge -q --keep 0 --no-require-snapshot --archive=cold newer
    assert_equal "$(ids_in cold/a/*)" 'a.0 a.2'
    assert_equal "$(ids_in cold/newer/*)" a.1
    is_finished
}

@test "an unfinished erasure keeps to its source" {
    for source in /shop /web; do
        echo "{\"specversion\":\"1.0\",\"id\":\"7\",\"source\":\"$source\",\"type\":\"A\"}" | esdb-append -q a
    done
    archived a =cold
    run -4 esdb-scavenge -q --erase 7 --source /web
    esdb-scavenge -q --archive=cold
    assert_equal "$(esdb-read a --with-archive=cold -t A --jq .metadata.source)" '"/shop"'
}

@test "an erasure by id is finished once it has been to each location, even if the event was in the last" {
    archived a =cold
    archived b =colder
    esdb-scavenge -q --archive=cold
    run -4 esdb-scavenge -q --erase b.1 --archive=cold
    run esdb-scavenge -q --erase b.1 --archive=colder
    is_finished
    run -4 esdb-scavenge -q --erase b.2
    run -9 esdb-scavenge -q --archive=cold
    esdb-scavenge -q --archive=colder
    is_finished
    assert_equal "$(ids_in colder/b/*)" b.0
}

@test "an erasure by filters is finished once it has been to each location" {
    archived a =cold
    archived b =colder
    esdb-scavenge -q --archive=cold
    run -9 esdb-scavenge -q --erase-selected --all -t T1 --archive=cold
    must_be_repeated --archive=colder
    run -9 esdb-scavenge -q --erase-selected --all -t T1 --archive=colder
    esdb-scavenge -q --archive=cold
    is_finished
    assert_equal "$(ids_in cold/a/* colder/b/*)" 'a.0 a.2 b.0 b.2'
}

@test "with several locations, an archive that one of them lacks is still awaited" {
    archived a =cold
    archived b =cold
    archived c =colder
    mv cold/a lost
    run -4 esdb-scavenge -q --archive=cold --erase a.1
    run -9 esdb-scavenge -q --archive=colder
    run -9 esdb-scavenge -q --archive=cold
    mv lost cold/a
    esdb-scavenge -q --archive=cold # it has been to the other location already
    assert_equal "$(ids_in cold/a/*)" 'a.0 a.2'
    is_finished
}

@test "more missed archives and ids than a record can list are remembered too" {
    seq 260 | sed 's/.*/{"stream_id":"s&","event_id":"e&","event_type":"T"}/' | esdb-append -q
    esdb-scavenge -q --keep 0 --no-require-snapshot --archive --all
    compact
    mv store/archive lost
    run -4 esdb-scavenge -q --erase=e1 --erase=unknown{1..300} --erase=e260
    run -9 esdb-scavenge -q
    mv -T lost store/archive
    finds erasures warning
    esdb-scavenge -q
    assert_equal "$(find store/archive -name '*.archive' | wc -l)" 258
    is_finished
}

@test "the store holds no id or filter of an unfinished erasure, and reuses the record of a finished one" {
    archived a =cold
    for _ in 1 2; do
        run -4 esdb-scavenge -q --erase secret-id --source secret-source
        run -9 esdb-scavenge -q --erase-selected 'secret-*' -t secret-type --where secret-key=secret-value
        run -1 grep -r secret store
        run -4 esdb-scavenge -q --erase-selected 'secret-*' -t secret-type --where secret-key=secret-value --archive=cold
        is_finished
    done
    assert_equal "$(esdb-read '$ds-producer:$erasure:*' --jq .stream_id | sort -u | wc -l)" 2
}

@test "an archive that is listed but not found is not taken for deleted" {
    cat >remote <<'END'
#!/bin/sh
case $1 in
list) cd bucket && find . -type f | cut -c 3- ;;
put) mkdir -p "bucket/${2%/*}" && cat >"bucket/$2" ;;
get) [ ! -e failing ] && [ -e "bucket/$2" ] || exit 4; cat "bucket/$2" ;;
exists) [ ! -e failing ] && [ -e "bucket/$2" ] ;;
delete) rm -f "bucket/$2" ;;
esac
END
    chmod +x remote
    mkdir bucket
    archived a "=exec:$PWD/remote"
    touch failing
    run ! esdb-scavenge -q --erase a.1 "--archive=exec:$PWD/remote"
    assert_output --partial 'listed'
    rm failing
    run -9 esdb-scavenge -q
    esdb-scavenge -q "--archive=exec:$PWD/remote"
    assert_equal "$(ids_in bucket/a/*)" 'a.0 a.2'
}

@test "an event that was erased through a link's copy leaves an old copy of its archive too" {
    seq 0 2 | sed 's/.*/{"event_id":"early.&","event_type":"T"}/' | esdb-append -q a
    esdb-link create l a --jq '{data}'
    esdb-link run --once
    esdb-scavenge -q --keep 0 --no-require-snapshot --archive a
    esdb-append -q -t T --no-data --event-id last a
    esdb-link run --once
    compact
    esdb-backup -q --copy backup
    esdb-scavenge -q --erase early.1
    esdb-backup restore -q --erasures store backup restored
    assert_equal "$(ids_in restored/archive/a/*)" 'early.0 early.2'
    cp backup/archive/a/0-2.archive store/archive/a
    finds erasures warning
    take_advice
    assert_equal "$(ids_in store/archive/a/*)" 'early.0 early.2'
}

@test "a restored store gets the erasures that had missed an archive, wherever its backup has the events" {
    seq 0 3 | sed 's/.*/{"event_id":"a.&","event_type":"T&"}/' | esdb-append -q a
    esdb-backup -q --copy logged
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive a
    compact
    esdb-backup -q --copy archived
    rm -r store/archive/a
    run -4 esdb-scavenge -q --erase a.1
    run -9 esdb-scavenge -q --erase-selected a -t T2
    for backup in logged archived; do
        run -0 esdb-backup restore -q --erasures store $backup from-$backup
        assert_output --partial 'repeat the original'
        assert_equal "$(esdb-read -S from-$backup a --with-archive --jq .version | xargs)" '0 2 3'
    done
    assert_equal "$(ids_in from-archived/archive/a/*)" 'a.0 a.2'
    run -9 esdb-scavenge -q -S from-archived
    esdb-scavenge -q -S from-archived --erase-selected a -t T2
}

@test "an erasure that version 0.4 has left unfinished stays so until it is repeated" {
    archived a
    mv store/archive/a lost
    run -9 esdb-scavenge -q --erase-selected a -t T1
    awaited=$(esdb-read '$ds-producer:$erasure:0' --jq '.data | {missing, ranges}')
    mv lost store/archive/a
    esdb-scavenge -q --erase-selected a -t T1
    is_finished
    jq -c '{stream_id: "$archives", event_type: "$archives-awaited", version: 0, event_id: "awaited", epoch_us: (now * 1e6 | floor), data: .}' <<<"$awaited" |
        esdb-append -q --preserve --system
    must_be_repeated
    run -0 esdb-scavenge -q --erase a.2
    assert_output --partial 'counts as the repetition'
    is_finished
}

@test "restoring an archive skips what an unfinished erasure is looking for, in the same store and in another" {
    archived a =cold
    run -4 esdb-scavenge -q --erase a.1
    esdb-archive restore -q --archive=cold --into copy --new-times a/0-2.archive
    assert_equal "$(esdb-read copy --jq .event_id | xargs)" 'a.0 a.2'
    esdb-init --durability none other 2>/dev/null
    esdb-archive restore -q -S other --erasures store --archive=cold a/0-2.archive
    assert_equal "$(esdb-read -S other a --jq .event_id | xargs)" 'a.0 a.2'
    run -9 esdb-scavenge -q --erase-selected a -t T2
    run -0 esdb-archive restore -q --archive=cold --into second --new-times a/0-2.archive
    assert_output --partial 'repeat it for the restored stream second'
}

@test "a restore beside the original does not bring back what an unfinished erasure is looking for" {
    seq 0 3 | sed 's/.*/{"event_id":"a.&","event_type":"T&"}/' | esdb-append -q a
    esdb-backup -q --copy logged
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive a
    compact
    esdb-backup -q --copy archived
    rm -r store/archive/a
    run -4 esdb-scavenge -q --erase unknown
    esdb-backup restore -q logged harmless
    esdb-read -S harmless a --id a.1 | grep -q T1
    run -4 esdb-scavenge -q --erase a.1
    run -9 esdb-scavenge -q --erase-selected a -t T2
    for backup in logged archived; do
        run -0 esdb-backup restore -q $backup from-$backup
        assert_output --partial -- --no-erasures
        assert_output --partial 'repeat the original'
        esdb-read -S from-$backup a >events
        run -1 grep -F '"a.1"' events
    done
}

# killed_at_first_removal FOLDER ARGUMENT…: runs a scavenge that is killed when it deletes an archive in that folder.
killed_at_first_removal() {
    strace -o /dev/null true || skip 'needs strace'
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 run -137 strace -o calls -P "$PWD/$1" -e trace=unlinkat \
        -e inject=unlinkat:signal=KILL esdb-scavenge -q "${@:2}"
}

@test "the next scavenge finishes an erasure by id that was killed" {
    archived a
    archived b
    killed_at_first_removal store/archive/a --erase a.0 --erase b.1
    finds erasures warning
    esdb-scavenge -q
    assert_equal "$(ids_in store/archive/?/*)" 'a.1 a.2 b.0 b.2'
    is_finished
}

@test "an erasure in a store without archives writes no record of its progress" {
    seq 0 1 | sed 's/.*/{"event_id":"a.&","event_type":"T&"}/' | esdb-append -q a
    esdb-scavenge -q --erase a.0
    esdb-scavenge -q --erase-selected a -t T1
    assert_empty_stdout esdb-read --all --system -t '$erasure-*'
}

@test "a scavenge warns once of an archive that was given up and is back, if an erasure has missed it" {
    archived a
    archived b
    archived c
    mv store/archive/a .
    run -4 esdb-scavenge -q --erase a.1
    esdb-archive delete -q --lost a/0-2.archive
    is_finished
    mv store/archive/b .
    esdb-archive delete -q --lost b/0-2.archive
    run -4 esdb-scavenge -q --erase b.1
    mv store/archive/c .
    esdb-archive delete -q --lost c/0-2.archive
    mv a b c store/archive
    run -0 esdb-scavenge -q
    assert_output --partial 'a/0-2.archive was given up and is back'
    assert_output --partial 'b/0-2.archive was given up and is back'
    refute_output --partial c/0-2.archive
    assert_empty_stdout esdb-scavenge -q --erase a.1 --erase b.1
    assert_equal "$(ids_in store/archive/[ab]/*)" 'a.0 a.2 b.0 b.2'
}

@test "a scavenge warns of a location that was given up and is back" {
    archived a =cold
    mv cold tape
    run -9 esdb-scavenge -q --erase-selected a -t T1
    esdb-archive delete -q --lost --archive=cold
    mv tape cold
    run -0 esdb-scavenge -q --archive=cold
    assert_output --partial 'a/0-2.archive was given up and is back'
    assert_empty_stdout esdb-scavenge -q --archive=cold
}
