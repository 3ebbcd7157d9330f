#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # variables of jq; run sets stderr
# Who hears a doubt: everybody, a person and --strict, or only a person. every_warning.bats has the other interfaces, and
# tests/page/npm has the web page.
load ../lib/load
load ../lib/http

DAY=(--since 2024-03-05 --until 2024-03-05)

requests() {
    export TZ=UTC
    new_store requests
    printf '{"stream_id":"%s","event_type":"%s","epoch_us":1709632800000000,"data":%s}\n' other-1 Secret '{}' \
        web error '{"ms":5,"line":"took 5","day":"2024-03-05","at":"2024-03-05T10:00:00Z"}' \
        web warn '{"ms":500,"line":"took 500","day":"2024-03-05","at":"2024-03-05T11:00:00Z"}' | esdb-append -q --preserve
    start_server
}

at_terminal() {
    NO_COLOR=1 PAGER=cat script -qec "${*@Q} >/dev/null" /dev/null </dev/null
}

# heard_by everybody|strict|person|nobody TEXT COMMAND...: in the directory and by address.
heard_by() {
    # How often the text appears at a terminal, in a script and with --strict, and then the status with --strict.
    local -A expected=([everybody]='1 1 1 9' [strict]='1 0 1 9' [person]='1 0 0 0' [nobody]='0 0 0 0')
    local store seen
    for store in "$ESDB_STORE" "$URL"; do
        local with=0 without=0
        at_terminal "${@:3}" -S "$store" >terminal || with=$?
        "${@:3}" -S "$store" >/dev/null 2>script || without=$?
        assert_regex "$with $without" '^(0 0|9 9)$'
        run --separate-stderr "${@:3}" -S "$store" --strict
        printf %s "$stderr" >strict
        seen="$(grep -hcF -e "$2" terminal script strict | xargs) $status" || true
        [ "$seen" = "${expected[$1]}" ] || fail "${*:3} -S $store: $seen: $(cat terminal script strict)"
    done
}

@test "everybody is warned of a command that cannot be meant" {
    requests
    for condition in '.ms > 9' 'select(.data.ms and .ms)' '.ms == 1 or .b == 2' '.["ms"].a | not'; do
        heard_by everybody 'write .data.ms' esdb-read web --select "$condition"
    done
    heard_by everybody 'write .event_type' esdb-read web --upcast --select '.type == $t' --arg t error
    heard_by everybody 'write ==' esdb-fold web --count '.data | .ms = 5'
    heard_by everybody 'write ==' esdb-tail web --until-end --select '.data.ms = 5'
    heard_by everybody 'a capture is text' esdb-read web --select '.data.line | capture("(?<n>[0-9]+)") | 100 < .n'
    heard_by everybody '--reverse --limit 5' esdb-read web --last 5
    expect 409 GET '/streams/web?last=5'
    assert_regex "$output" 'reverse&limit=5'
}

@test "a subscription with such a condition stops its own runs, and nobody else" {
    requests
    esdb-sub create slow web --from start --select '.ms > 9' --no-warn doubtful-argument
    run -9 esdb-tail --name slow --once
    assert_output --partial 'write .data.ms'
    run -0 esdb-sub info slow
    assert_equal "$(jq .checkpoint <<<"$output")" "$(esdb-sub create new web --from start && esdb-sub info new | jq .checkpoint)"
    for command in 'sub list' stat doctor 'scavenge --keep 1 --no-require-snapshot web'; do
        # shellcheck disable=SC2086 # several words
        run esdb $command
        refute_output --partial 'events have no'
    done
}

@test "a condition that can be meant is no doubt for a script" {
    requests
    for condition in '(.ms // .data.ms) > 9' '.ms > 9 or .data.ms > 9' 'if .ms then .ms else .data.ms end'; do
        heard_by person 'write .data.ms' esdb-read web --select "$condition"
    done
    heard_by person 'write ==' esdb-read web --select '.n = .data.ms | .n > 9'
    heard_by nobody esdb esdb-read web --select '.data.line | (capture("(?<n>[0-9]+)").n | tonumber) > 9'
    heard_by nobody esdb esdb-read web --select '.logged_us > 0' --log-time .data.at --sum 1
}

@test "everybody is told if a range from a day to the same day leaves events out" {
    requests
    heard_by everybody '--until 2024-03-05T23:59:59.999999' esdb-read web "${DAY[@]}"
    heard_by everybody 'left out' esdb-fold web --count true "${DAY[@]}" --log-time .data.at
    heard_by nobody esdb esdb-read web "${DAY[@]}" --log-time .data.day
    heard_by nobody esdb esdb-read web "${DAY[@]}" --select '.data.ms > 999'
    expect 409 GET '/streams/web?since=2024-03-05&until=2024-03-05&strict'
    assert_output --partial 'until=2024-03-05T23'
    esdb-scavenge -q --no-require-snapshot --before-version 1 --archive web
    heard_by everybody 'left out' esdb-read web -t error "${DAY[@]}" --with-archive
}

