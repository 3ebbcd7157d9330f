#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2086,SC2154 # programs of jq; lists of arguments; $stderr is of bats
# esdb-fold --name: when a state is stale, and from what it is rebuilt.
load ../lib/load

setup() {
    esdb_setup
    new_store store
}

# put STREAM N...: events with the id STREAM.N, and the text val-STREAM-N in their data.
put() {
    local n
    for n in "${@:2}"; do
        printf '{"event_id":"%s","event_type":"A","data":{"n":%s,"x":"%s"}}\n' "$1.$n" "$n" "val-$1-$n"
    done | esdb-append -q "$1"
}

texts='. + [$event.data | .. | strings | select(startswith("val-"))] | unique'

sum() {
    esdb-fold --name p --sum .data.n "$@"
}

keep_one() {
    esdb-scavenge -q --keep 1 --no-require-snapshot "$@"
}

@test "an erasure reaches a projection of copies however they were selected" {
    local i selections=('--system --regex link:l$' '--system --all' '$l?nk:l' '--system *:l' '$link:next' '--link next')
    set -f
    put a 1 2 3
    esdb-link create l a --jq .
    esdb-link create next '$link:l' --jq '{data}'
    esdb-link run --once
    for i in "${!selections[@]}"; do
        run -0 esdb-fold --name "p$i" --reduce "$texts" ${selections[i]}
        assert_output --partial val-a-2
    done
    esdb-scavenge -q --erase a.2
    run -1 grep -rla val-a-2 store
    for i in "${!selections[@]}"; do
        assert_equal "$(esdb-fold --name "p$i" --reduce "$texts")" '["val-a-1","val-a-3"]'
    done
}

@test "an erasure reaches a projection of a link that has since got other sources" {
    put a 1 2
    put b 1
    esdb-link create l a --jq .
    esdb-link run --once
    esdb-fold --name p --reduce "$texts" --link l
    esdb-link delete --with-stream l
    esdb-link create l b --jq .
    esdb-link run --once
    assert_equal "$(esdb-fold --name p --reduce "$texts" --no-snapshot)" '["val-a-1","val-a-2","val-b-1"]'
    esdb-scavenge -q --no-require-snapshot --erase a.2
    run -1 grep -rla val-a-2 store
    run -9 esdb-fold --name p --reduce "$texts"
    assert_equal "$(esdb-fold --name p --reduce "$texts" --change)" '["val-b-1"]'
}

@test "an erasure in a stream that no copy came from leaves the state alone" {
    put a 1 2
    put b 1
    esdb-link create l a --jq .
    esdb-link run --once
    sum --link l
    esdb-scavenge -q --erase b.1
    assert_equal "$(esdb-read '$fold:p' --jq '.data | [.state, .sources]')" '[3,["a"]]'
}

@test "a state of copies from very many streams is reached by any erasure" {
    seq 70 | sed 's/.*/{"stream_id":"s&","event_id":"e&","event_type":"A","data":"val-&-x"}/' | esdb-append -q
    esdb-link create l 's*' --jq .
    esdb-link run --once
    esdb-fold --name p --reduce "$texts" --link l
    esdb-scavenge -q --erase e70
    run -1 grep -rla val-70-x store
}

@test "a projection of snapshots or parked events takes no stale one, even before compaction" {
    put a 1
    esdb-fold --save-snapshot a
    run esdb-tail --name m a --from start --once --retries 0 --exec -- sh -c 'grep -o "val-a-1" >&2; exit 1'
    run -0 esdb-fold --name snapshots --reduce '. + [$event]' '$snapshot:*'
    run -0 esdb-fold --name parked --reduce "$texts" '$parked:m'
    assert_output --partial val-a-1
    esdb-stream delete --hard --confirm a a
    assert_equal "$(esdb-fold --name snapshots --reduce '. + [$event]')" null
    assert_equal "$(esdb-fold --name parked --reduce "$texts")" null
    esdb-scavenge -q
    run -1 grep -rla val-a-1 store
}

