#!/usr/bin/env bats
# lz4 beside zstd, and levels: segments, archives and backups.
load ../lib/load

FIRST=store/log/0000000000000001.log

setup() {
    esdb_setup
    new_store store --segment-size 128K
    events 3000 a | esdb-append -q --batch 40
    esdb-read --all >want
}

# The required features and the level of the first segment.
form() {
    echo $(($(od -An -tu8 -j24 -N8 "$FIRST"))) $(($(od -An -tu4 -j116 -N4 "$FIRST")))
}

compressed() {
    esdb-scavenge "$@" | jq .compressed
}

@test "lz4 segments are read by the tools and by the second decoder" {
    for codec in lz4 lz4:9; do
        assert [ "$(compressed --compress=$codec)" -ge 2 ]
        esdb-read --all | cmp - want
        esdb-read -r a | tac | cmp - want
        esdb-verify -q
        python3 -B "$REPO/tests/decoder/esdb_decode.py" store | cmp - want
    done
    run esdb-dump "$FIRST"
    assert_success
    assert_output --partial 'checksum=ok stored=lz4'
    esdb-stat --json | jq_true '.codecs == [.codecs[0] + {codec: "lz4", segments: .compressed}] and .codecs[0].ratio > 1.5'
}

@test "a codec or level converts segments once; other runs keep them" {
    esdb-scavenge -q --compress=lz4
    assert_equal "$(form)" '3 0'
    local fast
    fast=$(stat -c %s "$FIRST")
    assert_equal "$(compressed --compress) $(compressed --compress=lz4) $(compressed --compress=lz4:1)" '0 0 0'
    esdb-scavenge -q --compress=lz4:9
    assert [ "$(stat -c %s "$FIRST")" -lt "$fast" ]
    esdb-scavenge -q --compress=zstd:3
    assert_equal "$(form)" '1 3'
    esdb-scavenge -q --compress=lz4:4
    assert_equal "$(esdb-scavenge --before-version 5 --no-require-snapshot a | jq -s '.[1].events')" 5
    assert_equal "$(form)" '3 4'
    esdb-scavenge -q --decompress
    assert_equal "$(form)" '0 0'
    esdb-read --all | cmp - <(tail -n +6 want)
}

@test "--dry-run tells what each codec would save, and changes nothing" {
    cksum store/log/* >before
    esdb-scavenge --compress --dry-run >estimates
    cksum store/log/* | cmp - before
    assert_equal "$(jq -r .codec estimates)" $'zstd\nlz4'
    for codec in zstd lz4; do
        cp -R store $codec
        jq -se --arg codec $codec --argjson real "$(esdb-scavenge -S $codec --compress=$codec)" \
            '.[] | select(.codec == $codec) | .segments == $real.compressed and (.saved / $real.bytes - 1 | fabs) < 0.02' estimates
    done
    esdb-scavenge -S zstd -n --compress=lz4:3 | jq_true -s '.[0].saved == 0 and .[1].codec == "lz4:3" and .[1].saved < 0'
}

@test "a damaged lz4 block is reported and not served" {
    esdb-scavenge -q --compress=lz4
    flip "$FIRST" 2000
    run esdb-verify -q
    assert_failure 5
    run esdb-read a --limit 1
    assert_failure 5
}

@test "archives get the codec, and both kinds are read together" {
    esdb-scavenge -q --archive --before-version 10 --no-require-snapshot --no-compact --compress=lz4:12 a
    assert_equal "$(form)" '0 0'
    esdb-scavenge -q --archive --before-version 20 --no-require-snapshot --compress=zstd:19 a
    lz4 -t -q store/archive/a/0-9.archive
    lz4cat store/archive/a/0-9.archive | tar -xO events.jsonl | cmp - <(head -n 10 want)
    zstd -dc store/archive/a/10-19.archive | tar -xO events.jsonl | cmp - <(sed -n 11,20p want)
    esdb-read --with-archive a | cmp - want
    flip store/archive/a/0-9.archive 200
    run esdb-archive verify
    assert_failure 5
}

@test "a tar backup is compressed with either codec" {
    for codec in lz4 lz4:9 zstd zstd:1; do
        mkdir "x-$codec"
        esdb-backup -q --tar "$codec.tar" --compress="$codec"
        "${codec%:*}" -dc "$codec.tar" | tar -C "x-$codec" -xf -
        esdb-backup -q --verify "x-$codec/store"
    done
    assert [ "$(stat -c %s lz4:9.tar)" -lt "$(stat -c %s lz4.tar)" ]
    esdb-backup --tar - --compress | zstd -dc | tar -t | grep store/store.yaml
    run bash -c 'esdb-backup --tar - --compress=lz4 >/dev/full'
    assert_failure 1
    run esdb-backup --compress copy
    assert_failure 2
}

@test "a codec or place after a space is refused before anything is done, unless it is a stream" {
    run_split esdb-scavenge --compress lz4
    assert_message 2 'esdb-scavenge: lz4: no such stream; write --compress=lz4'
    run_split esdb-scavenge --keep 1 --no-require-snapshot --archive ./cold a
    assert_message 2 'esdb-scavenge: ./cold: no such stream; write --archive=./cold'
    assert_equal "$(form) $(esdb-read a --count)" '0 0 3000'
    run -2 esdb-backup --tar b.tar --compress lz4:9
    assert_line --partial 'write --compress=lz4:9'
    esdb-append -q -t A --no-data lz4
    esdb-scavenge -q --compress lz4
}

@test "the suffix of a tar archive chooses the codec, or gets a warning" {
    run_split esdb-backup -q --tar b.tar.lz4 --compress
    assert_message 0 ''
    lz4 -dc b.tar.lz4 | cmp -n 6 - <(echo store/)
    for option in --json --compress=lz4; do
        run_split esdb-backup -q --tar b.tar.zst "$option"
        assert_message 0 'esdb-backup: warning: b.tar.zst will not be compressed as its name says; use --compress=zstd [ignored-option]'
    done
    run -2 esdb-backup --verify b.tar.lz4
    assert_line --partial 'extract a tar archive first'
    run -2 esdb-backup restore b.tar.lz4 restored
    assert_line --partial 'extract a tar archive first'
}

@test "an interrupted --tar leaves no temporary file" {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 run -143 strace -o calls -e inject=fsync:signal=TERM -P "$PWD/b.tar.esdb-new" \
        esdb-backup --tar "$PWD/b.tar" --compress=lz4
    assert_equal "$(echo b.tar*)" 'b.tar*'
}

@test "unknown codecs and levels are usage errors" {
    for codec in gzip '' lz4: lz4:0 lz4:13 zstd:20 zstd:-1 zstd:3x zstd:4294967297; do
        run esdb-scavenge --compress="$codec"
        assert_failure 2
        assert_line --regexp '^esdb-scavenge: --compress: (unknown codec|invalid level)'
    done
}
