#!/usr/bin/env bats
# shellcheck disable=SC2154 # run_split sets stderr
# What keeps a policy from removing more than was meant: streams that are no logs, slips in limits, and archiving that was begun.
load ../lib/load
load ../lib/http
load counted

# left STREAM...: the numbers of their events in the log.
left() {
    local stream
    for stream; do esdb-read --no-archive --count "$stream"; done | xargs
}

three() {
    local stream
    for stream; do put "$stream" 1 3; done
}

save() { esdb-fold --save-snapshot "$1" >/dev/null; }

# Runs the command at the end of the message about streams that are not taken for logs.
follow_advice() { eval "$(grep -o 'esdb-stream set .*--no-require-snapshot .*' <<<"$1")"; }

@test "a stream without a snapshot keeps its events if another under its policy has one, until it is declared a log" {
    esdb-stream set --max-count 1 'item-*'
    esdb-stream set --max-count 1 'log-*'
    three item-busy item-quiet log-1
    save item-busy
    run -9 esdb-scavenge -q
    assert_output --partial 'item-quiet: not taken for a log, because item-busy has snapshots'
    advice=$output
    assert_equal "$(left item-busy item-quiet log-1)" '1 3 1'
    run esdb-doctor
    assert_output --partial "--no-require-snapshot 'item-*'"
    follow_advice "$advice"
    esdb-stream set --max-count 2 'item-*'
    put item-busy 4 6
    run -9 esdb-scavenge -q
    refute_output --partial 'not taken for a log'
    assert_equal "$(left item-busy item-quiet)" '3 2'
    run -0 esdb-stream set
    assert_line '{"pattern":"item-*","max_count":2,"require_snapshot":false}'
}

@test "a stream without a snapshot keeps no events that go to a directory" {
    esdb-stream set --max-count 1 --archive 'item-*'
    three item-busy item-quiet
    save item-busy
    assert_silent esdb-scavenge -q
    assert_equal "$(left item-quiet) $(esdb-fold item-quiet)" '1 {"n":3}'
}

@test "under *, logs keep expiring beside streams with snapshots, and the advice covers only similar names" {
    esdb-stream set --max-count 1 '*'
    three order-1 orders-log syslog
    save order-1
    assert_silent esdb-scavenge -q
    assert_equal "$(left order-1 orders-log syslog)" '1 1 1'
    three order-2 user1 user2
    save user1
    run -9 esdb-scavenge -q
    assert_equal "$(left order-2 user2)" '3 3'
    follow_advice "$output"
    run -9 esdb-scavenge -q
    assert_equal "$(left order-2 user2)" '1 3'
    follow_advice "$output"
    assert_silent esdb-scavenge -q
}

@test "a snapshot that was deleted does not keep similar logs from expiring, and a new one stops a saved plan" {
    esdb-stream set --max-count 1 'log-*'
    three log-1 log-2
    esdb-scavenge --plan log-2 >plan.json
    save log-1
    run -9 esdb-scavenge -q --apply plan.json
    assert_equal "$(left log-2)" 3
    esdb-snapshot delete log-1
    assert_silent esdb-scavenge -q log-2
    assert_equal "$(left log-2)" 1
}

@test "a size limit that a stream without a snapshot prevents is status 9, even with --allow-kept" {
    esdb-stream set --max-size 600K 'item-*'
    three item-saved
    save item-saved
    seq -f '%0900g' 1500 | esdb-append -q --lines -t Line --batch 50 item-large
    run -9 esdb-scavenge -q --allow-kept
    assert_output --partial 'more than its size limit'
    assert_equal "$(left item-large)" 1500
    follow_advice "$output"
    run -0 esdb-scavenge -q --allow-kept
    (($(left item-large) < 700))
}

@test "--save-snapshot=N saves the first snapshot of each kind, so that the scavenge of a correct job is silent" {
    esdb-stream set --max-count 1 'item-*'
    put item-busy 1 10
    three item-quiet
    for _ in 1 2; do
        esdb-fold --per-stream --save-snapshot=5 'item-*'
        esdb-fold --per-stream --save-snapshot=5 --reduce '.m += 1' 'item-*'
    done
    assert_equal "$(esdb-snapshot list item-quiet | wc -l) $(esdb-read --count \$snapshot:item-quiet)" '1 2'
    assert_silent esdb-scavenge -q
    assert_equal "$(esdb-fold item-quiet) $(esdb-fold --reduce '.m += 1' item-quiet)" '{"n":3} {"m":3}'
}