@test "deleting and undeleting a stream change the state, which --seen certifies" {
    put course-1 1 2
    put course-2 4
    esdb-stream delete course-1
    assert_equal "$(sum 'course-*')" 4
    esdb-stream undelete course-1
    assert_equal "$(sum 'course-*' --seen seen)" 7
    esdb-append -q --seen seen -t A --no-data course-3
    esdb-stream delete course-1
    assert_equal "$(sum)" 4
}

@test "events that are undeleted behind the checkpoint are folded" {
    put a1 1
    sum 'a*'
    put a2 2
    esdb-stream delete a2
    assert_equal "$(sum)" 1
    esdb-stream undelete a2
    assert_equal "$(sum)" 3
}

@test "whatever makes a state stale, it is not rebuilt from less than it was made of" {
    local change
    put a 1 2 3
    put ab 10
    put ac 100
    esdb-stream delete ab
    for change in 'esdb-schema register -q A --version 2 --step-jq 1=.' 'esdb-stream undelete ab' 'esdb-scavenge -q --no-require-snapshot --erase ac.100'; do
        put a 4
        sum --upcast 'a*' --change --no-snapshot >was
        keep_one a
        assert_equal "$(sum)" "$(<was)"
        $change
        run -9 sum
        assert_output --regexp 'p: must be rebuilt .*, but older events of a were removed'
        run -9 sum
    done
}

@test "what was removed before a projection began does not keep it from being rebuilt" {
    put a 1 2 3
    put ab 10 20
    keep_one a
    assert_equal "$(sum 'a*' --no-snapshot)" 33
    esdb-scavenge -q --erase ab.10
    assert_equal "$(sum)" 23
    esdb-scavenge -q --erase ab.20
    assert_equal "$(sum)" 3
    put a 4
    put ab 30
    sum
    keep_one a
    esdb-scavenge -q --no-require-snapshot --erase ab.30
    run -9 sum
}

@test "a deleted stream stays in a state that cannot be rebuilt only if that is accepted" {
    put a 1 2
    put ab 10
    sum 'a*'
    keep_one a
    esdb-stream delete ab
    for _ in 1 2; do
        run -9 sum
        assert_output --regexp 'must be rebuilt after a stream was deleted, but older events of a .*--no-snapshot keeps'
    done
    assert_equal "$(sum --no-snapshot) $(sum)" '13 13'
}

@test "archives do not make up for events that were truncated by hand" {
    put a 1 2 3
    put ab 10
    sum 'a*'
    esdb-stream truncate --before 2 a
    esdb-scavenge -q --no-require-snapshot --erase ab.10
    mkdir cold
    run -9 sum --with-archive=cold
}

@test "an event that cannot be upcast or filtered fails a fold, unless it is skipped" {
    local how
    echo 'if .data.n == 2 then error("no") else . end' >1.jq
    put a 1 2 4
    esdb-schema register -q A --version 2 --step 1=1.jq
    for how in --upcast '--select=(if(.data.n==2)then(error)else(true)end)'; do
        run_split esdb-fold a --sum .data.n "$how"
        assert_equal "$status $output" '8 '
        run_split esdb-fold a --sum .data.n "$how" --skip-invalid
        assert_equal "$status $output" '8 5'
        assert_regex "$stderr" '1 event was left out .* position 1'
    done
}

@test "--as-of fails for each stream that has lost events which no snapshot covers" {
    put a 1 2
    put b 1 2
    esdb-fold --save-snapshot b >/dev/null
    put c 1
    put a 3 4
    keep_one a b
    esdb-scavenge -q --erase c.1 # rewrites the segment
    run -9 esdb-fold --per-stream --as-of pos:1 a
    run -9 esdb-fold --per-stream --as-of pos:4 a b
    run -0 esdb-fold --per-stream --as-of pos:4 b
}

@test "a truncation of erased versions does not keep a projection from being rebuilt" {
    put a 1 2 4
    sum a
    esdb-scavenge -q --erase a.1
    esdb-stream truncate --before 1 a
    run -0 sum
    assert_output 6
}
