#!/usr/bin/env bats
# A store that is scavenged every night keeps no superseded records, and does not repeat finished work.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K --durability none 2>/dev/null
}

# seal: closes the active segment, so that compaction reaches all that was written.
seal() {
    printf '{"stream_id":"filler","event_type":"x","data":"%070000d"}\n' 0 | esdb-append -q
    esdb-append -q -t x -d a=1 filler
}

# nights FIRST LAST [OPTION…]: each appends the event eN to the stream q, and truncates the one before.
nights() {
    for n in $(seq "$1" "$2"); do
        esdb-append -q -t A -d a=1 --event-id "e$n" q
        esdb-scavenge -q --keep 1 --no-require-snapshot "${@:3}" q
    done
}

# versions STREAM [OPTION…]
versions() {
    esdb-read --system "$@" | jq -r .version | xargs
}

# expire: the streams job-1 … job-100 expire.
expire() {
    seq 100 | sed 's/.*/{"stream_id":"job-&","event_type":"A","event_id":"j&","data":"secret"}/' | esdb-append -q
    esdb-scavenge -q --no-compact --keep 0 --no-require-snapshot 'job-*'
    seal
    cp -r store/log uncompacted
    esdb-scavenge -q
    [ -s store/tables/unexpired ]
}

# record STREAM TYPE DATA [METADATA]: prints an event of the year 2001.
record() {
    echo "{\"stream_id\":\"$1\",\"event_type\":\"$2\",\"epoch_us\":1000000000000000,\"data\":$3,\"metadata\":${4:-0}}" |
        sed 's/,"metadata":0//'
}

# opened COMMAND…: prints the archives that the command opens.
opened() {
    strace -o calls -e trace=openat,openat2 env "ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0" "$@" || return 1
    sed -n 's/.*["/]\([0-9]*-[0-9]*\)\.archive".*/\1/p' calls | sort -u | xargs
}

@test "a summary replaces older truncations, and an overtaken reader is still told once" {
    nights 0 0
    esdb-tail --name slow q --once >/dev/null
    nights 1 18 --ignore-subscriptions
    seal
    esdb-backup -q --copy before
    esdb-scavenge -q
    assert_equal "$(versions '$meta:q')" '15 16 17'
    run -0 esdb-tail --name slow --once
    assert_output --partial 'retention removed events up to version 17 before they were read'
    run -0 esdb-tail --name slow --once
    assert_output ''
    run -9 esdb-read q --as-of pos:8
    esdb-verify
    run -9 esdb-diff store before
    assert_output --partial 'nothing else differs'
}

@test "an erasure and its reason stay among the replaced truncations" {
    nights 0 3
    esdb-scavenge -q --erase e3 --reason asked
    nights 4 18
    seal
    esdb-scavenge -q
    assert_equal "$(versions '$meta:q')" '3 16 17 18'
    assert_equal "$(esdb-read '$meta:q' --limit 1 | jq -r .data.reason)" asked
    assert_equal "$(esdb-scavenge | jq .segments)" 0
    nights 19 19
    esdb-verify
}

@test "a summary knows which versions were archived, and which queries lack them" {
    nights 0 2
    nights 3 12 --archive
    seal
    esdb-scavenge -q
    assert_equal "$(versions '$meta:q')" '0 1 9 10 11'
    local position
    position=$(esdb-read q --with-archive | jq 'select(.version == 6).position')
    rm store/archive/q/3-3.archive
    run -9 esdb-read q --with-archive
    assert_output --partial 'versions 3..3 were archived, but are not in'
    run -0 esdb-read q --with-archive --from "pos:$position"
}

@test "once proofs have started, every truncation stays" {
    new_store proven --segment-size 64K
    nights 0 9
    esdb-proof start
    seal
    esdb-scavenge -q
    assert_equal "$(versions '$meta:q')" "$(seq 0 8 | xargs)"
}

@test "the truncations of an old store are summed up by its first scavenge, which is no news to a reader" {
    sed -i '/^features_optional/d' store/store.yaml
    for n in $(seq 0 11); do
        record q A 1
        record '$meta:q' '$stream-truncated' "{\"deleted_before\":0,\"truncated_before\":$((n + 1))}" \
            "{$(printf '"%s_version":%d,"%s_position":%d,"%s_epoch_us":1,' first "$n" first $((2 * n)) first \
                last "$n" last $((2 * n)) last)\"archived\":0}"
    done | esdb-append -q --preserve --system
    esdb-sub create late q --from start
    seal
    assert_equal "$(esdb-read '$meta:q' --count)" 12
    esdb-scavenge -q
    assert_equal "$(versions '$meta:q')" '11 12'
    rm store/store.yaml
    esdb-init --from-log store
    grep -x 'features_required: 0x10' store/store.yaml
    run -0 esdb-tail --name late --once
    assert_output ''
}

# bats test_tags=quick
@test "an expired stream that is used again is scavenged and erased like any other" {
    expire
    events 3 job-7 | esdb-append -q
    esdb-append -q -t A -d a=private --event-id mine job-8
    esdb-scavenge -q --no-compact --keep 1 --no-require-snapshot 'job-*'
    assert_equal "$(versions --all --type Even)" 3
    esdb-scavenge -q --erase mine
    esdb-stream delete --hard --confirm=job-99 job-99 >/dev/null
    esdb-stream delete --hard --confirm=job-7 job-7 >/dev/null
    esdb-scavenge -q
    run -1 grep -r -e private -e job-99 store
    run -1 grep job-7 store/tables/unexpired
    esdb-verify
}

