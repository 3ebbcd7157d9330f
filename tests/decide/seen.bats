#!/usr/bin/env bats
# --seen: appending only if what was read has not changed.
# shellcheck disable=SC2154 # stderr is set by run_split
load ../lib/load
load ../lib/pages

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

# add STREAM TYPE [OPTION…]
add() {
    esdb-append -q --no-data -t "$2" "${@:3}" "$1"
}

# see SELECTION…: records it in the file `seen`.
see() {
    esdb-read --count --seen seen "$@" >/dev/null 2>&1 || [ $? -eq 4 ]
}

# decides STATUS [FILE]: an append without events only checks the condition.
decides() {
    run "-$1" esdb-append -q --seen "${2:-seen}" </dev/null
}

@test "docs/building/deciding.md runs and prints what it shows" { run_page docs/building/deciding.md; }

@test "the script sell of deciding.md sells nothing of an item that has no stock" {
    sed -n '/^cat >sell/,/^END/p' "$REPO/docs/building/deciding.md" | sh
    esdb-append -q -t Listed -d name=teapot teapot
    run -9 sh sell teapot 3
    assert_output 'only 0 left'
    assert_equal "$(esdb-read teapot --count)" 1
}

@test "the function enroll of deciding.md gives up on a permanently deleted stream" {
    sed -n '/^enroll() {/,/^}/p' "$REPO/docs/building/deciding.md" >enroll.sh
    add course-math Opened
    esdb-stream delete --hard --confirm course-math course-math
    run -3 timeout 60 sh -c '. ./enroll.sh; enroll math bob'
    assert_output --partial 'permanently deleted'
}

@test "the scripts of deciding.md and esdb(7) give up if every append is a conflict" {
    sed -n '/^cat >sell/,/^END/p' "$REPO/docs/building/deciding.md" | sh
    sed -n '/^#!\/bin\/sh/,/^\.Ed/p' "$REPO/man/esdb.7" | sed '$d' >reserve
    esdb-append -q -t Delivered -d left=7 teapot
    mkdir conflicting
    printf '#!/bin/sh\nexit 3\n' >conflicting/esdb-append
    chmod +x conflicting/esdb-append
    for script in sell reserve; do
        PATH=$PWD/conflicting:$PATH run -3 timeout 120 sh "$script" teapot 1
    done
}

# bats test_tags=quick
@test "only an event with the selected stream, type and tags conflicts, and nothing is written" {
    add s-1 A --tag x --tag y
    see 's-*' -t A --tag x --tag y --all-tags
    add other A --tag x --tag y
    add s-1 B --tag x --tag y
    add s-1 A --tag x
    add out T --seen seen
    add s-2 A --tag y --tag x
    run_split add out T --seen seen
    assert_message 3 'esdb-append: what was read has changed: A in s-2 at position 5; read again'
    assert_equal "$(esdb-read out --count)" 1
}

@test "each of several conditions counts, in one file or in several" {
    see a
    mv seen a.seen
    see b
    jq . seen >b.seen
    cat a.seen b.seen >both
    decides 0 both
    add b T
    decides 3 both
    run -3 add out T --seen a.seen --seen b.seen
    run -3 add out T --seen b.seen --seen a.seen
    add out T --seen a.seen
}

@test "filters that are not recorded cause more conflicts, never fewer" {
    add s A
    see s -v -t A
    mv seen inverted
    see s --select '.data.n > 1' --to 0 -n 1
    mv seen narrowed
    add s B
    decides 3 inverted
    decides 3 narrowed
    see s --as-of pos:0
    decides 3
    see s --as-of pos:1
    decides 0
}

@test "an old condition is checked in closed segments, by name, by key and by scanning" {
    local name
    for name in named tagged typed pattern; do add "$name-1" Old --tag old; done
    see named-1
    mv seen named
    see --all --tag new
    mv seen tagged
    see --all -t New
    mv seen typed
    see --regex '^pattern-'
    mv seen pattern
    events 1500 filler | esdb-append -q --batch 200
    for name in named tagged typed pattern; do decides 0 "$name"; done
    add named-1 T
    add tagged-1 T --tag new
    add typed-1 New
    add pattern-2 T
    events 1500 filler | esdb-append -q --batch 200
    [ "$(find store/log -name '*.log' | wc -l)" -gt 3 ]
    for name in named tagged typed pattern; do decides 3 "$name"; done
    see named-1 -t Old
    decides 0
}

