#!/usr/bin/env bats
# esdb-httpd: the grants that each route and each tool by address needs. The table is grants.txt.
load ../lib/load
load ../lib/http

TABLE=$BATS_TEST_DIRNAME/grants.txt

fill_store() {
    printf '{"stream_id":"%s","event_type":"A","event_id":"e-%s"}\n' a a b b p-1 p | esdb-append -q
    esdb-link create view a >/dev/null
    esdb-link create copy a --jq . >/dev/null
    esdb-fold --name total a >/dev/null
    expect 201 PUT '/subscriptions/sub?stream=a'
    expect 201 PUT /subscriptions/wide
    expect 201 PUT '/subscriptions/moved?stream=b'
    expect 200 POST '/subscriptions/moved/take?client=c'
    expect 204 POST "/subscriptions/moved/park?client=c&position=$(jq .position body)"
    expect 204 PUT '/subscriptions/moved?stream=a&change'
}

@test "every request needs exactly the grants in the table, and a read-only server refuses those that change something" {
    esdb-token keygen admin.key | xargs esdb-token trust
    start_server --read-only
    local read_only=$URL
    CLIENTS+=("$SERVER")
    start_server
    fill_store
    python3 "$BATS_TEST_DIRNAME/grants.py" "$URL" "$read_only" <"$TABLE" >found
    diff -u "$TABLE" found
}

@test "the table has every route" {
    needs_built esdb-httpd
    esdb-httpd --routes | sed -nE '/^[A-Z]+ \//{/^POST \/tools\/(\{tool\}|esdb-append)/d; s/\{[a-z.]+\}/[^\/?]+/g; p}' >routes
    assert [ "$(lines_of routes)" -gt 60 ]
    while read -r route; do
        grep -qE "^${route}[? ]" "$TABLE" || fail "grants.txt lacks $route"
    done <routes
}
