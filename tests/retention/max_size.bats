#!/usr/bin/env bats
# esdb-stream set --max-size: a scavenge removes the oldest events of the matching streams until the store fits.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store --segment-size 64K --durability none
}

# log KIB STREAM...: appends about that much, in events of 1 KiB that go to the streams in turn.
log() {
    awk -v n="$1" -v names="${*:2}" 'BEGIN {
        count = split(names, name)
        for (i = 0; i < n; i++)
            printf "{\"stream_id\":\"%s\",\"event_type\":\"T\",\"data\":\"%880d\"}\n", name[i % count + 1], i
    }' | esdb-append -q --batch 10
}

size() {
    local archives
    archives=$(find "$ESDB_STORE/tables" -name 'archives*' -printf '%b\n' | jq -s 'add // 0')
    esdb-stat --json | jq ".log_size + .index_size + .table_size - 512 * $archives"
}

count() {
    esdb-read --count "$@"
}

# A file may take more space afterwards, so this keeps a test from depending on when the kernel does it.
write_back() {
    find "$ESDB_STORE" -type f -exec sync {} +
}

# fits KIB: the store is within the limit, and not much more than a segment with its index below it.
fits() {
    write_back
    assert [ "$(size)" -le $(($1 * 1024)) ]
    assert [ "$(size)" -ge $((($1 - 128) * 1024)) ]
}

@test "a limit is shown with the policy, and neither replaces the other" {
    esdb-stream set --max-count 5 b
    esdb-stream set --max-size 1M b
    esdb-stream set --max-size 20G --max-age 1s c
    esdb-stream set --max-size 2T a
    assert_equal "$(esdb-stream set | jq -s ".[0].max_size")" 2199023255552
    esdb-stream set --max-size 3K a
    esdb-stream set --max-count 6 b
    run -0 esdb-stream set
    assert_output '{"pattern":"a","max_size":3072}
{"pattern":"b","max_count":6,"max_size":1048576}
{"pattern":"c","max_age_us":1000000,"max_size":21474836480}'
    run -0 esdb-stream set --output csv
    assert_line --index 0 --partial pattern,max_age_us,max_count,max_size
    for pattern in a b c; do esdb-stream set --max-size 0 "$pattern"; done
    run -0 esdb-stream set
    assert_output $'{"pattern":"b","max_count":6}\n{"pattern":"c","max_age_us":1000000}'
}

@test "a refused limit changes nothing" {
    run -2 esdb-stream set --max-size big a
    run -2 esdb-stream set --max-size 1M
    # shellcheck disable=SC2016 # a system stream
    run -2 esdb-stream set --max-size 1M --max-count 1 '$snapshot:*'
    assert_output --partial 'cannot have a size limit'
    assert_empty_stdout esdb-stream set
}

@test "the oldest events of the matching streams go, and no others" {
    log 400 logs-old orders
    log 2000 logs-a logs-b
    esdb-stream set --max-size 1M 'logs-*'
    run -0 esdb-scavenge -q
    assert_output ''
    fits 1024
    assert_equal "$(count orders) $(count logs-old)" '200 0'
    assert [ $((($(count logs-a) - $(count logs-b)) ** 2)) -le 1 ]
    assert_equal "$(esdb-read logs-a -r -n 1 --jq .version)" 999
    kept=$(count --all)
    esdb-scavenge -q
    assert_equal "$(count --all)" "$kept"
    esdb-verify -q
}

@test "nothing goes if other streams are too large, even with --allow-kept" {
    log 1500 logs-a orders orders
    esdb-stream set --max-size 800K 'logs-*'
    for option in -q --allow-kept --dry-run --no-compact; do
        run -9 esdb-scavenge "$option"
        assert_output --regexp 'logs-\*: the store takes .* 1[0-9]{6} of other or deleted streams'
        assert_equal "$(count logs-a)" 500
    done
}

@test "a subscription keeps events, and another stream is not emptied in vain" {
    esdb-sub create reader logs-held --from start
    log 2000 logs-held logs-held logs-held logs-free
    esdb-stream set --max-size 1M 'logs-*'
    for _ in 1 2; do
        run -9 esdb-scavenge
        assert_output --partial 'logs-held: keeps events that the subscription reader'
        assert_output --partial 'more than its size limit of 1048576'
        assert_equal "$(count logs-held)" 1500
        assert [ "$(count logs-free)" -gt 100 ]
        assert [ "$(count logs-free)" -lt 300 ]
    done
    esdb-scavenge -q --ignore-subscriptions
    fits 1024
}