@test "the list of unexpired streams is not used if it is damaged, or older segments are back" {
    expire
    flip store/tables/unexpired "$(($(wc -c <store/tables/unexpired) - 2))"
    assert_equal "$(esdb-scavenge --dry-run --keep 1 --no-require-snapshot 'f*' | jq .count)" 1
    esdb-scavenge -q
    rm -r store/log store/head
    mv uncompacted store/log
    assert_equal "$(esdb-read --all --count)" 2
    esdb-scavenge -q
    run -1 grep -r secret store
}

@test "an erasure opens only the archive that has its event, and later scavenges open none" {
    strace -o /dev/null true || skip 'needs strace'
    nights 0 2 --archive
    for id in x y; do esdb-append -q -t A -d a=1 --event-id $id q; done
    nights 5 6 --archive
    cp store/archive/q/2-4.archive old
    run -0 opened esdb-scavenge -q --erase x
    assert_output 2-4
    run -0 opened esdb-scavenge -q
    assert_output ''
    # An old copy comes back, and then the index is damaged.
    cat old >store/archive/q/2-4.archive
    esdb-scavenge -q
    run -1 cmp old store/archive/q/2-4.archive
    flip store/tables/archives 30
    esdb-scavenge -q --erase e0
    assert_equal "$(versions q --with-archive)" '1 2 4 5 6'
    # Three archives and four events are left, and no hash of anything else.
    assert_equal "$(wc -c <store/tables/archives)" $((3 * 28 + 4 * 8))
}

# bats test_tags=quick
@test "records of parked events go a week after they were settled, up to one that is still parked" {
    {
        record '$parked:m' '$event-parked' '{"position":1}'
        record '$parked:m' '$parked-done' '{"position":1}'
        record '$parked:m' '$event-parked' '{"position":2}'
        record '$parked:m' '$event-parked' '{"position":3}'
        record '$parked:m' '$parked-dropped' '{"position":3}'
    } | esdb-append -q --preserve --system
    esdb-sub create m q
    seal
    esdb-scavenge -q
    assert_equal "$(esdb-sub parked list m | jq .position)" 2
    esdb-sub parked drop m 2
    esdb-scavenge -q
    assert_equal "$(versions '$parked:m')" '2 3 4 5'
}

@test "an event that is erased while others are retried is not marked, and the others come again once" {
    for id in a b c; do esdb-append -q -t A -d a=1 --event-id $id q; done
    run -123 esdb-tail --name m q --once --retries 0 --exec -- false
    esdb-sub parked retry m --every
    run -0 esdb-tail --name m --once --exec -- sh -c 'jq -r .event_id >>seen; esdb-scavenge -q --no-compact --erase b || true'
    assert_equal "$(xargs <seen)" 'a c'
    assert_equal "$(esdb-read '$parked:m' --type '$parked-done' | jq .data.position | xargs)" '0 2'
}

@test "cron jobs that have nothing to do write nothing" {
    expire
    events 3 q | esdb-append -q
    esdb-link create one q --jq .
    esdb-link create two '$link:one' --jq .
    cron() {
        esdb-link run --once
        esdb-tail --name m q --once
        esdb-fold --name f q
        esdb-fold q --save-snapshot
        esdb-scavenge --archive
    }
    cron
    cron
    cat store/log/*.log store/tables/unexpired >before
    cron
    cat store/log/*.log store/tables/unexpired | cmp - before
    events 1 q | esdb-append -q
    esdb-link run --once two one
    assert_equal "$(esdb-read '$link:two' --count)" 4
}

@test "a projection does not search again what it has passed over" {
    events 1 q-1 | esdb-append -q
    esdb-fold --name rare 'q-*' --match '{"data":{"n":0}}'
    events 500 q-1 1 | esdb-append -q
    esdb-fold --name rare
    ESDB_TRACE=$PWD/trace esdb-fold --name rare
    jq -se '[.. | .examined? | numbers] | length > 0 and max < 100' trace
}

# bats test_tags=quick
@test "a projection that is refused at its first run leaves no subscription" {
    nights 0 1
    run -9 esdb-fold --name trial q
    run -4 esdb-sub info trial
}

# bats test_tags=quick
@test "a policy for snapshots counts neither deletions nor deleted snapshots" {
    events 5 q | esdb-append -q
    for n in 0 1 2 3 4; do echo "$n" | esdb-snapshot save --version "$n" q; done
    esdb-snapshot delete --at 3 q
    esdb-stream set --max-count 3 '$snapshot:q'
    seal
    esdb-scavenge -q
    assert_equal "$(esdb-snapshot list q | jq .version | xargs)" '4 2 1'
}

# bats test_tags=quick
@test "a scavenge prints the bytes that its dry run has announced" {
    events 5 q | esdb-append -q
    local announced
    announced=$(esdb-scavenge --dry-run --keep 1 --no-require-snapshot q)
    run -0 esdb-scavenge --no-compact --keep 1 --no-require-snapshot q
    assert_output "$announced"
}

@test "a store that is restored to a time among replaced truncations still knows of its archives" {
    nights 0 4 --archive
    seal
    cut=$(esdb-read filler -r -n 1 --jq .position)
    nights 5 19 --archive
    seal
    esdb-scavenge -q
    esdb-backup -q backup
    run -0 esdb-backup restore --to "pos:$cut" backup past
    esdb-verify -S past
    esdb-read -S past --with-archive q --count
    rm -r past/archive
    run -9 esdb-read -S past --with-archive q --count
    assert_output --partial 'were archived, but are not in'
    cp -r store/archive past/
    run -0 esdb-read -S past --with-archive q -n 1 --jq .event_id
    assert_output '"e0"'
}
