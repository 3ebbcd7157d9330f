#!/usr/bin/env bats
# A search skims the events that it cannot want. Its answers stay the same.
load ../lib/load

@test "random searches give the answers of a reader that does not skim" {
    local events=30000
    [ -z "${SANITIZE:-}" ] || events=2000 # the tiny sizes make up for it
    "$REPO/tests/read/compare_searches.py" --searches 100 --events "$events" \
        --tested "$BUILD_DIR/bin/esdb-read" --reference "$BUILD_DIR/bin/esdb-read"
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
