#!/usr/bin/env bats
# esdb-append: arbitrary JSON, CSV, TSV, compressed input, and what it says at a terminal.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# refused STATUS TEXT [ARGUMENT...]: standard input is refused with TEXT, and nothing is written.
refused() {
    local status_wanted=$1 text=$2
    run_split esdb-append "${@:3}"
    assert_message "$status_wanted" "esdb-append: $text
esdb-append: nothing was written"
    assert_equal "$(esdb-read --all --count)" 0
}

@test "--map: a path moves a member, text with paths copies it, the rest is data" {
    cat >in <<'END'
{"kind":"login", "host":"a", "ts":1700000000.25, "user":{"id":7}, "n":1.0}
{"kind":404,"host":"b","ts":"2023-11-14T22:14:20+00:00","user":{"id":"x","n":[ 1 ]},"@v":"q"}
END
    esdb-append -q --map event_type=.kind --map stream_id='host-{.host}' --map epoch_us=.ts --map metadata.actor_id=.user.id \
        --map 'event_id={."@v"}-{.n}' <in && false
    esdb-append -q --map event_type=.kind --map stream_id='host-{.host}' --map epoch_us=.ts --map metadata.actor_id=.user.id <in
    run esdb-read --all --fields stream_id,event_type,epoch_us,data,metadata
    assert_output '{"stream_id":"host-a","event_type":"login","epoch_us":1700000000250000,"data":{"host":"a","user":{},"n":1.0},"metadata":{"actor_id":7}}
{"stream_id":"host-b","event_type":"404","epoch_us":1700000060000000,"data":{"host":"b","user":{"n":[1]},"@v":"q"},"metadata":{"actor_id":"x"}}'
}

@test "--map: times in the units that programs write, and never a guess" {
    for time in 1700000000 1700000000000 '"1700000000000000"' 1700000000000000000 '"2023-11-14 22:13:20,000 UTC"' \
        '"2023-11-14T23:13:20+0100"'; do
        esdb-append -q -t A --map epoch_us=.ts s <<<"{\"ts\":$time}"
    done
    assert_equal "$(esdb-read s --fields epoch_us | sort | uniq -c | tr -s ' ')" ' 6 {"epoch_us":1700000000000000}'
    rm -r store && esdb-init store
    refused 8 "line 1, byte 1: the time 2023-11-14 22:13:20 has no time zone: --map epoch_us='{.ts}Z' takes it as UTC" \
        -t A --map epoch_us=.ts s <<<'{"ts":"2023-11-14 22:13:20"}'
    refused 8 "line 1, byte 1: the time 20231114 is not a Unix time after 1990: --map epoch_us='YMD {.ts}Z' takes it as a date without separators, in UTC" \
        -t A --map epoch_us=.ts s <<<'{"ts":20231114}'
    refused 8 'line 2, byte 1: .ts is missing, which epoch_us needs' -t A --map epoch_us=.ts s <<<'
{"ts":null}'
    refused 8 'line 2, byte 1: event_type holds a control character' --map event_type=.kind s <<<'
{"kind":"a\nb"}'
}

@test "a time before that of the event before it: the message gives the line and a remedy" {
    printf '{"ts":%d}\n' 1700000003 1700000001 1700000004 >in
    run_split esdb-append -q -t A --map epoch_us=.ts s <in
    assert_message 3 "esdb-append: line 2, byte 1: the time 2023-11-14T22:13:21.000000Z is before that of the previous event, 2023-11-14T22:13:23.000000Z; order the input by time with --sort, or keep the order with --raise-times
esdb-append: 1 event written, up to line 1, and older ones cannot follow: start again in a new store, with -S NEW --create --sort"
    run_split esdb-append -q -t A --map epoch_us=.ts --on-error skip s < <(tail -n +2 in)
    assert_equal "$status" 8
    assert_regex "$stderr" 'line 1, .* is before that of the store.s newest event .*; import older history first, into a new store'
    assert_equal "$(esdb-read s --count)" 2
}

@test "--csv: quotes, line breaks, CRLF, a byte order mark; numbers stay numbers" {
    printf '\xef\xbb\xbfid, name ,zip,total\r\n1,"Ann ""A"", B",01234,12.50\r\n\r\n,,,\r\n 2 , "x\ny" ,98765,-1e3\r\nid,name,zip,total\r\n3,ä,true,' >in
    run_split esdb-append -q --csv -t Row s <in
    assert_message 0 'esdb-append: warning: line 5: column "zip" mixes numbers and text; --text zip makes all of it text [input-format]'
    run esdb-read s --fields data
    assert_output '{"data":{"id":1,"name":"Ann \"A\", B","zip":"01234","total":12.50}}
{"data":{"id":2,"name":"x\ny","zip":98765,"total":-1e3}}
{"data":{"id":3,"name":"ä","zip":true,"total":""}}'
    run_split esdb-append -q --csv --text zip -t Row --map stream_id='row-{.id}' <in
    assert_message 0 ''
    run esdb-read 'row-*' --jq .data.zip
    assert_output '"01234"
"98765"
"true"'
}

