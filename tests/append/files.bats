#!/usr/bin/env bats
# esdb-append --files: logs that grow and are rotated. tests/faults/rotation uses logrotate itself.
# shellcheck disable=SC2016,SC2154 # names of system streams; variables of the library
load ../lib/load
load ../lib/observe

setup() {
    esdb_setup
    new_store
}

teardown() {
    stop_background
}

import() {
    esdb-append -q --lines -t Line --resume app --files 'app.log*' "$@" app
}

# has LINE...: the stream consists of them.
has() {
    diff <(esdb-read app --output data) <(printf '%s\n' "$@")
}

# imports LINE...: a run is silent, and then the stream consists of them.
imports() {
    assert_empty_stdout import
    has "$@"
}

# bats test_tags=quick
@test "a file is continued after it was renamed and compressed, and older files come first" {
    echo a >app.log
    imports a
    echo b >>app.log
    mv app.log app.log.3
    gzip app.log.3
    echo c | zstd -q >app.log.2.zst
    echo d >app.log.1
    echo e >app.log
    imports a b c d e
    imports a b c d e
}

# bats test_tags=quick
@test "equal files are each imported, but two names of one file are not" {
    echo hello >app.log
    imports hello
    mv app.log app.log.1
    touch -d '1 hour ago' app.log.1
    echo hello >app.log
    ln -s app.log app.log.current
    imports hello hello
    gzip app.log.1
    imports hello hello
}

# bats test_tags=quick
@test "after copytruncate the copy is continued, and NUL bytes are skipped" {
    echo hello >app.log
    imports hello
    echo a >>app.log
    cp app.log app.log.1
    : >app.log
    truncate -s 17000001 app.log
    printf 'hello\nb\n' >>app.log
    imports hello a hello b
    esdb-append -q --lines -t Line --resume piped piped <app.log
    echo c >>app.log
    imports hello a hello b c
    esdb-append -q --lines -t Line --resume piped piped <app.log
    assert_equal "$(esdb-read piped --output data | xargs)" 'hello b c'
}

# bats test_tags=quick
@test "a file that is being compressed is imported once" {
    seq 3 >app.log.1
    for size in 1 15 1000; do
        gzip -c app.log.1 | head -c $size >app.log.1.gz
        imports 1 2 3
    done
    rm app.log.1
    imports 1 2 3
}

@test "a known copy takes the place of an original that has gone before its last line was read" {
    printf 'a\nb' >app.log
    imports a
    gzip -k app.log
    imports a
    rm app.log
    echo c >app.log
    imports a b c
    imports a b c
}

@test "nothing is imported between a copy and the truncation of its original" {
    seq 2000 >app.log
    import
    cp app.log app.log.1
    echo lost >>app.log
    # sleep: the import is stopped while it waits for the rotation to end, or earlier.
    run -124 timeout 0.5 esdb-append -q --lines -t Line --resume app --files 'app.log*' app
    echo 2001 >app.log
    imports {1..2001}
}

# bats test_tags=quick
@test "a last line without a line feed waits until its file is rotated" {
    printf 'a\nb' >app.log
    imports a
    printf 'c\nd' >>app.log
    touch -d '1 hour ago' app.log
    imports a bc
    mv app.log app.log.1
    echo e >app.log
    imports a bc d e
}

# bats test_tags=quick
@test "a file that disappears before it is finished is reported once" {
    printf 'a\nb' >app.log
    import
    echo c >app.log
    run -9 import
    assert_output 'esdb-append: app.log disappeared before it was finished: only its first 2 bytes were imported'
    imports a c
    mv app.log elsewhere
    echo d >app.log
    run -9 import
    assert_output --partial 'app.log was replaced, and the old file is not among --files'
    imports a c d
}

# bats test_tags=quick
@test "a directory that is missing once is not imported again" {
    mkdir logs
    echo a >logs/x
    import --files 'lo*/?'
    mv logs away
    run -4 import --files 'lo*/?'
    mv away logs
    import --files 'lo*/?'
    has a
}

