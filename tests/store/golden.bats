#!/usr/bin/env bats
# The format: golden stores, good and damaged (tests/golden/README.md), and an independent reader (tests/decoder).

load ../lib/load

GOLDEN=$REPO/tests/golden

decode() {
    python3 -B "$REPO/tests/decoder/esdb_decode.py" "$@"
}

# said FILE STATUS COMMAND…: COMMAND exits as the first line of FILE says and prints the other lines; its stdout and stderr
# are in ./out and ./err, and STREAM (out or err) is what is compared.
said() {
    local file=$1 stream=$2 status=0
    shift 2
    "$@" >out 2>err || status=$?
    if [ "$stream" = all ]; then cat out err >said; else cp err said; fi
    { echo "status $status"; sed 's/^note: head: .*//;/^$/d' said; } | diff -u "$file" -
}

# kind, file and offset of what esdb-verify or the decoder found in the log. The format allows any version to be missing after
# a hole, so only esdb-verify asks for a record of its removal.
places() {
    sed -En '/no removal is on record/d; s/^((damage|torn|note): log[^:]*: [0-9]+): .*/\1/p' "$1"
}

# golden NAME: verify, the decoder and read say what is expected of that store.
golden() {
    local want=$GOLDEN/$1 status=0
    cp -R "$want/store" store && sums >before || return 1

    said "$want/expected.verify" all esdb-verify store || return 1
    decode store >out 2>err || status=$?
    [ "status $status" = "$(head -n 1 "$want/expected.verify")" ] || { echo "decoder: status $status"; return 1; }
    cmp out "$want/expected.jsonl" || return 1
    diff -u <(places "$want/expected.verify") <(places err) || return 1
    sums | diff -u before - || return 1

    said "$want/expected.read" err esdb-read -S store --all --system || return 1
    if grep -qx 'status 2' "$want/expected.read"; then # refused: maybe before all was printed; nothing is changed
        cmp out <(head -c "$(wc -c <out)" "$want/expected.jsonl") || return 1
        sums log/ | diff -u <(grep store/log/ before) -
    else
        cmp out "$want/expected.jsonl" || return 1
        sums log/ | grep -v '\.live$' | diff -u <(grep 'store/log/' before) - # reading changes nothing
    fi
}

sums() {
    find "store/${1:-}" -type f -exec sha256sum {} + | sed 's,//*,/,g' | sort
}

# known REASON COMMAND…: COMMAND fails today, for a reason that is to be mended. When it no longer fails, neither may this
# line stay.
known() {
    local reason=$1
    shift
    if "$@" >known.log 2>&1; then
        echo "this is mended: leave out 'known'" >&2
        return 1
    fi
    skip "$reason"
}

# bats test_tags=quick
@test "good: first, made by the tools" { golden first; }
# bats test_tags=quick
@test "good: rolled, made by the tools, with an index" { golden rolled; }
# bats test_tags=quick
@test "good: streams, binary data, metadata, names, frames of many events" { golden streams; }
@test "good: segments, closed by a barrier or by a flag" { golden segments; }
@test "good: directory, a table and missing indexes" { golden directory; }
@test "good: extended headers, optional features, ignorable kinds and flags are passed" { golden extended; }
@test "good: hole frames, and the versions that they took" { golden hole; }

@test "good: a compressed segment" { golden compressed; }
@test "damaged: blocks of a compressed segment, their frames are lost and no others" { golden compressed-block; }
@test "damaged: an entry of the table of blocks, no other block is lost" { golden compressed-entry; }
@test "damaged: a compressed segment that ends inside its table" { golden compressed-cut; }

@test "good: snapshots, whichever form they have" { golden snapshots; }

# snapshots_of STREAM [POSITION]: those that the second reader finds in ./decoded, as esdb-snapshot shows them.
snapshots_of() {
    python3 -B "$REPO/tests/decoder/esdb_snapshots.py" "$@" <decoded
}

# loaded STREAM [OPTION…]: those that esdb-snapshot finds.
loaded() {
    local stream=$1 version position
    shift
    esdb-snapshot list "$@" "$stream" | jq -r '"\(.version) \(.position)"' | while read -r version position; do
        esdb-snapshot load --json --at "$version" --as-of "pos:$position" "$stream" | sed 's/"epoch_us":[0-9]*,//; s/"history":"[^"]*",//'
    done
}

