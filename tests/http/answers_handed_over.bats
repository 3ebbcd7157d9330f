#!/usr/bin/env bats
# What clients of esdb-httpd have acknowledged out of order stays acknowledged for the next holder of the subscription.
load ../lib/load
load ../lib/http

# answer_out_of_order COUNT NAME…: COUNT events of job-big stay open, the next two are acknowledged, and one more follows.
answer_out_of_order() {
    local count=$1 name
    seq "$count" | esdb-append -q --lines -t Job job-big
    seq 2 | esdb-append -q --lines -t Job job-small
    start_server
    for name in "${@:2}"; do
        expect 201 PUT "/subscriptions/$name?stream=job-*"
        expect 200 POST "/subscriptions/$name/take?client=a&limit=1&lease=1h"
        expect 200 POST "/subscriptions/$name/take?client=b&lease=1h"
        expect 204 POST "/subscriptions/$name/ack?client=b&position=$count,$((count + 1))"
    done
    stop_server
    esdb-append -q -t Job --no-data job-new
}

# delivers COUNTS OPTION…
delivers() {
    esdb-tail --once "${@:2}" >delivered
    assert_equal "$(jq -r .stream_id delivered | uniq -c | xargs)" "$1"
}

# bats test_tags=connection
@test "esdb-tail skips what was acknowledged over HTTP, unless the subscription was moved back" {
    answer_out_of_order 1 printed executed remote moved
    delivers '1 job-big 1 job-new' --name printed
    delivers '1 job-big 1 job-new' --name executed --exec -- cat
    delivers '1 job-big 2 job-small 1 job-new' --name moved --change --from start
    esdb-sub seek printed start
    delivers '1 job-big 2 job-small 1 job-new' --name printed
    start_server
    delivers '1 job-big 1 job-new' -S "$URL" --name remote
}

# bats test_tags=connection
@test "esdb-tail delivers all of a busy stream that the server has read past" {
    answer_out_of_order 3000 printed executed
    delivers '3000 job-big 1 job-new' --name printed
    delivers '3000 job-big 1 job-new' --name executed --exec --batch 1000 -- cat
}