@test "other matching streams make up for held events if that is enough" {
    esdb-sub create reader logs-held --from start
    log 300 logs-held
    log 1700 logs-free
    esdb-stream set --max-size 1M 'logs-*'
    run -0 esdb-scavenge -q
    assert_output --partial 'logs-held keeps 300 older events until the subscription reader'
    fits 1024
    assert_equal "$(count logs-held)" 300
}

@test "indexes that would stay are not taken for a gain" {
    log 2000 orders logs-a logs-a logs-a
    esdb-stream set --max-size 900K 'logs-*'
    run -9 esdb-scavenge -q
    assert_equal "$(count logs-a)" 1500
}

@test "a stream that has a snapshot keeps the events after it" {
    log 100 logs-a
    esdb-snapshot save logs-a --version 99 <<<'{}'
    log 1500 logs-a
    esdb-stream set --max-size 1M 'logs-*'
    run -9 esdb-scavenge -q
    assert_output --partial 'no snapshot covers'
    assert_equal "$(count logs-a)" 1500
    esdb-scavenge -q --no-require-snapshot
    fits 1024
}

@test "what is hidden, expired or compressible is reclaimed before any event goes" {
    log 500 logs-a
    log 2000 hidden expired
    esdb-stream truncate --before 1000 hidden
    esdb-stream set --max-count 1 expired
    esdb-stream set --max-size 1M 'logs-*'
    assert_equal "$(esdb-scavenge --dry-run | jq -r .stream_id)" expired
    esdb-scavenge -q
    assert_equal "$(count logs-a)" 500
    log 700 logs-a
    assert [ "$(size)" -gt 1048576 ]
    esdb-scavenge -q --compress
    assert_equal "$(count logs-a)" 1200
}

@test "compressed logs are not removed in vain for events that do not compress" {
    noise 900000 | base64 -w 1000 | awk '{
        printf "{\"stream_id\":\"blobs\",\"event_type\":\"T\",\"data\":\"%s\"}\n", $0
        printf "{\"stream_id\":\"logs-a\",\"event_type\":\"T\",\"data\":\"%3000d\"}\n", NR
    }' | esdb-append -q --batch 10
    esdb-stream set --max-size 1M 'logs-*'
    run -9 esdb-scavenge -q --compress
    assert_equal "$(count logs-a)" 1200
}

@test "archives get the events and do not count" {
    log 2000 logs-a
    esdb-stream set --max-size 512K 'logs-*'
    esdb-scavenge -q --archive
    fits 512
    assert_equal "$(count logs-a --with-archive)" 2000
}

@test "a dry run, a plan and --no-compact agree, and reach the limit" {
    log 2000 logs-a logs-b
    esdb-stream set --max-size 1M 'logs-*'
    esdb-stream set --max-count 900 logs-a
    cuts=$(esdb-scavenge --dry-run | jq -c '[.stream_id, .count]')
    esdb-scavenge --plan >plan.json
    assert_equal "$(jq -c '.cuts[] | [.stream_id, .count]' plan.json)" "$cuts"
    assert_equal "$(count --all)" 2000
    cp -a store copy
    esdb-scavenge -q --apply plan.json
    fits 1024
    kept=$(count --all)
    export ESDB_STORE=copy
    esdb-scavenge -q --no-compact
    esdb-scavenge -q --no-compact
    assert [ "$(count --all)" -gt $((kept - 40)) ]
    esdb-scavenge -q --compact-only
    fits 1024
}

@test "a plan that has become too small removes no more, and says so" {
    log 2000 logs-a
    esdb-stream set --max-size 1M 'logs-*'
    esdb-scavenge --plan >plan.json
    log 500 logs-a
    run -9 esdb-scavenge -q --apply plan.json
    assert_output --partial 'the plan does not remove enough'
    assert_equal "$(count logs-a)" $((2500 - $(jq '.cuts[0].count' plan.json)))
}

@test "a plan whose limit was removed removes nothing, and says why" {
    log 2000 logs-a
    esdb-stream set --max-size 1M 'logs-*'
    esdb-scavenge --plan >plan.json
    esdb-stream set --max-size 0 'logs-*'
    run -3 esdb-scavenge -q --apply plan.json
    assert_output 'esdb-scavenge: logs-a: its size limit or policy was removed since the plan was made; make a new plan'
    assert_equal "$(count logs-a)" 2000
}