@test "snapshots of the golden store: the second reader and esdb-snapshot find the same" {
    cp -R "$GOLDEN/snapshots/store" store
    export ESDB_STORE=$PWD/store
    decode store >decoded
    snapshots_of a | diff -u "$GOLDEN/snapshots/expected.snapshots" -
    loaded a | diff -u "$GOLDEN/snapshots/expected.snapshots" -
    local position
    for position in $(seq 5 18); do
        snapshots_of a "$((position + 1))" | diff -u - <(loaded a --as-of "pos:$position") || fail "at $position"
    done
}

@test "snapshots of a fresh store: the second reader and esdb-snapshot find the same, at every position" {
    new_store
    events 9 'näme *' | esdb-append -q
    { printf "\0"; noise 1999; } | esdb-snapshot save -q --version 1 'näme *'
    head -c 700000 /dev/zero | esdb-snapshot save -q --version 2 -m 'ke"y=ä' 'näme *'
    seq 2000 | jq -sc '{list: .}' | esdb-snapshot save -q --version 3 'näme *'
    echo '[1.50, "\ud800"]' | esdb-snapshot save -q --version 4 'näme *'
    esdb-fold --literal --no-snapshot --save-snapshot 'näme *' >/dev/null
    esdb-snapshot prune -q --keep 4 'näme *'
    esdb-stream delete 'näme *'
    events 2 'näme *' 9 | esdb-append -q
    esdb-fold --literal --no-snapshot --save-snapshot 'näme *' >/dev/null
    esdb-stream undelete 'näme *'
    esdb-snapshot delete -q --at 2 'näme *'
    decode store >decoded
    local position
    for position in $(seq 8 "$(($(lines_of decoded) - 1))"); do
        snapshots_of 'näme *' "$((position + 1))" | cmp - <(loaded 'näme *' --as-of "pos:$position") ||
            fail "at $position"
    done
    [ "$(loaded 'näme *' | lines_of)" -eq 3 ]
}

@test "torn: half a header" { golden torn-header; }
@test "torn: a header without its payload" { golden torn-payload; }
@test "torn: a missing sector before frames that were not synced" { golden torn-round; }
@test "torn: a stale frame that does not chain" { golden stale; }
@test "torn: the last frame twice" { golden duplicate; }

@test "newer: version of the store is refused" { golden newer-store; }
@test "newer: required feature of the store is refused" { golden newer-feature; }
@test "newer: version of a segment is refused" { golden newer-segment; }
@test "newer: required feature of a segment is refused" { golden newer-segment-feature; }
@test "newer: frame kind from 128 on is refused, never cut" { golden newer-frame; }
@test "newer: event flag is refused, never cut" { golden newer-event; }

@test "damaged: event in the active segment, proven by a later synced_index" { golden proven-event; }
@test "damaged: frame header in the active segment, proven" { golden proven-header; }
@test "damaged: frame that became zeros, proven" { golden proven-zeros; }
@test "damaged: synced_index proves nothing, its frame is good" { golden synced-field; }
@test "damaged: zeros that are not a missing sector before whole frames" { golden torn-zeros; }
@test "damaged: other bytes before whole frames" { golden torn-sector; }
@test "damaged: event before whole frames, with durability none" { golden not-durable; }
@test "damaged: event in the last frame, unproven" { golden last-event; }
@test "damaged: header of the last frame, unproven" { golden last-header; }
@test "damaged: event in a sealed segment" { golden sealed-event; }
@test "damaged: length of an event in a sealed segment" { golden sealed-length; }
@test "damaged: frame header in a sealed segment" { golden sealed-header; }
@test "damaged: frame in a sealed segment that became zeros" {
    golden sealed-zeros;
}
@test "damaged: segment header" { golden segment-header; }
@test "damaged: header of the active segment" {
    golden active-header;
}
@test "damaged: segment of another store" { golden foreign-segment; }
@test "damaged: sealed segment cut inside a frame" { golden truncated; }
@test "damaged: sealed segment cut between frames" { golden shortened; }
@test "damaged: segment in the middle is missing" { golden missing-segment; }
@test "damaged: bytes after the frame that closes a segment" { golden after-roll; }
@test "damaged: versions of a stream jump" { golden version-gap; }

