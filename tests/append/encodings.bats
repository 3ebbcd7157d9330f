#!/usr/bin/env bats
# Text that is not in UTF-8, which the helper esdb-iconv converts for all tools.
load ../lib/load
load ../lib/http

data_of() {
    esdb-read "$1" --output data | paste -sd ' '
}

helpers_started() {
    strace -f -qq -e trace=execve -o calls "$@"
    grep -c 'execve(.*esdb-iconv' calls || true
}

# bats test_tags=quick
@test "--encoding takes the names that iconv knows" {
    for sample in shift_jis:日本語表 GB18030:中文😀 koi8-r:привет latin1:é CP1252:€ IBM037:é utf-32be:é utf-16:é UTF8:é utf-7:é; do
        printf 'a,b\n%s,1\n' "${sample#*:}" | iconv -f UTF-8 -t "${sample%:*}" >in
        esdb-append -q --csv -t T --encoding "${sample%:*}" "${sample%:*}" <in
        assert_equal "$(data_of "${sample%:*}")" "{\"a\":\"${sample#*:}\",\"b\":1}"
    done
}

@test "a byte order mark selects UTF-16 or UTF-32, whatever --encoding says" {
    for encoding in UTF-16LE UTF-16BE UTF-32LE UTF-32BE UTF-8; do
        printf '\xef\xbb\xbfé\n' | iconv -f UTF-8 -t $encoding >$encoding.log
        dd bs=1 status=none <$encoding.log | esdb-append -q --lines -t T --encoding koi8-r piped
    done
    assert_equal "$(data_of piped)" 'é é é é é'
    for file in *.log; do
        esdb-append -q --lines -t T --files "$file" --resume "$file" files
    done
    assert_equal "$(data_of files)" 'é é é é é'
}

@test "unknown names, and suffixes that would lose text, are refused before any input is read" {
    for name in klingon ''; do
        run -2 esdb-append --lines -t T --encoding "$name" s </dev/null
        assert_output --partial "iconv does not know the encoding '$name'"
    done
    for name in ascii//IGNORE utf-8//TRANSLIT; do
        run -2 esdb-append --lines -t T --encoding $name s </dev/null
        assert_output --partial 'must have no suffix such as //IGNORE'
    done
}

@test "bytes that iconv rejects are invalid input with their place, in every form" {
    local why='the text is not valid in the encoding windows-1252'
    run -8 esdb-append -q --lines -t T --encoding windows-1252 lines < <(printf 'a\nb\x81\nc\n')
    assert_output --partial "line 2, byte 2: $why"
    assert_equal "$(data_of lines)" a
    run -8 esdb-append -q -t T --encoding windows-1252 --on-error=skip json < <(printf '{"data":"%b"}\n' a '\x8d' c)
    assert_output --partial "line 2, byte 10: $why"
    assert_equal "$(esdb-read json --jq .data | paste -sd ' ')" '"a" "c"'
    run -8 esdb-append -q --csv -t T --encoding windows-1252 --on-error=skip rows < <(printf 'k,n\na,1\nb\x90,2\nc,3\n')
    assert_output --partial "line 3, byte 2: $why"
    assert_equal "$(data_of rows)" '{"k":"a","n":1} {"k":"c","n":3}'
    run -8 esdb-append -q --csv -t T --encoding windows-1252 header < <(printf 'k,n\x9d\na,1\n')
    assert_output --partial "line 1, byte 4: $why"
    run -8 esdb-append -q --lines -t T --encoding shift_jis cut < <(printf 'a\n\x93')
    assert_output --partial 'line 2, byte 1: the text is not valid in the encoding shift_jis'
    run -8 esdb-append -q -t T pair < <(printf '{"data":"' | iconv -t UTF-16 && printf '\0\xd8"\0}\0')
    assert_output --partial 'line 1, byte 13: the text is not valid in the encoding UTF-16LE'
}

@test "rejected bytes are found anywhere in a long input" {
    seq 300000 | LC_ALL=C sed 's/000$/&\x81/' >in
    run -8 esdb-append -q --lines -t T --encoding cp1252 --on-error=skip s <in
    esdb-read s --output data | cmp - <(seq 300000 | grep -v '000$')
}

@test "characters and shift states span reads, and runs with --resume and --files" {
    seq -f '%.0f日本語' 30000 >utf8
    for encoding in ISO-2022-JP EUC-JP UTF-32BE; do
        iconv -f UTF-8 -t $encoding utf8 >all
        for size in 9 100001 100006 "$(stat -c %s all)"; do
            head -c "$size" all | dd obs=4093 status=none |
                esdb-append -q --lines -t T --encoding $encoding --resume "r$encoding" "r$encoding"
            tail -c +$(($(stat -c %s $encoding.log 2>/dev/null || echo 0) + 1)) <(head -c "$size" all) >>$encoding.log
            esdb-append -q --lines -t T --encoding $encoding --files $encoding.log --resume "f$encoding" "f$encoding"
        done
        esdb-read "r$encoding" --output data | cmp - utf8
        esdb-read "f$encoding" --output data | cmp - utf8
    done
}

