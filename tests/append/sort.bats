#!/usr/bin/env bats
# esdb-append: history that is not in order, and the advice about its times.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf 'at,n\n2024-01-05T09:00:00Z,1\n2024-03-01T09:00:00Z,3\n2024-01-05T10:00:00+01:00,2\n2024-01-01T09:00:00Z,0\n' >in.csv
}

order() {
    esdb-read "$@" s | jq -j .data.n
}

# larger_than_memory: 36 events of 1 MB, the newest first.
larger_than_memory() {
    local n
    head -c 1000000 /dev/zero | tr '\0' x >filler
    for n in {36..1}; do
        printf '{"event_type":"T","epoch_us":%d,"data":"' "$n"
        cat filler
        echo '"}'
    done
}

# bats test_tags=quick
@test "without --sort, the advice leads to a complete import" {
    local import=(esdb-append -q --csv -t T --map epoch_us=.at s) advice
    run_split "${import[@]}" <in.csv
    assert_equal "$status" 3
    assert_regex "$stderr" '2 events written, up to line 3, and older ones cannot follow: start again in a new store, with '
    read -ra advice <<<"${stderr##*, with }"
    "${import[@]}" "${advice[@]}" <in.csv
    assert_equal "$(order -S NEW)" 0123
    assert_equal "$(esdb-read -S NEW s -n 1 | jq .epoch_us)" 1704099600000000

    run_split "${import[@]}" --sort <in.csv
    assert_regex "$status $stderr" '^3 .*line 2, .*import older history first, into a new store.*nothing was written$'
    run_split "${import[@]}" -S atomic --create --atomic <in.csv
    assert_regex "$stderr" 'nothing was written; start again with --sort$'
    run_split "${import[@]}" -S ids --create --idempotent --map 'event_id={.n}' <in.csv
    assert_regex "$stderr" 'nothing was written; start again with --sort$'
}

@test "--sort takes every form of input that has times" {
    esdb-append -q --csv --sort -t T --map epoch_us=.at s <in.csv
    tr , '\t' <in.csv | gzip | esdb-append -q -S tsv --create --tsv --sort --batch 3 -e no-stream -t T --map epoch_us=.at s
    esdb-read s | jq -s 'sort_by(-.epoch_us)' | esdb-append -q -S array --create --sort --preserve --atomic
    esdb-read s --output cloudevents | jq -sc 'group_by(.time) | reverse | .[][]' |
        esdb-append -q -S cloud --create --sort --preserve
    esdb-read s | jq -sc 'sort_by(-.epoch_us)[] | .data + {epoch_us}' |
        esdb-append -q -S mapped --create --sort -t T --map epoch_us=.epoch_us s
    for copy in tsv array cloud mapped; do
        assert_equal "$(esdb-read -S $copy s --fields epoch_us,data)" "$(esdb-read s --fields epoch_us,data)"
    done
}

@test "--sort=PATH, and --sort without --preserve, leave the events the time of the append" {
    esdb-append -q -t T --no-data newer
    run esdb-append --csv --sort=.at --batch 2 -t T s <in.csv
    assert_equal "$(jq -j .lines <<<"$output")" 05
    assert_equal "$(esdb-read s -n 1 --fields data)" '{"data":{"at":"2024-01-01T09:00:00Z","n":0}}'
    esdb-append -q --sort -t T s <<<'{"epoch_us":7,"data":{"n":5}} {"epoch_us":6,"data":{"n":4}}'
    assert_equal "$(order)" 012345
}

@test "--sort writes nothing of an invalid input, unless it may skip" {
    printf '%s\n' '{"epoch_us":9,"data":{"n":2}}' '{"epoch_us":8,"event_id":"a\nb"}' '{}' '{"epoch_us":7,"data":{"n":1}}' >in
    run_split esdb-append -q --sort --preserve -t T s <in
    assert_message 8 'esdb-append: line 2, byte 26: event_id holds a control character
esdb-append: nothing was written'
    run_split esdb-append -q --sort --preserve --on-error skip -t T s <in
    assert_regex "$status $stderr" '^8 .*line 3, byte 1: epoch_us is missing, which --sort needs.*2 events written, 2 bad'
    assert_equal "$(order)" 12
}

