#!/usr/bin/env bats
# What everything else makes of a store that was scavenged.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
    fill 0 300 a b
    esdb-read --all >before
}

# fill FROM TO STREAM…: one event after the other of each stream, each caused by the one before it
fill() {
    awk 'BEGIN {
        for (i = ARGV[1]; i < ARGV[2]; i++)
            for (s = 3; s < ARGC; s++) {
                id = ARGV[s] "-"
                printf "{\"stream_id\":\"%s\",\"event_type\":\"Noted\",\"event_id\":\"%s%d\",\"data\":{\"n\":%d,\"pad\":\"%0200d\"},\"metadata\":{\"correlation_id\":\"c%d\",\"causation_id\":\"%s%d\"}}\n",
                    ARGV[s], id, i, i, i, int(i / 10), id, i - 1
            }
    }' "$@" | esdb-append -q --batch 50
}

scavenge() {
    esdb-scavenge --no-require-snapshot -q "$@"
}

position_time() {
    jq -r "select(.position==$1)|.epoch_us" before | sed -E 's/(.*)(.{6})$/@\1.\2/'
}

@test "--as-of before a scavenge prints what is left, and exits with 9" {
    at=$(esdb-read --all --system -r -n 1 | jq .position)
    esdb-read --all --as-of "pos:$at" | cmp - before
    scavenge --no-compact --keep 50 a
    esdb-read --all --as-of "pos:$at" | cmp - before # it is all there yet
    scavenge
    run_split esdb-read a --as-of "pos:$at"
    assert_failure 9
    assert_equal "$stderr" 'esdb-read: --as-of: a: some events of that time have since been removed'
    left=$(wc -l <<<"$output") # 50, and what is in the segment that is written to
    assert [ "$left" -ge 50 ]
    assert [ "$left" -lt 200 ]
    run esdb-read --all --as-of "pos:$at" --count
    assert_failure 9
    run_split esdb-read a --as-of pos:99
    assert_failure 9
    assert_equal "$output" ''
    run esdb-fold a --as-of pos:99
    assert_failure 9
    esdb-read b --as-of pos:99 | cmp - <(jq -c 'select(.stream_id=="b" and .position<=99)' before)
    esdb-read a --as-of "pos:$(esdb-read --all --system -r -n 1 | jq .position)" --count
    esdb-read b --as-of "pos:$at" --count
}

@test "--as-of after an erasure is complete, even when the erased event's trace is removed" {
    esdb-append -q c <<<'{"event_type":"x","event_id":"c-0"}'
    esdb-scavenge -q --erase c-0
    at=$(esdb-read --all --system -r -n 1 | jq .position)
    events 1 c | esdb-append -q
    scavenge --before-version 1 c
    run -0 esdb-read c --as-of "pos:$at" --count
    assert_output 0
}

@test "--as-of is complete if only versions that are not wanted have been removed since" {
    events 6 c | esdb-append -q
    scavenge --no-compact --before-version 2 c
    at=$(esdb-read --all --system -r -n 1 | jq .position)
    printf '{"event_type":"x","data":"%060000d"}' 0 | esdb-append -q later
    printf '{"event_type":"x","data":"%060000d"}' 0 | esdb-append -q later
    scavenge --before-version 5 c
    run -9 esdb-read c --as-of "pos:$at" --versions ..2 --count
    run -0 esdb-read c --as-of "pos:$at" --versions ..2 --count --no-warn removed-events
    run -0 esdb-read c --as-of "pos:$at" --versions ..1 --count --no-warn removed-events
    assert_output 0
}

@test "--as-of before a permanent deletion or an erasure exits with 9" {
    esdb-append -q --create c <<<'{"event_type":"x","event_id":"c-0","data":1}'
    at=$(esdb-read --all -r -n 1 | jq .position)
    esdb-scavenge -q --erase b-7
    run esdb-read b --as-of "pos:$at" --count
    assert_failure 9
    esdb-read a --as-of "pos:$at" --count
    esdb-read b --as-of pos:10 --count # it came later
    esdb-stream delete --hard --confirm c c
    esdb-scavenge -q
    run esdb-read c --as-of "pos:$at"
    assert_failure 9
    run esdb-read --all --as-of "pos:$at" --count
    assert_failure 9
    esdb-read a --as-of "pos:$at" --count
}

