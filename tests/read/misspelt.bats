#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # variables of jq; run sets stderr
# The check of the names in a question: what it points out, where it keeps quiet, and what a token lets it reveal.
load ../lib/load
load ../lib/http

# The level moves into the type.
web_log() {
    esdb-append -q --map type=.level --map metadata.trace=.trace nginx <<'END'
{"level":"info","trace":"a","path":"/","status":200,"ts":1,"user":{"name":"ann"},"took ms":4}
{"level":"error","trace":"b","path":"/pay","status":500,"ts":2,"user":null,"message":"no route"}
END
}

# Prints the hints that a person gets.
hints() {
    NO_COLOR=1 SHELL=bash script -qec "${*@Q} >/dev/null" /dev/null </dev/null | tr -d '\r' | sed -n 's/^[a-z-]*: hint: //p'
    return "${PIPESTATUS[0]}"
}

# hinted TEXT COMMAND...: a person gets exactly this hint, and a strict script gets no message.
hinted() {
    run -0 hints "${@:2}"
    assert_output "$1"
    run -0 --separate-stderr "${@:2}" --strict
    assert_equal "$stderr" ''
}

lacks() { echo "none of the sampled events has $1; did you mean $2?"; }
is_type() { echo "error is a type, and none of the sampled events has it in $1; to select by type, use --type error"; }

# bats test_tags=quick
@test "a misspelt field gets the nearest one, in every option that names fields" {
    web_log
    for condition in '.data.staus >= 500' '.data | .staus == 500' '.data["staus"]? == 500' 'select(.data.ts) | .data.staus'; do
        hinted "$(lacks .data.staus .data.status)" esdb-read nginx --select "$condition"
    done
    hinted "$(lacks .data.staus .data.status)" esdb-read nginx --match '{ "data": {"staus": {"$gte": 500}} }'
    hinted "$(lacks .data.staus .data.status)" esdb-read nginx --fields data.path,data.staus -o csv
    hinted "$(lacks .data.staus .data.status)" esdb-read nginx --fields data.staus --select .data.staus
    hinted "$(lacks .data.user.nmae .data.user.name)" esdb-read nginx --select '.data.user.nmae == "ann"'
    hinted "$(lacks .data.usr.name .data.user.name)" esdb-read nginx --fields data.usr.name
    hinted "$(lacks '.data."tok ms"' '.data."took ms"')" esdb-read nginx --fields 'data.tok ms'
    hinted "$(lacks .metadata.path .data.path)" esdb-read nginx --select '.metadata.path == "/"'
    hinted "$(lacks .data.trace .metadata.trace)" esdb-read nginx --select '.data.trace == "a"'
    hinted 'none of the sampled events has the key trase in its metadata; did you mean trace?' esdb-read nginx --where trase=a
}

@test "a word that has moved into the type is pointed out, and the advice works" {
    web_log
    hinted "$(is_type .data)" esdb-read nginx --grep error
    hinted "$(is_type .data)" esdb-read nginx -i -E --grep 'fatal|ERROR'
    hinted "$(is_type .data.level)" esdb-read nginx --select '.data.level == "error"'
    hinted "$(is_type .data.level)" esdb-read nginx --select '"error" == .data.level'
    hinted "$(is_type .data.level)" esdb-read nginx --match '{"data":{"level":"error"}}'
    hinted "$(is_type .data.path)" esdb-read nginx --select '.data.path | test("error")'
    assert_equal "$(esdb-read nginx --count --type error)" 1
}

@test "a type is sought in the selected streams, also when a condition names it" {
    web_log
    esdb-append -q -t Eror --no-data other
    hint='in the selected streams, no event has the type Eror; did you mean error?'
    hinted "$hint" esdb-read nginx -t Eror
    hinted "$hint" esdb-read nginx --select '.event_type == "Eror"'
    hinted "$hint" esdb-read nginx --match '{"event_type":"Eror"}'
    hinted '' esdb-read other -t inf
}

@test "every tool that asks a question makes the same check, in the directory and by address" {
    web_log
    start_server
    local n=0 filter=(--select '.data.level == "error"')
    for ESDB_STORE in "$ESDB_STORE" "$URL"; do
        hinted "$(is_type .data.level)" esdb-read nginx "${filter[@]}"
        hinted "$(is_type .data.level)" esdb-fold nginx --count true "${filter[@]}"
        hinted "$(is_type .data.level)" esdb-tail nginx --until-end "${filter[@]}"
        hinted "$(is_type .data.level)" esdb-tail nginx --name "s$((++n))" --once "${filter[@]}"
        hinted "$(lacks .data.pth .data.path)" esdb-tail --name "s$n" --once --fields data.pth
        hinted "$(lacks .data.pth .data.path)" esdb-tail nginx --limit 1 --fields data.pth
        hinted "$(lacks .data.pth .data.path)" esdb-tail nginx --until-end --fields data.pth
        hinted 'there is no stream ngnix yet; did you mean nginx?' esdb-tail ngnix --name "s$((++n))" --once
        hinted "did you mean 'nginx*'?" esdb-read 'ngnix*'
        assert_equal "$(hints esdb-sub create "a$n" nginx "${filter[@]}")" "$(is_type .data.level)"
        assert_equal "$(hints esdb-sub create "b$n" ngnix)" 'there is no stream ngnix yet; did you mean nginx?'
        assert_silent esdb-sub create "s$((++n))" ngnix
    done
}

