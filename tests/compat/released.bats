#!/usr/bin/env bats
# shellcheck disable=SC2154 # run_split sets stderr
# What a release has stored and handed out keeps working: see README.md.
load ../lib/load
load ../lib/http
load released

# for_each_release FUNCTION: calls it in a fresh copy of the files of each release.
for_each_release() {
    local version
    for version in 0.2.0 0.3.0 0.4.0 0.5.0 1.0.0 1.1.0 1.2.0 1.3.0 1.4.0 1.5.0 2.0.0; do
        echo "with the files of $version:"
        mkdir "$BATS_TEST_TMPDIR/$version"
        cd "$BATS_TEST_TMPDIR/$version" || return 1
        copy_released "$version" shop backup marks expected.answers
        "$1"
        stop_server
    done
}

note() {
    esdb-append -q -t Noted -d "n=$2" -d text=new "$1" --event-id "new-$2"
}

compare_answers() {
    run -0 esdb-verify -q
    answers shop | diff expected.answers -
    esdb-scavenge -q
    answers shop | sed 1,3d | grep -v checkpoint | diff <(sed 1,3d expected.answers | grep -v checkpoint) -
}

# bats test_tags=quick
@test "each release: its store gives the same answers, also after a scavenge" {
    for_each_release compare_answers
}

use_backup() {
    esdb-backup -q --verify backup
    run -0 esdb-backup restore -q backup restored
    if [[ $version == 0.[23].0 ]]; then # their backups have no archives
        assert_output --partial 'copy the directory archive into the new store'
        run -5 esdb-verify restored
        cp -r shop/archive restored/
    fi
    esdb-verify restored
    esdb-diff -q restored shop
    note kept 7
    esdb-backup -q backup
    esdb-diff -q backup shop
    diff -r shop/archive backup/archive
}

@test "each release: its backup verifies, is restored, and is continued" {
    for_each_release use_backup
}

continue_readers() {
    note order-3 5
    for name in mailer 'shared --group'; do
        # shellcheck disable=SC2086 # with its option
        run_split esdb-tail --name $name --once -R --jq .event_id
        assert_equal "$status $output $stderr" '0 new-5 '
    done
    assert_equal "$(esdb-tail --name unused --once | lines_of)" 5
    esdb-link run --once
    assert_equal "$(esdb-fold --name total --sum .data.n) $(esdb-fold --name of-link --sum .data.n)" '1008 1008'
    seq 5 | esdb-append -q --lines -t Line --resume the-import imported
    assert_equal "$(esdb-read imported --output data | xargs)" '1 2 3 4 5'
    esdb-append -q --source billing:0 -t Billed --no-data bills
    assert_equal "$(esdb-read bills --count)" 1
}

# bats test_tags=quick
@test "each release: subscriptions, links, projections and imports continue where they were" {
    for_each_release continue_readers
}

keep_names() {
    run -3 esdb-fold --name unused --sum .data.n
    run -3 esdb-tail --name total --once
    esdb-scavenge -q --erase secret-1
    run -3 esdb-sub seek total end
}

@test "each release: its projections and subscriptions keep their names, even once a state is blanked" {
    for_each_release keep_names
}

erase_derived() {
    esdb-scavenge -q --erase secret-1
    assert_equal "$(esdb-fold --name total --sum .data.n) $(esdb-fold --name of-link --sum .data.n)" '3 3'
    assert_equal "$(esdb-read --link large --count)" 2
}

@test "each release: an erasure reaches what it has derived" {
    for_each_release erase_derived
}

accept_files() {
    esdb-scavenge -q --apply marks/plan
    assert_equal "$(esdb-read kept --count)" 190
    esdb-append -q --seen marks/seen -t Noted -d n=9 order-1
    run -3 esdb-append -q --seen marks/seen -t Noted -d n=9 order-1
    run_split esdb-tail order-1 --cursor-file marks/cursor --until-end --jq .data.n
    assert_equal "$status $output $stderr" '0 9 '
}

@test "each release: its cursor file, condition and plan are accepted" {
    for_each_release accept_files
}

accept_http_marks() {
    start_server
    expect 200 POST /streams/order-1 -H "If-Match: $(<marks/etag)" -d '{"event_type":"Paid"}'
    expect 412 POST /streams/order-1 -H "If-Match: $(<marks/etag)" -d '{"event_type":"Paid"}'
    expect 200 GET '/streams/order-1?until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $(<marks/event-id)"
    assert_equal "$(sed -n 's/^data: //p' body | jq -r .event_type)" Paid
    local producer=(-H 'Content-Type: application/json' -H 'Producer-Id: bot' -H 'Producer-Epoch: 0')
    expect 204 POST /ds/chat "${producer[@]}" -H 'Producer-Seq: 0' -d '"hello"'
    expect 200 POST /ds/chat "${producer[@]}" -H 'Producer-Seq: 1' -d '"again"'
    expect 200 GET "/ds/chat?offset=$(<marks/offset)"
    assert_output '["again"]'
    expect 200 POST /streams/cart -H 'Idempotency-Key: cart' -d '{"event_type":"Ordered"}'
    assert_equal "$(esdb-read cart --count)" 1
}

@test "each release: its ETag, event id, offset, producer and Idempotency-Key are accepted" {
    for_each_release accept_http_marks
}

refuse_marks() {
    rm -rf shop
    run esdb-backup restore -q --to pos:231 backup shop
    for n in 1 2 3; do note order-1 "$n"; done
    events 200 filler | esdb-append -q
    run -9 esdb-tail order-1 --cursor-file marks/cursor --until-end
    run -9 esdb-append -q --seen marks/seen -t Noted --no-data order-1
    start_server
    expect 409 GET '/streams/order-1?until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $(<marks/event-id)"
}

@test "each release: its marks are refused by another history" {
    for_each_release refuse_marks
}