@test "a fold starts from the snapshot that covers removed events, with and without --as-of" {
    esdb-fold --sum .data.n a >want
    esdb-fold --save-snapshot a >state
    at=$(esdb-read --all --system -r -n 1 | jq .position)
    fill 300 310 a
    esdb-fold a >after
    run esdb-scavenge -q --keep 1 a # the last ten are not covered
    assert_failure 9
    assert_equal "$(esdb-read a | jq .version | head -n 1)" 300
    esdb-fold a | cmp - after
    esdb-fold a --as-of "pos:$at" | cmp - state
    esdb-snapshot load a | jq -cS . | cmp - <(jq -cS . state)
    run esdb-fold --no-snapshot a --as-of "pos:$at"
    assert_failure 9
}

@test "a fold of a stream without its first events needs a snapshot of its own kind, or exits with 9" {
    esdb-fold --save-snapshot a >/dev/null
    esdb-scavenge -q --before-version 100 a
    run_split esdb-fold --reduce '. + 1' a
    assert_equal "$status $output" '9 '
    assert_regex "$stderr" '^esdb-fold: a: events before version 100 were removed, and no snapshot of this kind of fold covers them .*--keep-state=tagged'
    assert_equal "$output" ''
    run_split esdb-fold --right a
    assert_failure 9
    run_split esdb-fold --per-stream --reduce '. + 1' '*'
    assert_failure 9
    assert_equal "$output" '{"stream_id":"b","version":299,"events":300,"state":300}'
    assert_equal "$(esdb-fold --no-snapshot --reduce '. + 1' a)" 200
    assert_equal "$(esdb-fold --no-snapshot --init 100 --reduce '. + 1' a)" 300
    assert_equal "$(esdb-fold --no-snapshot --count true a)" 200
    esdb-fold a >/dev/null
}

@test "--as-of a time whose events were all removed needs their archives" {
    t=$(position_time 9)
    scavenge --archive --keep 1 a b
    run esdb-read --all --as-of "$t" --count --no-archive
    assert_failure 9
    esdb-read --all --as-of "$t" | cmp - <(head -n 50 before)
    esdb-backup -q backup
    run_split esdb-backup -q restore --to "$t" backup restored
    assert_message 0 'esdb-backup: some events of that time were archived later, so reading them needs their archives'
    esdb-read -S restored --all --with-archive | cmp - <(head -n 50 before)
}

@test "times, and the version at a time, are answered from what is left" {
    t=$(position_time 501)
    esdb-read --all --since "$t" >want
    scavenge --before "$t" a
    esdb-read --all --since "$t" | cmp - want
    esdb-read a | cmp - <(jq -c --argjson us "$(jq 'select(.position==501)|.epoch_us' before)" \
        'select(.stream_id=="a" and .epoch_us>=$us)' before)
    assert_equal "$(esdb-stream version --at "$(position_time 599)" a)" 299
    assert_equal "$(esdb-stream version --at "$(position_time 599)" b)" 299
    assert_equal "$(esdb-stream version a)" 299
}

@test "the version at a time whose events were all removed is unknown: status 9" {
    t=$(position_time 301)
    scavenge --before-version 300 a
    esdb-append -q --create c <<<'{"event_type":"x","data":1}'
    late=$(($(esdb-read -r -n 1 c | jq .epoch_us) / 1000000 + 1))
    assert_equal "$(esdb-stream version --at "@$late" a)" 299
    run_split esdb-stream version --at "$t" a
    assert_failure 9
    assert_equal "$output" ''
    assert_equal "$stderr" 'esdb-stream: --at: a: some events of that time have since been removed'
    assert_equal "$(esdb-stream version --at "$t" b)" "$(jq -r --argjson us "$(jq 'select(.position==301)|.epoch_us' before)" \
        'select(.stream_id=="b" and .epoch_us<=$us)|.version' before | tail -n 1)"
    assert_equal "$(esdb-stream version --at @1 a)" -1
    assert_equal "$(esdb-stream version --at "$t" c)" -1
}

@test "--as-of before the first event of a stream that was removed since: nothing is missing" {
    printf '{"event_type":"x","data":"%060000d"}' 0 | esdb-append -q later
    scavenge --keep 0 later
    esdb-read --all --as-of pos:599 | cmp - before
    run esdb-read --all --as-of pos:600 --count
    assert_failure 9
}

@test "a completely truncated and compacted stream still existed in the past, at its version" {
    scavenge --keep 0 a
    at=$(esdb-read --all --system -r -n 1 --fields position,epoch_us)
    echo '{"event_type":"x"}' | esdb-append -q a
    scavenge --keep 1 a # of the older ones, nothing tells where they were
    esdb-read a --as-of "pos:$(jq .position <<<"$at")"
    assert_equal "$(esdb-stream version a --at "$(jq .epoch_us <<<"$at")")" 299
}

