#!/usr/bin/env bats
# Links and erasure, deletion and scavenging.
# shellcheck disable=SC2016 # $link: is part of a stream's name
load ../lib/load
load link

# Three events, of which s:1 has a secret; a link l, a link of that link, and one that fails on the secret.
setup() {
    esdb_setup
    new_store store
    printf '{"stream_id":"%s","event_id":"e%s","event_type":"A","data":{"n":%s,"word":"%s"}}\n' \
        t 0 0 plain s 1 1 walrus s 2 2 plain | esdb-append -q
    esdb-link create l s t --jq .
    esdb-link create next '$link:l' --jq '{data}'
    esdb-link create fails s --jq 'if .data.n == 1 then error(.data.word) else empty end'
    run -8 esdb-link run --once
}

assert_nowhere() {
    run -1 grep -rl walrus "$ESDB_STORE"
    assert_equal "$(copies l)" "$1"
    assert_equal "$(copies next)" "$1"
    assert_empty_stdout esdb-link info --skipped fails
    esdb-verify -q "$ESDB_STORE"
}

@test "erasing an event erases its copies, their copies, and the reason why it was skipped" {
    esdb-scavenge -q --erase e1
    assert_nowhere '0 2'
    add 1 s 3
    esdb-link run --once
    assert_equal "$(copies next)" '0 2 3'
}

@test "erasing reaches copies whose source was scavenged" {
    esdb-scavenge -q --no-require-snapshot --keep 1 s
    add 600 s 3
    esdb-link delete l next
    esdb-link run --once
    esdb-scavenge -q --no-require-snapshot --keep 1 s
    esdb-scavenge -q --erase e1
    assert_nowhere '0 2'
}

@test "deleting a stream permanently hides its copies at once, and scavenging removes them" {
    esdb-stream delete --hard --confirm=s s
    assert_equal "$(copies l)" 0
    assert_equal "$(esdb-read --all --system --id e1 -t A --count)" 0
    esdb-scavenge -q
    assert_nowhere 0
}

@test "a copy that a subscription has parked is erased with its source" {
    esdb-tail --name m '$link:l' --from start --once --retries 0 --exec -- sh -c 'cat >&2; exit 1' 2>/dev/null || true
    run -0 esdb-read '$parked:m'
    assert_output --partial walrus
    esdb-scavenge -q --erase e1
    assert_nowhere '0 2'
}

@test "a restore with --erasures erases the copies in the backup" {
    esdb-backup -q --copy backup
    esdb-scavenge -q --erase e1
    esdb-backup restore -q --erasures store backup restored
    export ESDB_STORE=$PWD/restored
    assert_nowhere '0 2'
}

@test "delete --with-stream hides the copies, and scavenging frees their space" {
    events 1000 big | sed 's/}}$/,"word":"big"}}/' | esdb-append -q
    esdb-link create copy big --jq '.data.word = "jelly" + "fish"'
    esdb-link run --once copy
    esdb-link delete --with-stream copy
    assert_empty_stdout copies copy
    esdb-scavenge -q
    run -1 grep -rl jellyfish store
    esdb-verify -q store
    esdb-link create copy t --jq .
    esdb-link run --once copy
    assert_equal "$(copies copy)" 0
}

@test "scavenging keeps what a link has not copied yet, even a stopped one" {
    esdb-link delete fails
    esdb-link stop l
    add 3 s 3
    run esdb-scavenge --json --no-require-snapshot --keep 1 s
    assert_output --partial '"subscription":"$link:l"'
    esdb-link start l
    esdb-link run --once
    assert_equal "$(copies l)" '0 1 2 3 4 5'
}

@test "scavenging keeps only the newest checkpoint, from which the link continues" {
    esdb-scavenge -q --erase e1
    assert_equal "$(esdb-read '$link-state:l' --count)" 1
    add 1 s 3
    esdb-link run --once
    assert_equal "$(copies l)" '0 2 3'
}

# assert_counts N: info and list agree with what can be read
assert_counts() {
    local name
    for name in l next; do
        assert_equal "$(esdb-read --link $name --count)" "$1"
        assert_equal "$(esdb-stream info --link $name | jq .count)" "$1"
        assert_equal "$(esdb-stream list --json "\$link:$name" | jq .count)" "$1"
    done
}

@test "a link's stream counts the copies that can be read, before and after compaction" {
    assert_counts 3
    esdb-scavenge -q --no-compact --erase e1
    assert_counts 2
    esdb-scavenge -q
    assert_counts 2
    esdb-stream delete --hard --confirm t t
    assert_counts 1
    esdb-scavenge -q
    assert_counts 1
    esdb-scavenge -q --erase e2
    assert_counts 0
}