@test "rules, --compact-only and runs for other streams apply no limit; a named stream loses only its share" {
    log 2000 logs-a logs-b
    log 1 orders
    esdb-stream set --max-size 1M 'logs-*'
    esdb-scavenge -q --compact-only
    esdb-scavenge -q --keep 1000 --all
    esdb-scavenge -q orders
    assert_equal "$(count --all)" 2001
    run -9 esdb-scavenge -q logs-a
    assert_output --partial 'without naming streams'
    assert_equal "$(count logs-b)" 1000
    assert [ "$(count logs-a)" -gt 250 ]
    assert [ "$(count logs-a)" -lt 500 ]
    esdb-scavenge -q 'logs-*'
    fits 1024
}

@test "the size that a run has reached does not grow when the store is written to the disk" {
    for way in rounds plan; do
        new_store "$way" --segment-size 64K --durability none
        log 2000 logs-a logs-b
        esdb-stream set --max-size 1M 'logs-*'
        if [ "$way" = plan ]; then
            esdb-scavenge --plan >plan.json
            rm plan/log/*.live # --plan has synced this index, so let --apply begin with a new one
            esdb-scavenge -q --apply plan.json
        else
            esdb-scavenge -q
        fi
        reached=$(stat -c %b "$way"/log/*.live)
        write_back
        assert_equal "$(stat -c %b "$way"/log/*.live)" "$reached"
    done
}

@test "equal limits act together, and a smaller one acts first" {
    log 2000 a b
    esdb-stream set --max-size 800K a
    esdb-stream set --max-size 800K b
    esdb-scavenge -q
    fits 800
    assert [ $((($(count a) - $(count b)) ** 2)) -le 1 ]
    kept=$(count b)
    esdb-stream set --max-size 700K a
    log 500 a
    esdb-scavenge -q
    fits 700
    assert_equal "$(count b)" "$kept"
}

@test "a larger limit is kept although a smaller one cannot be reached" {
    log 2000 a b b b
    esdb-stream set --max-size 200K a
    esdb-stream set --max-size 1M b
    run -9 esdb-scavenge -q
    assert_output --regexp '^esdb-scavenge: a: .* limit of 204800'
    fits 1024
    assert [ "$(count a)" -gt 150 ]
}

@test "a limit below the size of the active segment is reached; one below that of an empty store is refused" {
    new_store large --durability none
    log 3000 logs-a
    esdb-stream set --max-size 20K 'logs-*'
    run -9 esdb-scavenge -q
    assert_equal "$(count logs-a)" 3000
    for limit in 3600 3000 1024; do
        esdb-stream set --max-size "${limit}K" 'logs-*'
        esdb-scavenge -q
        write_back
        assert [ "$(size)" -le $((limit * 1024)) ]
        assert [ "$(count logs-a)" -gt $((limit * 2 / 3)) ]
    done
}

@test "it works by address, for those who may delete the streams" {
    log 2000 logs-a
    esdb-token keygen admin.key | xargs esdb-token trust
    esdb-token issue --key admin.key --allow admin/scavenge='*' --allow stream/delete='logs-*' >token
    start_server
    ESDB_TOKEN_FILE=token run -7 esdb-stream set -S "$URL" --max-size 1M '*'
    ESDB_TOKEN_FILE=token esdb-stream set -S "$URL" --max-size 1M 'logs-*'
    ESDB_TOKEN_FILE=token esdb-scavenge -q -S "$URL"
    fits 1024
}

@test "the doctor warns only of a store that has stayed over its limit" {
    state() {
        esdb-doctor --json | jq -r 'select(.check == "size") | .state'
    }
    # days_ago N: appends the events with that time.
    days_ago() {
        jq -c --argjson t "$(date +%s)" --argjson n "$1" '.epoch_us = ($t - $n * 86400) * 1000000' |
            esdb-append -q --preserve --system --batch 10
    }
    log 2000 logs-a
    assert_empty_stdout state
    esdb-stream set --max-size 1M 'logs-*'
    esdb-read --all --system --jq '{stream_id, event_type, data}' >events
    for case in 1:ok 3:warning; do
        new_store "old-${case%:*}" --segment-size 64K --durability none
        days_ago "${case%:*}" <events
        assert_equal "$(state)" "${case#*:}"
    done
    esdb-scavenge -q
    assert_equal "$(state)" ok
    log 2000 logs-a
    assert_equal "$(state)" ok
}

@test "--archive without a location warns if the configuration has one" {
    log 10 logs-a
    printf 'defaults: {retention: {archive: %s/old}}\n' "$PWD" >config.yaml
    ESDB_CONFIG=$PWD/config.yaml run -0 esdb-scavenge -q --archive
    assert_output --partial "leave it out to use $PWD/old"
    ESDB_CONFIG=$PWD/config.yaml assert_empty_stdout esdb-scavenge -q
}

@test "the index of the archives takes nothing from the limit" {
    esdb-stream set --max-size 600K 'logs-*'
    for _ in 1 2 3 4; do
        seq 15000 | esdb-append -q --lines -t T --batch 200 logs-a
        esdb-scavenge -q --archive=outside
        fits 600
        assert [ "$(count logs-a)" -gt 1000 ]
    done
}

@test "esdb-stat and the doctor show the limit, and the index of archives beside it" {
    esdb-stat --json | jq_true 'has("max_size") | not'
    esdb-stream set --max-size 600K 'logs-*'
    esdb-stream set --max-size 2M other
    seq 15000 | esdb-append -q --lines -t T --batch 200 logs-a
    esdb-scavenge -q --archive=outside
    write_back
    assert_equal "$(esdb-stat --json | jq -c '[.max_size, .counted_size, .removal_records_size]')" "[614400,$(size),0]"
    esdb-stat --json | jq_true '.archive_index_size > 0 and .counted_size + .archive_index_size == .log_size + .index_size + .table_size'
    run -0 esdb-stat
    assert_line --regexp '^size limit +600'
    assert_line --regexp '^not counted .* in the index of archives'
    run esdb-doctor
    assert_line --regexp '^ok +size .*the index of archives takes another'
}

@test "the doctor warns of a limit for which the disk has no room" {
    esdb-stream set --max-size 900000T 'logs-*'
    run esdb-doctor --json
    jq 'select(.check == "size")' <<<"$output" >finding
    jq_true '.state == "warning"' <finding
    pattern=$(sh -c "$(jq -r .command finding)" | jq -r .pattern)
    esdb-stream set --max-size 1M "$pattern"
    run esdb-doctor
    assert_line --regexp '^ok +size '
}

@test "no event goes for the reserve of the active segment" {
    new_store large --segment-size 4M --durability none
    log 6600 logs-a
    limit=$(($(size) - 500000))
    esdb-stream set --max-size "$limit" 'logs-*'
    assert_empty_stdout esdb-scavenge --dry-run
    assert_empty_stdout esdb-scavenge -q
    assert_equal "$(count logs-a)" 6600
    write_back
    assert [ "$(size)" -le "$limit" ]
}

@test "no event goes for the reserve that the run's own truncations make" {
    for streams in 300 600 1100; do
        new_store "of-$streams" --durability none
        log 6000 "$(seq -s ' ' -f 'logs-%g' "$streams")"
        esdb-stream set --max-size 2M 'logs-*'
        assert_empty_stdout esdb-scavenge -q
        write_back
        assert [ "$(size)" -le $((2 * 1024 * 1024)) ]
        # An event takes about 1 KiB, and so does at most what a truncation leaves of a stream.
        assert [ "$(count 'logs-*')" -gt $((1800 - streams)) ]
    done
}

@test "two runs at once keep about as many events as one" {
    new_store full --durability none
    log 6000 "$(seq -s ' ' -f 'logs-%g' 800)"
    esdb-stream set --max-size 4M 'logs-*'
    cp -a full alone
    esdb-scavenge -q -S alone
    for delay in 0 0 0 0.02 0.05 0.1; do
        rm -rf together && cp -a full together
        esdb-scavenge -q -S together 3>&- &
        first=$!
        sleep "$delay" # sleep: it only varies how the runs overlap; the result must hold for any delay
        esdb-scavenge -q -S together
        wait "$first"
        assert [ "$(count -S together 'logs-*')" -gt $(($(count -S alone 'logs-*') * 9 / 10)) ]
    done
}

@test "what proofs keep of removed events takes nothing from the limit" {
    needs_built esdb-proof
    new_store proven --segment-size 256K
    esdb-proof start
    esdb-stream set --max-size 1M 'logs-*'
    for _ in 1 2 3 4; do
        seq 10000 | esdb-append -q --lines -t T --batch 200 logs-a
        assert_empty_stdout esdb-scavenge -q
        assert [ "$(count logs-a)" -gt 3500 ]
    done
    removed=$((40000 - $(count logs-a)))
    esdb-stat --json | jq_true ".counted_size <= .max_size and (.removal_records_size / $removed | . >= 56 and . < 80)"
    run esdb-doctor --max-age 0
    assert_line --regexp '^ok +size .*the records of removals take another'
}