@test "a cutoff with +, after tomorrow or with a doubtful unit removes nothing" {
    three a b
    scavenge --keep 0 --archive b
    for time in +30d ' +1s' 2200-01-01 "$(date -d '3 days' +%F)" -30 -6m '6m ago' -1y6m; do
        run -2 scavenge --before="$time" a
        run -2 scavenge --plan --before="$time" a
        run -2 esdb-archive delete --before="$time" b
    done
    for time in -30d -6min -6months -1h30m yesterday; do assert_silent scavenge --before="$time" a; done
    assert_equal "$(left a) $(esdb-read --count b)" '3 3'
    assert_silent scavenge --before "$(date -d tomorrow +%F)T23:59" a
    assert_silent esdb-archive delete -q --before tomorrow b
    assert_equal "$(left a) $(esdb-archive list | wc -l)" '0 0'
}

@test "an age for a removal needs a clear unit" {
    for age in 2 1.5 6m 1.5m 1d12; do
        run -2 esdb-stream set --max-age "$age" a
        run -2 esdb-init --max-age "$age" other
        run -2 esdb-backup --follow --keep "$age" "$PWD/target"
        assert_output --regexp 'has no unit|minutes or months'
    done
    assert_not_exists other
    assert_silent esdb-stream set
    for age in 2s 6min 6month 500ms 1h30m 0; do assert_silent esdb-stream set --max-age "$age" a; done
}

@test "--remove drops the limits of a pattern, and leaves its archive policy" {
    esdb-stream set --max-count 1 '*'
    esdb-stream set --max-count 5 --max-size 1G --no-require-snapshot --archive a
    run -2 esdb-stream set --remove --max-count 2 a
    assert_silent esdb-stream set --remove a
    run -0 esdb-stream set
    assert_output $'{"pattern":"*","max_count":1}\n{"pattern":"a","archive":true}'
    run -4 esdb-stream set --remove a
}

@test "by address and over HTTP, limits are refused and dropped and logs are declared" {
    needs_built esdb-httpd
    start_server
    expect 204 PUT '/policies/*?max-count=1'
    expect 400 PUT '/policies/a?max-count=0'
    expect 204 PUT '/policies/a?max-count=9&no-require-snapshot'
    run -0 esdb-stream set -S "$URL"
    assert_line '{"pattern":"a","max_count":9,"require_snapshot":false}'
    expect 204 PUT '/policies/a?remove'
    esdb-stream set -S "$URL" --no-require-snapshot b
    esdb-stream set -S "$URL" --remove b
    assert_equal "$(esdb-stream set)" '{"pattern":"*","max_count":1}'
    stop_server
}

@test "a scavenge archives each stream where the last one did, until --no-archive" {
    three a b c d
    scavenge --keep 2 --archive a
    scavenge --keep 2 --archive=one b
    scavenge --keep 2 --archive=two c
    assert_silent scavenge --keep 1 --all
    assert_exists s/archive/a/1-1.archive
    assert_exists one/b/1-1.archive
    assert_exists two/c/1-1.archive
    esdb-stream set --no-archive '*'
    scavenge --keep 0 b
    assert_not_exists one/b/2-2.archive
    assert_equal "$(esdb-read --count a) $(esdb-read --count d)" '3 1'
}

@test "a scavenge that cannot archive as the last one did keeps those events, even with --allow-kept" {
    three a log
    scavenge --keep 2 --archive=cold a
    mv cold away
    run -9 scavenge --keep 1 --all --dry-run
    run -9 scavenge --keep 1 --all --allow-kept
    assert_output --regexp 'a: events are kept, .*cold: no such archive directory.*--no-archive'
    assert_equal "$(left a log)" '2 1'
    esdb-archive relocate cold away
    assert_silent scavenge --keep 1 a
    assert_exists away/a/1-1.archive
}

@test "archiving continues after the last archive has expired, if only one directory can have had it" {
    three a b
    scavenge --keep 2 --archive=one a
    esdb-archive delete -q --archive=one --before tomorrow a
    assert_silent scavenge --keep 1 a
    assert_exists one/a/1-1.archive
    scavenge --keep 2 --archive=two b
    esdb-archive delete -q --archive=two --before tomorrow b
    run -9 scavenge --keep 1 b
    assert_equal "$(left b)" 2
}

@test "a restored store does not continue in the directory of its original" {
    three a
    scavenge --keep 2 --archive=cold a
    esdb-backup -q --no-archive backup
    esdb-backup restore -q backup copy
    run -9 scavenge -S copy --keep 1 a
    assert_output --partial 'may still use it'
    assert_not_exists cold/a/1-1.archive
}

@test "a stream whose snapshots were deleted expires once it is declared a log, unless an erasure has discarded them" {
    esdb-stream set --max-count 1 'log-*'
    three log-1 log-2
    save log-1
    save log-2
    esdb-snapshot delete -q log-1
    esdb-scavenge -q --erase log-2-3
    run -9 esdb-scavenge -q log-1
    esdb-stream set --no-require-snapshot 'log-*'
    assert_silent esdb-scavenge -q log-1
    run -9 esdb-scavenge -q log-2
    assert_equal "$(left log-1 log-2)" '1 2'
}
