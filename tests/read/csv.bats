#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # programs of jq; $stderr is of bats
# --output csv and tsv for events, groups, states and lists, and paths in --fields.
load ../lib/load
load ../lib/http

orders() {
    esdb-append -q --preserve <<'END'
{"stream_id":"order-1","event_id":"a","event_type":"Placed","epoch_us":1700000000000001,"data":{"customer":"=1+1","total":-2.50,"items":[{"sku":"007"}]},"metadata":{"by":"ann"}}
{"stream_id":"order-2","event_id":"b","event_type":"Placed","epoch_us":1700000001000000,"data":{"customer":"Bo, \"B\"","total":null,"a b":true}}
{"stream_id":"-x","event_id":"c","event_type":"Scanned","epoch_us":1700000002000000,"data_base64":"+/8="}
END
}

# bats test_tags=quick
@test "events are rows below a header, which is there even if nothing matches" {
    orders
    run esdb-read --all --output csv
    assert_output - <<'END'
position,time,stream_id,version,event_id,event_type,data,metadata
0,2023-11-14T22:13:20.000001+00:00,order-1,0,a,Placed,"{""customer"":""=1+1"",""total"":-2.50,""items"":[{""sku"":""007""}]}","{""by"":""ann""}"
1,2023-11-14T22:13:21.000000+00:00,order-2,0,b,Placed,"{""customer"":""Bo, \""B\"""",""total"":null,""a b"":true}",
2,2023-11-14T22:13:22.000000+00:00,'-x,0,c,Scanned,'+/8=,
END
    assert_equal "$(esdb-tail --all --until-end --output csv)" "$output"
    run esdb-read --all -t None --output tsv --fields position,data.total
    assert_output $'position\tdata.total'
    run_split esdb-read missing --output csv
    assert_failure 4
    assert_output ''
}

@test "--fields takes paths, in every format" {
    orders
    fields='data.customer,.data.total,data.items[0].sku,data.a b,metadata."by"'
    run esdb-read --all --fields "$fields" --output csv
    assert_output - <<'END'
data.customer,data.total,data.items[0].sku,data.a b,"metadata.""by"""
'=1+1,-2.50,007,,ann
"Bo, ""B""",,,true,
,,,,
END
    run esdb-read --all --fields "$fields"
    assert_output - <<'END'
{"data.customer":"=1+1","data.total":-2.50,"data.items[0].sku":"007","metadata.\"by\"":"ann"}
{"data.customer":"Bo, \"B\"","data.total":null,"data.a b":true}
{}
END
    run esdb-read order-1 --fields version,data.total,data.none --output table
    assert_output $'0\t-2.50\t'
}

@test "text that a spreadsheet would run gets an apostrophe, unless --exact is given" {
    printf '{"event_type":"T","data":%s}\n' '"=1+1"' '"@x"' '"-2+3"' '"+1"' '"\t=1"' '"\r=1"' '" =1"' '"＝1"' -2 '"a=1"' '"a;=1"' null |
        esdb-append -q s
    run esdb-read s --fields data --output csv
    assert_output "$(printf '%s\n' data "'=1+1" "'@x" "'-2+3" "'+1" $'"\'\t=1"' $'"\'\r=1"' "\"' =1\"" "'＝1" -2 a=1 '"a;=1"' '""')"
    run esdb-read s --fields data --output csv --exact -n 3
    assert_output $'data\n"=1+1"\n"@x"\n"-2+3"'
}

@test "a row may be larger than every buffer" {
    python3 -c 'print("{\"event_type\":\"T\",\"data\":{\"a\":\"%s\",\"b\":\"x\"}}" % ("," * 2000000))' | esdb-append -q s
    assert_equal "$(esdb-read s --fields data.a,data.b,data.c --output csv | tr -s ,)" $'data.a,data.b,data.c\n",",x,'
}

@test "random values are the same for Python's csv, and after --exact for esdb-append" {
    run python3 "$BATS_TEST_DIRNAME/csv_round_trip.py" "$SEED"
    assert_success
}