@test "--as-of with --versions that all remain is complete" {
    scavenge --before-version 100 a
    assert_equal "$(esdb-read a --versions 100.. --as-of pos:599 --count)" 200
    run esdb-read a --versions 99.. --as-of pos:599 --count
    assert_failure 9
}

@test "backup, restore to a position, verify and diff" {
    scavenge --no-compact --keep 20 a
    esdb-scavenge --no-compact -q --erase b-7
    esdb-backup -q early
    scavenge
    esdb-diff store early # what is shown is the same
    esdb-backup -q late
    esdb-backup --verify late
    esdb-backup restore late restored
    esdb-read --all >now
    esdb-read -S restored --all | cmp - now
    esdb-diff store restored
    esdb-verify -S restored >/dev/null
    at=$(jq .position now | tail -n 1)
    run esdb-backup restore --to "pos:$at" late restored2
    assert_failure 9 # as of then, the older events of a were there
    esdb-verify -S restored2 >/dev/null
    esdb-append -S restored2 -q a <<<'{"event_type":"x","data":1}'
    esdb-verify -S restored2 >/dev/null
    run_split esdb-backup restore --to pos:60 late restored4
    [ "$status" -eq 4 ] || esdb-verify -S restored4 >/dev/null # not amid what was removed
    esdb-backup -q early # goes on from what it has
    esdb-backup --verify early
    esdb-backup restore early restored3
    esdb-read -S restored3 --all | cmp - now
}

@test "causation is traced through what is left" {
    scavenge --keep 20 a
    assert_equal "$(esdb-trace effects a-290 | jq -r .event_id)" 'a-291'
    assert_equal "$(esdb-trace cause b-5 | jq -r .event_id)" 'b-4'
    run_split esdb-trace cause a-280
    assert_message 9 'esdb-trace: a-280: its cause a-279 is not in the store, and may have been removed'
    assert_equal "$(esdb-trace correlated c29 | wc -l)" 20
    assert_equal "$(esdb-trace correlated c20 | wc -l)" 10
    assert_equal "$(esdb-trace chain b-9 | wc -l)" 10
}

@test "a subscription continues past removed events" {
    esdb-tail --name mail --all --from start --once >first
    cmp first before
    fill 300 310 a b
    esdb-read --all --from 600 | grep '"Noted"' >rest
    run scavenge --keep 1 --all
    assert_failure 9
    esdb-read --all | cmp - rest
    scavenge --keep 4 --all --ignore-subscriptions
    esdb-tail --name mail --once >second
    cmp second <(tail -n 8 rest)
    assert_equal "$(esdb-sub lag mail | jq .lag)" 0
}

# no_trace STORE: an erased event, and a closed stream, are in no file of it
no_trace() {
    local word
    for word in squid leak-1 walrus; do
        run grep -rl --binary-files=text "$word" "$1"
        assert_output ''
    done
}

@test "an erased event is not restored from an older backup, nor from an earlier point of a newer one" {
    printf '{"stream_id":"%s","event_type":"Leaked","event_id":"%s","data":{"x":"squid"}}\n' a leak-1 walrus leak-2 |
        esdb-append -q --create
    at=$(esdb-read --all -r -n 1 | jq .position)
    esdb-backup -q old
    esdb-read --all | grep -v squid >want
    esdb-scavenge -q --no-compact --erase leak-1
    esdb-stream delete --hard --confirm walrus walrus
    esdb-backup -q between # decided, not removed everywhere
    esdb-backup restore --json --to "pos:$at" between past | jq_true '.erased==2'
    esdb-scavenge -q
    no_trace store
    ESDB_STORE=gone esdb-backup restore -q old plain
    esdb-read -S plain --id leak-1 | grep -q squid # nobody told it
    esdb-backup restore --json --erasures store old again | jq_true '.erased==2'
    for restored in past again; do
        no_trace "$restored"
        esdb-read -S "$restored" --all | cmp - want
        esdb-verify -S "$restored" >/dev/null
        run esdb-append -S "$restored" walrus <<<'{"event_type":"x","data":1}'
        assert_failure 3
    done
    esdb-init other >/dev/null
    run esdb-backup restore --erasures other old never
    assert_failure 2
    assert_not_exist never
}