@test "everybody is told if a start reaches destroyed events that could change the answer" {
    requests
    esdb-append -q -t info --no-data web
    esdb-scavenge -q --no-require-snapshot --before-version 1 web
    while read -r -a row; do
        heard_by "${row[0]}" 'in the selected range' "${row[@]:1}" web </dev/null
    done <<'END'
everybody esdb-read --since 2024-03-01
everybody esdb-read --from 2024-03-01
everybody esdb-read --versions 0..1
everybody esdb-read --since 2024-03-01 -n 1
everybody esdb-read --since 2024-03-01 --log-time .data.at -t error
everybody esdb-tail --until-end --since 2024-03-01
everybody esdb-tail --until-end --from 2024-03-01
everybody esdb-read --from 1
everybody esdb-fold --since 2024-03-01
nobody    esdb-read --until 2024-03-06
nobody    esdb-read --since 2024-03-06
nobody    esdb-read --since 2024-03-01 -r -n 1
nobody    esdb-read --since 2024-03-01 --log-time .epoch_us --from 2024-03-06
nobody    esdb-tail --until-end
nobody    esdb-tail --until-end --from start
nobody    esdb-tail --until-end --since 2024-03-01 -n 1
END
    for parameters in since=2024-03-01 'since=2024-03-01&select=true' 'from=2024-03-01&follow&until-end'; do
        expect 409 GET "/streams/web?$parameters"
        assert_output --partial 'select a later range'
    done
    expect 409 GET '/streams/web?since=2024-03-01&log-time=.epoch_us'
    assert_output --partial 'from=TIME'
    for parameters in until=2024-03-06 'follow&until-end&from=start' 'since=2024-03-01&reverse&limit=1'; do
        expect 200 GET "/streams/web?$parameters&strict"
    done
}

@test "a person and --strict are told if the streams of a trace have lost events" {
    requests
    printf '{"stream_id":"%s","event_id":"%s","metadata":{"correlation_id":"%s"%s}}\n' \
        a a0 old '' a a1 old '' a a2 old ',"causation_id":"a1"' b b0 new '' | esdb-append -q -t Step
    esdb-scavenge -q --no-require-snapshot --before-version 1 a
    heard_by strict 'in the selected range' esdb-trace correlated old
    heard_by strict 'in the selected range' esdb-trace stats old
    heard_by person 'were removed from the store' esdb-trace correlated new
    heard_by nobody esdb esdb-trace correlated old -r -n 1
    heard_by nobody esdb esdb-trace effects a1
    heard_by nobody esdb esdb-trace tree a2
    esdb-scavenge -q --no-require-snapshot --before-version 2 --archive a
    heard_by everybody 'a: has archived events' esdb-trace correlated old
    heard_by person 'were removed from the store' esdb-trace correlated new
}

@test "a correlation is only in doubt near the removed events of its streams" {
    requests
    while read -r stream id minutes; do
        printf '{"stream_id":"%s","metadata":{"correlation_id":"%s","actor_id":"%s"},"epoch_us":%s}\n' \
            "$stream" "$id" "$id" $((1710000000000000 + minutes * 60000000))
    done <<'END' | esdb-append -q -t Step --preserve
order slow   0
log   near   0
log   other  1
log   near   2
log   long   300
log   long   900
log   recent 901
order slow   902
END
    esdb-scavenge -q --no-require-snapshot --before-version 1 log order
    for view in correlated tree; do
        heard_by person 'were removed from the store' esdb-trace $view recent
        for id in near long slow; do
            heard_by strict 'in the selected range' esdb-trace $view $id
        done
    done
    heard_by strict 'in the selected range' esdb-trace actor recent
}

@test "a read with archives in Python fails if its range reaches events that they lack" {
    requests
    esdb-append -q -t info --no-data web
    esdb-scavenge -q --no-require-snapshot --before-version 1 --archive web
    esdb-archive delete -q --before now web
    esdb-scavenge -q --no-require-snapshot --before-version 2 --archive web
    run -1 "$REPO/tests/python/bin/python3" -uc "
from libesdb import *
query = Query('web', since='2024-03-01')
def count(store, query, **options): return len(list(store.read(query, archive=True, **options)))
with Store('$ESDB_STORE', no_warn='removed-events') as accepting, Store('$ESDB_STORE') as s:
    print(count(accepting, query), count(s, 'web'), count(s, query, reverse=True, limit=2), count(s, query, limit=0))
    count(s, query)"
    assert_line -n 0 '2 2 2 0'
    assert_output --regexp 'deleted with their archives.*\[removed-events\].*Incomplete'
}

