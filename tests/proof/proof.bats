#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# esdb-proof. torture.py does the same at random, and npm/run asks other implementations.
load ../lib/load
load ../lib/http
load ../lib/cluster

teardown() {
    [ -z "${SERVER:-}" ] || kill_server
    cluster_stop
}

# fill FIRST LAST [BATCH]: the event eN is in the stream s-(N mod 3).
fill() {
    seq "$1" "$2" | awk '{ printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T\",\"event_id\":\"e%d\",\"data\":\"secret-%d-\"}\n", $1 % 3, $1, $1 }' |
        esdb-append -q --batch "${3:-10}"
}

# begin N: a store with so many events, and its checkpoint c1.
begin() {
    new_store books --segment-size 64K
    fill 0 $(($1 - 1))
    esdb-proof start
    esdb-token keygen key >did
    sign >c1
}

sign() { esdb-proof checkpoint --key key "$@"; }
verify() { esdb-proof verify --signer "$(<did)" "$@"; }
check() { esdb-proof check --signer "$(<did)" "$@"; }
scavenge() { esdb-scavenge -q --no-require-snapshot "$@"; }

@test "each kind of forgery is found, and honest operations raise no alarm" {
    needs_built esdb-raftd
    "$REPO/tests/proof/torture.py" 42 8
}

@test "an edit that esdb-verify misses is placed between two checkpoints, and is not signed" {
    "$REPO/tests/proof/forger.py" shop
    run -0 verify -S shop c2 c1
    assert_equal "$(jq -c 'select(.decision) | [.stream_id, .decision, .first_version, .last_version, .hidden, .removed, .reason]' <<<"$output" | LC_ALL=C sort)" \
        '["s-1","$stream-truncated",0,1,0,2,null]
["s-2","$stream-deleted",0,5,6,0,null]
["s-4","$event-erased",1,1,0,1,"asked"]
[null,"$stream-closed",0,5,0,6,null]'
    assert_equal "$("$REPO/tests/decoder/esdb_tree.py" shop "$(sed -n 2p c2)")" "$(sed -n 3p c2)"
    "$REPO/tests/proof/forger.py" value 1
    esdb-verify -q -S forged
    run -5 verify -S forged c1 c2
    assert_output --regexp 'c2: something differs in positions 24 to [0-9]+, after c1'
    run -5 sign -S forged
    run -5 esdb-proof prove -S forged --checkpoint c2 e5
}

# bats test_tags=quick
@test "an erasure leaves neither data nor salt, in the log or in archives, and checkpoints hold" {
    begin 30
    contents() { { find books -type f -size -200k -exec cat {} +; find books -name '*.archive' -exec zstd -dc {} +; } | od -An -v -tx1 | tr -d ' \n' >contents; }
    scavenge --archive --keep 2 s-0
    for id in e3 e4; do
        esdb-proof prove $id >proof
        salt=$(sed -n 's/^extra //p' proof | base64 -d | tail -c +17 | head -c 32)
        contents
        grep -q "$salt" contents
        esdb-scavenge -q --erase $id
        contents
        run -1 grep -c "$salt" contents
        run -1 grep -r "secret-${id#e}-" books
        run -4 esdb-proof prove $id
        verify c1
    done
    esdb-proof prove e6 | check - | cmp - <(esdb-archive read s-0 --id e6)
}

@test "events and extensions are proven across blocks, with and without the cache" {
    begin 1022
    fill 1025 3200 500
    sign >c2
    sign | cmp - c2
    scavenge --keep 1 --compress s-0
    assert_equal "$("$REPO/tests/decoder/esdb_tree.py" books 3201)" "$(sed -n 3p c2)"
    for n in 1 1023 1025 2047 2048 3200; do
        esdb-proof prove pos:$n >proof
        check proof | cmp - <(esdb-read --all --system --from $n --to $n)
    done
    flip books/tables/tree 200
    esdb-proof prove e3200 | cmp - proof
    for old in c1 c2; do esdb-proof prove --extends $old | check --extends $old -; done
    esdb-proof prove --extends c1 >extension
    run -5 check --extends c2 extension
    run -2 check extension
    run -5 esdb-proof prove --extends c2 --checkpoint c1
    run -4 esdb-proof prove --checkpoint c1 e3200
    for line in $(seq "$(lines_of proof)"); do
        sed "${line}y/0123456789abcdefABCDEF/1234567890bcdefaBCDEFA/" proof >altered
        cmp -s proof altered || run -5 check altered
    done
}

@test "processors without AVX-512 or AVX2 compute the same root" {
    begin 30
    for lacking in -AVX512VL -AVX512VL,-AVX2; do
        GLIBC_TUNABLES=glibc.cpu.hwcaps=$lacking verify c1
    done
}

@test "a later checkpoint does not read old segments" {
    begin 3000
    flip "$(find books/log -name '*.log' | sort | head -n 1)" 5000
    fill 3003 3010
    sign >c2
    run -5 verify c2
}

@test "many entries are divided among holes, which later compactions keep" {
    new_store books
    esdb-proof start
    esdb-token keygen key >did
    events 45000 many | esdb-append -q --batch 9000
    fill 0 5
    sign >c1
    scavenge --keep 1 --compress many
    esdb-scavenge -q --erase e1
    [ "$(esdb-dump --json books/log/0000000000000001.log | grep -c '"kind_number":130')" -ge 2 ]
    verify c1 | jq_true -s 'map(.removed) | add == 45000'
}

