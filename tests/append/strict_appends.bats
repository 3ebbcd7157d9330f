#!/usr/bin/env bats
# Status 9 means that nothing was written. Only --files may stop later.
load ../lib/load
load ../lib/http

stored() { esdb-read --all --count; }

# refuses WARNING INPUT ARGUMENT...: nothing is written until the warning is accepted.
refuses() {
    local name=$1 before
    printf '%b' "$2" >input
    shift 2
    before=$(stored)
    run -9 esdb-append --strict "$@" <input
    assert_equal "$(grep -cF "[$name]" <<<"$output") $(stored)" "1 $before"
    run -0 esdb-append --strict --no-warn "$name" "$@" <input
    refute_output --partial warning
    assert [ "$(stored)" -gt "$before" ]
}

@test "a doubt refuses a small input whole, in each form and by address" {
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        refuses idempotency '' -S "$store" --idempotent -t A --no-data s
        refuses doubtful-argument '' -S "$store" -t A --no-data "new-$(stored)*"
        refuses input-format 'n,m\n1,1\nx,1\n' -S "$store" --csv -t A s
        refuses input-format 'good\nbad \xff\n' -S "$store" --lines -t A s
        refuses input-format '{"n":1}\n' -S "$store" --map metadata.by=.by -t A s
        refuses idempotency '{"events":[{}]}\n' -S "$store" --commands --idempotent -t A s
    done
}

@test "a doubt after the first write keeps the status" {
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -0 esdb-append -S "$store" --strict --batch 1 --csv -t A s <<<$'n,m\n1,1\nx,1'
        assert_output --partial '[input-format]'
    done
    assert_equal "$(stored)" 4
}

@test "a --source that was used for another stream has status 9, and a plain repeat has not" {
    for _ in 1 2; do assert_empty_stdout esdb-append -q --strict --source m:1 -t A --no-data s; done
    run -9 esdb-append --strict --source m:1 -t A --no-data other
    assert_output --partial '[idempotency]'
    assert_equal "$(stored)" 1
}

@test "--files stops at a doubt after it has written, and again until that is accepted" {
    local import=(esdb-append -q --strict --resume logs --files '*.log' --lines --batch 1 -t A s)
    printf 'good\nbad \xff\nlast\n' >a.log
    run -9 "${import[@]}"
    run -9 "${import[@]}"
    assert_equal "$(stored)" 1
    assert_empty_stdout "${import[@]}" --no-warn input-format
    assert_equal "$(stored)" 3
}

@test "--files does not record a doubt about a file that it refuses" {
    esdb-append -q --resume logs --lines -t A s <<<earlier
    echo other >a.log
    run -9 esdb-append --strict --resume logs --files a.log --lines -t A s
    refuses file-identity '' --resume logs --files a.log --lines -t A s
}
