#!/usr/bin/env bats
# esdb-httpd reads the body of an append as esdb-append reads a file.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'
BOM=$'\xef\xbb\xbf'

# Prints messages without what only one of the two says, or says in other words.
plainly() {
    sed -E 's/^esdb-append: (standard input: )?//; s/^line [0-9]+, byte [0-9]+: (the (gzip|zstd) data)/\1/
        s/^no events .*/no events/; s/[:;] (go on|continue) with.*//; /^(nothing was written)?$/d'
}

# same EXIT-STATUS EVENTS PARAMETERS: appends standard input with the tool and over HTTP, and compares the outcomes.
same() {
    local exited=0 options said
    IFS='&' read -ra options <<<"$3"
    [[ $3 == *batch=* ]] || options+=(atomic)
    SAMPLE=$((SAMPLE + 1))
    cat >sample
    esdb-append "${options[@]/#/--}" "tool-$SAMPLE" <sample >receipts 2>tool.err || exited=$?
    assert_equal "sample $SAMPLE: $exited" "sample $SAMPLE: $1"
    http POST "/streams/http-$SAMPLE?$3" --data-binary @sample
    case $1/$2/$CODE in
    0/0/204 | 0/[1-9]*/200) said=$(header Esdb-Message) && said=${said:+$(jq -r . <<<"$said")} ;;
    8/*/400 | 8/*/415) said=$(jq -r .detail body) ;;
    *) fail "sample $SAMPLE: status $CODE: $output" ;;
    esac
    assert_equal "$(plainly <<<"$said")" "$(plainly <tool.err)"
    for way in tool http; do
        esdb-read "$way-$SAMPLE" --fields event_type,data,metadata,data_content_type >$way.out 2>/dev/null || true
    done
    cmp tool.out http.out
    assert_equal "sample $SAMPLE: $(wc -l <http.out)" "sample $SAMPLE: $2"
}

@test "JSON and arrays give the same events, status and messages as with the tool" {
    start_server
    same 0 2 type=T <<<"$BOM$A"$'\r\n'"$BOM$A"
    same 0 2 type=T <<<"${BOM}[$A,"$'\r\n\t'"$A ]"
    same 0 1 type=T <<<'[{"specversion":"1.0","id":"1","source":"/x","type":"C","data":"]"}]'
    same 0 0 type=T <<<'[ ]'
    same 0 0 type=T <<<"$BOM"
    same 0 1 'map=event_type=.kind&map=metadata.by=.nobody' <<<'[{"kind":"K","n":1}]'
    same 8 0 type=T <<<"[$A"
    same 8 0 type=T < <(iconv -t UTF-16LE <<<"[$A]")
    same 8 3 'batch=2&linger=60s' <<<"[$A,"$'\n'"$A,"$'\n'"$A"$'\n'"$A]"
    same 8 2 'batch=9&on-error=skip' <<<"[$A,"$'\n{"event_type":},\n{"other":1},\n'"$A]"
}

@test "rows and lines give the same events, status and messages as with the tool" {
    start_server
    same 0 2 'csv&type=T' <<<$'zip,price\n01234,"3,50"\n94107,"7,20"'
    assert_regex "$(header Esdb-Message)" 'price.*zip'
    same 0 1 'csv&type=T' <<<"${BOM}sep=;"$'\r\na;b\r\n;\r\n1;é\r'
    same 0 2 'tsv&type=T&batch=1' <<<$'a\tb\n1\t2\nx\t3'
    same 0 0 'csv&type=T' <<<'a,b'
    same 0 1 'csv&type=T' < <(iconv -t UTF-16 <<<$'|a\n0|x')
    same 8 0 'csv&type=T' <<<$'Title\na;b\nx;y'
    same 0 1 'csv&type=T' <<<$'Title\na;b\n1;2'
    same 8 0 'csv&type=T' <<<$'a,b\n1,\xe9'
    same 8 0 'csv&type=T' <<<$'a,b\n1,"2,5"\n3'
    same 0 2 'lines&type=T' <<<$'one\r\ncaf\xe9'
    same 0 1 'lines&type=T' < <(printf 'one\rtwo\rthree\r')
    same 0 1 'lines&type=T' < <(printf BZh)
}