@test "--tsv, and separators that spreadsheets write" {
    printf 'a\tb;c\n1\t"x\ty"\n' | esdb-append -q --tsv -t Row s
    printf 'a;b\n1;2,5\n' | esdb-append -q --csv -t Row s
    run esdb-read s --fields data
    assert_output '{"data":{"a":1,"b;c":"x\ty"}}
{"data":{"a":1,"b":"2,5"}}'
}

@test "--csv: a line for Excel, spaces behind separators, numbers with a comma" {
    printf 'sep=;\r\nid; note\r\n1; a b\r\n2; 12,50\r\n3; 1,2\r\n' >in
    run_split esdb-append -q --csv -t Row s <in
    assert_message 0 'esdb-append: warning: line 4: column "note" has numbers with a comma or space, as in 12,50, which stay text; '"to store numbers, use --decimal-mark ',' [input-format]"
    run esdb-read s --fields data
    assert_output '{"data":{"id":1,"note":"a b"}}
{"data":{"id":2,"note":"12,50"}}
{"data":{"id":3,"note":"1,2"}}'
}

@test "--csv: a number ends with its field; the name of the only column may be a value" {
    printf 'a,b\n"12\n",x\n13\r,"14\t"\n' | esdb-append -q --csv -t Row s
    (printf 'sep=;\n' && pause 0.1 && printf 'a;b\n1;2\n') | esdb-append -q --csv -t Row s
    printf 'word\nhello\nword\n' | esdb-append -q --csv -t Row s
    run esdb-read s --fields data
    assert_output '{"data":{"a":"12\n","b":"x"}}
{"data":{"a":"13\r","b":14}}
{"data":{"a":1,"b":2}}
{"data":{"word":"hello"}}
{"data":{"word":"word"}}'
}

@test "--csv: errors name their line" {
    printf 'a,b\n1,2\n3\n4,5,6\n7,8\n' >in
    run_split esdb-append -q --csv -t Row --on-error skip s <in
    assert_message 8 'esdb-append: line 3, byte 1: 1 field, but the header has 2 columns
esdb-append: line 4, byte 1: 3 fields, but the header has 2 columns
esdb-append: 2 events written, 2 bad events skipped'
    rm -r store && esdb-init store
    refused 8 'line 2, byte 3: unterminated quoted field; --quotes loose takes stray quotes as text; --on-error skip leaves such rows out' --csv -t Row s < <(printf 'a,b\n1,"2\n3,4\n')
    refused 8 'line 2, byte 3: unexpected text after a closing quote; --quotes loose takes stray quotes as text; --on-error skip leaves such rows out' --csv -t Row s \
        < <(printf 'a,b\n1,"2"x\n')
    refused 8 'line 1, byte 3: the header names column "a" twice; rename one; or number the later one with --ragged' --csv -t Row --on-error skip s < <(printf 'a,a\n1,2\n')
    refused 8 'line 2, byte 3: column 2 has a value here, but no name in the header; give it one there, or number it with --ragged' --csv -t Row s < <(printf 'a,\n1,2\n')
    refused 8 "line 2, byte 1: the row is not UTF-8; if the file is in Excel's encoding for western languages, use --encoding windows-1252, otherwise name its encoding" --csv -t Row s \
        < <(printf 'a\n\xe4\n')
    refused 8 'line 1, byte 1: UTF-16LE text without a byte order mark: use --encoding utf-16le' --csv -t Row s \
        < <(printf 'a,b\n1,2\n' | iconv -t UTF-16LE)
    refused 8 'line 1, byte 1: the header is not separated by tabs; use --csv' --tsv -t Row s < <(printf 'a;b\n1;2\n')
    refused 8 'line 1, byte 1: --text c: the header has no such column; it has "a", "b"' --csv -t Row --text c s < <(printf 'a,b\n1,2\n')
}

@test "--csv with --resume: the header holds for what is new" {
    printf 'a,b\n1,2\n' >in
    esdb-append -q --csv -t Row --resume rows s <in
    printf '3,4\n' >>in
    esdb-append -q --csv -t Row --resume rows s <in
    run esdb-read s --fields data
    assert_output '{"data":{"a":1,"b":2}}
{"data":{"a":3,"b":4}}'
}

