#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # $ in JSON; variables of one test; $stderr is of bats
# Questions about logs: --grep, --log-time and --top, and how their answers are shown.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
}

app_log() {
    printf '%b\n' '2024-03-05 10:30:00 ERROR Timeout' '05/03/24 10:00\tat Pool.connect' '2024-03-05 09:00:00 INFO "GET /" ÄRGER' \
        '2024-03-05 10:00:00 ERROR caf\351' | esdb-append -q --lines -t Line app
}

# finds VERSIONS OPTION…: esdb-read succeeds, and prints the events with these versions.
finds() {
    esdb-read "${@:2}" --jq .version >found 2>messages || fail "$(<messages)"
    assert_equal "$(xargs <found)" "$1"
}

# refuses TEXT COMMAND…
refuses() {
    run -2 "${@:2}"
    assert_output --partial -- "$1"
}

# bats test_tags=quick
@test "--grep searches the decoded data, also where it is not UTF-8" {
    app_log
    finds '0 3' app --grep ERROR
    finds '1 2' app --grep ERROR -v
    finds '' app --grep error
    finds '0 3' app --grep error -i
    finds 2 app --grep ärger -i
    finds '0 1' app --grep Timeout --grep Pool
    finds 2 app --grep '"'
    finds '' app --grep tat
    finds '' app --grep Line
    finds 3 app --grep ERROR --match '{"version":3}' -t Line --union -t Other
    finds '0 3' app --grep ERROR --upcast
}

@test "--grep finds what Python finds, in long data and in a scan with threads" {
    python3 - <<'END'
import json, random, subprocess
random.seed(1)
words = ["ab", "AB", "é", "É", '"', "\\", "/", "\n", "n", "u00", "😀", "}", "x" * 40]
values = ["".join(random.choices(words, k=random.randrange(9))) for _ in range(15000)]
values += ["y" * n + "É😀\nab" for n in [*range(3985, 4005), *range(6955, 6980)]]
decoded, lines = [], []
for i, value in enumerate(values):
    decoded.append('{"m":"%s"}' % value if i % 3 else value)
    lines.append(json.dumps({"event_type": "T", "data": {"m": value} if i % 3 else value}, ensure_ascii=i % 2 == 0))
for i in range(0, len(lines), 4000):
    subprocess.run(["esdb-append", "-q", "s"], input="\n".join(lines[i:i + 4000]).encode(), check=True)
for text in ["abAB", "nab", "u00e", '"\\', '{"m":"x', '"m":"ab', "}", "yÉ😀\nab", "éé", "ab" + "x" * 40]:
    for options, fold in ([], str), (["-i"], str.lower):
        found = subprocess.check_output(["esdb-read", "--all", "--threads=2", "--count", "--grep", text, *options])
        assert int(found) == sum(fold(text) in fold(data) for data in decoded), (text, options, found)
END
}

# bats test_tags=quick
@test "subscriptions, links and projections remember --grep" {
    app_log
    esdb-sub create errors app --grep error --grep fatal -i --from start
    run -0 esdb-tail --name errors --once --jq .version
    assert_output $'0\n3'
    esdb-tail --name errors --once app --grep fatal --grep error -i
    run -2 esdb-tail --name errors --once app --grep other
    esdb-link create errors app --grep ERROR
    finds 3 --link errors --log-time .data --until 2024-03-05T10:00
    refuses 'the link has its own --grep' esdb-read --link errors --grep x
    esdb-fold --name total app --grep ERROR --count true
    app_log
    run -0 esdb-fold --name total --count true
    assert_output 4
    esdb-read app --grep ERROR --seen seen --count
    esdb-append -q --seen seen -t Line -d a=1 app
}

# bats test_tags=quick
@test "--log-time reads the times of common logs" {
    cat >forms <<'END'
2024-03-05T10:00:00|2024-03-05 10:00:00,123 - INFO started
2024-03-05T10:00:00|2024-03-05 10:00:00 -12 degrees
2024-03-05T10:00:00|2024-03-05 10:00:00 pmlogger started
2024-03-05T22:00:00|Mar 05, 2024 10:00:00 PM org.apache.Main
2024-03-05T11:00:00|level=info time="2024-03-05T10:00:00Z"
2024-03-05T11:00:00|2024-03-05 10:00:00.5 UTC [7] LOG: ready
2024-03-05T18:00:00|10.1.2.3 - - [05/Mar/2024:10:00:00 -0700] "GET /"
2024-03-05T10:00:00|[Tue Mar 05 10:00:00.25 2024] [error]
2024-03-05T10:00:00|Mar  5 10:00:00 LabSZ sshd[7]: closed
2023-12-31T23:00:00|Dec 31 23:00:00 am-1 cron
2024-03-05T11:00:00|1709632800.250 12 TCP_MISS
2024-03-05T11:00:00|1709632800000000
2024-03-05T00:00:00|2024-03-05
2024-10-27T02:30:00|2024-10-27 02:30:00 twice
|2024-02-30 10:00:00 no such day
|2024-03-05_10:00:00 not midnight
|05/03/24 10:00:00 ambiguous
|404 not found
END
    jq -Rc '{event_type: "Line", epoch_us: 1710000000000000, data: split("|")[1]}' forms | esdb-append -q --preserve s
    TZ=Europe/Paris run_split esdb-read s --log-time .data --order position --fields time --output table --no-warn guessed-time
    assert_success
    assert_equal "$(cut -c -19 <<<"$output")" "$(grep -o '^[^|]\+' forms)"
    assert_line 2024-10-27T02:30:00.000000+02:00
    assert_regex "$stderr" 'left out 4 events without a readable time \(first at position 14\)'
    finds 16 s --grep ambiguous --log-time 'DMY .data' --since 2024-03-05T10:00 --until 2024-03-05T10:00
}