@test "an erasure spares the event that another history has at the same version and position" {
    events 3 c | esdb-append -q --create
    esdb-backup -q old
    esdb-backup restore -q old other
    time=$((EPOCHSECONDS + 3600))000000
    for store in store other; do
        printf '{"event_type":"Later","event_id":"%s-%s","epoch_us":%s}\n' "$store" 3 "$time" "$store" 4 "$time" |
            esdb-append -q -S "$store" --preserve c
    done
    esdb-scavenge -q --erase store-3
    esdb-backup -q -S other newer
    # of the same time even, and also when its place is gone
    for _ in 1 2; do
        esdb-backup restore --json --erasures store newer again | jq_true '.erased==0'
        esdb-diff -q newer again || [ $? = 9 ]
        assert_equal "$(esdb-read -S again c --count)" 5
        rm -r again
        esdb-scavenge -q --before-version 5 --no-require-snapshot c
    done
    # the event itself goes, though nobody sees it at first
    esdb-append -q -S other --preserve e <<<'{"event_type":"T","event_id":"e-1","data":"walrus"}'
    esdb-backup -q -S other newest
    esdb-scavenge -q -S other --erase e-1
    esdb-backup restore -q newest hidden
    esdb-stream delete -S hidden e
    esdb-backup -q -S hidden deleted
    esdb-backup restore -q --erasures other deleted again
    esdb-stream undelete -S again e
    assert_equal "$(esdb-read -S again e --count)" 0
    run grep -rl --binary-files=text walrus again
    assert_output ''
}

@test "--erase finds what is deleted or truncated; --source spares the same id of another source" {
    printf '{"specversion":"1.0","id":"7","source":"%s","type":"T","data":"walrus-%s"}\n' /web 1 /shop 2 |
        esdb-append -q --idempotent c
    esdb-stream delete c
    esdb-scavenge -q --erase 7 --source /web
    esdb-stream undelete c
    assert_equal "$(esdb-read c | jq -r .data)" walrus-2
    run grep -rl --binary-files=text walrus-1 store
    assert_output ''
    run -4 esdb-scavenge -q --erase 7 --source /web
    esdb-stream truncate --before 2 c
    esdb-scavenge -q --erase 7
    run grep -rl --binary-files=text walrus-2 store
    assert_output ''
    run -2 esdb-scavenge --source /web
}

@test "a stream is spared if its name was permanently deleted in another history" {
    events 3 c | esdb-append -q --create
    esdb-backup -q old
    esdb-backup restore -q old other
    events 2 d | esdb-append -q
    events 2 d | esdb-append -q -S other
    esdb-stream delete --hard --confirm d d
    esdb-stream delete --hard --confirm c c
    for _ in 1 2; do
        esdb-backup restore --json --erasures store other again | jq_true '.erased==1'
        assert_equal "$(esdb-read -S again d --count)" 2
        run -4 esdb-stream exists -S again c
        rm -r again
        esdb-scavenge -q # only hashes of the names are left
    done
}

@test "a stream permanently deleted in a restored store stays deleted, also when interleaved with others" {
    events 2 c | esdb-append -q --create
    esdb-backup -q old
    esdb-backup restore -q old other
    events 2 d | esdb-append -q -S other
    events 2 e | esdb-append -q -S other
    esdb-backup -q -S other newer
    esdb-stream delete -S other --hard --confirm c c
    esdb-stream delete -S other --hard --confirm d d
    esdb-scavenge -q -S other # one hole stands for frames of two histories
    esdb-backup restore --json --erasures other newer again | jq_true '.erased==2'
    assert_equal "$(esdb-read -S again 'd*' --count)" 0
    assert_equal "$(esdb-read -S again e --count)" 2
}

@test "erasing an event restored from an archive also erases its original, and vice versa" {
    events 3 c | esdb-append -q --create
    esdb-backup -q old
    events 3 c | esdb-append -q
    esdb-backup -q newer
    scavenge --archive="$PWD/away" --before-version 6 c
    esdb-backup restore -q old other
    esdb-archive restore -q -S other --archive away c/0-5.archive
    esdb-backup -q -S other others
    esdb-scavenge -q -S other --erase "$(esdb-read -S other c --versions 4 | jq -r .event_id)"
    esdb-backup restore --json --erasures other newer again | jq_true '.erased==1'
    assert_equal "$(esdb-read -S again c | jq .version | paste -sd ' ')" '0 1 2 3 5'
    esdb-scavenge -q -S again --erase "$(esdb-read -S again c --versions 5 | jq -r .event_id)"
    esdb-backup restore --json --erasures again others third | jq_true '.erased==2'
    assert_equal "$(esdb-read -S third c | jq .version | paste -sd ' ')" '0 1 2 3'
}
