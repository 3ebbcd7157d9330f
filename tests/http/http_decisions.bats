#!/usr/bin/env bats
# shellcheck disable=SC2034 # TOKEN is used by lib/http
# esdb-httpd: conditions, links and schemas.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'

grant() {
    [ -f admin.key ] || esdb-token keygen admin.key | xargs esdb-token trust
    TOKEN=$(esdb-token issue --key admin.key "${@/#/--allow=}")
}

# see CODE PATH: sets SEEN to the header of a read.
see() {
    expect "$1" GET "$2"
    SEEN=$(header Esdb-Seen)
}

encode() {
    basenc --base64url -w 0 | tr -d =
}

@test "an append with Esdb-Seen fails once something that was read has changed" {
    esdb-append -q -t A --tag x -d n=1 s
    start_server
    local path
    for path in '/events?tag=x' '/events?tag=x&count' '/streams/s?tag=x' '/state?tag=x&sum=.data.n' '/state/s?tag=x'; do
        see 200 "$path&seen"
        esdb-append -q -t A --tag y --no-data s
        expect 200 POST '/streams/s?tag=x' -d '{"event_type":"A","data":{"n":1}}' -H "Esdb-Seen: $SEEN"
        local position
        position=$(jq .last_position body)
        expect 412 POST /streams/t -d "$A" -H "Esdb-Seen: $SEEN"
        assert_problem 3 "what was read has changed: A in s at position $position; read again"
    done
    expect 404 GET /streams/t
}

@test "a snapshot with Esdb-Seen is refused if an event was erased after the read" {
    esdb-append -q -t A --event-id first -d n=1 s
    esdb-append -q -t A -d n=2 s
    start_server
    see 200 '/streams/s?seen'
    esdb-append -q -t A -d n=4 s
    expect 200 PUT '/snapshots/s?version=1' -d '{"n":3}' -H "Esdb-Seen: $SEEN"
    esdb-scavenge -q --erase first
    expect 412 PUT '/snapshots/s?version=1' -d '{"n":3}' -H "Esdb-Seen: $SEEN"
    assert_problem 3 's: an event was erased in the meantime; the state was not saved'
    expect 400 PUT '/snapshots/s?version=1' -d '{"n":3}' -H "Esdb-Seen: $SEEN, $SEEN"
    expect 404 GET /snapshots/s
    see 200 '/streams/s?seen'
    expect 200 PUT '/snapshots/s?version=2' -d '{"n":6}' -H "Esdb-Seen: $SEEN"
}

@test "Esdb-Seen is the line of esdb-read --seen, also for a missing stream, and may be repeated" {
    esdb-append -q -t A --no-data s
    esdb-read s -t A --seen file
    start_server
    see 200 '/events?stream=s&type=A&seen'
    assert_equal "$SEEN" "$(tr -d '\n' <file | encode)"
    local first=$SEEN
    see 404 '/streams/new?seen'
    expect 200 POST /streams/new -d "$A" -H "Esdb-Seen: $first, $SEEN"
    expect 412 POST /streams/other -d "$A" -H "Esdb-Seen: $first" -H "Esdb-Seen: $SEEN"
    expect 200 POST /streams/other -d "$A" -H "Esdb-Seen: $first"
}

@test "a condition that cannot be checked is refused, never ignored" {
    esdb-append -q -t A --no-data s
    esdb-read --regex s --seen regex
    esdb-init other
    esdb-read -S other --all --seen foreign
    start_server
    see 200 '/events?seen'
    local value
    for value in '!' "$SEEN," "$SEEN $SEEN" "${SEEN:0:40}" "$(echo '{}' | encode)" "$(encode <regex)"; do
        expect 400 POST /streams/t -d "$A" -H "Esdb-Seen: $value"
    done
    expect 400 POST /streams/t -d "$A" -H 'Esdb-Seen;'
    expect 400 POST '/streams/t?batch=1' -d "$A" -H "Esdb-Seen: $SEEN"
    expect 409 POST /streams/t -d "$A" -H "Esdb-Seen: $(encode <foreign)"
    for value in follow as-of=pos:0 'regex&stream=s'; do expect 400 GET "/events?seen&$value"; done
    expect 404 GET /streams/t
}

@test "a condition or a link needs the right to read what it selects" {
    esdb-append -q -t A --no-data secret
    esdb-append -q -t A --no-data public
    esdb-link create hidden secret --jq .
    esdb-link create shown public --jq .
    esdb-link create nested --link hidden
    esdb-link run --once
    start_server
    see 200 '/streams/secret?seen'
    grant 'stream/append=*' stream/read=public 'subscription/*=*'
    expect 403 POST /streams/t -d "$A" -H "Esdb-Seen: $SEEN"
    local link
    for link in hidden nested missing; do
        expect 403 GET "/events?link=$link"
        expect 403 GET "/events?link=$link&count"
        expect 403 GET "/state?link=$link"
        expect 403 PUT "/subscriptions/x?link=$link"
        expect 403 POST "/projections/x?link=$link"
    done
    expect 400 GET '/events?link=shown&stream=secret'
    see 200 '/events?link=shown&seen'
    expect 200 POST /streams/public -d "$A" -H "Esdb-Seen: $SEEN"
    esdb-link run --once
    expect 412 POST /streams/t -d "$A" -H "Esdb-Seen: $SEEN"
    assert_problem 3 'what was read has changed; read again'
}

@test "links are read, followed, folded and consumed as by the tools" {
    printf '{"stream_id":"%s","event_type":"%s","data":{"n":%d}}\n' a A 1 a A 2 b A 3 a B 4 a A 5 | esdb-append -q
    esdb-link create view a -t A --from 1
    esdb-link create copies a --jq '.data.n *= 2'
    esdb-link run --once
    start_server
    local link query
    for link in view copies; do
        for query in '' '&select=true' '&follow&until-end' '&follow&until-end&lines=9'; do
            expect 200 GET "/events?link=$link$query"
            assert_output "$(esdb-read --link $link)"
        done
        expect 200 GET "/state?link=$link&sum=.data.n"
        assert_output "$(esdb-fold --link $link --sum .data.n)"
        expect 201 PUT "/subscriptions/$link?link=$link"
        expect 200 POST "/subscriptions/$link/take"
        assert_output "$(esdb-read --link $link)"
    done
    expect 400 GET '/events?link=view&type=B'
    expect 404 GET '/events?link=missing'
}

@test "upcast and check apply schemas" {
    esdb-append -q -t A -d n=1 s
    echo '.data.m = .data.n' >step.jq
    echo '.data.m > 0' >check.jq
    esdb-schema register -q A --version 2 --step 1=step.jq --check check.jq
    start_server
    local path
    for path in '/streams/s?upcast' '/events?upcast&follow&until-end' '/events?upcast&select=.data.m==1'; do
        expect 200 GET "$path"
        assert_json .data.m 1
    done
    expect 200 GET '/state/s?upcast&sum=.data.m'
    assert_output 1
    expect 200 POST '/state/s?upcast&init=%7B"k":2%7D&save-snapshot=1'
    expect 200 GET '/state/s?upcast&init=%7B"k":2%7D&per-stream'
    assert_json '[.snapshot_version, .state]' '[0,{"k":2,"n":1,"m":1}]'
    expect 400 POST '/streams/s?check' -d '{"event_type":"A","data":{"m":0},"metadata":{"schema_version":2}}'
    assert_json '[.exit_status, .line]' '[8,1]'
    expect 200 POST /streams/s -d '{"event_type":"A","data":{"m":0},"metadata":{"schema_version":2}}'
}