@test "compressed files give the same events, status and messages as with the tool" {
    start_server
    for tool in gzip zstd; do
        seq 3 | $tool -c >three
        same 0 6 'lines&type=T' < <(cat three three)
        same 0 1 'raw&type=T' <three
        same 0 2 type=T < <($tool -c <<<"${BOM}[$A,$A]")
        same 0 0 'lines&type=T' < <($tool -c </dev/null)
        same 8 0 'lines&type=T' < <(head -c -2 three)
        same 8 3 'lines&type=T&batch=9&linger=60s' < <(cat three - <<<'not compressed')
    done
    same 8 0 'lines&type=T' < <(printf '\xfd7zXZ\0\n')
}

@test "Content-Encoding is undone, also of data and of a compressed file" {
    start_server
    seq 2 | zstd -c | gzip -c >twice
    expect 200 POST '/streams/s?lines&type=T' -H 'Content-Encoding: GZIP' --data-binary @twice
    printf 3 | zstd -c >once
    expect 200 POST '/streams/s?raw&type=T' -H 'Content-Encoding: zstd' --data-binary @once
    for coding in br 'zstd, gzip' zstd; do
        expect 415 POST '/streams/s?lines&type=T' -H "Content-Encoding: $coding" --data-binary @twice
        assert_equal "$(header Accept-Encoding)" 'gzip, zstd'
    done
    expect 400 POST '/streams/s?lines&type=T' -H 'Content-Encoding: gzip' --data-binary @<(head -c -1 twice)
    assert_json .detail $'line 3, byte 1: the gzip data is truncated\nnothing was written'
    expect 415 PUT '/snapshots/s?at=0' -H 'Content-Encoding: zstd' --data-binary @once
    assert_equal "$(esdb-read s --output data | xargs)" '1 2 3'
}

@test "a body may decompress to 64 MiB, or with batch to any size" {
    start_server
    head -c 1M /dev/zero | tr '\0' ' ' | zstd -c >spaces
    mapfile -t many < <(yes spaces | head -n 64)
    zstd -c <<<"$A" >event
    cat event "${many[@]}" event >large
    gzip -c large >twice
    expect 413 POST /streams/s --data-binary @large
    expect 413 POST /streams/s --data-binary @large -H 'Content-Encoding: zstd'
    expect 404 GET /streams/s
    expect 200 POST '/streams/s?batch=9' --data-binary @large -H 'Content-Encoding: zstd'
    expect 200 POST '/streams/s?batch=9' --data-binary @twice -H 'Content-Encoding: gzip'
    cat "${many[@]::24}" >large
    expect 400 POST '/streams/s?batch=9&type=T&csv' --data-binary @large
    assert_json .detail $'line 1, byte 1: header larger than 16 MiB\nnothing was written'
    expect 400 POST '/streams/s?batch=9&type=T&raw&on-error=skip' --data-binary @large -H 'Content-Encoding: zstd'
    assert_equal "$(esdb-read s --count)" 4
}

# bats test_tags=connection
@test "a compressed body may arrive byte by byte" {
    start_server
    gzip -c <<<"${BOM}[$A, $A]" | zstd -c >twice
    /usr/bin/python3 - "${URL##*:}" <<'END'
import http.client, sys, time
def slowly(data):
    for byte in data:
        yield bytes([byte])
        time.sleep(0.002)  # sleep: the pauses are the input
c = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
c.request("POST", "/streams/s?batch=9&linger=0", slowly(open("twice", "rb").read()), {"Content-Encoding": "zstd"})
answer = c.getresponse()
assert answer.status == 200, answer.read()
END
    assert_equal "$(esdb-read s --count)" 2
}

@test "a body without events is answered with the reason, and many warnings fit into a header" {
    start_server
    printf 'a,b\n1,2\n' >rows
    expect 409 POST '/streams/s?csv&type=T' -d @rows
    assert_output --regexp '"no events in the body: .*--data-binary'
    expect 204 POST '/streams/s?csv&type=T' -d a,bx,y
    assert_regex "$(header Esdb-Message)" '^"no events in the body: .*--data-binary'
    expect 204 POST /events -d '[]'
    assert_equal "$(header Esdb-Message)" '"no events in the body"'
    expect 200 POST '/streams/s?type=T&map=event_id=.id&source=me:1' -d '{"id":"x"}'
    assert_regex "$(header Esdb-Message)" 'replace those of --map'
    { seq -s, 200; for _ in {1..200}; do printf '"1,5",%.0s' {1..199}; echo '"1,5"'; done; } >rows
    expect 200 POST '/streams/s?csv&type=T&header-line=1' --data-binary @rows
    assert_equal "$(header Esdb-Message | jq 'split("\n") | length - 1 + (.[-1] | split(" ")[0] | tonumber)')" 200
    assert [ "$(wc -c <headers)" -lt 1500 ]
}

