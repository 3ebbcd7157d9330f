#!/usr/bin/env bats
# A search skips the zones in which its filter can neither pass, fail nor warn.
load ../lib/load

# requests FIRST COUNT: events of about 1 KB. The data of the event eN has the id that `id_of N` prints.
requests() {
    awk -v first="$1" -v count="$2" 'BEGIN { for (i = first; i < first + count; i++)
        printf "{\"stream_id\":\"web\",\"event_type\":\"T\",\"event_id\":\"e%d\",\"metadata\":{\"pad\":\"%0840d\"},\"data\":{\"n\":%d,\"id\":\"%07d-%07d\",\"msg\":\"done\"}}\n",
            i, 0, i, i * 7919 % 9999991, i * 104729 % 9999991 }'
}

id_of() {
    printf '%07d-%07d' $(($1 * 7919 % 9999991)) $(($1 * 104729 % 9999991))
}

# Makes a sealed segment of 5 MiB, and an active one of more than 4.
fill() {
    new_store store --segment-size 5M
    requests 0 10000 | esdb-append -q --batch 100
}

# skipped ARGUMENT...: prints how many zones a read skips.
skipped() {
    esdb-read "$@" --explain=json 2>&1 >/dev/null | jq .zones_skipped
}

# finds N ARGUMENT...: the read finds only the event eN, and skips all but a few of the 18 zones.
finds() {
    assert_equal "$(esdb-read "${@:2}" --jq .data.n)" "$1"
    assert [ "$(skipped "${@:2}")" -ge 15 ]
}

# edit FILE PROGRAM: runs Python on the bytes `b` of a file, with the function `checksum`.
edit() {
    chmod u+w "$1"
    PYTHONPATH=$REPO/tests/decoder python3 -B -c "import struct, sys, pathlib
from esdb_checksum import checksum
b = bytearray(pathlib.Path(sys.argv[1]).read_bytes())
$2
pathlib.Path(sys.argv[1]).write_bytes(b)" "$1"
}

# A wrong index does not change the status.
verifies() {
    run -0 esdb-verify "$1"
    refute_output --partial derived
}

@test "random searches give the answers of a store without zones" {
    local tiny=()
    [ -z "${SANITIZE:-}" ] || tiny=(--tiny)
    "$REPO/tests/lib/compare_zones.py" --searches "${ZONE_SEARCHES:-200}" --tools "$BUILD_DIR/bin" "${tiny[@]}"
}

@test "each kind of search skips zones, in a sealed segment and in the active one" {
    fill
    for n in 2345 7654; do
        id=$(id_of $n)
        finds $n web --grep "$id"
        finds $n web -i --grep "\"ID\":\"$id"
        finds $n web -E --grep "unheard of|$id.*do+ne"
        finds $n web --match "{\"data\":{\"id\":\"$id\"}}"
        finds $n web --select ".data.id == \"$id\""
        finds $n web --select ".data.id | contains(\"$id\")"
        finds $n web --select "(.data.id | startswith(\"$id\")) and .data.n > 5"
        finds $n web --select ".data.id | test(\"^$id\$\")"
    done
    run_split esdb-read web --grep "$id" --explain
    assert_regex "$stderr" 'zones: 1[5-7] of 18 skipped'
}

@test "each way to read skips zones" {
    fill
    for way in web --all 'w*' '--all -t T' 'web -t T'; do
        read -r -a words <<<"$way"
        finds 2345 "${words[@]}" --grep "$(id_of 2345)"
        finds 2345 "${words[@]}" --grep "$(id_of 2345)" --reverse
    done
    esdb-scavenge -q --compact-only --compress
    finds 2345 web --grep "$(id_of 2345)"
}

