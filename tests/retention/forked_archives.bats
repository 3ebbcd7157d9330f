#!/usr/bin/env bats
# Archives outside the store that have events from both sides of the point to which it was restored.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

add() {
    local id
    for id in "${@:2}"; do esdb-append -q -t A --event-id "$id" -d "v=secret-$id" "$1"; done
}

last_position() {
    esdb-read --all --system -r -n 1 --jq .position
}

restore_to() {
    esdb-backup restore -q --to "pos:$1" store new || (($? == 9)) # a link has lost its checkpoint
    rm -r store
    mv new store
}

# archive OPTION...: moves events to the directory "out", and compacts them away.
archive() {
    events 1000 filler | esdb-append -q --batch 100
    esdb-scavenge -q --no-require-snapshot --archive=out --keep 1 "$@"
}

ids() {
    esdb-read "$1" --with-archive=out --fields event_id >shown
    jq -r .event_id shown | paste -sd ' '
}

# Leaves a0 to a4 in an archive, and the store at the time of a3.
restore_into_archive() {
    local point
    add a a0 a1 a2 a3
    add z z
    point=$(last_position)
    add a a4 a5
    archive a
    restore_to "$point"
}

@test "a restored store reads its part of an archive, and succeeds" {
    restore_into_archive
    run -0 esdb-read a --with-archive=out --count
    assert_output 4
}

@test "an event before the fork is erased from the archive, and one after it is reported" {
    restore_into_archive
    run -9 esdb-scavenge -q --archive=out --erase a1 --erase a4
    assert_output --partial 'belongs to another history'
    run -0 esdb-scavenge -q --archive=out --erase a2
    assert_equal "$(esdb-archive read --archive out a | jq -r .event_id | paste -sd ' ')" 'a0 a3 a4'
    assert_equal "$(ids a)" 'a0 a3'
    esdb-verify -q
}

@test "a link's copy before the fork is erased with its source" {
    local point
    esdb-link create copies a --jq '{data}' >/dev/null
    add a a0 a1 a2
    esdb-link run --once
    add z z
    point=$(last_position)
    add a a3 a4
    esdb-link run --once
    archive --link copies
    restore_to "$point"
    run -0 esdb-scavenge -q --archive=out --erase a1
    assert_equal "$(zstd -dc out/*/*.archive | grep -ao 'secret-a.' | paste -sd ' ')" 'secret-a0 secret-a2 secret-a3'
}

@test "the fork is found although the store was restored before and after its events" {
    local point
    add z z1
    restore_to "$(last_position)"
    add a a0 a1
    add z z2
    point=$(last_position)
    add z z3
    restore_to "$(last_position)"
    add a a2 a3
    archive a
    restore_to "$point"
    assert_equal "$(ids a)" 'a0 a1'
}

@test "an archive that spans two restores stays the store's own when it loses its last event" {
    add a a0
    restore_to 0
    add a a1
    restore_to 1
    add a a2 a3
    esdb-scavenge -q --no-require-snapshot --archive=out --keep 1 a
    esdb-scavenge -q --archive=out --erase a2
    assert_equal "$(ids a)" 'a0 a1 a3'
}

@test "an archive of an abandoned history is not shown for versions that the store has removed since" {
    add z z
    restore_to 0
    add a old0 old1
    esdb-scavenge -q --no-require-snapshot --archive=out --keep 1 a
    restore_to 0
    add a a0 a1 a2
    esdb-scavenge -q --no-require-snapshot --keep 1 a
    add z gone
    esdb-scavenge -q --archive=out --erase gone
    run esdb-read a --with-archive=out --fields event_id
    assert_output --partial a2
    refute_output --partial old0
}

@test "versions that a restore has skipped are not missed, even after enough scavenges for a summary" {
    local point night
    for _ in {1..12}; do printf '%020000d\n' 0 | esdb-append -q --lines -t A a; done
    point=$(esdb-read a --versions 2 --jq .position)
    archive a
    restore_to "$point"
    cp -a out before
    run -0 esdb-read a --with-archive=out --count
    assert_output 3
    diff -r before out
    for night in {1..20}; do
        add a "new$night"
        esdb-scavenge -q --no-require-snapshot --archive=out --keep 1 a
    done
    archive filler
    assert [ "$(esdb-archive read --archive=out a --id new1 --jq .version)" -gt 3 ]
    run -0 esdb-read a --with-archive=out --count
    assert_output 23
    run -0 esdb-fold a --with-archive=out --sum .version --strict
    run -0 "$REPO/tests/python/bin/python3" -c 'import libesdb
with libesdb.Store("store") as store: print(len(store.load_aggregate("a", archive=True).events))'
    assert_output 23
}

@test "a range finds the last event before versions that a restore has skipped" {
    local point
    add a first
    printf '%070000d\n' 0 | esdb-append -q --lines -t A z
    for _ in {1..12}; do printf '%020000d\n' 0 | esdb-append -q --lines -t A a; done
    point=$(esdb-read a --first --jq .position)
    archive a
    restore_to "$point"
    run -0 esdb-read a --with-archive=out --from "$point" --to "$point" --count
    assert_output 1
}

