#!/usr/bin/env bats
# shellcheck disable=SC2154 # run sets stderr
# esdb-stream set --archive: the store knows which streams are archived, and where.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store --segment-size 256K
    mkdir old other
    here=$(pwd -P)
}

# ten STREAM...: each gets the events STREAM.0 to STREAM.9.
ten() {
    local s
    for s; do
        seq 0 9 | sed "s/.*/{\"event_id\":\"$s.&\",\"event_type\":\"T&\",\"data\":\"secret&\"}/" | esdb-append -q "$s"
    done
}

log() {
    seq -f "%.0f GET /shop/item $(printf '%0130d' 0)" "$2" | esdb-append -q --lines -t Line --batch 500 "$1"
}

# assert_count N ARGUMENT...
assert_count() {
    run -0 esdb-read --count "${@:2}"
    assert_output "$1"
}

assert_archives() {
    assert_equal "$(find . -name '*.archive' -printf '%P\n' | sort | xargs)" "$*"
}

secrets_in() {
    local f
    for f in "$1"/*/*.archive; do tar -xOf "$f" events.jsonl; done | jq -r '.data[6:]' | xargs
}

# bats test_tags=quick
@test "a plain scavenge archives what a size limit removes, and readers find it" {
    assert_silent esdb-stream set --max-size 2M --archive=old 'log-*'
    log log-web 12000
    assert_silent esdb-scavenge -q
    [ "$(esdb-read log-web --count --no-archive)" -lt 12000 ]
    assert_not_exists store/archive
    assert_count 12000 log-web
    run -0 esdb-fold --with-archive log-web --init 0 --reduce '. + 1'
    assert_output --partial 12000
    key=$(esdb-archive list 'log-*' | jq -rs '.[0].key')
    assert_exists "old/$key"
    assert_silent esdb-archive exists "$key"
    assert_silent esdb-archive verify -q
    assert_silent esdb-archive delete "$key"
    assert_not_exists "old/$key"
}

@test "an archive policy is listed, and is independent of the limits" {
    esdb-stream set --archive=old a
    esdb-stream set --max-count 2 a
    esdb-stream set --archive=store/archive b
    esdb-stream set --max-size 1M c
    run -0 esdb-stream set --output csv
    assert_output "$(printf '%s\n' pattern,max_age_us,max_count,max_size,archive,archive_directory \
        "a,,2,,true,$here/old" b,,,,true, c,,,1048576,,)"
    run -0 esdb-stream set --json --no-archive a
    assert_output '{"pattern":"a","max_count":2}'
    esdb-stream set --archive '*'
    run -0 esdb-stream set --no-archive b
    assert_output --partial 'the archive policy of * still applies'
}

@test "set refuses a location that cannot be used, and then sets no limit" {
    run -4 esdb-stream set --max-count 1 --archive=missing a
    for where in exec:true s3://bucket store store/log ''; do
        run -2 esdb-stream set --max-count 1 --archive="$where" a
    done
    run -2 esdb-stream set --archive "$here/old" a
    assert_output --partial "write --archive=$here/old"
    run -2 esdb-stream set --archive --no-archive a
    run -2 esdb-stream set --archive '$snapshot:*'
    assert_silent esdb-stream set
}

@test "a named location comes first, then the most specific policy, then the configuration" {
    ten a b bb c
    esdb-stream set --max-count 8 '*'
    esdb-stream set --archive=old 'b*'
    esdb-stream set --archive bb
    echo "defaults: {retention: {archive: $here/other}}" >config.yaml
    for option in --dry-run --json; do
        ESDB_CONFIG=config.yaml run -0 esdb-scavenge "$option"
        assert_equal "$(jq -r '.archive // empty' <<<"$output" | xargs)" "$here/other $here/old $here/store/archive $here/other"
    done
    assert_equal "$(jq -r '.keys[]?' <<<"$output" | xargs)" 'a/0-1.archive b/0-1.archive bb/0-1.archive c/0-1.archive'
    esdb-scavenge -q --keep 7 --no-require-snapshot --archive b bb
    esdb-scavenge -q --keep 6 --no-require-snapshot --archive=other b
    assert_archives old/b/{0-1,2-2}.archive other/{a/0-1,b/3-3,c/0-1}.archive store/archive/bb/{0-1,2-2}.archive
}

@test "a saved plan obeys a policy that is newer, and other streams and stores just expire" {
    ten a session
    esdb-scavenge --plan --keep 1 --no-require-snapshot --all >plan
    esdb-stream set --archive=old a
    assert_silent esdb-scavenge -q --apply plan
    assert_count 2 --all --no-archive
    new_store shop
    ten a
    assert_silent esdb-scavenge -q --keep 2 --no-require-snapshot a
    assert_archives old/a/0-8.archive
}

@test "events stay while their directory is missing, and other streams are cut" {
    ten a b
    log log-web 12000
    esdb-stream set --max-count 1 --archive=old a
    esdb-stream set --max-count 1 b
    esdb-stream set --max-size 2M --archive=old 'log-*'
    rmdir old
    run -9 esdb-scavenge --dry-run
    run -9 esdb-scavenge -q --allow-kept
    assert_line --index 0 --partial "a: events are kept, because they cannot be archived: $here/old: no such"
    assert_line --index 1 --partial 'log-*: events are kept'
    assert_equal "${#lines[@]}" 2
    assert_count 12011 --all
    mkdir old
    assert_silent esdb-scavenge -q
    assert_count 12010 --with-archive a log-web
    mv old away
    run -9 esdb-read --with-archive a
    run -9 esdb-archive list
    assert_count 1 --with-archive b
}

@test "a directory of another user is not used" {
    needs_root
    ten a
    esdb-stream set --max-count 1 --archive=old a
    chown nobody old
    run -7 esdb-stream set --archive=old b
    run -9 esdb-scavenge -q
    assert_output --partial "does not belong to the store's owner"
    assert_count 10 a
    chown 0 old
    assert_silent esdb-scavenge -q
}

@test "a record with a command, a relative path or an unknown value keeps the events" {
    ten a
    esdb-stream set --max-count 1 a
    for value in '"exec:touch ran"' '"old"' 7 "\"$here/old\\u0000x\""; do
        echo "{\"stream_id\":\"\$meta:\$policy:a\",\"event_type\":\"\$archive-policy\",\"data\":{\"archive\":$value}}" |
            esdb-append -q --preserve --system
        run -9 esdb-scavenge -q
        assert_output --partial 'an archive policy can name only the path of a directory'
        assert_count 10 --with-archive a
    done
    assert_not_exists ran
}

@test "without a policy, a scavenge stops archiving a stream only after --no-archive" {
    ten a
    cut() { esdb-scavenge -q --no-require-snapshot a --keep "$@"; }
    assert_silent cut 9
    assert_silent cut 8 --archive=old
    assert_silent cut 7 --archive=old --dry-run
    assert_silent cut 7 --dry-run
    assert_silent cut 7
    esdb-stream set --archive=old a
    assert_silent cut 6
    esdb-stream set --no-archive a
    assert_silent cut 5
    assert_silent cut 4
    assert_archives old/a/{1-1,2-2,3-3}.archive
}

@test "erasures and permanent deletions reach the directories of policies" {
    ten a b
    esdb-stream set --max-count 4 --archive=old a
    esdb-stream set --max-count 4 --archive=other b
    esdb-scavenge -q
    assert_silent esdb-scavenge -q --erase a.1
    assert_silent esdb-scavenge -q --erase b.1 --archive=other
    run -0 esdb-scavenge --erase-selected --all -t T2 --dry-run
    assert_equal "${#lines[@]}" 2
    assert_silent esdb-scavenge -q --erase-selected --all -t T2
    assert_silent esdb-scavenge -q --erase-selected --all -t T3 --archive=old
    assert_equal "$(secrets_in old), $(secrets_in other)" '0 4 5, 0 4 5'
    mv old away
    run -9 esdb-scavenge -q --erase-selected --all -t T9 --dry-run
    run -4 esdb-scavenge -q --erase a.4
    run -9 esdb-scavenge -q
    mkdir old
    run -9 esdb-scavenge -q
    mv -T away old
    assert_silent esdb-scavenge -q
    assert_equal "$(secrets_in old)" '0 5'
    esdb-stream delete --hard --confirm b b
    assert_silent esdb-scavenge -q
    assert_archives old/a/0-5.archive
}

@test "no request can set an archive policy, but a scavenge by address obeys it" {
    ten a b
    esdb-stream set --max-count 5 --archive=old a
    esdb-scavenge -q
    start_server
    for option in archive "archive=$here/other" no-archive; do
        run -2 esdb-stream set -S "$URL" "--$option" a
        assert_output --partial 'cannot be used with an address'
        expect 400 PUT "/policies/a?max-count=1&$option"
    done
    esdb-stream set -S "$URL" --max-count 1 a
    esdb-stream set -S "$URL" --max-count 1 b
    assert_silent esdb-scavenge -q -S "$URL"
    assert_archives old/a/{0-4,5-8}.archive
    assert_count 10 -S "$URL" --with-archive a
}

@test "a scavenge by address still archives if the host archives other streams in the directory of a policy" {
    ten a b
    esdb-stream set --archive=old a
    esdb-stream set --max-count 5 '*'
    esdb-scavenge -q --archive=old
    esdb-stream set --max-count 1 '*'
    start_server
    esdb-scavenge -q -S "$URL"
    assert_archives old/{a,b}/{0-4,5-8}.archive
}

@test "a dry run of an erasure does not need the configured directory before it was used" {
    ten a
    echo "defaults: {retention: {archive: $here/new}}" >config.yaml
    ESDB_CONFIG=config.yaml run -0 esdb-scavenge --erase-selected a -t T2 --dry-run
    assert_output --partial '"a.2"'
}

@test "a dry run of an erasure by id searches the directory of a policy" {
    ten a
    esdb-stream set --max-count 1 --archive=old a
    esdb-scavenge -q
    esdb-scavenge -q --erase a.3 # this rewrites the log
    run -0 esdb-scavenge --erase a.2 --dry-run
    assert_output '{"event_id":"a.2","count":1}'
}