@test "the receipts of a streamed body are an array if the client prefers that" {
    start_server
    expect 200 POST '/streams/s?batch=1' -d "$A$A" -H 'Accept: application/json'
    assert_json 'map(.last_version)' '[0,1]'
    expect 204 POST '/streams/s?batch=1' -d ' ' -H 'Accept: application/json'
}

@test "Content-Type chooses rows, and names what cannot be read" {
    start_server
    expect 200 POST '/streams/s?type=T' -H 'Content-Type: Text/CSV; charset=ISO-8859-1' --data-binary $'a,b\n1,2'
    assert_equal "$(header Esdb-Message)" ''
    expect 200 POST '/streams/s?type=T' -H 'Content-Type: text/tab-separated-values' --data-binary $'a\tb\n3,\t4'
    expect 200 POST '/streams/s?type=T&lines' -H 'Content-Type: text/csv;charset="latin1"' -d é
    assert_equal "$(header Esdb-Message)" '"warning: the body is read as UTF-8, not as latin1 [input-format]"'
    expect 415 POST '/streams/s?type=T&lines' -F file=text
    expect 415 POST /streams/s -H 'Content-Type: application/cloudevents+avro' -d "$A"
    assert_equal "$(esdb-read s --output data | xargs -d '\n')" '{"a":1,"b":2} {"a":"3,","b":4} é'
}

@test "a CloudEvent is stored the same in binary, structured and batched mode" {
    start_server
    local event='{"specversion":"1.0","id":"1","source":"/a b","type":"T","rate":"€","datacontenttype":"text/plain","data":"é\n"}'
    local ce=(-H 'ce-specversion: 1.0' -H 'ce-id: 1' -H 'ce-source: /a%20b' -H 'ce-type: T' -H 'ce-rate: %e2%82%AC')
    echo é | gzip -c >data
    expect 200 POST /streams/s "${ce[@]}" -H 'Content-Type: text/plain' --data-binary $'é\n'
    expect 200 POST /streams/s "${ce[@]}" -H 'Content-Type: text/plain' -H 'Content-Encoding: gzip' --data-binary @data
    expect 200 POST /streams/s "${ce[@]}" -H 'Content-Type: application/cloudevents+json; charset=UTF-8' -d "$event"
    expect 200 POST /streams/s -H 'Content-Type: application/cloudevents-batch+json' -d "[$event,$event]"
    assert_equal "$(esdb-read s --jq 'del(.position, .version, .epoch_us)' | uniq -c | xargs -d '\n' | tr -s ' ')" \
        ' 5 {"stream_id":"s","event_id":"1","event_type":"T","data":"é\n","metadata":{"source":"/a b","rate":"€"},"data_content_type":"text/plain"}'
    expect 200 POST /streams/bytes "${ce[@]}" -H 'Content-Type: application/gzip' --data-binary @data
    expect 200 POST /streams/bytes "${ce[@]}" -H 'Content-Type: text/plain; charset=latin1' -d é
    assert_equal "$(esdb-read bytes -R --jq .data_base64 | xargs)" "$(base64 -w0 data) w6k="
    expect 400 POST /streams/s "${ce[@]:2}" -d "$A"
    assert_problem 8 $'CloudEvent: specversion is missing\nnothing was written'
    expect 400 POST '/streams/s?type=T&ignore-unknown' -H 'Content-Type: application/cloudevents+json' -d '{"id":"1"}'
}

@test "CSV without a header row or a type is refused in terms of HTTP" {
    start_server
    expect 415 POST '/streams/ab?type=R' -H 'Content-Type: text/csv; header=absent' --data-binary $'1,2\n3,4\n'
    assert_output --partial 'the first row must name the columns'
    expect 400 POST /streams/ab -H 'Content-Type: text/csv' --data-binary $'a,b\n3,4\n'
    assert_output --partial 'type=TYPE, or map one, as in map=event_type=.kind'
    expect 200 POST '/streams/ab?map=event_type=.kind' -H 'Content-Type: text/csv; header=present' --data-binary $'kind,b\nR,4\n'
    assert_json .last_version 0
}
