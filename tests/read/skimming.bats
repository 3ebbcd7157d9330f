#!/usr/bin/env bats
# A search skims the events that it cannot want. Its answers stay the same.
load ../lib/load

# The C library, which esdb asks about AVX2, reports this level of the processor only with it.
sees_avx2() {
    ld.so --help | grep -q 'x86-64-v3 (supported'
}

@test "random searches give the same answers with AVX2 and without it, when nothing is skimmed" {
    sees_avx2 || skip 'this processor never skims'
    GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2 run ! sees_avx2
    local events=30000
    [ -z "${SANITIZE:-}" ] || events=2000 # the tiny sizes make up for it
    "$REPO/tests/read/compare_searches.py" --searches 100 --events "$events" \
        --tested "$BUILD_DIR/bin/esdb-read" --reference "$BUILD_DIR/bin/esdb-read"
}

@test "searches of a long log find what jq finds, however the text is escaped" {
    new_store store
    awk 'BEGIN { split("a/b a\\/b \\u0061/b A/B a/bc b/a", texts); for (i = 0; i < 30000; i++)
        printf "{\"n\":%d,\"path\":\"%s\",\"rest\":\"%0300d\"}\n", i, i % 97 ? "c/d" : texts[i / 97 % 6 + 1], i }' >log
    esdb-append -q --json -t T log <log
    finds_as_jq() {
        jq "select($1).n" log >expected
        [ -s expected ]
        esdb-read log "${@:2}" --jq .data.n | cmp - expected
    }
    finds_as_jq '.path | contains("a/b")' --grep a/b
    finds_as_jq '.path | ascii_downcase | contains("a/b")' -i --grep a/b
    finds_as_jq '.path | test("a/bc?$")' -E --grep 'a.{1,2}bc?"'
    finds_as_jq '.path == "a/b"' --select '.data.path == "a/b"'
    finds_as_jq '.path == "a/b"' --match '{"data":{"path":"a/b"}}'
}

# fill PERIOD: every so many events, one is of the stream `log`.
fill() {
    new_store store --durability none --segment-size 32M 2>/dev/null
    awk -v period="$1" 'BEGIN { for (i = 0; i < 40000; i++)
        printf "{\"stream_id\":\"%s\",\"event_type\":\"T\",\"data\":\"%s %0900d\"}\n",
            i % period ? "other" : "log", i % 10 ? "info" : "timeout", i }' | esdb-append -q
}

# shrinks ARGUMENT...: cuts the first segment while the search is held back after a part of its output.
shrinks() {
    local segments=(store/log/*.log) status=0 pid
    esdb-read "$@" >whole
    mkfifo pipe
    esdb-read "$@" --threads 2 2>messages >pipe &
    pid=$!
    {
        head -c 1000000 >printed
        chmod u+w "${segments[0]}"
        truncate -s 30000001 "${segments[0]}"
        cat >>printed
    } <pipe
    wait $pid || status=$?
    if [ "$status" -eq 0 ]; then
        cmp whole printed
    else
        [[ $status == [15] ]] || fail "status $status"
        [ -s messages ]
        run -1 grep -v -x -F -f whole printed
    fi
}

@test "a segment that shrinks during a scan gives the whole answer or a failure" {
    fill 1
    shrinks --all -i --grep TIMEOUT
}

@test "a segment that shrinks during the search of a stream gives the whole answer or a failure" {
    fill 1
    shrinks log --grep timeout
}

@test "the same holds if the events of that stream are scattered" {
    fill 10
    shrinks log --grep timeout
}