@test "the sample has passed --parse and --upcast" {
    echo 'GET /pay 500' | esdb-append -q --lines -t Line text
    hinted "$(lacks .data.staus .data.status)" esdb-read text --parse '<verb> <path> <status>' --select '.data.staus == 500'
    hinted '' esdb-read text --parse '<verb> <path> <status>' --select '.data.status == 404'
    esdb-append -q -t Joined -d usr=ann people
    echo '.data |= {user: .usr}' >step.jq
    esdb-schema register -q Joined --version 2 --step 1=step.jq
    hinted '' esdb-read people --upcast --select '.data.user == "bob"'
    hinted "$(lacks .data.usr .data.user)" esdb-read people --upcast --select '.data.usr == "ann"'
}

@test "a correct question gets no hint, even if its answer is empty" {
    web_log
    printf '%s\n' '{"level":"info","code":200}' '{"level":"error","code":200}' | esdb-append -q --map 'type={.level}' kept
    printf '%s\n' 200 GET Locked | jq -Rc '{event_type: .}' | esdb-append -q healthy
    while read -r question; do
        eval "hinted '' esdb-read $question"
    done <<'END'
nginx --select '.data.status == 404'
nginx --select '.data.exception != null'
nginx --select '.data.ms > 500'
nginx --select '.data.state != null'
nginx --select '(.data.messages // .data.message) == "x"'
nginx --select '.event_type == "error" and .data.status == 404'
nginx --select '.data.status == 404 and IN(.event_type; "error")'
nginx --select '.data.staus or .data.path'
nginx --select '[{staus: 1}][] | .staus == 2'
nginx --grep timeout
nginx --grep Error
nginx --where trace=z
nginx -t fatal
nginx --fields data.message,data.user.name,data.absent
nginx -v --select '.data.staus == null'
kept --grep error --since +1h
kept --select '.data.level == "error" and .data.code == 500'
healthy --grep error
'future-*' -t Error
healthy -t error
healthy -t 500 -t SET -t Unlocked
END
}

@test "a printed field gets no hint although the sample lacks it, and a hint claims only what the sample shows" {
    esdb-append -q -t Refund -d reason=late long
    seq 21000 | sed 's/.*/{"season":&}/' | esdb-append -q --json -t Sale long
    hinted '' esdb-read long -t Refund --fields data.reason
    hinted '' esdb-read long -t Refund --since +1h
    hinted "$(lacks .data.reason .data.season)" esdb-read long --select '.data.reason == "early"'
}

@test "a token for one stream gets the hints about that stream, and learns nothing of others" {
    printf '{"event_type":"Salary","epoch_us":%s000000,"data":{"secret":1,"time":"2020-01-01T00:00:00Z"}}\n' \
        "$(date -d '-9 days' +%s)" | esdb-append -q --preserve nginz
    web_log
    esdb-sub create theirs nginz
    esdb-token keygen admin.key | xargs esdb-token trust
    esdb-token issue --key admin.key --allow stream/read=nginx --allow stream/read=ngink --allow 'subscription/*=*' >narrow
    esdb-token issue --key admin.key --allow 'stream/read=*' --allow 'subscription/*=*' >wide
    start_server
    export ESDB_STORE=$URL ESDB_TOKEN_FILE=$PWD/narrow
    hinted "$(lacks .data.staus .data.status)" esdb-read nginx --fields data.staus
    hinted "$(is_type .data)" esdb-read nginx --grep error
    hinted 'in the selected streams, no event has the type eror; did you mean error?' esdb-read nginx -t eror
    hinted '' esdb-read nginx -t Salry --select .data.secrt --grep Salary
    hinted '' esdb-tail ngink --name a --once -t Salry
    hinted '' esdb-tail --name a --once --fields data.secrt
    assert_silent hints esdb-sub seek theirs -20d
    assert_regex "$(hints esdb-read nginx --until -5d)" '^--until is before the first event' # of its own stream
    run -0 curl -si -H "Authorization: Bearer $(<narrow)" "$URL/events?stream=nginx&hints&limit=0&type=Salry&type=eror"
    assert_output --partial 'did you mean error?'
    refute_output --partial Salary

    ESDB_TOKEN_FILE=$PWD/wide
    assert_regex "$(hints esdb-tail ngink --name b --once -t Salry)" 'did you mean nginx.*did you mean Salary'
    assert_regex "$(hints esdb-sub seek theirs -20d)" '--log-time .data.time$'
}