@test "gzip and zstd input: several members, exact buffer sizes, cut off" {
    # 1 MiB of text in lines of 16 bytes: no buffer ends within one
    seq -f '{"n":%09.0f} ' 1 65536 | sed 's/:0*/:/; s/$/              /; s/^\(.\{15\}\).*/\1/' >in
    assert_equal "$(wc -c <in)" 1048576
    for tool in gzip 'zstd -q'; do
        { $tool -c <in; $tool -c <in; } >two
        esdb-append -q --lines --content-type application/json -t A "${tool%% *}" <two
        cat two | esdb-append -q --lines --content-type application/json -t A "${tool%% *}"
        assert_equal "$(esdb-read "${tool%% *}" --count)" 262144
        run_split esdb-append -q --lines -t A "cut-${tool%% *}" < <(head -c -5 two)
        assert_equal "$status" 8
        assert_regex "$stderr" "^esdb-append: standard input: the ${tool%% *} data is truncated
esdb-append: [0-9]+ events written, up to line ([0-9]+); continue with line"
        assert_equal "$(esdb-read "cut-${tool%% *}" --count)" "${BASH_REMATCH[1]}"
    done
    gzip -c <in | esdb-append -q --raw -t A raw
    esdb-read raw --output data >packed
    head -c -1 packed | gunzip | cmp - in
}

@test "a writer that waits for its receipt gets it before the linger time" {
    mkfifo pipe
    esdb-append --timeout 1s s >receipts <pipe &
    pid=$!
    exec 7>pipe
    for i in {1..20}; do
        echo '{"event_type":"A"}' >&7
        wait_for 60 eval "[ \$(lines_of receipts) -eq $i ]"
    done
    exec 7>&-
    wait "$pid"
    # Frames that an option asks for stay whole over pauses.
    (for i in {1..4}; do echo '{"event_type":"A"}'; pause 0.02; done) | esdb-append --batch 4 --linger 1h s >receipts
    assert_equal "$(jq -c .count receipts)" 4
}

# lingers: whether the process in the file "trace" waited for more than 1 ms before it wrote its first receipt.
lingers() {
    sed '/^write(1/q' trace | grep -Eq '^p?poll\(.*(, 1, ([2-9]|[1-4][0-9]|50)\)|tv_nsec=([2-9]|[1-4][0-9]|50)000000\})'
}

@test "a coprocess gets its first receipt without lingering" {
    skip_if_variant
    command -v strace >/dev/null || skip 'needs strace'
    coproc APPEND { exec strace -qq -o trace -e trace=/poll,write esdb-append s 3>&-; }
    pid=$APPEND_PID
    echo '{"event_type":"A"}' >&"${APPEND[1]}"
    read -r receipt <&"${APPEND[0]}"
    eval "exec ${APPEND[1]}>&-"
    wait "$pid"
    assert_equal "$(jq .count <<<"$receipt")" 1
    refute lingers
}

