#!/usr/bin/env bats
# shellcheck disable=SC2030,SC2031,SC2154 # variables of one test; $stderr is of bats
# -A, -B and -C. timelines.bats compares them with grep on random logs.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
    local n
    for n in 0 1 2 3 4 5 6; do
        printf '{"stream_id":"%s","event_type":"Line","event_id":"%s","data":"%s","data_content_type":"text/plain"}\n' a a$n a$n b b$n b$n
    done | esdb-append -q
}

at_terminal() {
    PAGER='cat' script -qec "stty cols 200; ${*@Q}" /dev/null </dev/null
}

# prints WORDS OPTION…: the lines end with these words, and there is no message.
prints() {
    esdb-read "${@:2}" -o data >found 2>messages || fail "$(<messages)"
    assert_equal "$(awk '{ print $NF }' found | xargs)$(<messages)" "$1"
}

# bats test_tags=quick
@test "context comes from the stream of each match, once, and -n counts matches" {
    prints 'a2 a3 a4' --all --grep a3 -C 1
    prints 'a3 a4 a5' --all --grep a3 -A 2
    prints 'a0 a1 a2 a3' --all --grep a3 -B 100
    prints 'a1 a2 a3' --all --grep a3 -A 0 -C 2
    prints 'a0 a1 a2 a3 b3 a4 b4 b5' --all --grep a1 --grep a3 --grep b4 -C 1
    prints 'a5 a4 a3' --all --grep a3 -A 2 --reverse
    prints 'a0 a1 a2' --all --grep a1 --grep a2 --grep a5 -C 1 -n 1
    prints 'a6 a5 a4' --all --grep a1 --grep a5 -C 1 -n 1 --reverse
    prints '' --all --grep absent -C 1
    run -4 esdb-read --all --grep absent -C 1 --exit-status
}

@test "context ignores filters and ranges, but not --as-of" {
    prints 'a2 a3 a4' --id a3 -C 1
    prints 'a2 a3 a4' a --versions 3 -C 1
    prints 'a2 a3 a4' a --from 6 --to 6 --exclude a4 --select '.version > 2' -C 1
    prints 'a2 a3' a --grep a3 -C 1 --as-of pos:7
    esdb-link create view a --grep a3
    prints 'a2 a3 a4' --link view -C 1
}

@test "context never shows what is erased, truncated or deleted, and reaches into archives" {
    esdb-scavenge -q --no-require-snapshot --erase a4
    prints 'a2 a3 a5' a --grep a3 -B 1 -A 2
    run -0 esdb-read a --grep a6 -B 1 --erasures --fields event_type -R
    assert_output $'Line\nLine\n$event-erased'
    esdb-stream truncate --no-require-snapshot --before 2 a
    prints 'a2 a3' a --grep a3 -B 3
    esdb-stream delete a
    echo again | esdb-append -q --lines -t Line a
    prints again a --grep again -B 3
    esdb-scavenge -q --no-require-snapshot --archive --before-version 4 b
    prints 'b2 b3 b4' b --versions 4 -B 2
    prints b4 b --versions 4 -B 2 --no-archive
    mv "$ESDB_STORE/archive" away
    run_split esdb-read b --versions 4 -B 2 -o data
    assert_failure 9
    assert_output b4
}

@test "context keeps its place and its time in the order of time, even without a time of its own" {
    printf '%b\n' banner '2024-03-05 10:00:01 x1' '\tx2' '2024-03-05 10:00:04 hit' | esdb-append -q --lines -t Line x
    printf '%s\n' '2024-03-05 10:00:02 hit' '2024-02-30 10:00:00 y1' '2024-03-05 10:00:09 y2' | esdb-append -q --lines -t Line y
    local hits=(x y --log-time .data --grep hit --strict)
    prints 'banner x1 x2 hit y1 hit y2' "${hits[@]}" -C 3
    prints 'x2 hit' "${hits[@]}" --since 2024-03-05T10:00:03 -B 1
    prints 'hit y1' "${hits[@]}" -n 1 -A 1
    run -0 esdb-read "${hits[@]}" --since 2024-03-05T10:00:03 -B 1 --order position --fields time -R
    assert_output $'2024-03-05T10:00:01.000000+00:00\n2024-03-05T10:00:04.000000+00:00'
}

@test "context is parsed like its match, and its fields get columns" {
    printf '%s\n' 'a=1' 'b=2' | esdb-append -q --lines -t Line c
    run -0 esdb-read c --parse logfmt --grep b= -B 1 --fields 'data[]' -o csv
    assert_line --index 0 --regexp 'a,.*b'
    assert_line --index 1 --regexp '^1,'
}

@test "matches that are far apart or very many get each neighbour once" {
    seq 0 140000 | esdb-append -q --lines -t Line many
    esdb-read many -E --grep '[02468]$' -C 3 -o data | cmp - <(seq 0 140000)
    esdb-read many -E --grep '(000|007)$' -C 3 -o data | cmp - <(seq 0 140000 | grep -E -C 3 --no-group-separator '(000|007)$')
}

@test "a terminal dims the context and separates groups, in every format" {
    local format dim=$'\e\\[2m'
    for format in '' '-o table' '-o data' '-o json' '--jq .data' '--jq .data|@base64|@base64d'; do
        # shellcheck disable=SC2086 # several words
        at_terminal esdb-read a --grep a1 --grep a5 -B 1 --color always $format >shown
        assert_equal "$format: $(grep -oE 'a[0-9]|^(.\[0m)?--' shown | grep -oE 'a[0-9]|--' | uniq | xargs)" "$format: a0 a1 -- a4 a5"
        assert_equal "$format: $(grep -E "^(.\[0m)?$dim" shown | grep -oE 'a[0-9]' | uniq | xargs)" "$format: a0 a4"
    done
    prints 'a0 a1 a4 a5' a --grep a1 --grep a5 -B 1
}

@test "counts, statistics and --seen refuse context" {
    local options
    for options in --count --any '--count-by type' '--max .version' '--top 1 --top-by .version' '--seen seen'; do
        # shellcheck disable=SC2086 # several words
        run -2 esdb-read a --grep a3 -C 1 $options
        assert_output --partial -- '-A, -B'
    done
}

@test "a server gives context within the grants of a token" {
    esdb-token keygen admin.key | xargs esdb-token trust
    esdb-token issue --key admin.key --allow stream/read=a >token
    start_server
    ESDB_TOKEN_FILE=token prints 'a2 a3 a4' -S "$URL" a --grep 3 -C 1
    ESDB_TOKEN_FILE=token run -7 esdb-read -S "$URL" --id b3 -C 1
    expect 200 GET '/streams/a?grep=3&before-context=1&after-context=2' -H "Authorization: Bearer $(<token)"
    assert_equal "$(jq -r .data <<<"$output" | xargs)" 'a2 a3 a4 a5'
}
