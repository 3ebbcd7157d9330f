#!/usr/bin/env bats
# esdb-append: tables and files as spreadsheets and other programs save them. Advice in a message is followed.
load ../lib/load
load ../lib/http

TWO='{"item":"tea","n":2} {"item":"café","n":1}'

# gives DATA [OPTION...]: the file "in" is imported without a word, and this is the data of its events.
gives() {
    STREAM=$((STREAM + 1))
    run_split esdb-append -q -t T "${@:2}" "s$STREAM" <in
    assert_message 0 ''
    assert_equal "$(esdb-read "s$STREAM" --output data | paste -sd ' ')" "$1"
}

# advises PATTERN [OPTION...]: the file "in" is refused. Sets ADVICE to the part of the message that matches.
advises() {
    run_split esdb-append -q -t T "${@:2}" refused <in
    assert_equal "$status" 8
    assert_regex "$stderr" "$1"
    ADVICE=${BASH_REMATCH[0]}
}

# after_advice PATTERN DATA [OPTION...]: with the option that the refusal names, the file is read.
after_advice() {
    advises "$1" "${@:3}"
    eval "gives \"\$2\" \"\${@:3}\" $ADVICE"
}

# bats test_tags=quick
@test "the separator is chosen from the first rows" {
    printf 'item;price (net, EUR)\ntea;3,50\nrice;7,20\n' >in
    gives '{"item":"tea","price (net, EUR)":"3,50"} {"item":"rice","price (net, EUR)":"7,20"}' --csv --text 'price (net, EUR)'
    printf 'a,b|n\nx|1\n' >in
    gives '{"a,b":"x","n":1}' --csv
    printf 'a;b,n\n"x;y",1\n' >in
    gives '{"a;b":"x;y","n":1}' --csv
    printf 'a,b\tn\nx\t1\n' >in
    gives '{"a,b":"x","n":1}' --csv
    printf 'a,b;c\nx,y;z\n' >in
    after_advice "--separator ';'" '{"a,b":"x,y","c":"z"}' --csv
    after_advice "--separator ','" '{"a":"x","b;c":"y;z"}' --csv
    printf 'a\tn\n"x\ny"\t1\n' >in
    advises '--csv --separator tab' --tsv
    eval "gives '{\"a\":\"x\\ny\",\"n\":1}' $ADVICE"
    printf 'price\n3,50\n' >in
    after_advice '--separator tab' '{"price":"3,50"}' --csv --text price
    printf '"item" "n"\n"tea" 2\ncafé "1"\n' >in
    gives "$TWO" --csv --separator ' '
}

@test "an unclear title is refused with the line of the header, and empty lines above it are skipped" {
    for title in 'Sales; March' 'Exported;2024-03-04' 'Shop;Rome\n'; do
        printf '%b\nitem;n\ntea;2\ncafé;1\n' "$title" >in
        after_advice '--header-line [0-9]+' "$TWO" --csv
    done
    printf 'Account\t7\nYear\t2024\n\na\tb\t2024\n1\t2\t3\n' >in
    after_advice '--header-line 4' '{"a":1,"b":2,"2024":3}' --tsv
    printf 'tags\na;b\nc;d\n' >in
    after_advice '--header-line 1' '{"tags":"a;b"} {"tags":"c;d"}' --csv
    advises 'the input ends before its header' --csv --header-line 4
    printf '\r\n,\r\nitem,n\r\r\ntea,2\r\r\n"café","1"\r\r\n' >in
    gives "$TWO" --csv
    run_split esdb-append -q --csv -t T s <<<$'tea,2\nrice,1'
    assert_regex "$status $stderr" '^9 .*would be the header, but looks like data, since it contains 2;'
}

@test "the index of pandas and R is numbered, and an id that looks like a huge number is text" {
    printf ',id\n0,12e3456\n,id\n1,x\n' >in
    gives '{"column1":0,"id":"12e3456"} {"column1":1,"id":"x"}' --csv
    printf '"","a"\n"1",1e308\n' >in
    gives '{"a":1e308}' --csv --map event_id=.column1
}