# at_terminal COMMAND: runs it in a shell whose three descriptors are a terminal. Output without CR.
at_terminal() {
    run script -qec "$1" /dev/null </dev/null
    output=${output//$'\r'/}
}

@test "at a terminal: a file name is not taken for a stream, and an import has one summary" {
    events 10000 s >events.jsonl
    at_terminal 'esdb-append events.jsonl'
    assert_output 'esdb-append: events.jsonl is a file, not a stream; to import it, use esdb-append <events.jsonl'
    assert_equal "$status" 2
    at_terminal 'esdb-append <events.jsonl'
    assert_regex "$output" '^esdb-append: 10000 events appended in 3 frames, up to position 9999, in [0-9.]+ s$'
    at_terminal 'head -n 1 events.jsonl >one; esdb-append <one'
    assert_output 'Appended 1 event to s at version 10000 (position 10000).'
    run -9 esdb-append events.jsonl </dev/null
    assert_output --partial 'standard input is /dev/null; to import the file, use esdb-append <events.jsonl [doubtful-argument]'
    run_split esdb-append events.jsonl < <(:)
    assert_message 0 'esdb-append: warning: events.jsonl is taken as the name of a new stream; to import the file, use esdb-append <events.jsonl instead [doubtful-argument]
esdb-append: no events on standard input'
}

@test "--map rejects a name without a path and a jq expression, and names a missing member" {
    for from in kind '.a // .b' '.a | tostring' '.a[0]'; do
        run esdb-append --map "event_type=$from" s <<<'{"kind":"A"}'
        assert_failure 2
    done
    run esdb-append --map event_type=.kind s <<<'{"a|b":"A"}'
    assert_failure 8
    assert_output --partial '.kind is missing, which event_type needs; -t TYPE gives a default'
    esdb-append -q --map 'event_type=."a|b"' s <<<'{"a|b":"A"}'
    assert_equal "$(esdb-read s --jq .event_type)" '"A"'
}

@test "--tsv keeps quotes that do not enclose a field, and never joins rows" {
    printf 'a\tb\n"Heroes" (live)\t1\n"x\t2\ny\t3\nz"\t4\n"q ""r"""\t5' | esdb-append -q --tsv -t Row s
    run esdb-read s --jq .data.a -R
    assert_output '"Heroes" (live)
"x
y
z"
q "r"'
}

@test "zstd input may begin with a skippable frame; xz and bzip2 are refused" {
    { printf '\x50\x2a\x4d\x18\x01\0\0\0x'; seq 3 | zstd -qc; } | esdb-append -q --lines -t L s
    printf '\xfd7zXZ\0\n' >in.xz
    printf 'BZh91AY&SY\n' >in.bzip2
    for tool in xz bzip2; do
        run_split esdb-append --lines -t L s <in.$tool
        assert_message 8 "esdb-append: standard input: $tool data is not supported; pipe it through $tool -dc"
    done
    assert_equal "$(esdb-read s --output data)" "$(seq 3)"
}

@test "--csv warns of numbers with spaces between thousands" {
    for number in '1 200' $'1\xc2\xa0200' $'1\xe2\x80\xaf200.50'; do
        advice="--decimal-mark ',' if a half is written 0,5, or --decimal-mark '.' if it is 0.5"
        [[ $number != *.50 ]] || advice="--decimal-mark '.'"
        run_split esdb-append -q --csv -t Row s <<<"n"$'\n'"$number"
        assert_message 0 "esdb-append: warning: line 2: column \"n\" has numbers with a comma or space, as in $number, which stay text; to store numbers, use $advice [input-format]"
    done
}

@test "common mistakes get a hint" {
    run esdb-append -t Closed s </dev/null
    assert_output --partial '--no-data appends an event without data'
    run esdb-append -t A -d '[1]' s
    assert_output --partial 'use --data-json for other JSON'
    run esdb-append s <<<'a,b'
    assert_output --partial 'use --lines or --csv'
    run esdb-read s -f
    assert_output --partial 'unknown option -f; esdb-tail has -'
    run esdb-read '$ce-order'
    assert_output --partial "use the pattern 'order-*'"
    run esdb-read s --count-by type --count-by day
    assert_output --partial '--count-by is given twice'
    run esdb-read s --count-by type --sum amount
    assert_output --partial 'esdb-read: --sum: '
    esdb-append -q --source m:1 -t A --no-data pay
    run esdb-append -q --source m:1 -t A --no-data stock
    assert_output --partial 'this --source was already used for another stream'
}

@test "--map refuses a column that the header lacks, even with --on-error skip" {
    printf 'ID,a.b\ne1,tea\n' >in
    for map in event_id=.id event_type=.id metadata.x=.id 'event_id={.ID}-{.id}'; do
        refused 8 'line 1, byte 1: --map .id: the header has no such column; it has "ID", "a.b"' --csv -t A --on-error skip --map "$map" s <in
    done
    refused 8 'line 1, byte 1: --map .ID.x: the header has no such column; it has "ID", "a.b"' --csv -t A --map event_id=.ID.x s <in
    esdb-append -q --csv -t A --map event_id=.ID --map 'metadata.x=."a.b"' s <in
    assert_equal "$(esdb-read s --fields event_id,metadata)" '{"event_id":"e1","metadata":{"x":"tea"}}'
}

@test "--map warns of a member that no object has; --idempotent needs the id in each" {
    refused 8 'line 1, byte 1: .id is missing, which event_id needs' -t A --idempotent --map event_id=.id s <<<'{"ID":1}'
    run_split esdb-append -q -t A --map event_id=.id --map metadata.by=.by s <<<'{"ID":1}{"ID":2,"by":"ann"}'
    assert_message 0 'esdb-append: warning: --map event_id: no event of the input has .id [input-format]'
}

@test "only a person gets a hint that data may be stored in another shape than was meant" {
    local command
    seq 2 >two
    echo '{"event_type":"A","data":1}' >event
    for command in '-d a.b=1' '-d "a=[1]"' '--raw <two' '--json <event'; do
        at_terminal "esdb-append -q -t A s $command"
        assert_output --partial 'hint: '
        run -0 sh -c "esdb-append -q --strict -t A s $command"
        assert_output ''
    done
}
