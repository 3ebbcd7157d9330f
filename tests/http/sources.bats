#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# esdb-httpd: a grant covers data wherever it was copied to, and is checked when the data leaves or an event is written.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store --segment-size 64K
    { events 2 secret-1; events 1 pub-1; } | esdb-append -q
    esdb-token keygen admin.key | xargs esdb-token trust
    start_server
    grant
}

# Sets TOKEN, and writes it for the tools.
grant() {
    TOKEN=$(esdb-token issue --key admin.key --allow 'stream/*=pub-*' --allow 'snapshot/*=pub-*' --allow 'subscription/*=*')
    echo "$TOKEN" >token
    export ESDB_TOKEN_FILE=$PWD/token
}

# link NAME ARGUMENT…: creates a link, in place of any with that name, and runs all.
link() {
    esdb-link delete --with-stream "$1" 2>/dev/null || true
    esdb-link create "$@"
    esdb-link run --once
    esdb-link run --once
}

# denied TOOL ARGUMENT…
denied() {
    run_split "$1" -S "$URL" "${@:2}"
    assert_equal "$* $status $output" "$* 7 "
}

# in_background FILE COMMAND…
in_background() {
    "${@:2}" >"$1" 2>"$1.err" 3>&- &
    CLIENTS+=($!)
}

@test "copies that a link made through an earlier link leave by no way" {
    link feed 'secret-*' --jq .
    link down --link feed --jq .
    link further --link down --jq .
    link view --link down
    esdb-sub create sub --link down
    esdb-fold --name total --link down --sum .data.n
    link feed 'pub-*' --jq .
    expect 200 GET '/events?link=feed'
    for name in down further view; do
        for query in '' '&count' '&follow' '&upcast' '&seen' '&reverse&first' '&match=%7B"data":%7B"n":7%7D%7D'; do
            expect 403 GET "/events?link=$name$query"
        done
        expect 403 GET "/state?link=$name&sum=.data.n"
        expect 403 PUT "/subscriptions/new?link=$name"
        denied esdb-read --link "$name" --count
    done
    expect 403 POST /subscriptions/sub/take
    expect 403 POST '/projections/total?sum=.data.n'
    expect 403 GET "/events?stream=\$link:down"
    expect 403 GET "/ds/\$link:down"
    denied esdb-read "\$link:down"
    denied esdb-read "\$link:d*"
    denied esdb-read --regex 'link:down'
    denied esdb-tail --link down --from start --until-end
    denied esdb-tail --name sub --once
    denied esdb-fold --link down --stats
    denied esdb-stream info --link down
    link feed 'pub-*'
    expect 403 GET '/events?link=down'
}

@test "a link over one that was created anew is readable while all its copies are" {
    link feed 'pub-*' --jq .
    link down --link feed --jq .
    link feed pub-1 --jq .
    expect 200 GET '/events?link=down'
    assert_output "$(esdb-read --link down)"
    link feed 'secret-*' --jq .
    link feed pub-1 --jq .
    expect 403 GET '/events?link=down'
    link down --link feed --jq .
    expect 200 GET '/events?link=down'
    refute_output --partial secret
}

@test "the copies of an earlier link are not shown as of the past" {
    link feed 'secret-*' --jq .
    past=pos:$(esdb-read --link feed --reverse --first | jq .position)
    for program in --jq=. -tEven; do
        link feed 'pub-*' "$program"
        denied esdb-read "\$link:feed" --as-of "$past"
        denied esdb-fold "\$link:feed" --as-of "$past" --stats
        assert_equal "$(esdb-read -S "$URL" --link feed --count)" 1
    done
}

@test "a projection and parked events keep the sources of an earlier link, also after scavenging" {
    link feed 'secret-*' --jq .
    esdb-fold --name old --link feed --sum .data.n
    esdb-sub create sub --link feed
    TOKEN='' expect 200 POST '/subscriptions/sub/take?client=me&limit=1'
    parked=$(jq .position body)
    TOKEN='' expect 204 POST "/subscriptions/sub/park?client=me&reason=secret&position=$parked"
    link feed 'pub-*' --jq .
    for _ in 1 2; do
        expect 403 POST '/projections/old?sum=.data.n'
        denied esdb-fold --name old --sum .data.n
        http GET /subscriptions/sub/parked
        refute_output --partial secret
        expect 200 POST '/projections/new?link=feed&sum=.data.n'
        events 2000 filler | esdb-append -q --batch 500
        esdb-scavenge >/dev/null
    done
    assert_equal "$(esdb-read "\$link:feed" --as-of "pos:$parked" --count)" 0
}

@test "a worker does not get the copies that were deleted with their link while its subscription was held" {
    link feed 'secret-*' --jq .
    esdb-sub create sub --link feed
    TOKEN='' expect 200 POST '/subscriptions/sub/take?client=me&limit=1'
    TOKEN='' expect 204 POST "/subscriptions/sub/ack?client=me&position=$(jq .position body)"
    link feed 'pub-*' --jq .
    http POST /subscriptions/sub/take
    refute_output --partial secret
    [ "$CODE" = 200 ] || expect 200 POST /subscriptions/sub/take
    assert_json .metadata.link_source.stream_id pub-1
}

