#!/usr/bin/env bats
# shellcheck disable=SC2154 # run sets stderr
# A store with a stream for each order. Its jobs do not repeat costly work for each stream.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
    seq -f '{"stream_id":"order-%g","event_type":"Placed","data":{"n":1}}' 120 | esdb-append -q
}

remove() {
    esdb-scavenge -q --keep 0 --no-require-snapshot "$@"
}

# calls_of 'CALL,…' COMMAND…: leaves them in the file calls.
calls_of() {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -qq -y -e trace="$1" -o calls "${@:2}" >/dev/null
}

assert_few_helpers() {
    calls_of execve "$@"
    [ "$(grep -c 'execve(.*esdb-tar' calls)" -le 4 ]
}

@test "backups, restores and an expiry start no helper for each archive" {
    remove --archive 'order-*'
    assert_few_helpers esdb-archive delete -q --before -365d 'order-*'
    assert_few_helpers esdb-backup -q bk
    assert_few_helpers esdb-backup -q bk.tar
    assert_few_helpers esdb-backup -q --follow --once continuous
    assert_few_helpers esdb-backup --verify -q continuous
    assert_few_helpers esdb-backup restore -q bk new
    assert_equal "$(esdb-read -S ./new --with-archive 'order-*' --count)" 120
}

@test "a backup syncs each stream's folder, and their parent once after the last of them" {
    remove --archive 'order-*'
    calls_of fsync esdb-backup -q bk
    assert_equal "$(grep -c '/archive/order-[0-9]*>' calls)" 120
    assert_equal "$(grep -c '/archive>' calls)" 1
    grep /archive calls | tail -n 1 | grep -q '/archive>'
}

@test "reading one order looks at no other order's archives, and still misses its own" {
    remove --archive 'order-*'
    calls_of getdents64 esdb-read --with-archive order-7
    assert_equal "$(grep -o '/archive[^>]*' calls | sort -u)" /archive/order-7
    assert_equal "$(esdb-read --with-archive order-7 order-8 order-7 --count)" 2
    rm -r store/archive/order-7
    run -9 esdb-read --with-archive order-7
}

@test "streams whose names differ only in case keep their own archives" {
    esdb-append -q -t Placed -d n=2 ORDER-7
    remove --archive order-7 ORDER-7
    assert_equal "$(esdb-read --with-archive ORDER-7 --output data)" '{"n":2}'
    assert_equal "$(esdb-read --with-archive order-7 --output data)" '{"n":1}'
}

@test "the policy of a single stream wins over patterns, and is updated by itself" {
    seq -f '{"stream_id":"order-%g","event_type":"Paid"}' 120 | esdb-append -q
    esdb-stream set --max-count 1 'order-*'
    esdb-stream set --max-count 2 'order-1?'
    esdb-stream set --max-count 1 --max-size 1G --archive order-15
    esdb-stream set --update --max-age 30d --json order-15 | jq_true '.max_count == 1 and .max_size == 1073741824 and .archive'
    esdb-stream set --max-count 2 order-7
    esdb-scavenge -q
    assert_equal "$(esdb-stream list | jq -r 'select(.count == 2).stream_id' | xargs)" "$(echo order-1{0..4} order-1{6..9} order-7)"
}

@test "a report sums up the expired orders, and its advice folds the others" {
    esdb-append -q -t Paid -d n=2 order-5
    esdb-scavenge -q --before-version 1 --no-require-snapshot 'order-?' 'order-??'
    run_split esdb-fold --per-stream 'order-*'
    assert_equal "$status" 9
    assert_equal "${#lines[@]}" 21
    assert_equal "$(wc -l <<<"$stderr")" 4
    assert_regex "$stderr" 'order-5: events before version 1 were removed'
    assert_regex "$stderr" '98 streams were left out, .*\(first: order-1\)'

    advice=$(grep -o 'esdb-stream list.*' <<<"$stderr")
    advice=${advice/OPTIONS/--fields stream}
    run_split bash -c "${advice/PATTERN/"'order-???'"}"
    assert_equal "$status $stderr" '0 '
    assert_equal "${#lines[@]} ${lines[0]}" '21 {"stream":"order-100"}'
}

@test "only a person is told that many tiny archives take more space than the log" {
    cp -a store other
    run -0 esdb-scavenge -S ./other --keep 0 --no-require-snapshot --archive 'order-*'
    refute_output --partial 'hint: '
    seq -f %0100g 4000 | esdb-append -q --lines -t Line log
    esdb-stream set --max-count 5 log
    esdb-stream set --max-age 1ms --archive 'order-*'
    ESDB_CLIENT_WATCHED=1 run -0 esdb-scavenge --no-require-snapshot
    assert_line --regexp '^esdb-scavenge: hint: 120 archives of so few events'
    advice=$(grep -o 'esdb-stream set [^,]*' <<<"$output")
    eval "${advice/PATTERN/"'order-*'"}"
    assert_equal "$(esdb-stream set | jq -r .pattern)" log
}

@test "a restore and a check of a backup do not read its newest segment again for each archive" {
    local few
    new_store large
    export ESDB_STORE=$PWD/large
    reads_of() {
        esdb-scavenge -q --keep 0 --no-require-snapshot --archive "$2"
        esdb-backup -q --copy "$1"
        # shellcheck disable=SC2016 # the inner shell expands these
        bash -ec 'esdb-backup restore -q "$0" "$0.new"; esdb-backup -q --verify "$0"; sed -n "s/^rchar: //p" /proc/$$/io' "$1"
    }
    [ -r /proc/self/io ] || skip 'needs the accounting of I/O'
    seq -f '{"stream_id":"order-%g","event_type":"Placed"}' 50 | esdb-append -q
    seq -f %0200g 10000 | esdb-append -q --lines -t Line log
    few=$(reads_of few 'order-1')
    (($(reads_of many 'order-*') < 2 * few))
}

@test "a pattern whose events fill most of the log is not read event by event" {
    new_store large
    awk 'BEGIN {
        for (data = "0"; length(data) < 16000;) data = data data
        for (i = 0; i < 400; i++) {
            print "{\"stream_id\":\"order-" i "\",\"event_type\":\"Placed\",\"data\":\"" data "\"}"
            for (j = 0; j < 20; j++) print "{\"stream_id\":\"log\",\"event_type\":\"Line\"}"
        }
    }' | esdb-append -q -S ./large
    assert_equal "$(esdb-read -S ./large 'order-*' --count --grep 00)" 400
    assert_equal "$(esdb-read -S ./large 'order-*' --count --grep 00 --reverse)" 400
    calls_of pread64 esdb-read -S ./large 'order-*' --count --grep 00
    [ "$(grep -c '\.log>' calls)" -le 200 ]
}
