#!/usr/bin/env bats
# esdb-append: tables with the numbers of several countries, with titles, and with each kind of line end.
load ../lib/load
load ../lib/http

# import TEXT [OPTION...]: imports a table into a new stream, and sets DATA to the data of its events.
import() {
    STREAM=$((STREAM + 1))
    printf '%b' "$1" >in
    run_split esdb-append -q --csv -t T "${@:2}" "s$STREAM" <in
    DATA=$(esdb-read "s$STREAM" --output data 2>/dev/null | paste -sd ' ') || true
}

# gives DATA TEXT [OPTION...]: the table is imported without a word.
gives() {
    import "${@:2}"
    assert_message 0 ''
    assert_equal "$DATA" "$1"
}

# refuses PATTERN TEXT [OPTION...]
refuses() {
    import "${@:2}"
    assert_equal "$status:$DATA" 8:
    assert_regex "$stderr" "$1"
}

# doubts PATTERN TEXT [OPTION...]
doubts() {
    import "${@:2}"
    assert_equal "$status:$DATA" 9:
    assert_regex "$stderr" "$1"
}

at_terminal() { run -0 script -qec "$1" /dev/null </dev/null; }

@test "a table gives the same events in every style, with each line end, and however it arrives" {
    "$BATS_TEST_DIRNAME/table_styles.py" "$SEED"
    start_server
    for style in german french swiss american; do
        mark=.
        [[ $style != german && $style != french ]] || mark=,
        append=(esdb-append -q --strict --no-warn table-title --csv --decimal-mark "$mark" -t T "$style")
        for file in "$style"/*; do
            "${append[@]}" <"$file"
            "${append[@]}" -S "$URL" <"$file"
            "$BATS_TEST_DIRNAME/table_styles.py" "$SEED" "$file" | "${append[@]}"
            expect 200 POST "/streams/$style?type=T&csv&decimal-mark=$mark&no-warn=table-title" --data-binary "@$file"
        done
        "${append[@]}" --resume "$style" --finished --files "$style/*"
        touch -d yesterday "$style"/* # the next run has to compare their text
        "${append[@]}" --resume "$style" --finished --files "$style/*"
        esdb-read "$style" --output data | diff - <(for _ in {1..15}; do cat expected; done)
    done
}

@test "--decimal-mark makes numbers only of cells in its style" {
    gives '{"a":7.80,"b":-0.5,"c":1.5E+10,"d":1200000000,"e":true,"f":"1,5"}' \
        'a;b;c;d;e;f\n+7,80;−0,5;1,5E+10;1.200.000.000;true;1,5\n' --decimal-mark , --text f
    gives '{"a":1.5,"b":"1,5"}' 'a;b\n1,5;"1,5"\n' --decimal-mark , --exact
    gives '{"n":7.80} {"n":1.2}' 'n\n7,80\n1,2\n' --decimal-mark ,
    gives '{"column1":7.80} {"column1":1.2}' '7,80\n1,2\n' --decimal-mark , --header-line 0
    gives '{"a":7,"b":80}' 'a,b\n7,80\n' --decimal-mark ,
    for text in 1.23,4 1234.567 '1.234 567' 0.250 01,5 '1,' ,5 - 1e 12e3456 '7,80 €' 3.14; do
        import "a;b\n$text;1\n" --decimal-mark ,
        assert_equal "$DATA" "{\"a\":\"$text\",\"b\":1}"
    done
    assert_regex "$stderr" "line 2: column \"a\" has values like 3.14, which do not fit --decimal-mark ','"
    printf 'a\tb\r1,5\t"x\r2\ty\r' | esdb-append -q --tsv --decimal-mark , -t T tabs
    assert_equal "$(esdb-read tabs --output data | paste -sd ' ')" '{"a":1.5,"b":"\"x"} {"a":2,"b":"y"}'
    run -2 esdb-append --csv --decimal-mark ';' -t T s <in
    run -2 esdb-append --lines --decimal-mark , -t T s <in
}

@test "only a person hears of skipped titles" {
    gives '{"a":"x","n":1}' 'Stock\n\na;n\nx;1\n' --strict
    at_terminal 'esdb-append -q --csv -t T s <in'
    assert_output --partial 'lines 1 to 2 were skipped'
    at_terminal 'esdb-append -q --csv -t T --header-line 3 s <in'
    assert_output ''
}

@test "a point that may separate thousands stops a table with semicolons" {
    local table='a;n\n12.5;800\nx;-1.250\ny;3\n'
    start_server
    for option in --strict --on-error=skip --atomic --store="$URL"; do
        doubts "line 3, byte 3: column \"n\" has -1.250.*--decimal-mark ','.*--no-warn wrong-format" "$table" "$option"
    done
    doubts 'has 1.250' 'a;n\nx;1.250\n' --no-warn input-format
    expect 409 POST '/streams/http?type=T&csv' --data-binary @in
    gives '{"a":"x","n":1250}' 'a;n\nx;1.250\n' --decimal-mark ,
    for option in --decimal-mark=. --exact --no-warn=wrong-format; do
        gives '{"a":"x","n":1.250}' 'a;n\nx;1.250\n' "$option"
    done
    gives '{"a":"x","n":"1.250"}' 'a;n\nx;1.250\n' --text n
    gives '{"a":"x","n":1.250}' 'a,n\nx,1.250\n'
}

@test "another fraction in the column settles a point, also if it comes later or was imported before" {
    for other in 12.5 0.250 1234.567; do
        gives "{\"a\":1,\"n\":$other} {\"a\":2,\"n\":1.250}" "a;n\n1;$other\n2;1.250\n"
        gives "{\"a\":1,\"n\":1.250} {\"a\":2,\"n\":$other}" "a;n\n1;1.250\n2;$other"
    done
    # sleep: the second row is to arrive in a later read, and the result is the same if it does not.
    { printf 'a;n\n1;1.250\n' && sleep 0.3 && printf '2;12.5\n'; } | esdb-append -q --csv -t T slow
    assert_equal "$(esdb-read slow --count)" 2
    { echo 'a;n' && yes '1;1.250' | head -n 50000 && echo '2;12.5'; } >long.csv
    esdb-append -q --csv -t T --resume long --files long.csv long
    assert_equal "$(esdb-read long --count)" 50001
    for rows in 'a;n\n1;12.5\n' '2;1.250\n'; do
        printf '%b' "$rows" >>grows.csv
        esdb-append -q --csv -t T --resume grows --files grows.csv grows
    done
    assert_equal "$(esdb-read grows --count)" 2
}

@test "a file stops at such a point, others go on, and it continues once the mark is named" {
    local import=(esdb-append -q --csv -t T --resume r --finished --files '*.csv' s)
    printf 'a;n\nx;800\ny;1.250\nz;3\n' >a.csv
    printf 'a;n\nother;5\n' >b.csv
    for option in --on-error=stop --on-error=skip; do
        run -9 "${import[@]}" "$option"
        assert_output --partial 'a.csv: line 3, byte 3: column "n" has 1.250'
    done
    "${import[@]}" --decimal-mark ,
    assert_equal "$(esdb-read s --jq .data.n | xargs)" '800 5 1250 3'
}

@test "--decimal-mark keeps the plus of a telephone number" {
    for exact in '' --exact; do
        gives '{"a":"+1202555010","b":120255501,"c":1202555010,"d":1202555010.5}' \
            'a;b;c;d\n+1202555010;+120255501;+1.202.555.010;+1202555010,5\n' --decimal-mark , --strict $exact
    done
    import 'a;b\n1;1\n+12025550100;2\n'
    assert_regex "$stderr" 'makes all of it text \[input-format\]'
}

@test "a title whose lines could be rows is refused" {
    local list='name,\nann,\ncarl,left\ndora,7\n' advice='use --header-line 3, otherwise --header-line 1 --ragged'
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        doubts "lines 1 to 2 would be skipped.*$advice \[table-title\]" "$list" -S "$store"
    done
    expect 409 POST '/streams/http?type=T&csv' --data-binary @in
    assert_output --partial "$advice"
    gives '{"carl":"dora","left":7}' "$list" --header-line 3
    gives '{"carl":"dora","left":7}' "$list" --no-warn table-title
    import "$list" --header-line 1 --ragged
    assert_equal "$DATA" '{"name":"ann"} {"name":"carl","column2":"left"} {"name":"dora","column2":7}'
    doubts "$advice" 'One\nTwo\na,n\nx,1\n' --ragged
    gives '{"a":"x","n":1}' 'One\nTwo,\n,\na,n\nx,1\n'
}

@test "joined tables skip the repetitions of their title, and no row" {
    local both='{"a":"x","b":1} {"a":"y","b":2}'
    for title in 'Sales,' 'Sales' '\xef\xbb\xbfSales\n'; do
        gives "$both" "$title\na,b\nx,1\n$title\r\na,b\r\ny,2\r\n$title\na,b" --strict
    done
    gives "$both" 'Shop,7\nSales\na,b\nx,1\nShop,7\nSales\na,b\ny,2\n' --header-line 3
    "$BATS_TEST_DIRNAME/table_styles.py" "$SEED" in | esdb-append -q --csv --header-line 3 -t T slow
    assert_equal "$(esdb-read slow --count)" 2
    gives '{"a":"x","b":1} {"a":"Tea","b":""} {"a":"Tea","b":""}' 'Tea,\na,b\nx,1\nTea,\nTea,\na,b\nTea,\n'
    import 'March,\na,b\nx,1\nApril,\na,b\n' --strict
    assert_equal "$status $DATA" '0 {"a":"x","b":1} {"a":"April","b":""}'
    assert_regex "$stderr" 'warning: line 5 repeats the header.*another title.*\[table-title\]'
}

@test "a row that begins like the title is stored when the import is stopped" {
    mkfifo pipe
    exec 7<>pipe
    esdb-append -q --csv --header-line 2 -t T s <pipe 3>&- 7>&- &
    printf 'Tea,\na,b\nx,1\nTea,\n' >&7
    wait_for 60 was_read pipe
    kill "$!"
    wait "$!" || true
    assert_equal "$(esdb-read s --count)" 2
}

@test "equal titles are no sign of a repeated file, but equal rows are" {
    local append=(esdb-append -q --strict --csv -t T --resume r --finished --files 'sales.csv*' s)
    printf 'Sales\na,n\nx,1\ny,2\n' >sales.csv
    "${append[@]}"
    printf 'Sales\na,n\nz,3\n' | gzip >sales.csv.gz
    rm sales.csv
    run -0 "${append[@]}"
    assert_output ''
    zcat sales.csv.gz | zstd >sales.csv.zst
    rm sales.csv.gz
    run -9 "${append[@]}"
    assert_output --partial '[file-identity]'
}

@test "a clear title is skipped, unless the input may grow" {
    for title in 'Sales' 'Sales, 2024' 'Sales;\n;' '# one\n# two\n'; do
        gives '{"a":"x","n":2}' "$title\na;n\nx;2\n"
    done
    refuses 'use --header-line 2' 'Sales\na;n\nx;2\n' --resume r
    refuses 'use --header-line 2' 'Sales\na;n\nx;2\n' --resume f --files in
    refuses 'use --header-line 2' 'Sales\na;b\nx;y\n'
    for amount in 1200 "1'200.00" £5; do
        refuses 'looks like a title' "Costs\nRent;$amount\nFood;350\n"
    done
    gives '{"a":"x","2024":"£5"}' 'Costs\na;2024\nx;£5\n'
    refuses 'use --header-line 4' 'Bank\nAccount;Giro\nBalance;12\na;b;n\nx;y;1\n'
    gives '{"a":"x;y","b":"z"} {"a":"1;2","b":"w"}' 'a,b\nx;y,z\n1;2,w\n'
}

@test "rows that might be a title are stored although their pipe stays open, or the import is stopped" {
    has_two() { [ "$(esdb-read "$1" --count 2>/dev/null)" = 2 ]; }
    mkfifo pipe
    exec 7<>pipe
    for stream in open stopped titled; do
        esdb-append -q --csv -t T "$stream" <pipe 3>&- 7>&- &
        if [ "$stream" = titled ]; then printf 'Stock\na;n\nx;1\ny;2\n'; else printf 'name\ntea\nrice\n'; fi >&7
        wait_for 60 was_read pipe
        [ "$stream" != open ] || wait_for 60 has_two open
        kill "$!"
        wait "$!" || true
        has_two "$stream"
    done
}

@test "CR ends lines only where that is clear" {
    gives '{"a":"x\"\r","n":2}' 'k;v\ra;n\r"x\\"\r";2\r' --header-line 2 --quotes backslash
    gives '{"a":1,"b":"x\ry"}' 'sep=:\ra:b\r1:"x\ry"\r'
    gives '{"a":1,"b":2}' '1%\r2%\r3%\rdone\na,b\n1,2\n' --header-line 2
    refuses 'line endings' 'a\rb,c\n1,2\n'
    refuses '--finished reads them' 'a,b\r1,2\r' --resume r --files in
    gives '{"a":1,"b":2}' 'a,b\r1,2\r' --resume r --finished --files in
    refuses 'line endings' 'a,b\r1,2\r' --quotes loose
    refuses 'line 2, .*name the --separator' 'a;b\r1;x,"y\r2;z\r' --ragged
    gives '{"a":1,"b":"x,\"y"} {"a":2,"b":"z"}' 'a;b\r1;x,"y\r2;z\r' --separator ';'
}

@test "a long finished file with CR is continued at a corrected row" {
    { printf 'Title\rn,note\r'; seq -f '%.0f,"a_b"' 20000 | tr '\n_' '\r\r'; printf 'bad\r0,last\r'; } >long.csv
    run -8 esdb-append -q --csv -t T --resume r --finished --files long.csv s
    assert_output --partial 'line 20003'
    sed -i 's/bad/0,good/' long.csv
    esdb-append -q --strict --csv -t T --resume r --finished --files long.csv s
    assert_equal "$(esdb-read s --jq .data.note | uniq -c | xargs)" '20000 a\rb 1 good 1 last'
}

@test "a header is doubted if it has a date or an amount above another one" {
    for pair in '05 Mar 2024|6 Apr 2024' 'Mar 5, 2024|May 16, 2024' '2024-03-05T10:00:00Z|2024-03-06T11:00:00Z' \
        '£7.80|-£1,041.00' '7,80 €|-41 €' "1'200.00|7.50"; do
        doubts "since it contains ${pair%|*}; if it is data, use --header-line 0" \
            "Bakery;${pair%|*}\nGarage;${pair#*|}\n" --separator ';'
    done
    for table in 'Mar 2024;EUR 2024\n£7;EUR 12\n' 'Q1;£000\nQ2;£12\n' 'May;2024\nJune;2025\n'; do
        import "$table" --strict
        assert_message 0 ''
    done
    gives '{"a":"b","£7":"£8"}' 'a;£7\nb;£8\n' --header-line 1
}