@test "--sort refuses what it cannot do; with --idempotent, a repeat continues" {
    local words why import=(esdb-append -q --csv --sort --idempotent --batch 2 -t T --map epoch_us=.at --map 'event_id={.n}' s)
    while IFS='|' read -r words why; do
        # shellcheck disable=SC2086 # several words
        run_split esdb-append -t T $words s <in.csv
        assert_regex "$status $stderr" "^2 esdb-append: $why"
    done <<'END'
--sort --lines|--sort needs events with times
--sort --no-data|--sort needs events with times
--sort --csv|--sort needs a time
--sort --preserve --resume x|--sort cannot be used with --resume
--sort --preserve --system|--sort cannot be used with --system
--sort=.at|--sort=PATH requires --csv
--sort=.at --csv --map epoch_us=.at|--sort=PATH cannot be used with --map epoch_us
--sort=at --csv|--sort: PATH must be like
--sort= --csv|--sort: PATH must be like
END
    grep -v ',[23]$' in.csv | "${import[@]}"
    "${import[@]}" <in.csv
    assert_equal "$(order)" 0123
}

@test "the temporary file of --sort has no name, and without room for it nothing is written" {
    mkdir tmp
    mkfifo pipe
    larger_than_memory >in
    export TMPDIR=$PWD/tmp
    run_split bash -c 'ulimit -f 1024 && exec esdb-append -q --sort --preserve s' <in
    assert_message 1 "esdb-append: --sort: a temporary file in $TMPDIR (TMPDIR can name another directory): File too large
esdb-append: nothing was written"

    esdb-append -q --sort --preserve s <pipe 3>&- &
    local pid=$!
    exec 7>pipe
    cat in >&7
    wait_for 60 eval "readlink /proc/$pid/fd/* | grep -q '/tmp/[^/]* (deleted)'"
    kill -KILL "$pid"
    wait "$pid" || true
    exec 7>&-
    assert_equal "$(ls -A tmp)$(esdb-read --all --count)" 0

    esdb-append -q --sort --preserve s <in
    assert_equal "$(esdb-read s --fields epoch_us | jq .epoch_us)" "$(seq 36)"
}

@test "a date whose clock is empty is not midnight" {
    run -8 esdb-append --csv -t T --map 'epoch_us={.day} {.clock}Z' s <<<$'day,clock\n2024-03-04,'
    assert_output --partial '.clock is empty, which epoch_us needs'
}

@test "the template that a message shows reads the time" {
    local time from advice
    export TZ=CET-1CEST,M3.5.0,M10.5.0/3
    for time in 2024-03-04 '2024/03/04 00:00:00.000' '3/4/2024 12:00:00 AM' 04-Mar-24 'Mon Mar 04 01:00:00 CET 2024' \
        20240304 20240304000000 45355 638451072000000000; do
        for from in .t '{.t}'; do
            run_split esdb-append -q -t T --map "epoch_us=$from" s <<<"{\"t\":\"$time\"}"
            assert_equal "$status" 8
            IFS="'" read -r _ advice _ <<<"$stderr"
            esdb-append -q -t T --map "epoch_us=$advice" s <<<"{\"t\":\"$time\"}"
        done
    done
    assert_equal "$(esdb-read s --fields epoch_us | uniq -c | xargs)" '18 {epoch_us:1709510400000000}'
}

@test "a CloudEvent may be older than 1970, unless its time is kept" {
    local time event='{"specversion":"1.0","id":"1","source":"/s","type":"T","time":"TIME"}'
    for time in 1961-08-04T12:00:00Z 1970-01-01T00:00:00Z 1600-02-29T00:00:00Z; do
        run -8 esdb-append --preserve s <<<"${event/TIME/$time}"
        esdb-append -q s <<<"${event/TIME/$time}"
    done
    run -8 esdb-append s <<<"${event/TIME/1900-02-29T00:00:00Z}"
}