# bats test_tags=quick
@test "--log-time bounds reads, folds and archives, and each warns of events without a time" {
    local window=(app --log-time .data --since 2024-03-05T10:00) tool
    app_log
    finds '3 0' "${window[@]}"
    finds 0 "${window[@]}" -r -n 1
    finds 3 "${window[@]}" -v --grep Timeout
    finds '3 0 1' "${window[@]}" --log-time .epoch_us
    run -0 esdb-fold "${window[@]}" --count true
    assert_line --index 0 --partial 'needs the order'
    assert_line --index 1 2
    assert_line --index 2 --partial 'left out 1 event '
    for tool in esdb-read 'esdb-read --upcast' 'esdb-archive read' 'esdb-read --with-archive'; do
        [ "$tool" != 'esdb-archive read' ] || esdb-scavenge -q app --before tomorrow --no-require-snapshot --archive
        run -0 $tool "${window[@]}" --count
        assert_line --index 0 --partial 'needs the order'
        assert_line --index 1 2
        assert_line --index 2 --partial 'left out 1 event without a readable time (first at position 1)'
    done
}

@test "threads count by the log's time, and do not count deleted events as unreadable" {
    seq 20000 | awk '{ print $1 % 10 ? "2024-03-05 1" $1 % 2 ":00:00" : "2024-02-30 10:00" }' >log
    esdb-append -q --lines -t Line kept <log
    esdb-append -q --lines -t Line gone <log
    esdb-stream delete gone
    run -0 esdb-read --all --threads 2 --log-time .data --count-by hour --top 1
    assert_line --index 0 '{"hour":"2024-03-05T11","count":10000}'
    assert_line --index 1 --partial 'left out 2000 events'
}

# bats test_tags=quick
@test "--top orders by count or by sum, and then by key" {
    printf '{"event_type":"%s","data":%s}\n' D 1 D 1.5 C 1e60 B -1e60 A 2.25 | esdb-append -q s
    run -0 esdb-read s --count-by type --top 2 --output csv
    assert_output $'type,count\nD,2\nA,1'
    assert_equal "$(esdb-read s --count-by type --sum .data --top 9 | jq -j .type)" CDAB
}

# bats test_tags=quick
@test "options that would have no effect, and invalid values, are refused" {
    app_log
    refuses '--ignore-case needs --grep' esdb-read app -i
    refuses '1 to 1024 bytes' esdb-read app --grep ''
    refuses 'not UTF-8' esdb-read app --grep $'\351'
    refuses '--top needs --count-by' esdb-read app --top 1
    refuses --top esdb-read app --count-by type --top 0
    refuses 'unknown event field' esdb-read app --log-time .time --since -1h
    refuses '-v needs a filter' esdb-read app --log-time .data --since -1h -v
    refuses 'cannot be used with --name' esdb-fold --name n app --count true --log-time .data --since -1h
    refuses 'only be used with read' esdb-archive list app --grep x
    refuses list esdb-sub list --grep x
    refuses 'mutually exclusive' esdb-read app --grep x --match '{"$grep":{"texts":["y"]}}'
    for value in 1 '{"texts":[]}' '{"texts":["a"],"new":1}' '{"paths":[".data"],"since_us":"x"}'; do
        refuses '$grep must be like' esdb-read app --match "{\"\$grep\":$value}"
        refuses '$log_time must be like' esdb-read app --match "{\"\$log_time\":$value}"
    done
}

@test "a server answers the same questions" {
    needs_built esdb-httpd
    app_log
    start_server
    expect 200 GET '/streams/app?grep=timeout&grep=pool&ignore-case'
    assert_output "$(esdb-read app -n 2)"
    expect 200 GET '/events?log-time=.data.t&log-time=.data&count-by=hour&top=1'
    assert_output '{"hour":"2024-03-05T10","count":2}'
    grep -i '^Esdb-Message:.*left out 1 event' headers
    expect 200 GET '/state/app?count=true&grep=Timeout&log-time=.data&until=2025-01-01'
    assert_output 1
    expect 400 GET '/events?follow&log-time=.data&since=-1h'
    expect 200 GET /openapi.json
    assert_output --partial '"log-time"'
    TZ=Asia/Tokyo finds 3 -S "$URL" app --log-time .data --since 2024-03-05T01:00Z --until 2024-03-05T10:00
    grep 'left out 1 event' messages
    run paged 24 "esdb-read -S $URL app"
    assert_line --regexp '^paged:.*ERROR Timeout'
}

# bats test_tags=quick
@test "a second --fields adds to the first" {
    app_log
    run -0 esdb-read app -n 1 --fields version,stream_id --fields event_type,version
    assert_output '{"version":0,"stream_id":"app","event_type":"Line"}'
}

# paged ROWS COMMAND: runs it at a narrow terminal.
paged() {
    NO_COLOR=1 PAGER='sed s/^/paged:/' script -qec "stty cols 50 rows $1; $2" /dev/null </dev/null | tr -d '\r'
}

# bats test_tags=quick
@test "a pager gets whole lines, and a terminal gets those that fit" {
    printf '%02000d end\n' 1 2 3 4 5 | esdb-append -q --lines -t Line a-stream-with-a-long-name
    run paged 24 'esdb-read --all'
    assert_line --regexp '^paged:.*a-long-name.*01 end"$'
    run paged 4 'esdb-read --all --count-by .data'
    assert_line --regexp '^paged:.*01 end$'
    run paged 24 'esdb-read --all --count-by .data'
    assert_line --regexp '^ .*00…$'
}
