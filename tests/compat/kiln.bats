#!/usr/bin/env bats
# The size limit, archives, import and subscription of version 0.5.0 keep working. make-kiln shows what the store contains.
load ../lib/load
load ../lib/merging
load released

setup() {
    esdb_setup
    copy_released 0.5.0 kiln kiln.answers kiln-logs
}

# bats test_tags=quick
@test "0.5.0: its store with a size limit gives the same answers, also with new indexes" {
    answers kiln | diff kiln.answers -
    rm kiln/log/*.idx kiln/tables/archives
    answers kiln | diff kiln.answers -
}

# bats test_tags=quick
@test "0.5.0: its store and its archives verify" {
    verifies kiln
    esdb-archive verify -q
}

# import_logs COUNT: after an import, the store has the first COUNT lines, each of them once.
import_logs() {
    run -0 esdb-append -q --lines -t Line --resume app --files 'kiln-logs/app.log*' app
    assert_equal "$(esdb-read app --output data)" "$(seq -f 'firing %g is hot' "$1")"
}

# bats test_tags=quick
@test "0.5.0: its import of rotated files continues within a line, and after another rotation" {
    import_logs 7
    echo ' is hot' >>kiln-logs/app.log
    import_logs 8
    mv kiln-logs/app.log.2.gz kiln-logs/app.log.3.gz
    gzip <kiln-logs/app.log.1 >kiln-logs/app.log.2.gz
    mv kiln-logs/app.log kiln-logs/app.log.1
    echo 'firing 9 is hot' >kiln-logs/app.log
    import_logs 9
}

# assert_delivers NUMBER...: the subscription delivers these lines, split into fields.
assert_delivers() {
    run -0 esdb-tail --name alarm --once --jq '.data | {n, state}'
    assert_output "$(printf '{"n":%d,"state":"hot"}\n' "$@")"
}

# bats test_tags=quick
@test "0.5.0: its subscription continues with parsed fields, also for the event that it parked" {
    printf 'firing 8 is cold\nfiring 9 is hot\n' | esdb-append -q --lines -t Line app
    assert_delivers 4 5 6 7 9
    esdb-sub parked retry alarm --every
    assert_delivers 2
}

# bats test_tags=quick
@test "0.5.0: its archives hold what a rule and the size limit removed, and a missing one is reported" {
    assert_numbers 7 10 pots --no-archive
    assert_numbers 1 10 pots
    assert_numbers 231 300 heat --no-archive
    assert_numbers 1 300 heat
    rm kiln/archive/heat/146-229.archive
    run -9 esdb-read heat --with-archive --count
    assert_output --partial 'versions 146..229 were archived'
}

# bats test_tags=quick
@test "0.5.0: its size limit still removes the oldest events of the matching stream, and no others" {
    seq 301 600 | jq -c '{event_type: "Measured", data: {n: ., padding: (" " * 880)}}' | esdb-append -q --batch 10 heat
    esdb-scavenge -q --archive
    esdb-stat --json | jq_true '.log_size + .index_size <= 300 * 1024'
    # How many events fit depends on the file system.
    kept=$(esdb-read heat --count --no-archive)
    assert [ "$kept" -gt 0 ]
    assert_numbers $((601 - kept)) 600 heat --no-archive
    assert_numbers 1 600 heat
    assert_numbers 7 10 pots --no-archive
    import_logs 7
    verifies kiln
}