# The answers were stored when a read took what was left in the log, and a fold took the snapshot of any program.
answers_with_first_defaults() (
    esdb-read() {
        [[ " $* " == *" --with-archive "* ]] || set -- --no-archive "$@"
        command esdb-read --no-warn removed-events "$@"
    }
    esdb-fold() { command esdb-fold --keep-state=program "$@"; }
    export -f esdb-read esdb-fold
    "$GOLDEN/release-0.1.0/answers"
)

@test "a store of release 0.1.0 opens whole and unchanged, before and after an append" {
    cp -R "$GOLDEN/release-0.1.0/shop" store
    sums log/ >before
    export ESDB_STORE=$PWD/store
    answers_with_first_defaults | diff "$GOLDEN/release-0.1.0/expected.answers" -
    sums log/ | grep -v '\.live$' | diff before -
    echo '{"event_type":"T"}' | esdb-append -q new
    [ "$(find store/quarantine -type f | wc -l)" -eq 1 ] # its last append never ended
    answers_with_first_defaults | grep -A 1 '^== esdb-read [a-z]' |
        diff <(grep -A 1 '^== esdb-read [a-z]' "$GOLDEN/release-0.1.0/expected.answers") -
    run -0 esdb-verify -q
}

@test "every golden store has a test, and README.md names it" {
    local store name
    for store in "$GOLDEN"/*/store; do
        name=$(basename "$(dirname "$store")")
        grep -Eq "golden $name;" "$BATS_TEST_FILENAME" || fail "no test of $name"
        grep -Eq "^\|.*\b$name\b.*\|" "$GOLDEN/README.md" || fail "README.md does not name $name"
    done
}

@test "golden stores are what their script makes" {
    run "$GOLDEN/make" --check
    assert_success
    assert_output ''
}

# appended NAME: after an append the store holds what it held, and one event more.
appended() {
    rm -rf store
    cp -R "$GOLDEN/$1/store" store || return 1
    echo '{"event_type":"Added"}' | esdb-append -q -S store added || return 1
    decode store >out || return 1
    head -n -1 out | cmp - "$GOLDEN/$1/expected.jsonl" || return 1
    tail -n 1 out | grep -q '"stream_id":"added","version":0,' || return 1
    esdb-read -S store --all --system | cmp - out
}

@test "golden stores survive an append: a torn tail is cut, what was there stays" {
    local name
    for name in first streams segments hole compressed snapshots torn-header torn-payload torn-round stale duplicate; do
        appended "$name"
    done
}

@test "an append goes on with the term of the log" {
    appended extended
}

@test "the bytes of FORMAT.md section 13 are those of the golden store first" {
    # offset and bytes; what stands beside them is said in the words of the day
    sed -n '/^## 13/,/^## 14/p' "$REPO/format/FORMAT.md" | grep -E '^ *[0-9a-f]{8}  ' | sed 's/^ *//' | cut -c 1-33 >page
    esdb-dump --bytes 0..519 "$GOLDEN/first/store/log/0000000000000001.log" | grep -E '^[0-9a-f]{8}  ' | cut -c 1-33 >dump
    [ "$(lines_of page)" -gt 60 ]
    diff -u page dump
}

@test "the decoder's XXH3-64 gives the values of FORMAT.md section 1" {
    PYTHONPATH=$REPO/tests/decoder python3 -B - "$REPO/format/FORMAT.md" <<'PY'
import re, sys
import esdb_decode
data = bytes((31 * i + 7) % 256 for i in range(1100))
with open(sys.argv[1], encoding="utf-8") as f:
    text = f.read()
pairs = re.findall(r"\| (\d+) \| `([0-9a-f]{16})`", text)
assert len(pairs) >= 12, pairs
for length, value in pairs:
    assert "%016x" % esdb_decode.checksum(data[:int(length)]) == value, length
folds = re.findall(r"`fold\((\w+), (\w+)\)` is `([0-9a-f]{16})`", text)
assert len(folds) == 2, folds
for chain, value, result in folds:
    assert "%016x" % esdb_decode.fold(int(chain, 0), int(value, 0)) == result
PY
}

