#!/usr/bin/env bats
# The stream of a link has policies, archives and snapshots.
# shellcheck disable=SC2016,SC2154 # $link: is part of a stream's name; stderr is set by run
load ../lib/load
load link

# put STREAM N…: events with the ids eN.
put() {
    local n
    for n in "${@:2}"; do
        printf '{"stream_id":"%s","event_id":"e%s","event_type":"A","data":{"n":%s,"word":"word%s"}}\n' "$1" "$n" "$n" "$n"
    done | esdb-append -q
}

setup() {
    esdb_setup
    new_store store
    put s 0
    put t 1
    put s 2
    put t 3
    put other 8 9
    esdb-link create l s t --jq .
    esdb-link run --once
}

# fold LINK [OPTION…]
fold() {
    esdb-fold --link "$1" --reduce '. + $event.data.word' "${@:2}"
}

# assert_fold NUMBERS LINK [OPTION…]
assert_fold() {
    run -0 fold "${@:2}"
    assert_equal "${output//word/}" "\"$1\""
}

scavenge() {
    esdb-scavenge -q --no-require-snapshot "$@"
}

# An erasure makes esdb-scavenge rewrite even a small log.
compact() {
    esdb-scavenge -q --erase e9
}

assert_nowhere() {
    run -1 grep -rl "$1" store
    run -0 find store -name '*.archive' -exec tar -xOf {} events.jsonl ';'
    refute_output --partial "$1"
    esdb-verify -q store
}

@test "a policy limits a link's stream, and nothing is copied again" {
    esdb-stream set --link l --max-count 1
    assert_equal "$(esdb-scavenge --dry-run --link l | jq .count)" 3
    esdb-scavenge -q
    assert_equal "$(copies l)" 3
    esdb-scavenge --plan --no-require-snapshot --keep 0 '$link:*' | esdb-scavenge -q --apply -
    compact
    put s 4
    esdb-link run --once
    assert_equal "$(esdb-read --link l --fields version,event_id)" '{"version":4,"event_id":"e4"}'
    esdb-verify -q store
}

@test "it is scavenged only if it is named, and never truncated or deleted like a user's" {
    esdb-stream set '*' --max-count 1
    esdb-scavenge -q
    scavenge --keep 0 --all
    scavenge --keep 0 '*'
    run -2 esdb-stream truncate --before 1 '$link:l'
    run -2 esdb-stream delete '$link:l'
    assert_equal "$(copies l)" '0 1 2 3'
    esdb-link create view none
    run -2 scavenge --keep 0 --link view
    run -2 scavenge --keep 0 --link l s
    run -4 esdb-snapshot list --link none
}

@test "those who read it hold it back or are told, and others do not" {
    esdb-sub create all --all --from start
    esdb-sub create star '*' --from start
    scavenge --link l --keep 3
    run -9 esdb-link create next --link l --jq .
    run -9 scavenge --link l --keep 1
    assert_output --partial '$link:next'
    esdb-link delete next
    esdb-sub create reader --link l --from start
    run -9 scavenge --link l --keep 1
    assert_equal "$(copies l)" '1 2 3'
    scavenge --link l --keep 1 --ignore-subscriptions
    run -0 esdb-tail --name reader --once
    assert_output --partial 'retention removed events up to version 2'
}

@test "a fold continues from a snapshot, and has no result without one" {
    run -9 esdb-scavenge -q --link l --keep 0
    fold l --save-snapshot
    esdb-scavenge -q --link l --keep 0
    put s 4
    esdb-link run --once
    assert_fold 01234 l
    run -9 esdb-snapshot save -q --link l --version 3 <<<'"7"'
    needs_release 1.5.0 esdb-snapshot
    "$OLD/esdb-snapshot" save -q --link l --version 3 <<<'"7"'
    run -9 fold l
    run_split fold l --keep-state=program
    assert_equal "$status: ${output//word/}" '0: "74"'
    esdb-snapshot delete -q --link l
    run -9 fold l
}

@test "an erasure reaches snapshots of copies that are gone, also through another link" {
    esdb-link create next --link l --jq .
    esdb-link run --once
    fold l --save-snapshot
    fold next --save-snapshot
    esdb-scavenge -q --keep 0 '$link:*'
    compact
    put s 4
    esdb-scavenge -q --erase e4
    assert_fold 0123 next
    run -0 esdb-scavenge -q --no-compact --no-require-snapshot --erase e1
    assert_output --partial '$link:next: no snapshot is left'
    run -4 esdb-snapshot load --link l
    run -9 fold next
    esdb-scavenge -q
    assert_nowhere word1
}

@test "it does so after the link in between has got other sources" {
    esdb-link create next --link l --jq .
    esdb-link run --once
    esdb-link delete --with-stream l
    esdb-link create l other --jq .
    fold next --save-snapshot
    esdb-scavenge -q --erase e1
    assert_nowhere word1
}

@test "a state that was read before an erasure is not saved" {
    fold l --save-snapshot
    mark=$(esdb-snapshot load --json --link l | jq -r .history)
    compact
    esdb-snapshot save -q --link l --version 3 --history "$mark" <<<1
    esdb-scavenge -q --erase e1
    run -3 esdb-snapshot save --link l --version 3 --history "$mark" <<<1
}

@test "archives lose erased copies, and stay complete" {
    esdb-scavenge -q --erase e0
    scavenge --archive --keep 0 '$link:l' t
    scavenge --keep 0 s
    compact
    assert_fold 123 l --with-archive
    esdb-scavenge -q --no-compact --erase e3
    assert_fold 12 l --with-archive --save-snapshot
    esdb-scavenge -q --erase e2 # only its archived copy has that id
    assert_nowhere word2
    assert_nowhere word3
    assert_fold 1 l --with-archive
    run -2 esdb-archive restore --into new --new-times "$(esdb-archive list '$link:l' | jq -r .key)"
    assert_output --partial 'cannot be restored'
}

@test "a permanent deletion reaches snapshots and archives" {
    fold l --save-snapshot
    scavenge --archive --keep 0 --link l
    esdb-stream delete --hard --confirm s s
    run -4 esdb-snapshot load --link l
    assert_equal "$(esdb-read --link l --with-archive --count)" 2
    esdb-scavenge -q
    assert_nowhere word0
    assert_fold 13 l --with-archive
}

@test "a link that is created again has nothing of the earlier one" {
    esdb-snapshot save -q --link l --version 3 <<<'"walrus"'
    scavenge --archive --keep 1 --link l
    esdb-link delete --with-stream l
    esdb-link create l other --jq .
    esdb-link run --once
    run -4 esdb-snapshot load --link l
    run -3 esdb-snapshot save --link l --version 3 <<<1
    assert_fold 89 l
    esdb-stream set --link l --max-count 1
    esdb-scavenge -q --archive
    assert_nowhere walrus
    run -9 fold l --no-archive
    assert_fold 89 l --save-snapshot
    assert_fold 89 l
}

@test "a restore to before the scavenge knows that copies are missing" {
    fold l --save-snapshot
    position=$(esdb-snapshot list --link l | jq .position)
    put s 4
    esdb-link run --once
    scavenge --link l --keep 1
    compact
    esdb-backup -q --copy backup
    run -9 esdb-backup restore -q --to "pos:$position" backup restored
    export ESDB_STORE=$PWD/restored
    esdb-link delete --with-stream l
    esdb-link create l t --jq .
    esdb-link run --once
    assert_fold 13 l
    esdb-verify -q restored
}