@test "--ragged reads rows that do not fit the header, and loses no value" {
    printf 'a,b\n1\n2,3,\n4,5,,x\n' >in
    after_advice --ragged '{"a":1} {"a":2,"b":3} {"a":4,"b":5,"column4":"x"}' --csv
    printf 'x,y,x\n1,2,3\nx,y,x\n' >in
    after_advice --ragged '{"x":1,"y":2,"column3":3}' --csv
    printf 'a,,c\n1,2,3\n' >in
    after_advice --ragged '{"a":1,"column2":2,"c":3}' --csv
    printf 'a,column3\n1,2,3\n' >in
    advises 'column 3 has a value here' --csv --ragged
    printf 'column2,\n1,2\n' >in
    advises 'names column "column2" twice' --csv --ragged
    printf 'a\tn\n"x\ny"\t1\n' >in
    advises '--csv --separator tab' --tsv --ragged
    printf '"a" "b"\n"1" 5 6\n' >in
    advises 'name it with --separator' --csv
    advises 'as R writes them, put a separator before the header' --csv --separator ' '
    sed -i '1s/^/ /' in
    gives '{"column1":1,"a":5,"b":6}' --csv --separator ' '
}

@test "--quotes backslash reads escapes, and keeps other backslashes" {
    printf '%s\n' a,b '"5\"","x\\"' 'x\,y,\N' '"""\n",\"' >in
    after_advice '--quotes [a-z]+' '{"a":"5\"","b":"x\\"} {"a":"x,y","b":"\\N"} {"a":"\"\\n","b":"\""}' --csv
    printf '%s\n' a,b '"5\", wide",1' >in
    after_advice '--quotes [a-z]+' '{"a":"5\", wide","b":1}' --csv
}

@test "--quotes loose: a stray quote swallows neither rows nor columns" {
    printf '%s\n' a,b '"x, 5"","y"' 'x,"y' '"x" z,y' '"x,"y,z"' '"x' '""z",y' 'x,"y' >in
    after_advice '--quotes [a-z]+' '{"a":"x, 5\"","b":"y"} {"a":"x","b":"\"y"} {"a":"\"x\" z","b":"y"} {"a":"\"x","b":"y,z"} {"a":"x\n\"z","b":"y"} {"a":"x","b":"\"y"}' --csv
    printf '%s\n' a,b '"x"y,"\"z"' >in
    after_advice '--quotes [a-z]+' '{"a":"\"x\"y","b":"\"z"}' --csv --quotes loose
    start_server
    expect 200 POST '/streams/s?type=T&csv&quotes=loose&quotes=backslash' --data-binary @in
    gives "$(esdb-read s --output data)" -S "$URL" --csv --quotes loose --quotes backslash
}

@test "a refusal names a rare separator, a missing line feed, JSON, and a date with an hour" {
    printf 'a#b\nx#y,z\n' >in
    after_advice "--separator '.'" '{"a":"x","b":"y,z"}' --csv
    printf 'a#"b;c;c;d"\nx#y\n' >in
    after_advice "--separator '.'" '{"a":"x","b;c;c;d":"y"}' --csv
    for header in item,n '"item","n"'; do
        printf '%s\ntea,2' "$header" >one
        printf '%s\ncafé,1' "$header" >two
        cat one two >in
        advises 'awk 1' --csv --ragged
        $ADVICE one two >in
        gives "$TWO" --csv
    done
    for json in '{"data":1}' '[\n {\n  "data": 1\n }\n]'; do
        printf '%b\n' "$json" >in
        advises 'looks like JSON, not a table: omit --csv' --csv
        gives 1
    done
    printf '[a],{b}\n1,2\n' >in
    gives '{"[a]":1,"{b}":2}' --csv
    printf 't\n2024030412\n' >in
    advises 'YMD [^ ]*Z' --csv --map epoch_us=.t
    esdb-append -q -S ./old --create --csv -t T --map "epoch_us=$ADVICE" s <in
    assert_equal "$(esdb-read -S ./old s --fields epoch_us)" '{"epoch_us":1709553600000000}'
}

@test "a Ctrl-Z at the end is no data" {
    for last in '1\r\n' 1 '"1"'; do
        printf 'item,n\r\ntea,2\r\ncafé,%b\x1a' "$last" >in
        gives "$TWO" --csv
    done
}