@test "everybody is told of dates in the wrong order, and of a repeated hour" {
    requests
    printf '%s\n' 10/08/2024 01/09/2024 | esdb-append -q --lines -t Row bank
    heard_by everybody '[text-order]' esdb-read bank --select '.data >= "15/08/2024"'
    heard_by nobody esdb esdb-read bank --select '.data >= "01/01/2024"'
    heard_by nobody esdb esdb-read web --select '.data.day >= "2024-02-15"'
    stop_server
    export TZ=CET-1CEST,M3.5.0,M10.5.0/3
    start_server
    printf '2024-10-27 02:30:00 %s\n' a b | esdb-append -q --lines -t Line bare
    printf '2024-10-27 02:30:00 %s\n' CEST CET | esdb-append -q --lines -t Line zoned
    heard_by everybody '[time-zone]' esdb-read bare --log-time .data --since 2024-10-27T02:00+01:00
    heard_by nobody esdb esdb-read zoned --log-time .data --since 2024-10-27T02:00+01:00
    heard_by nobody esdb esdb-read bare --log-time .data --since 2024-10-27
    printf '%s\n' '2024-10-27 02:10:00 c' | esdb-append -q --lines -t Line bare
    heard_by everybody '[time-zone]' esdb-read bare --log-time .data --since 2024-10-27
    run -9 esdb-read bare --log-time .data --reverse
    esdb-read bare --log-time .data --order position
    printf '2024-10-26 02:%s:00 a\n' 30 10 | esdb-append -q --lines -t Line unsorted
    esdb-read unsorted zoned --log-time .data
}

@test "everybody is warned of a pattern that would miss what grep finds in the log" {
    requests
    heard_by everybody 'write \b' esdb-read web -E --grep '\<took\>|5'
    run -9 --separate-stderr esdb-read web -E --grep '\<took\>|5'
    assert_output ''
    heard_by everybody 'write {0,N}' esdb-read web -E --exclude '50{,2}'
    heard_by nobody esdb esdb-read web -E --grep '\\<|\{,2}|[{,]'
    heard_by everybody "after 'ms\":'" esdb-read web -E --grep 'took 9|"ms": 50+'
    heard_by everybody "after '\",'" esdb-tail web --until-end -E --grep '\d", "day"'
    heard_by everybody "after 'ms\":'" esdb-read web -E --grep '"ms":\s+5'
    heard_by everybody "after '\":'" esdb-read web -E -i --grep '"MS": 5'
    heard_by nobody esdb esdb-read web -E --grep '"ms": 5|"ms":5' --grep '"ms":\s*5'
    heard_by nobody esdb esdb-read web -E --grep '"ms": ?500' --grep '"ms": *5' --grep '"other": 1|took'

    echo '{"ms": 7}' | esdb-append -q --lines -t Line text
    echo '{"body":"{\"ms\": 7}"}' | esdb-append -q --json -t Line nested
    heard_by nobody esdb esdb-read text nested -E --grep 'ms\\?": [0-9]'
}

@test "a subscription that was recorded with a word edge of grep stops, and keeps its checkpoint" {
    requests
    esdb-sub create edges web -E --grep '\<took' --no-warn doubtful-argument
    run -9 esdb-tail --name edges --once
    assert_output --partial 'write \b'
    run -0 esdb-tail --name edges --once --change web -E --grep '\btook' --fields position
    assert_equal "${#lines[@]}" 2
}

@test "only a person is told what else may have been meant" {
    requests
    heard_by person 'repeat the option' esdb-read web --type error,absent
    heard_by person 'did you mean error?' esdb-read web --type eror
    heard_by person 'plain text' esdb-tail web --until-end --grep 'a|b'
    heard_by nobody esdb esdb-read web -E --grep 'x|z'
    heard_by person '--versions 1..' esdb-read web --from 1
    heard_by nobody esdb esdb-read web --from pos:1
    heard_by person --count-by esdb-read web --distinct .data.ms
    heard_by person --per-stream esdb-fold '*'
    heard_by person '-r is --reverse' esdb-read web -r --jq .data
    heard_by person 'only at the metadata' esdb-read web --where ms=5
    assert_equal "$(esdb-read web --count --select "$(cut -d\' -f2 terminal)")" 1
}

@test "hints name no stream or type that the client may not read" {
    requests
    stop_server
    esdb-token keygen admin.key | xargs esdb-token trust
    start_server
    export ESDB_TOKEN_FILE=$PWD/token
    for grant in '*:3' 'othr-*:0'; do
        esdb-token issue --key admin.key --allow "stream/read=${grant%:*}" >token
        run at_terminal sh -c 'esdb-read -S "$0" "othr-*" -t Secrt; esdb-read -S "$0" othr-1' "$URL"
        assert_output --partial 'othr-1: no such stream'
        assert_equal "$(grep -c 'did you mean' <<<"$output")" "${grant#*:}"
    done
}