@test "followers end when their link is created anew over other streams" {
    link feed 'pub-*' --jq .
    link down --link feed --jq .
    follow direct '/events?link=feed'
    follow nested '/events?link=down'
    in_background tool esdb-tail -S "$URL" --link feed --from start
    in_background named esdb-tail -S "$URL" --link feed --name sub
    wait_for 60 grep -q pub-1 tool
    wait_for 60 grep -q pub-1 named
    link other 'secret-*' --jq .
    events 1 pub-2 | esdb-append -q
    esdb-link run --once
    for file in direct tool named; do wait_for 60 grep -q pub-2 "$file"; done
    link feed 'secret-*' --jq .
    for pid in "${CLIENTS[@]}"; do wait_for 60 has_ended "$pid"; done
    refute grep secret-1 direct nested tool named
    assert_regex "$(data_of direct | tail -n 1 | jq .status)" '^(403|410)$' # 410: it looked while there was no link
}

@test "a follower that finds its link created anew over other streams is refused" {
    link feed 'pub-*' --jq .
    follow direct '/events?link=feed'
    wait_for 60 grep -q pub-1 direct
    freeze "$SERVER"
    link feed 'secret-*' --jq .
    kill -CONT "$SERVER"
    wait_for 60 has_ended "${CLIENTS[0]}"
    refute grep secret-1 direct
    assert_equal "$(data_of direct | tail -n 1 | jq .status)" 403
}

# bats test_tags=connection
@test "a follower that is behind gets nothing of a link that has come and gone" {
    for _ in $(seq 400); do printf '%30000s\n' x; done | esdb-append -q --lines -t A pub-2 # more than sockets hold
    link feed 'pub-*' --jq .
    mkfifo pipe
    in_background pipe curl -sN -H "Authorization: Bearer $TOKEN" "$URL/events?link=feed&follow"
    exec 5<pipe
    read -r -u 5 _
    link feed 'secret-*' --jq .
    link feed pub-1 --jq .
    timeout 60 cat <&5 >rest
    refute grep secret-1 rest
    assert_equal "$(tail -n 1 rest | jq .status)" 503
}

@test "a member of a group ends when its subscription gets other streams" {
    esdb-sub create sub 'pub-*' --group
    in_background member esdb-tail -S "$URL" --name sub --group
    wait_for 60 grep -q pub-1 member
    esdb-sub remove --force sub
    esdb-sub create sub 'secret-*' --group
    events 1 secret-2 | esdb-append -q
    wait_for 60 has_ended "${CLIENTS[0]}"
    refute grep secret member
}

@test "nothing leaves for a token whose issuer is no longer trusted" {
    expect 201 PUT '/subscriptions/sub?stream=pub-*&from=end'
    expect 201 PUT /ds/pub-ds -H 'Content-Type: text/plain'
    offset=$(header Stream-Next-Offset)
    ask=(curl -sN -H "Authorization: Bearer $TOKEN")
    in_background lines "${ask[@]}" "$URL/streams/pub-1?follow"
    in_background poll "${ask[@]}" "$URL/ds/pub-ds?live=long-poll&timeout=60&offset=$offset"
    in_background sse "${ask[@]}" "$URL/ds/pub-ds?live=sse&offset=$offset"
    in_background tool esdb-tail -S "$URL" pub-1 --from start
    wait_for 60 metric http_requests_waiting 4
    in_background take "${ask[@]}" -X POST "$URL/subscriptions/sub/take?wait=60s"
    wait_for 60 metric http_requests_waiting 5
    esdb-token trust | jq -r .id | xargs esdb-token trust --remove
    esdb-append -q -t Later --no-data pub-1
    TOKEN='' expect 204 POST /ds/pub-ds -H 'Content-Type: text/plain' -d Later
    for pid in "${CLIENTS[@]}"; do wait_for 60 has_ended "$pid"; done
    refute grep Later lines poll sse tool take
}

# bats test_tags=connection
@test "the rest of a slow upload is not stored after a revocation" {
    mkfifo rows state
    exec 5<>rows 6<>state
    curl -s -X POST -T - -H "Authorization: Bearer $TOKEN" "$URL/streams/pub-2?lines&type=A&batch=1" <rows >answer 3>&- 5>&- 6>&- &
    CLIENTS+=($!)
    echo before >&5
    wait_for 60 esdb-stream exists pub-2
    esdb-snapshot -S "$URL" save pub-1 --version 0 <state >saved 2>&1 3>&- 5>&- 6>&- &
    CLIENTS+=($!)
    head -c 200000 /dev/zero | tr '\0' ' ' >&6
    esdb-token revoke token
    echo after >&5
    echo 1 >&6
    exec 5>&- 6>&-
    for pid in "${CLIENTS[@]}"; do wait_for 60 has_ended "$pid"; done
    assert_equal "$(esdb-read pub-2 --count)" 1
    refute esdb-snapshot exists pub-1
}