# go_on_in_former_directories NIGHTS: the store archives b1, b2 and so on into three directories in turn, and "out" has the same
# versions of the abandoned history.
go_on_in_former_directories() {
    local point night
    add a a0
    add z z
    point=$(last_position)
    events 40 a | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --archive=out --before-version 1 a # so that the restore skips no versions
    archive a
    restore_to "$point"
    esdb-stream set --archive=out z
    for ((night = 1; night <= $1; night++)); do
        add a "b$night-1" "b$night-2"
        esdb-scavenge -q --no-require-snapshot --archive="former$((night * 3 / ($1 + 1)))" --keep 1 a
    done
}

ranges_are_whole() {
    local positions nth order
    mapfile -t positions < <(esdb-read a --with-archive --jq .position)
    assert_equal "${#positions[@]}" "$1"
    for nth in "${!positions[@]}"; do
        for order in '' --reverse; do
            esdb-read a --with-archive ${order:+"$order"} --from "${positions[nth]}" --jq .position >shown
            assert_equal "$(sort -n shown | paste -sd ' ')" "${positions[*]:nth}"
            esdb-read a --with-archive ${order:+"$order"} --to "${positions[nth]}" --jq .position >shown
            assert_equal "$(sort -n shown | paste -sd ' ')" "${positions[*]:0:nth+1}"
        done
    done
}

@test "an abandoned history does not make a range miss the former directories that it does not need" {
    go_on_in_former_directories 3
    ranges_are_whole 7
    position=$(esdb-read a --with-archive --id b1-1 --jq .position)
    rm -r former0
    run -0 esdb-read a --with-archive --from $((position + 1)) --count
    run -9 esdb-read a --with-archive --from "$position" --count
}

@test "a range does not miss such directories after enough scavenges for a summary" {
    go_on_in_former_directories 12
    archive filler # compacts the records that the summary replaces
    ranges_are_whole 25
    position=$(esdb-read a --with-archive --id b7-1 --jq .position)
    rm -r former0
    run -0 esdb-read a --with-archive --from "$position" --count
    assert_output 12
}

@test "after two restores, the shared part of the second archive is not missed because of the first" {
    local point
    restore_into_archive
    add a b4
    add z y
    point=$(last_position)
    add a b5 b6
    archive a
    restore_to "$point"
    run -0 esdb-read a --with-archive=out -R --jq .event_id
    assert_equal "${lines[*]}" 'a0 a1 a2 a3 b4'
    rm out/a/4-5.archive
    run -9 esdb-read a --with-archive=out --count
}

@test "events that a restore to a time has dropped do not return when their versions are archived again" {
    local time before
    add a a0
    time=$(esdb-read a --jq .epoch_us)
    add a a1 a2
    add z z
    add a a3 a4
    for before in 1 2; do esdb-scavenge -q --no-require-snapshot --no-compact --archive=out --before-version $before a; done
    archive a
    run -0 esdb-backup restore -q --to "$time" store new
    assert_output --partial 'archives may show some later ones'
    export ESDB_STORE=$PWD/new
    add a b1 b2 b3 b4
    esdb-scavenge -q --no-require-snapshot --archive=other --keep 1 a
    esdb-stream set --archive=other a
    esdb-stream set --archive=out z # so that a read opens both directories
    run -0 esdb-read a --with-archive -R --jq .event_id
    assert_equal "${lines[*]}" 'a0 b1 b2 b3 b4'
    run -0 esdb-read a --with-archive --reverse -R --jq .event_id
    assert_equal "${lines[*]}" 'b4 b3 b2 b1 a0'
    esdb-verify -q
}

@test "a read with a limit does not pass over a lost archive whose versions an abandoned one has" {
    go_on_in_former_directories 3
    rm -r former0
    run -0 esdb-read a --with-archive -n 1
    run -9 esdb-read a --with-archive -n 2
    assert_output --partial 'were archived, but are not in'
    run -0 esdb-read a --with-archive --reverse -n 5
    run -9 esdb-read a --with-archive --reverse -n 6
}

@test "after two restores, an abandoned event does not displace the store's own with its position" {
    add z z
    restore_to "$(last_position)"
    add a a0
    esdb-backup -q backup
    add z z
    add a a1 a2
    archive a
    rm -r store
    esdb-backup restore -q backup store
    add b b0 b1 b2 b3
    add a c1 c2
    events 1000 filler | esdb-append -q --batch 100
    esdb-scavenge -q --no-require-snapshot --archive=other --keep 1 a b
    esdb-stream set --archive=other a
    esdb-stream set --archive=out z # so that a read opens both directories
    run -0 esdb-read a b --with-archive -R --jq .event_id
    assert_equal "${lines[*]}" 'a0 b0 b1 b2 b3 c1 c2'
}