@test "a last letter that could still get an accent is not lost" {
    printf 'ab' | esdb-append -q --lines -t T --encoding cp1258 s
    assert_equal "$(data_of s)" ab
}

@test "--follow converts what is added to a file, even after its helper was killed" {
    local follower
    printf '\x93\xfa\n\x96' >app.log
    esdb-append -q --lines -t T --encoding shift_jis --files app.log --resume r --follow s &
    follower=$!
    wait_for 30 sh -c 'esdb-read s --output data | grep -q 日'
    wait_for 30 is_quiet "$follower"
    kill -KILL "$(pgrep -x esdb-iconv -P "$follower")"
    printf '\x7b\n' >>app.log
    wait_for 30 sh -c 'esdb-read s --output data | grep -q 本'
    kill "$follower"
    wait "$follower" || true
    assert_equal "$(data_of s)" '日 本'
}

@test "UTF-8 starts no helper, and many files share one" {
    for i in {1..50}; do
        echo "é$i" >"$i.utf8"
        iconv -f UTF-8 -t UTF-16 "$i.utf8" >"$i.utf16"
    done
    assert_equal "$(helpers_started esdb-append -q --lines -t T --encoding UTF-8 --files '*.utf8' --resume a a)" 0
    assert_equal "$(helpers_started esdb-append -q --lines -t T --files '*.utf16' --resume b b)" 1
    assert_equal "$(esdb-read b --output data | sort)" "$(sort ./*.utf8)"
}

@test "without the helper, nothing is written and the message names it" {
    echo a >a.log
    echo b | iconv -t UTF-16 >b.log
    for options in '' '--encoding latin1' '--files *.log --resume r'; do
        read -ra words <<<"$options"
        ESDB_LIBEXEC=$PWD run -2 esdb-append --lines -t T "${words[@]}" s <b.log
        assert_output --partial 'needs the helper esdb-iconv'
    done
    run -4 esdb-read s
}

@test "HTTP and appends by address take the same names, and refuse the same bytes" {
    start_server
    printf '\x93\xfa\n' >in
    expect 200 POST '/streams/s?type=T&lines&encoding=shift_jis' --data-binary @in
    esdb-append -q -S "$URL" --lines -t T --encoding shift_jis s <in
    for name in klingon ascii//IGNORE ascii; do
        expect 400 POST "/streams/s?type=T&lines&encoding=$name" --data-binary @in
    done
    assert_equal "$(data_of s)" '日 日'
}

@test "esdb-schema, esdb-crypt and esdb-fold read UTF-16 with a mark, and say where it is invalid" {
    export ESDB_CRYPT_KEYS=$PWD/keys ESDB_CRYPT_MASTER=$PWD/master
    esdb-crypt keygen
    echo '{"stream_id":"u-1","event_type":"Joined","data":{"name":"Zoë"}}' >utf8
    iconv -f UTF-8 -t UTF-16 utf8 >wide
    assert_equal "$(esdb-schema check <wide)" "$(esdb-schema check <utf8)"
    esdb-crypt encrypt --subject .stream_id --field .data.name <wide | esdb-crypt decrypt | cmp - utf8
    printf '{\0\0\xdc}\0' >>wide
    for tool in 'esdb-schema check' 'esdb-crypt decrypt'; do
        run -8 $tool <wide
        assert_output --partial 'standard input: line 2, byte 2: the text is not valid in the encoding UTF-16LE'
        run -8 $tool < <(iconv -t UTF-16BE utf8)
        assert_output --partial 'UTF-16BE text, and not UTF-8'
    done
}

@test "imports that 1.5.0 began go on with the same events, even past bytes that iconv rejects" {
    needs_release 1.5.0 esdb-append
    printf '\xef\xbb\xbfé€\n😀\n' >utf8.log
    iconv -f UTF-8 -t UTF-16BE utf8.log >be.log
    { iconv -f UTF-8 -t UTF-16LE utf8.log && printf '\0\xd8\n\0'; } >le.log
    printf '%b\n' "$(printf '\\x%x' {128..255})" >western.log
    for run in "$OLD/esdb-append" esdb-append; do
        for file in *.log; do
            "$run" -q --lines -t T --encoding windows-1252 --resume "r$file" "r$file" <"$file"
            "$run" -q --lines -t T --encoding windows-1252 --files "$file" --resume "f$file" "f$file"
        done
        [ "$run" != esdb-append ] || break
        printf 'œ\n' | tee -a utf8.log >"more"
        iconv -f UTF-8 -t UTF-16BE more >>be.log
        iconv -f UTF-8 -t UTF-16LE more >>le.log
        { iconv -f UTF-8 -t CP1252 more && head -n 1 western.log | tr -d '\201\215\217\220\235'; } >added
        cat added >>western.log
    done
    for file in *.log; do
        "$OLD/esdb-append" -q --lines -t T --encoding windows-1252 "old$file" <"$file"
        esdb-read "old$file" --output data >expected
        esdb-read "r$file" --output data | cmp - expected
        esdb-read "f$file" --output data | cmp - expected
    done
}