@test "other compressions and damaged files are reported, and the rest is imported" {
    printf '\3757zXZ\0....' >app.log.2.xz
    echo a | lz4 -q >app.log.1.lz4
    echo b >app.log
    run -8 import
    assert_line --partial 'app.log.2.xz: only gzip and zstd can be read; decompress this file'
    assert_line --partial 'app.log.1.lz4: only gzip'
    rm app.log.2.xz
    lz4 -q -d --rm app.log.1.lz4 app.log.1
    imports b a
    seq 1000 | gzip | head -c -4 >app.log.3.gz
    run -8 import
    assert_output --regexp 'app.log.3.gz: .*truncated'
}

@test "each table has its own header, and an unfinished row waits" {
    local command=(esdb-append -q --csv -t Row --resume t --files 't.csv*' app)
    { echo n,text; seq -f '%g,x' 20000; printf '1,"two\n'; } >t.csv
    assert_empty_stdout "${command[@]}"
    echo 'lines"' >>t.csv
    mv t.csv t.csv.1
    printf 'm,k\n2,3\n' | iconv -t utf-16 >t.csv
    assert_empty_stdout "${command[@]}"
    printf '4,5\n' | iconv -t utf-16le >>t.csv
    assert_empty_stdout "${command[@]}"
    run -0 esdb-read app --output data
    assert_equal "${lines[*]:20000}" '{"n":1,"text":"two\nlines"} {"m":2,"k":3} {"m":4,"k":5}'
}

# bats test_tags=quick
@test "JSON keeps its logged times across files, and an invalid line is named and can be skipped once" {
    local command=(esdb-append -q -t T --map epoch_us=.t --resume j --files '*.json' app)
    for n in 1 2 3 4; do echo "{\"t\":\"2020-01-0${n}T00:00:00Z\",\"n\":$n}" >$n.json; done
    echo nonsense >>4.json
    run -8 "${command[@]}"
    assert_output --regexp '4.json: line 2, byte .*--on-error=skip'
    run -8 "${command[@]}" --on-error=skip
    echo '{"t":"2020-01-05T00:00:00Z","n":5}' >>4.json
    assert_empty_stdout "${command[@]}" --atomic
    has '{"n":'{1..5}'}'
}

# bats test_tags=quick
@test "an import from standard input is continued, but not the other way round" {
    echo a >app.log.1
    esdb-append -q --lines -t Line --resume app app <app.log.1
    echo b >>app.log.1
    echo c >app.log
    imports a b c
    run -9 esdb-append --lines -t Line --resume app app <app.log
    assert_output --partial 'that import was made with --files'
}

@test "an idle run over 100 files opens none and writes nothing, and records stay small" {
    strace -o /dev/null true || skip 'strace cannot trace here'
    for n in {1..100}; do echo "$n" >"app.log.$n"; done
    imports {100..1}
    local count
    count=$(esdb-read --all --system --count)
    assert_empty_stdout env ASAN_OPTIONS=detect_leaks=0 strace -f -o calls -e trace=openat,pwrite64,fdatasync \
        esdb-append -q --lines -t Line --resume app --files 'app.log*' app
    run -1 grep -E 'app\.log|pwrite|fdatasync' calls
    assert_equal "$(esdb-read --all --system --count)" "$count"
    seq 101 200 >app.log
    import --batch 1
    echo 201 >>app.log
    imports {100..1} {101..201}
    assert_equal "$(esdb-read --all --system -r -n 3 --jq '.event_type' | xargs)" '$imported $imported-file Line'
}

@test "the record cannot tell an erased line from a wrong guess, and erasing imports nothing again" {
    printf 'a\npin 1188\nb\n' >app.log
    printf 'a\npin 1269\nb\n' >guess # the XXH64 of the two lines ends in the same 16 bits
    import
    esdb-scavenge -q --erase "$(esdb-read app -R --jq .event_id | sed -n 2p)"
    esdb-append -q --lines -t Line --resume guess --files guess guess
    run -0 esdb-read --system '$import:*:$1' --jq '.data | [.hash, .checkpoints]'
    assert_equal "${lines[0]}" "${lines[1]}"
    echo c >>app.log
    gzip app.log
    imports a b c
}

