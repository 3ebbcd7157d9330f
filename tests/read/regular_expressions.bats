#!/usr/bin/env bats
# -E --grep: what is searched, on each path that an event can take, and the limits of a slow pattern.
load ../lib/load
load ../lib/http

amounts() {
    printf '{"n":%s,"amount":%s,"id":9007199254740993}\n' 1 12.50 2 12.5 3 12.50 | esdb-append -q --json -t Row bank
}

# Enough lines for threads to read ahead.
requests() {
    seq 30000 | awk '{ printf "%s \"%s /item/%d\" %d\n", $1 % 7 ? "web" : "Café", $1 % 3 ? "GET" : "POST", $1, 200 + $1 % 307 }' >log
    esdb-append -q --lines -t Line web <log
}

# The line has the letters and the digit that both patterns require, so only the sandbox can decide it.
SLOW='(?:ab?)?[a-z]{2,}[0-9]'
long_line() {
    printf '%0100000d aa1\n' 0 | tr 0 a | esdb-append -q --lines -t Line web
}

@test "-E searches the stored digits, also beside --select and by address" {
    amounts
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        for pattern in '12\.50' '(?<=:)12\.50.*993'; do
            search=(esdb-read -S "$store" bank --strict -cE --grep "$pattern")
            run -0 "${search[@]}"
            assert_output 2
            assert_equal "$("${search[@]}" --select '.data.n > 1')" 1
            assert_equal "$("${search[@]}" --select '.data.n | sqrt > 1')" 1
            assert_equal "$("${search[@]}" --select '.data.n | tostring | test("[23]")' -v)" 2
        done
    done
}

@test "links and subscriptions search the stored digits" {
    amounts
    esdb-link create view bank -E --grep '12\.50\b'
    assert_equal "$(esdb-read --link view -c)" 2
    assert_equal "$(esdb-read --link view -cE --grep '"n":[23].*993' --select .data.n)" 1
    esdb-link create copies bank -E --grep '12\.50\b' --select '.data.n > 1' --jq '{event_type, data: .data.n}'
    esdb-link run copies --once --strict
    assert_equal "$(esdb-read --link copies --jq .data)" 3
    assert_equal "$(esdb-tail --name rows --from start bank -E --grep '12\.50\b' --once --jq .data.n | xargs)" '1 3'
}

@test "threads find the lines that grep finds" {
    requests
    for pattern in 'POST|" 50[0-9]' '(GET|PUT) /item/[0-9]+7" ' '^Caf.* 2[0-9]+$' '([0-9])\1\1'; do
        for options in -E -vE -iE; do
            grep $options "$pattern" log >expected
            esdb-read web --threads 3 $options --grep "$pattern" -o data | cmp - expected
            esdb-read --all --threads 3 $options --grep "$pattern" -o data | cmp - expected
        done
    done
    run -0 esdb-read web --threads 3 -cE --grep '^web.*7"' --parse '<_> "<_>" <status>' --select '.data.status >= 500'
    assert_output "$(grep -c '^web.*7" 5' log)"
    assert_equal "$(esdb-read web -c --grep '"POST' --grep é --grep 77)" "$(grep -cE '"POST|é|77' log)"
}

@test "a slow pattern obeys --select-timeout, but only on a line that is read" {
    requests
    long_line
    for pattern in '(a+)+$' "$SLOW"; do
        run -2 esdb-read web --threads 3 -cE --grep "$pattern" --select-timeout 1ms
        assert_output --partial 'more than 1 ms of processor time for one event (--select-timeout)'
    done
    run -0 esdb-read web --threads 3 -cE --grep "$SLOW|/29999" --select-timeout 100ms --versions ..29999
    assert_output 1
}

@test "Ctrl-C ends a slow search and its helper" {
    long_line
    env --default-signal=INT esdb-read web -cE --grep "$SLOW" --select-timeout 1h 3>&- &
    reader=$!
    is_searching() { ps -o pid=,stat= --ppid "$reader" | awk '$2 ~ /R/ { print $1; found = 1 } END { exit !found }' >helper; }
    has_ended() { ! ps -o stat= -p "$(head -n 1 helper)" | grep -qv Z; }
    wait_for 30 is_searching
    kill -INT "$reader"
    status=0
    wait "$reader" || status=$?
    assert_equal "$status" 130
    wait_for 30 has_ended
}

@test "a pattern that begins with an assertion finds what grep finds" {
    printf '%s\n' ' bbk' bbk 'a k' '- k' 'xak' 123RMA 123RMB '' >log
    esdb-append -q --lines -t Line app <log
    for pattern in '\b.*k' '\B.+k' '(\b)(.*)k' '(?i)\b.*K' '.*z|\b.*k' '(^|\b).+k\b' '(?=a).*k' '(?<!^).*k' '(?s)\b.*k' \
        '(?<=RMA)$' '(?<!RMA)$'; do
        assert_equal "$pattern $(esdb-read app -E --grep "$pattern" -o data)" "$pattern $(grep -P "$pattern" log)"
        assert_equal "$pattern $(esdb-read app -E --exclude "$pattern" -o data)" "$pattern $(grep -vP "$pattern" log)"
    done
}

# To try such a pattern at each place of the line would take minutes.
@test "a pattern that begins with .* is tried once on a long line, also if it has an assertion" {
    printf 'errors %01000000d x\n' 0 | esdb-append -q --lines -t Line app
    run -0 esdb-read app -cE --grep '.*\berror\b.*x' --grep '(?i)(.*)error$'
    assert_output 0
}