@test "--header-line 0 reads a table without a header" {
    printf '\xef\xbb\xbf0;0\n0;0\n' >in
    after_advice '--header-line 0' '{"column1":0,"column2":0} {"column1":0,"column2":0}' --csv
    for n in 1 2; do
        echo "$n;$n" >>in
        esdb-append -q --csv --header-line 0 --map event_type=.column1 --resume r s <in
    done
    assert_equal "$(esdb-read s --output data | jq -j .column2)" 0012
    run -0 esdb-append --csv --header-line 0 -t T s < <(:)
}

@test "joined files: another header ends the import, and the rest can follow" {
    for second in 'n,item\n1,café' 'ITEM,N\ncafé,1' 'item,n,more\ncafé,1,x' '\xef\xbb\xbfitem,m\ncafé,1'; do
        printf 'item,n\ntea,2\n%b\n' "$second" >in
        advises '^esdb-append: line 3, byte [14]: this looks like a header that differs' --csv --on-error skip
        assert_regex "$stderr" '1 event written, up to line 2; continue with line 3, below its header$'
    done
    tail -n +3 in | esdb-append -q --csv -t T refused
    assert_equal "$(esdb-read refused --output data | uniq | paste -sd ' ')" '{"item":"tea","n":2} {"item":"café","m":1}'
    printf 'from;to\nto;from\n' >in
    advises 'use --exact' --csv
    run -0 esdb-append -q --csv --exact -t T exact <in
    assert_equal "$(esdb-read exact --output data)" '{"from":"to","to":"from"}'
    printf 'sep=;\r\nitem;n\r\n%s\r\n' 'tea;2' 'café;1' >in
    gives "$TWO" --csv
    printf 'item,n\ntea,2\nitem;n\n' >in
    advises 'if another table begins here' --csv
    run_split esdb-append -q --csv -t T s <<<$'name,city\nann,rome\nname,country\nbob,italy'
    assert_regex "$stderr" 'line 3: this row begins like the header'
}

@test "advice about odd names and about the rest of an array can be pasted" {
    printf 'data.id,zip (US)\nx,94107\ny,01234\n' >in
    advises '--sort .t: the header has no such column' --csv --sort=.t
    advises "'.*'" --csv --map event_id=.data.id
    eval "run -0 esdb-append -q --csv -t T --map event_id=$ADVICE s <in"
    assert_regex "$output" '(--text .*) makes'
    eval "set -- --map event_id=$ADVICE ${BASH_REMATCH[1]}"
    gives '{"zip (US)":"94107"} {"zip (US)":"01234"}' --csv "$@"
    printf '[\n{"data":1},\n{"data":NaN},\n{"data":3}\n]\n' >in
    advises 'continue with line 3, after a new \[$'
    sed -i '1,2d; s/NaN/2/; 3s/^/[/' in
    gives '2 3'
}

@test "--exact: quotes make text, and an empty field is missing" {
    printf 'a\t b\n"1"\t 2\n""\ttrue\n\t\n"x\ny"\t1e999\n' >in
    gives '{"a":"1"," b":" 2"} {"a":""," b":true} {} {"a":"x\ny"," b":1e999}' --tsv --exact
}

@test "UTF-16 and Windows-1252 are converted, in pieces of any size" {
    printf 'item\tn\r\ntea\t2\r\ncafé\t1\r\n' >utf8
    iconv -f UTF-8 -t UTF-16 <utf8 >in
    gives "$TWO" --csv
    for encoding in UTF-16LE UTF-16BE; do
        iconv -f UTF-8 -t $encoding <utf8 >in
        after_advice '--encoding [a-z0-9-]+' "$TWO" --tsv
    done
    printf 'price €\n“Œ”\n' | iconv -f UTF-8 -t WINDOWS-1252 >in
    after_advice '--encoding [a-z0-9-]+' '{"price €":"“Œ”"}' --csv
    printf '{"data":"é"}' | iconv -f UTF-8 -t WINDOWS-1252 >in
    after_advice '--encoding [a-z0-9-]+' '"é"'
    printf '\xff\xfea\0\n\0\0\xd8\n\0' >in
    advises 'line 2, byte 1: the text is not valid in the encoding UTF-16LE' --csv
    seq -f '%.0f😀é€' 30000 >utf8
    { printf '\xfe\xff'; iconv -f UTF-8 -t UTF-16BE <utf8; } | dd obs=4093 status=none | esdb-append -q --lines -t T long
    esdb-read long --output data | cmp - utf8
}