@test "groups and states are tables" {
    orders
    run esdb-read --all --count-by type,.data.customer --sum .data.total --output csv
    assert_output $'type,customer,count,sum\nPlaced,\'=1+1,1,-2.5\nPlaced,"Bo, ""B""",1,0\nScanned,,1,0'
    run esdb-read --all -t None --count-by day --output csv
    assert_output day,count
    run esdb-fold --per-stream 'order-*' --output csv
    assert_output - <<'END'
stream_id,version,events,state.customer,state.total,state.items,state.a b
order-1,0,1,'=1+1,-2.50,"[{""sku"":""007""}]",
order-2,0,1,"Bo, ""B""",,,true
END
    run esdb-fold 'order-*' --reduce '.[$event.data.customer] += 1' --output tsv
    assert_output $'\'=1+1\t"Bo, ""B"""\n1\t1'
    run esdb-fold 'order-*' --reduce '. + [$event | {stream_id}]' --output csv
    assert_output $'stream_id\norder-1\norder-2'
    run esdb-fold 'order-*' --sum .data.total --output csv
    assert_output $'state\n-2.5'
    jq -cn '[range(10001) | {key: tostring, value: 1}] | from_entries' >wide
    run_split esdb-fold --finalize-only --output csv <wide
    assert_message 8 'esdb-fold: the table would have more than 10000 columns; use --output json'
    assert_output ''
}

@test "a list has a column for each member of its JSON, and a header if it is empty" {
    lists=('stream list' 'stream set' 'sub list' 'sub lag' 'link list' 'schema list' 'token trust' 'archive list')
    for list in "${lists[@]}"; do
        read -ra words <<<"$list"
        assert_equal "$list: $(esdb "${words[@]}" --output csv | grep -c '^[a-z_]*,[a-z_,]*$')" "$list: 1"
    done
    orders
    esdb-stream set 'order-*' --max-count 5 --max-age 1d
    esdb-sub create mailer --all
    esdb-link create copies --all
    esdb-schema register -q Placed --version 1
    esdb-snapshot save -q order-1 --version 0 -m by=ann <<<'{}'
    for list in "${lists[@]:0:6}" 'snapshot list order-1'; do
        read -ra words <<<"$list"
        assert_equal "$(esdb "${words[@]}" --output tsv | head -n 1 | tr '\t' '\n' | sort)" \
            "$(esdb "${words[@]}" | jq -rs 'add | keys[]' | sort)"
    done
    run esdb-stream list --output csv
    assert_output $'stream_id,count,first_version,last_version\n\'-x,1,0,0\norder-1,1,0,0\norder-2,1,0,0'
}

@test "tables are the same by address and over HTTP" {
    orders
    start_server
    # same PATH TOOL OPTION…
    same() {
        esdb "${@:2}" --output csv --exact >wanted
        esdb "${@:2}" --output csv --exact -S "$URL" | diff wanted -
        expect 200 GET "$1output=csv&exact" -H 'Accept: text/csv'
        diff wanted body
        grep -qi '^content-type: text/csv; charset=utf-8' headers
    }
    same '/events?' read --all
    same '/events?type=None&' read --all -t None
    same '/streams/order-1?fields=data.customer&' read order-1 --fields data.customer
    same '/events?count-by=week&' read --all --count-by week
    same '/state/order-1?' fold order-1
    same '/state?stream=order-*&per-stream&' fold --per-stream 'order-*'
    same '/streams?' stream list
    same '/subscriptions?' sub list
    expect 200 GET '/streams?output=tsv'
    grep -qi '^content-type: text/tab-separated-values' headers
    expect 406 GET '/streams?output=csv' -H 'Accept: application/json'
    for path in /streams /events /state/order-1; do
        expect 406 GET $path -H 'Accept: text/csv'
        expect 200 GET "$path?$(grep -o 'output=[a-z]*' body)" -H 'Accept: text/csv'
    done
    expect 400 GET '/streams?output=xml'
}

@test "options that do not fit a table are refused" {
    refused() {
        run_split "${@:2}"
        assert_failure 2
        assert_equal "${stderr%%$'\n'*}" "$2: $1"
        assert_output ''
    }
    refused '--exact requires --output csv or tsv' esdb-read --all --exact
    refused '--exact requires --output csv or tsv' esdb-fold --all --exact
    refused '--exact requires --output csv or tsv' esdb-sub list --exact
    refused '-0 cannot be used with --output csv or tsv; leave out -0' esdb-read --all --output csv -0
    refused '--output is for a list: it cannot be used with --count; leave out --output' esdb-stream list --count --output csv
    refused '--fields: version.x: only data and metadata have members' esdb-read --all --fields version.x
    refused "--fields: 'data..x' is not a path like data.city, data.\"a, b\" or data.items[0].sku" esdb-read --all --fields data..x
    refused '--output table has at most 16 columns; csv and tsv can have more' esdb-read --all --output table --fields "$(seq -s , -f data.%g 17)"
}

@test "an empty last cell has no quotes after a cell of over 1 MiB" {
    printf '{"event_type":"T","data":{"a":"%01100000d","b":""}}\n' 0 | esdb-append -q s
    assert_equal "$(esdb-read s --output csv --fields data.a,data.b | tail -c 3)" '0,'
}