@test "the decoder is at most 500 lines of standard library" {
    local file
    for file in "$REPO/tests"/decoder/*.py; do [ "$(lines_of "$file")" -le 500 ]; done
    run bash -c "grep -hE '^ *(import|from) ' '$REPO/tests'/decoder/esdb_{decode,blocks,checksum}.py | sort -u"
    assert_output "$(printf 'from %s\n' 'esdb_blocks import content_of' 'esdb_checksum import checksum, fold, r64'
        printf 'import %s\n' base64 json os re struct subprocess sys)"
}

# same: the decoder and esdb-read print the same, both before and after head is made anew, and find nothing wrong.
same() {
    decode "$ESDB_STORE" >decoded 2>found
    [ ! -s found ] || { cat found; return 1; }
    esdb-read --all --system >printed
    cmp printed decoded
    rm "$ESDB_STORE/head"
    esdb-read --all --system | cmp - decoded
    [ "$(lines_of decoded)" -eq "$1" ]
}

@test "fresh: an empty store" {
    new_store
    same 0
}

@test "fresh: one event, one frame" {
    new_store
    events 1 s | esdb-append -q
    same 1
}

@test "fresh: thousands of events, frames of every size, many roll-overs" {
    new_store store --segment-size 64K
    for batch in 1 2 7 50 400; do
        for stream in a b c; do events 500 "$stream-$batch"; done | head -n $((batch * 3 < 1500 ? batch * 300 : 1500)) |
            esdb-append -q --batch "$batch"
    done
    [ "$(find store/log -name '*.log' | wc -l)" -gt 10 ]
    same $((300 + 600 + 1500 + 1500 + 1500))
}

@test "fresh: binary data of every length around the classes of the checksum" {
    new_store store --segment-size 128K
    local n
    for n in 0 1 2 3 4 7 8 9 15 16 17 31 32 33 64 127 128 129 130 160 239 240 241 255 256 1023 1024 1025 4096 66000 300000; do
        { printf '\377'; noise "$n"; } | esdb-append -q --raw -t Blob "blob-$n"
    done
    same 31
}

@test "fresh: text of every length around the classes of the checksum" {
    new_store
    awk 'BEGIN { for (n = 0; n < 300; n++) { s = s "x"; printf "{\"event_type\":\"T\",\"data\":\"%s\"}\n", s } }' |
        esdb-append -q --batch 9 lengths
    same 300
}

@test "fresh: unusual names, data, metadata and content types" {
    new_store
    {
        printf '%s\n' '{"stream_id":"a b/c:*?[]\\\"{}","event_type":"t\\\"/","data":"\u0000\ud800\"\\","metadata":{"k":[1,{"k":1e400}]}}' \
            '{"stream_id":"Straße 日本 🧀","event_type":"Ärger","event_id":"id with spaces","data":  [ 1 , 2.50 , -0 ]  }' \
            '{"stream_id":"-n","event_type":"--","data":null}' \
            '{"stream_id":"x","event_type":"t","data":123456789012345678901234567890,"data_content_type":"application/x-number"}' \
            '{"stream_id":"x","event_type":"t","data_base64":"AAEC/w==","data_content_type":"a/b","metadata":"text"}' \
            '{"stream_id":"x","event_type":"t","data_base64":""}' '{"stream_id":"x","event_type":"t"}'
        awk 'BEGIN { for (i = 0; i < 240; i++) s = s "s"; for (i = 0; i < 255; i++) t = t "t"; for (i = 0; i < 64; i++) d = d "i"
            printf "{\"stream_id\":\"%s\",\"event_type\":\"%s\",\"event_id\":\"%s\",\"data\":{}}\n", s, t, d }'
    } | esdb-append -q --atomic
    same 8
}

@test "fresh: durability none, and eight writers at once" {
    new_store store --durability none --segment-size 64K
    local n
    for n in 1 2 3 4 5 6 7 8; do
        events 100 "writer-$n" | esdb-append -q --batch 3 &
    done
    wait
    same 800
}