@test "--resume goes on in converted text, and never takes a row for a header that it refuses" {
    printf 'item,n\ntea,2\ncafé,1\n' | iconv -f UTF-8 -t UTF-16 >all
    head -c -1 all | esdb-append -q --csv -t T --resume r s 2>/dev/null
    run -8 esdb-append -q --csv -t T --resume r --text café s <all
    assert_output --partial '--text café: the header has no such column; it has "item", "n"'
    esdb-append -q --csv -t T --resume r s <all
    assert_equal "$(esdb-read s --output data | paste -sd ' ')" "$TWO"
}

@test "containers are refused with the command that opens them" {
    printf 'item,n\ntea,2\ncafé,1\n' >NAME
    tar -czf in NAME
    for form in --lines --csv --ignore-unknown; do
        advises 'tar -xOf ARCHIVE NAME' $form --on-error skip
    done
    mv in ARCHIVE
    $ADVICE >in
    gives "$TWO" --csv
    for pack in 'lz4 -c' 'gzip -c | gzip -c' 'zstd -q --long=31'; do
        eval "cat NAME | $pack" >in
        advises '[a-z4]+ -dc( --long=31)?' --csv
        { gzip -dc <in 2>/dev/null || cat in; } | $ADVICE | cmp - NAME
    done
    tar --format=v7 -cf in NAME
    advises 'a tar archive' --lines
    printf ']\0\0\x80\0\n' >in
    advises 'xz -dc' --lines
    printf 'PK\3\4\24\0\n' >in
    advises 'a zip archive or a workbook' --lines
    esdb-append -q --raw -t T raw <in
}

@test "padding after gzip, gzip joined with zstd, and JSON text sequences are read" {
    { printf 'item,n\n' | gzip; echo tea,2 | zstd -q; echo café,1 | gzip; head -c 200000 /dev/zero; } >in
    gives "$TWO" --csv
    echo garbage >>in
    advises 'the gzip data is damaged' --csv
    printf '\x1e{"data":1}\n\x1e{"data":2}\n' >in
    gives '1 2'
}

@test "the options of a dialect are parameters too, and are never ignored" {
    start_server
    printf 'Sales\nitem:n\ntea:2\ncaf\xe9:1\n' >in
    expect 200 POST '/streams/s?type=T&separator=:&header-line=2&encoding=windows-1252&exact&ragged' --data-binary @in \
        -H 'Content-Type: text/csv; charset=windows-1252'
    assert_equal "$(header Esdb-Message)" ''
    assert_equal "$(esdb-read s --output data | paste -sd ' ')" "$TWO"
    gives "$TWO" -S "$URL" --csv --separator : --header-line 2 --encoding windows-1252
    for options in 'tsv&separator=:' 'csv&separator=ab' 'lines&exact' quotes=loose 'csv&quotes=x' ragged header-line=0 header-line=2 'raw&encoding=utf-16le'; do
        expect 400 POST "/streams/s?type=T&$options" -d '{}'
        IFS='&' read -ra words <<<"$options"
        run -2 esdb-append -t T "${words[@]/#/--}" s <<<'{}'
    done
}

# follows_text_advice HEADER DATA OPTION...: with the advice about a mixed column, the first event has this data.
follows_text_advice() {
    printf '%s\n' "$1" 1,2023 2,All >in
    [[ $1 != ,* ]] || printf '%s\n' "$1" 2023,1 All,2 >in
    run -0 esdb-append -q --csv -t T "${@:3}" mixed <in
    assert_regex "$output" '(--text .*) makes'
    eval "assert_silent esdb-append -q --csv -t T ${*:3} ${BASH_REMATCH[1]} advised <in"
    assert_equal "$(esdb-read advised --reverse -n 2 -o data | tail -n 1)" "$2"
}

@test "--text is advised with the name that the column has in the data" {
    follows_text_advice ,n '{"column1":"2023","n":1}'
    follows_text_advice n,n '{"n":1,"column2":"2023"}' --ragged
    follows_text_advice 'n,"the ""year"""' '{"n":1,"the \"year\"":"2023"}'
    run -0 esdb-append -q --csv -t T mixed <<<$'n,a=b\n1,2023\n2,All' # --text a=b would set a field
    assert_output 'esdb-append: warning: line 3: column "a=b" mixes numbers and text [input-format]'
}