@test "a zone is read if the filter could fail or warn there" {
    new_store store --segment-size 5M
    { requests 0 2000 && echo '{"stream_id":"web","event_type":"T","data":{"n":"123456","id":5}}' && requests 2001 8000; } |
        esdb-append -q --batch 100
    run -8 esdb-read web --select '.data.id | contains("unheard of")'
    assert_output --partial 'position 2000'
    run -9 esdb-read web --select '.data.n == 123456'
    assert_output --partial 'position 2000'
    assert [ "$(skipped web --select '.data.id == "unheard of"')" -ge 15 ]
}

@test "single appends record the zones that they complete, and catch up with missing ones" {
    new_store store --durability none 2>/dev/null
    requests 0 5000 | esdb-append -q --batch 100
    rm store/log/*.zones
    requests 5000 1100 | esdb-append -q --batch 1
    assert_equal "$(esdb-dump --json store/log/*.zones | jq -s 'map(select(.what == "zone")) | length')" 11
    verifies store
}

@test "zones outlast a copy, a backup and a rebuild" {
    fill
    cp -a store copy
    esdb-backup -q backup
    esdb-backup restore -q backup restored
    esdb-verify -q --rebuild store
    for store in store copy restored; do
        finds 7654 -S $store web --grep "$(id_of 7654)"
    done
}

@test "a plain scavenge adds zones to a store that has none, but keeps the index of a damaged segment" {
    fill
    "$REPO/tests/lib/zoneless.py" store
    verifies store
    assert_equal "$(skipped web --grep "$(id_of 2345)")" 0
    cp -a store damaged
    esdb-scavenge -q
    finds 2345 web --grep "$(id_of 2345)"
    verifies store

    cp damaged/log/*1.idx before
    edit damaged/log/0000000000000001.log 'b[2000000] ^= 1'
    run esdb-scavenge -q -S damaged
    cmp before damaged/log/0000000000000001.idx
}

@test "damaged zones are read, and a scavenge mends those of the active segment" {
    fill
    edit store/log/*.zones 'b[4 * 18944 + 9000] ^= 1'
    run -5 esdb-dump store/log/*.zones
    assert_equal "$(esdb-read web --grep "$(id_of 7654)" --jq .data.n)" 7654
    assert [ "$(skipped web --grep "$(id_of 7654)")" -lt 15 ]
    verifies store
    esdb-scavenge -q
    finds 7654 web --grep "$(id_of 7654)"
}

@test "the zones of another history are not used" {
    fill
    new_store other --segment-size 5M
    requests 10000 10000 | esdb-append -q --batch 100
    cp store/log/*.zones other/log/*.zones
    assert_equal "$(esdb-read web --grep "$(id_of 17654)" --jq .data.n)" 17654
}

@test "a search does not verify what it skips, but it reports a damaged deletion" {
    new_store store --segment-size 5M
    requests 0 4000 | esdb-append -q --batch 100
    esdb-stream truncate web --before 3
    requests 4000 6000 | esdb-append -q --batch 100
    edit store/log/0000000000000001.log 'b[b.index(b"e1500") + 100] ^= 1'
    assert_equal "$(esdb-read --all --grep "$(id_of 7654)" --jq .data.n)" 7654
    run -5 esdb-verify store
    edit store/log/0000000000000001.log 'b[b.index(b"e1500") + 100] ^= 1; b[b.index(b"deleted_before")] ^= 1'
    run -5 esdb-read --all --grep "$(id_of 7654)"
    run -5 esdb-read web --grep "$(id_of 7654)"
}

@test "a pattern reports a damaged deletion in the active segment, even if the index lets it pass over that stream" {
    new_store
    requests 0 4000 | esdb-append -q --batch 100
    esdb-stream truncate web --before 3
    esdb-stream truncate web --before 4
    esdb-append -q -t T -d n=1 api-1
    assert_equal "$(esdb-read 'api-*' --explain=json 2>&1 >/dev/null | jq '.events_read < 100')" true
    edit store/log/0000000000000001.log 'b[b.rindex(b"deleted_before")] ^= 1'
    run -5 esdb-read 'api-*'
}

@test "esdb-verify and proofs find zones that hide events" {
    fill
    esdb-proof start
    esdb-token keygen key >did
    esdb-proof checkpoint --key key >checkpoint
    esdb-proof verify --signer "$(<did)" checkpoint
    cp -a store sealed
    edit store/log/*.zones 'b[-18000:] = bytes(18000); b[-18936:-18928] = struct.pack("<Q", checksum(bytes(b[-18928:])))'
    edit sealed/log/0000000000000001.idx 'b[-4088:-8] = bytes(4080); b[-8:] = struct.pack("<Q", checksum(bytes(b[-4096:-8])))'
    for store in store sealed; do
        run -0 esdb-verify $store
        assert_output --regexp '(zones|idx).* does not match the log'
        run -5 esdb-proof verify -S $store --signer "$(<did)" checkpoint
        assert_output --regexp 'tampered.*(zones|idx)'
        esdb-verify -q --rebuild $store
        verifies $store
    done
}

@test "the second decoder finds the marks and facts of the log, and none of an erased event" {
    new_store store --segment-size 5M
    cat >odd <<'END'
{"stream_id":"odd","event_type":"T","data":{"k":"a\/b \"c\"\n\u00e9\u007f\ud83d\ude00 \ud800"}}
{"stream_id":"odd","event_type":"T","data":"a \"line\" \u0041"}
{"stream_id":"odd","event_type":"T","data_base64":"/2J5dGVz"}
{"stream_id":"odd","event_type":"T","event_id":"private","data":{"name":"Wilhelmina Featherstonehaugh"}}
END
    { cat odd && requests 0 9500 && head -n 3 odd && requests 9500 600; } | esdb-append -q --batch 100
    run -0 python3 -B "$REPO/tests/decoder/esdb_zones.py" store
    assert_line --index 0 --regexp '^log/0+1.idx 10 9[0-9]$'
    assert_line --index 1 --regexp '^log/[0-9a-f]+.zones 8 [0-9]+$'
    assert_equal "$(skipped --all --grep Featherstonehaugh)" 17
    esdb-scavenge -q --erase private
    assert_equal "$(skipped --all --grep Featherstonehaugh)" 18
    python3 -B "$REPO/tests/decoder/esdb_zones.py" store
}

@test "an erasure removes the zones of the active segment, and those that were left of a sealed one" {
    new_store store --segment-size 5M
    requests 0 4500 | esdb-append -q --batch 100
    cp store/log/0000000000000001.zones left
    requests 4500 5500 | esdb-append -q --batch 100
    assert_file_not_exists store/log/0000000000000001.zones
    cp left store/log/0000000000000001.zones
    cp left store/log/0000000000000002.zones # of a segment that was merged
    esdb-scavenge -q --erase e7654
    assert_equal "$(find store -name '*.zones')" ''
    finds 7653 web --grep "$(id_of 7653)"
}

@test "a search that has unpacked many archived events says how to leave them out" {
    new_store store --durability none 2>/dev/null
    events 100010 old | esdb-append -q
    esdb-scavenge -q --archive --no-require-snapshot --keep 5 old
    run -0 script -qec 'esdb-read old -c --grep 100007' /dev/null
    assert_output --partial 'has unpacked 100005 archived events; to leave them out, use --no-archive, or --since'
    run -0 esdb-read old -c --grep 100007 --explain
    assert_output --partial 'use --no-archive, or --since'
    run -0 script -qec 'esdb-read old -c --grep 100007 --no-archive' /dev/null
    refute_output --partial hint
    run -0 esdb-read old -c --grep 100007
    assert_output 1
}

@test "zones are skipped for JSON with spaces, but not the one that has it" {
    fill
    finds 7000 web --grep "\"n\": 7000, \"id\": \"$(id_of 7000)\""
    finds 300 --all --threads 3 -i --grep "ID\": \"$(id_of 300)\""
}