@test "deleting, undeleting, truncating and erasing change what was read" {
    local change
    add s A --event-id first
    add s A --event-id second
    add other A
    for change in 'esdb-stream delete s' 'esdb-stream undelete s' 'esdb-stream truncate --before 1 s' \
        'esdb-scavenge --erase second'; do
        see other
        mv seen other.seen
        see s -t A --no-warn removed-events
        $change >/dev/null
        decides 3
        events 200 filler | esdb-append -q # now it is found through the index
        decides 3
        decides 0 other.seen
    done
}

@test "erasing the source of a copy changes what was read of a link" {
    add s A --event-id first
    esdb-link create l s --jq .
    esdb-link run --once
    see --link l
    add s A
    decides 0
    esdb-scavenge --erase first >/dev/null
    decides 3
}

@test "an event conflicts even if it was deleted and scavenged since" {
    add other A
    see --all --tag x
    add s A --tag x
    esdb-stream delete --hard --confirm s s >/dev/null
    for _ in 1 2; do
        events 700 filler | esdb-append -q --batch 200
        esdb-scavenge >/dev/null
    done
    run -1 grep -rq '"tags":\["x"\]' store/log
    decides 3
}

@test "of writers that decide on the same query at once, exactly one succeeds" {
    run -0 "$BUILD_DIR/faults/deciders" store 8 40
    assert_output '40 0'
}

@test "a condition of another store or history is refused" {
    add s A
    see s
    mv seen early
    esdb-backup -q backup
    add s B
    see s
    esdb-backup restore -q backup restored
    esdb-init another
    ESDB_STORE=another decides 9
    export ESDB_STORE=restored
    decides 9
    add x T
    add x T
    decides 9
    assert_output --partial 'another history'
    decides 0 early
}

@test "a repetition is recognized before its condition is checked" {
    see s
    add s A --seen seen --event-id one --idempotent
    add s A --seen seen --event-id one --idempotent
    run -3 add s A --seen seen --event-id two --idempotent
    see s
    add s A --seen seen --source job:1
    add s A --seen seen --source job:1
    run -3 add s A --seen seen --source job:2
    assert_equal "$(esdb-read s --count)" 2
}

@test "the whole input is one frame, also at the end of the reader's pipeline" {
    events 3 s | esdb-append -q
    esdb-read s --seen seen | jq -c '{event_type}' | esdb-append -q copy --seen seen
    run -0 esdb-append --seen seen < <(events 5000 s)
    assert_output --partial '"count":5000'
    run -3 esdb-append --seen seen < <(events 5000 s)
}

@test "a failed read leaves a file that no append accepts" {
    add s A
    see s
    run -8 esdb-read s --seen seen --jq 'error("no")'
    run_split add s A --seen seen
    assert_equal "$status ${stderr%%$'\n'*}" '2 esdb-append: --seen: seen: is empty; the read that writes it has failed or has not finished'
    see s
    run -2 esdb-fold -S nowhere s --seen seen
    decides 2
    see s
    run -1 bash -c 'esdb-read s --seen seen >/dev/full'
    decides 2
    run -1 esdb-read s --seen no/such/directory
    assert_equal "$(esdb-read s --count)" 1
}

@test "an invalid condition is refused, never ignored" {
    local edit
    see s
    for edit in 'del(.history)' '.more = 1' '.end_position = -1' '.history = "x"' '.selector = {}' '.selector.select = "."' \
        '.selector.invert = true' '.selector.newer = 1' '[.]'; do
        jq -c "$edit" seen >edited
        run -2 add s A --seen edited
    done
    head -c 30 seen >edited
    run -2 add s A --seen edited
    run -2 add s A --seen missing
    assert_output --partial 'missing: No such file'
    run -2 add s A --seen seen --batch 1
    assert_equal "$(esdb-read --all --count)" 0
}

@test "with --upcast, a change of schemas conflicts" {
    add s Old
    esdb-read s -t New --seen plain
    see s --upcast -t New
    echo . >1.jq
    esdb-schema register -q New --version 2 --step 1=1.jq --renamed-from Old
    decides 3
    seq 200 | esdb-append -q --lines -t Line other # so that the indexes are used
    decides 3
    decides 0 plain
}

@test "with --upcast, a former name of the type and a tag that a step adds conflict" {
    echo '.metadata.tags = ["x"]' >1.jq
    esdb-schema register -q New --version 2 --step 1=1.jq --renamed-from Old
    see --all --upcast -t New --tag x
    add s Other
    decides 0
    add s Old
    decides 3
}
