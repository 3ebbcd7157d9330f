#!/usr/bin/env bats
# A reader's memory does not grow with the number of compressed segments. There are 130, more than a handle keeps descriptors
# for. They have 1 MiB each, or 128 MiB with FULL_SIZE=1, which "make soak" sets.
load ../lib/load
load ../lib/http

setup_file() {
    local segment_mib=1
    export LARGE=$BATS_FILE_TMPDIR/large LIMIT_MIB=96
    [ -z "${FULL_SIZE:-}" ] || segment_mib=128 LIMIT_MIB=1024
    "$BATS_TEST_DIRNAME/make-large-store" "$LARGE" 130 "$segment_mib"
}

# Sanitizers do not start under the limit. Each thread's stack counts towards it, so the command gets one core.
limited() (
    is_variant || ulimit -d $((LIMIT_MIB * 1024))
    taskset -c "$(awk -F '[\t,-]' '/^Cpus_allowed_list/ { print $2 }' /proc/self/status)" "$@"
)

use_copy() {
    cp -a "$LARGE" changed
    LARGE=$PWD/changed
}

same_under_limit() {
    echo "$*"
    ESDB_STORE=$LARGE "$@" >expected
    [ -s expected ]
    ESDB_STORE=$LARGE limited "$@" >actual
    cmp expected actual
}

same_everywhere() {
    same_under_limit "$@"
    ESDB_STORE=$URL "$@" >actual
    cmp expected actual
}

@test "many compressed segments give the same answers locally, by address and with limited memory" {
    start_server -S "$LARGE"
    same_everywhere esdb-stream list
    assert_equal "$(wc -l <expected)" 132
    same_everywhere esdb-stream info thin job-70
    same_everywhere esdb-read thin
    assert_equal "$(jq .data.n expected)" "$(seq 130)"
    local id time
    id=$(jq -r 'select(.data.n == 100).event_id' expected)
    time=$(jq -r 'select(.data.n == 100).epoch_us / 1e6 | floor | todate' expected)
    same_everywhere esdb-read thin -r
    same_everywhere esdb-read 'job-*'
    assert_equal "$(wc -l <expected)" 130
    same_everywhere esdb-read --all --count
    same_everywhere esdb-read --all -t Counted --since "$time" --no-warn removed-events
    same_everywhere esdb-read --all -E --grep '"n":1[0-9]'
    same_everywhere esdb-fold --sum .data.n thin
    same_everywhere esdb-fold --per-stream --no-snapshot --reduce '.n += 1' thin 'job-*'
    same_everywhere esdb-tail thin --from start --once
    same_everywhere esdb-trace chain "$id"
    same_everywhere bash -o pipefail -c 'esdb-stat --json | jq .end_position'
}

@test "a subscription passes many compressed segments by address and with limited memory" {
    start_server -S "$LARGE"
    esdb-sub -S "$LARGE" create limited thin --from start
    esdb-sub -S "$LARGE" create served thin --from start
    same_everywhere bash -o pipefail -c 'esdb-sub lag served | jq "del(.lag_seconds)"'
    limited esdb-tail -S "$LARGE" --name limited --once --jq .data.n >actual
    seq 130 | cmp - actual
    esdb-tail -S "$URL" --name served --once --jq .data.n >actual
    seq 130 | cmp - actual
}

@test "many compressed segments are verified, backed up and compared with limited memory" {
    limited esdb-verify -S "$LARGE"
    limited esdb-scavenge -S "$LARGE" --dry-run
    limited esdb-backup -S "$LARGE" copy
    limited esdb-diff "$LARGE" copy
}

@test "snapshots, schemas and links work on many compressed segments by address and with limited memory" {
    use_copy
    echo '{}' | limited esdb-snapshot save -S "$LARGE" --version 100 thin
    limited esdb-schema register -S "$LARGE" Counted --version 1
    limited esdb-link create -S "$LARGE" copies thin
    limited esdb-link run -S "$LARGE" --once
    start_server -S "$LARGE"
    same_everywhere esdb-snapshot load thin
    same_everywhere esdb-schema test Counted
    same_everywhere esdb-read --link copies
    assert_equal "$(jq .data.n expected)" "$(seq 130)"
}

@test "many compressed segments are examined, dumped and archived with limited memory" {
    use_copy
    limited esdb-doctor -q "$LARGE"
    limited esdb-dump -S "$LARGE" >/dev/null
    limited esdb-scavenge -q -S "$LARGE" --archive --before-version 2 --no-require-snapshot thin
    same_under_limit esdb-archive read thin
    same_under_limit esdb-read thin --with-archive
    assert_equal "$(jq .data.n expected)" "$(seq 130)"
}

@test "SQL reads many compressed segments with limited memory" {
    needs_built esdb.so
    if is_variant && [[ ${CC:-} == *clang* ]]; then skip "clang's sanitizers cannot be loaded into sqlite3"; fi
    same_under_limit "$REPO/tests/sql/with-extension" "${SQLITE3:-sqlite3}" -batch -init /dev/null :memory: '.load esdb' \
        "SELECT data ->> 'n' FROM esdb_events('$LARGE') WHERE stream_id = 'thin'"
    seq 130 | cmp - expected
}

@test "a scavenge indexes each large segment before it rewrites the next" {
    new_store other --segment-size 6M
    for _ in 1 2 3; do
        events 2 old | esdb-append -q
        seq -f %08000g 800 | esdb-append -q --lines -t Line --batch 50 log
    done
    esdb-scavenge -q
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o calls -e trace=/rename \
        esdb-scavenge -q --no-require-snapshot --keep 1 old
    assert_regex "$(grep -oE '\.(log|idx)"' calls | tr -d '"\n')" '(\.log\.idx){3}'
}