@test "the record of a file that has been gone for a month is dropped" {
    echo '{"stream_id":"$import:app","event_type":"$imported","data":{"files":[{"id":1,"bytes":9,"gone_us":1,"name":"old"}]}}' |
        esdb-append -q --preserve --system
    echo a >app.log
    imports a
    imports a
    assert_equal "$(esdb-read --system '$import:app:$1' -r -n 1 --jq '.data | keys')" '["progress"]'
    echo b >app.log.1
    imports a b
    assert_equal "$(esdb-read --system '$import:app' -r -n 1 --jq .data.files)" 2
}

@test "--files with a directory suggests the pattern for its files" {
    mkdir logs
    echo a >logs/app.log
    for directory in logs logs/; do
        run -4 esdb-append -q --lines -t Line --resume app --files $directory app
        assert_output --partial "is a directory; for the files in it, write --files 'logs/*'"
    done
}

@test "--follow waits for files, follows rotations, and yields to another import of its name" {
    background esdb-append -q --lines -t Line --resume app --files 'app.log*' --follow app 2>err
    wait_for 30 grep -q 'no file matches' err
    seq 20000 >app.log
    wait_for 30 has {1..20000}
    echo a >>app.log
    mv app.log app.log.1
    echo b >app.log
    wait_for 30 has {1..20000} a b
    echo c >other
    import --files other
    echo d >>app.log
    local status=0
    wait "$job" || status=$?
    assert_equal $status 3
}

@test "the command of the systemd unit follows files, and ends with status 0" {
    local command
    command=$(sed -n "s|^ExecStart=\"@PREFIX@/bin/\(esdb-append\)\"|\1|p" "$REPO/packaging/systemd/esdb-append@.service")
    echo a >app.log
    ESDB_FILES='app.log*' ESDB_APPEND_OPTIONS='--lines -t Line app' background sh -fc "exec ${command//%i/app}"
    wait_for 30 has a
    kill "$job"
    wait "$job"
}

@test "--resume on a pipe says that it skips input which it cannot confirm" {
    seq 100 | esdb-append -q --lines -t Line --resume app app
    mkfifo pipe
    background sh -c 'exec esdb-append -q --lines -t Line --resume app app <pipe 2>err'
    { echo other; wait_for 30 grep -q 'is skipping the 292 bytes.*use --files' err; } >pipe
}

# bats test_tags=quick
@test "-q is silent about empty input, and options that do not go with --files are refused" {
    assert_empty_stdout esdb-append -q --lines -t Line app < <(:)
    run -2 esdb-append --files 'x*'
    assert_output --partial 'requires --resume'
    run -2 esdb-append --follow
    assert_output --partial 'requires --files'
    run -2 import app.log.1
    assert_output --partial 'quote the pattern'
    for option in --raw --cursor=.a --expect=1; do
        run -2 import $option
        assert_output --partial 'cannot be used with --files'
    done
}

@test "a table that has lost its header is refused until --header-line says what its first row is" {
    printf '2,b\n3,c\n' >app.log
    run -9 esdb-append -q --csv -t Row --resume app --files app.log --on-error skip app
    assert_output --partial 'use --header-line 0'
    esdb-append -q --csv -t Row --resume app --files app.log --header-line 0 app
    has '{"column1":2,"column2":"b"}' '{"column1":3,"column2":"c"}'
}

@test "a second file is not taken for the stream, and a last line that waits is mentioned" {
    printf 'a\nb' | tee app.log >app.log.1
    run -2 esdb-append --lines -t Line --resume app --files app.log*
    run -0 esdb-append --lines -t Line --resume app --files app.log app
    assert_output --partial 'app.log: the last line is not complete yet'
}

@test "an import that has failed at its first line takes the advised options, and then keeps them" {
    printf '{"a":1}\n{"a":2}\n' >lines.json
    printf '[\n{"a":1},\n{"a":2}\n]\n' >array.json
    local name command advice
    for name in lines array; do
        command=(esdb-append -q -t Row --resume "$name" --finished --files "$name.json")
        run -8 "${command[@]}" "$name"
        read -r -a advice < <(grep -o -E -e '--json.*' <<<"$output")
        "${command[@]}" "${advice[@]}" "$name"
        assert_equal "$(esdb-read "$name" --jq .data.a | xargs)" '1 2'
        run -9 "${command[@]}" "${advice[@]}" elsewhere
        assert_output --partial 'another STREAM'
    done
}