@test "a tool that runs gets no input after a revocation, also on a connection that has shown the token before" {
    /usr/bin/python3 - "$URL" "$TOKEN" <<'PYTHON'
import requests, subprocess, sys
url, token = sys.argv[1:]
session = requests.Session()
session.headers["Authorization"] = "Bearer " + token
assert session.post(url + "/tools/input?run=none&to=control").status_code == 404
subprocess.run(["esdb-token", "revoke", token], check=True)
assert session.post(url + "/tools/input?run=none&to=control").status_code == 401
PYTHON
}

@test "no event is stored behind a revocation that was not yet visible when its token was checked" {
    expect 200 POST /streams/pub-2 -d '{"event_type":"A"}'
    run strace -qq -o trace -e trace=fdatasync -e inject=fdatasync:signal=KILL esdb-token revoke token
    expect 401 POST /streams/pub-2 -d '{"event_type":"A"}'
    assert_equal "$(esdb-read pub-2 --count)" 1
}

@test "appends go on while other tokens are revoked" {
    for version in 0 1 2; do
        expect 200 POST /streams/pub-2 -d '{"event_type":"A"}'
        assert_json .last_version "$version"
        old=$TOKEN
        grant
        esdb-token revoke "$old"
    done
}

@test "a follower is told when its link is deleted" {
    link view 'pub-*'
    follow events '/events?link=view&follow&from=start&heartbeat=1'
    esdb-link delete view
    wait_for 30 grep -q 'view: the link was deleted' events
}

@test "messages do not quote an event to a token that may not read it, and a stuck subscription has a lag" {
    esdb-append -q -t E -d v=classified secret-2
    echo '.data.v += 1' >1.jq
    esdb-schema register -q E --version 2 --step 1=1.jq
    esdb-sub create stuck secret-2 --upcast
    esdb-sub create filtered secret-2 --select '.data.v + 1'
    esdb-sub create past secret-2 --select '.data.v + 1' --from start
    esdb-sub seek past end
    TOKEN=$(esdb-token issue --key admin.key --allow 'subscription/read=*' --allow store/read=store --allow 'stream/delete=*')
    echo "$TOKEN" >token
    for path in /subscriptions /subscriptions/stuck /subscriptions/stuck/lag /metrics /stat /lag; do
        expect 200 GET $path
        refute grep classi body headers
    done
    assert_json 'select(.name == "stuck" or .name == "filtered").lag' $'1\n1'
    assert_regex "$(header Esdb-Message)" 'stuck: is stuck: cannot upcast the event at position'
    for action in lag info; do
        run -8 esdb-sub -S "$URL" $action stuck
        refute_output --partial classi
    done
    run -0 esdb-stat -S "$URL" --prometheus
    refute_output --partial classi
    esdb-stream delete secret-2
    run -0 esdb-stream -S "$URL" undelete secret-2
    assert_output --partial 'subscription past'
    refute_output --partial classi
}

@test "what a deleted link has left is there for those who may read everything" {
    link l 'pub-*' --jq .
    link m '$link:l' --jq .
    esdb-sub create s --link l
    esdb-link delete l
    denied esdb-read '$link:l'
    expect 403 POST /subscriptions/s/take
    TOKEN=$(esdb-token issue --key admin.key --allow '*=*' | tee token)
    assert_equal "$(esdb-read -S "$URL" '$link:l' -R --jq .metadata.link_source.stream_id)" pub-1
    expect 200 GET '/events?link=m'
    assert_equal "$(jq -r .metadata.link_source.stream_id body)" pub-1
    expect 200 POST '/subscriptions/s/take?client=c'
    expect 204 POST "/subscriptions/s/ack?client=c&position=$(jq .position body)"
    expect 404 GET '/events?link=l'
}

@test "the snapshot of a link needs a grant for all that its copies may have come from" {
    link feed 'secret-*' --jq .
    link down --link feed --jq .
    link feed 'pub-*' --jq .
    for name in feed down; do
        esdb-fold --link $name --save-snapshot
        esdb-scavenge -q --link $name --keep 0
    done
    expect 200 GET '/state?link=feed'
    assert_equal "$(esdb-snapshot -S "$URL" load --link feed)" "$(esdb-fold --link feed)"
    denied esdb-snapshot load --link down
    run -9 esdb-fold -S "$URL" --link down
    expect 200 GET '/events?link=down'
}

@test "archived copies of an earlier link are denied to exactly those reads that need archives" {
    link feed 'secret-*' --jq .
    link down --link feed --jq .
    link feed 'pub-*' --jq .
    esdb-scavenge -q --link down --keep 1 --archive --no-require-snapshot
    denied esdb-read --link down
    denied esdb-read --link down --with-archive
    denied esdb-read --link down -r -n 2
    expect 403 GET '/events?link=down'
    expect 403 GET '/events?link=down&count'
    expect 403 GET '/state?link=down&with-archive'
    for parameters in no-archive 'reverse&limit=1' 'reverse&limit=1&jq=.'; do
        expect 200 GET "/events?link=down&$parameters"
        assert_equal "$(jq -s length body)" 1
    done
    TOKEN=$(esdb-token issue --key admin.key --allow '*=*' | tee token)
    assert_equal "$(esdb-read -S "$URL" --link down --count)" 3
}