@test "an archive with an edited event is found" {
    begin 30
    scavenge --archive --keep 2 s-0
    esdb-archive restore -q --into again --new-times s-0/0-7.archive
    verify c1 | jq_true -s 'map(.archived) | add == 8'
    zstd -dc books/archive/s-0/0-7.archive | tar -x
    old=$(xxh128sum <events.jsonl | cut -c 1-32)
    sed -i s/secret-3/secret-4/ events.jsonl
    sed -i "s/$old/$(xxh128sum <events.jsonl | cut -c 1-32)/" manifest.json
    tar -c --format ustar manifest.json salts events.jsonl | zstd -q -f -o books/archive/s-0/0-7.archive
    esdb-archive verify -q
    run -5 verify c1
    assert_output --partial 'position 3: differs in the archive s-0/0-7.archive'
    sed -i 's/"archive":2/"archive":1/; s/"salts_xxh128":"[^"]*",//' manifest.json
    tar -c --format ustar manifest.json events.jsonl | zstd -q -f -o books/archive/s-0/0-7.archive
    run -9 verify c1
    rm books/archive/s-0/0-7.archive
    run -0 verify c1
    assert_output --partial 's-0: versions 0..7 were archived, but are not in'
}

@test "an archive that knows a later erasure than the store is unverifiable, not tampered with" {
    begin 30
    scavenge --archive --keep 2 s-0
    esdb-backup -q backup
    esdb-scavenge -q --erase e3
    run -9 verify -S backup --archive books/archive c1
    assert_output --partial 's-0/0-7.archive: says that version 1 was erased'
}

@test "a scavenge that overtakes an audit causes no accusation" {
    begin 30
    cat >place <<'SH'
#!/bin/sh
[ "$1" = list ] || exit 4
[ -n "$GONE" ] && echo "$GONE" || esdb-scavenge -q --no-require-snapshot --keep 1 s-0
SH
    chmod +x place
    run -6 verify --archive "exec:$PWD/place" c1
    refute_output --partial tampered
    GONE=s-0/0-7.archive run -6 verify --archive "exec:$PWD/place" c1
    verify c1
}

@test "a restore fails later checkpoints, and what a salvage has lost is unverifiable" {
    begin 30
    fill 33 900
    sign >c2
    scavenge --before-version 4 s-0
    esdb-scavenge -q --erase e1
    esdb-backup -q backup
    run -9 esdb-backup restore -q --to pos:42 backup earlier
    verify -S earlier c1
    run -5 verify -S earlier c1 c2
    run -5 sign -S earlier
    sign -S earlier --new-history >c3
    verify -S earlier c1 c3
    run -5 verify c3
    flip books/log/0000000000000001.log "$(grep -a -b -o secret-100- books/log/0000000000000001.log | cut -d : -f 1)"
    run esdb-backup restore -q --salvage books salvaged
    verify -S salvaged c1
    run -9 verify -S salvaged c1 c2
    assert_output --partial 'c2: covers events that are lost'
}

@test "a restore to before a removal that cannot be undone keeps its decision" {
    begin 30
    fill 33 40
    esdb-stream truncate s-0 --before 12
    esdb-stream delete --hard --confirm=s-1 s-1
    esdb-scavenge -q
    esdb-backup -q backup
    run -9 esdb-backup restore -q --to pos:32 backup earlier
    verify -S earlier c1 >findings
    jq_true -s 'map(.removed) | add == 20' findings
}

@test "nodes that have compacted differently have one root, also after healing" {
    new_store a --segment-size 64K
    # shellcheck disable=SC2034 # for cluster_configure
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml) election_timeout=10s
    fill 0 1200
    cluster_configure a b
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
    scavenge --keep 300 s-0
    esdb-proof start
    esdb-token keygen key >did
    sign >c1
    wait_for 30 grep -x 'features_required: 0x8' b/store.yaml
    sign -S b | cmp - c1
    esdb-scavenge -S b -q --erase e1
    kill_node b
    flip b/log/0000000000000001.log 5000
    start_node b
    wait_for 30 grep -q ': healed log/' b.log
    wait_for 30 verify -S b c1
    verify c1
}

@test "GET /checkpoint gives the newest one" {
    start_server
    expect 404 GET /checkpoint
    esdb-proof start
    esdb-token keygen key >did
    sign >c1
    expect 200 GET /checkpoint
    cmp body c1
    stop_server
}

@test "mistakes are named" {
    esdb-init --durability none fast
    run -2 esdb-proof start -S fast
    begin 3
    esdb-proof start
    sign | cmp - c1
    esdb-init other
    run -2 sign -S other
    assert_output --partial 'run esdb-proof start'
    run -5 verify -S other c1
    run -2 esdb-proof verify c1
    run -2 esdb-proof check --signer nobody c1
    run -5 esdb-proof check --signer "$(esdb-token keygen other.key)" c1
    sed 3d c1 >short
    run -5 check short
    assert_output 'esdb-proof: short, line 3: expected a hash'
    run -2 check /dev/null
    run -2 esdb-proof prove pos:5
    esdb-append -q -t T --no-data --event-id e0 twin
    run -2 esdb-proof prove e0
    assert_output --partial 'pos:0 or pos:6'
}

@test "a checkpoint that mail or an editor has saved raises no alarm" {
    begin 3
    { printf '\357\273\277' && sed 's/$/\r/' c1; } >windows
    printf %s "$(<c1)" >short
    printf '%s\n\n' "$(<c1)" >long
    run -0 verify windows short long
    assert_equal "$(grep -c '"result":"ok"' <<<"$output")" 3
}
