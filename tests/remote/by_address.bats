#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# The tools do the same on an address as on a directory.
load ../lib/load
load ../lib/http

# Makes the store $PWD/served, and serves it.
fill() {
    new_store served
    local n=0 stream type rest
    while IFS='|' read -r stream type rest; do
        n=$((n + 1))
        printf '{"stream_id":"%s","event_type":"%s","event_id":"e%d","epoch_us":%d,%s}\n' "$stream" "$type" $n \
            $((1709290800000000 + n * 3600000000)) "$rest"
    done <<'END' | esdb-append -q --preserve
order-1|Placed|"data":{"total":12},"metadata":{"shop":7}
order-1|Paid|"data":{"total":5},"metadata":{"causation_id":"e1","correlation_id":"c"}
order-2|Placed|"data":{"total":30},"metadata":{"causation_id":"e2"}
order-3|Placed|"data":{"total":1}
odd/ %&=*ü|Odd|"data":"\u001b[1m"
blob|Blob|"data_base64":"AAH/"
END
    seq -f '%0400g' 4000 | esdb-append -q --lines -t Line big
    seq 3 | esdb-append -q --lines -t Line old
    esdb-scavenge -q --archive --no-require-snapshot --keep 1 old
    esdb-link create large 'order-*' -t Placed --select '.data.total > 10'
    esdb-link create copies order-1 --jq .
    esdb-link run --once
    echo '.data.currency = "EUR"' >step.jq
    echo '.data > 0' >check.jq
    esdb-schema register -q Placed --version 2 --step 1=step.jq
    esdb-schema register -q Checked --version 1 --check check.jq
    sync served/log/* # writing them back may take another block, which esdb-stat counts
    cp -a served copy
    start_server
}

# transcript SECTION STORE [WRAPPER…]: prints output, messages and status of each line of that section of commands.txt.
transcript() (
    local section=$1 line status
    export ESDB_STORE=$2
    shift 2
    cd "$(mktemp -d -p .)" || exit
    echo '.data.total > 10' >big.jq
    echo '.data.total' >total.jq
    echo '. + 1' >count.jq
    sed -n "/^\[$section\]/,/^\$/{/^\[/d;/./p}" "$BATS_TEST_DIRNAME/commands.txt" | while IFS= read -r line; do
        status=0
        "${@:-bash}" -c "$line" </dev/null >out 2>err 3>&- || status=$?
        printf '$ %s\n%s\nmessages: %s\nstatus: %d\n' "$line" "$(<out)" "$(<err)" $status
    done | sed "s|$ESDB_STORE|STORE|g"
)

# Hides what differs between two runs on a directory, too. The number of checkpoints in the log depends on time.
without_chance() {
    sed -E 's/[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f-]{17}/ID/g; s/"history":"[^"]*"//
        s/("[a-z_]*(_us|pid|seconds|head|checkpoint)":)[0-9.]+/\10/g'
}

# compare SECTION DIRECTORY FILTER [WRAPPER…]
compare() {
    transcript "$1" "$2" "${@:4}" | $3 >directory.txt
    transcript "$1" "$URL" "${@:4}" | $3 >address.txt
    grep -q '^status: 0' directory.txt
    diff -a -U 6 directory.txt address.txt
    assert_equal "$(<server.err)" ''
}

on_terminal() {
    SHELL=bash TERM=xterm script -qe -c "stty cols 70; $2" /dev/null
}

@test "reading gives the same output, messages and status" {
    fill
    compare reading "$PWD/served" cat
}

@test "at a terminal, too" {
    fill
    compare terminal "$PWD/served" cat on_terminal
    grep -q paged: address.txt
}

@test "so does appending, and changing streams and snapshots" {
    fill
    compare appending "$PWD/copy" without_chance
}

@test "so do subscriptions and their commands" {
    fill
    compare subscriptions "$PWD/copy" without_chance
}

@test "--sort=PATH orders the events that it sends" {
    start_server
    printf 'at,n\n2024-01-02,1\n2024-01-03,2\n2024-01-01,0\n' | esdb-append -q -S "$URL" --csv --sort='{.at}Z' --batch 2 -t T sorted
    assert_equal "$(esdb-read -S "$URL" sorted | jq -j .data.n)" 012
}

@test "what cannot work by address is refused, and writes nothing" {
    start_server
    local words why
    while IFS='|' read -r words why; do
        # shellcheck disable=SC2086 # several words
        run_split $words -S "$URL" <<<'{"event_type":"A","stream_id":"s","at":1}'
        assert_equal "$status $output${stderr#*: }" "2 $why"
    done <<END
esdb-read --all --system|--system cannot be used with an address: system streams contain data of all streams and commands of the server's host, so no grant covers them; use esdb-sub, esdb-snapshot and esdb-stream, or the directory
esdb-fold s --with-archive=exec:true|--with-archive cannot be used with an address: WHERE would name a file or a command of the server's host; omit it to read the archives that the server knows, or use the directory
esdb-stat --prometheus=file|--prometheus cannot be used with an address: it cannot name a file; redirect the output
esdb-append --preserve|--preserve cannot be used with an address: a time from a client would bound those of all later events; keep it in the data, or import on the store's host
esdb-append -t A s --map epoch_us=.at|--map epoch_us cannot be used with an address: a time from a client would bound those of all later events; keep it in the data, or import on the store's host
esdb-append --resume x|--resume cannot be used with an address: its progress is kept in a system stream, which no grant covers; use --idempotent with ids from the input, or import on the store's host
esdb-append --preserve --system|--system cannot be used with an address: system streams decide whom a store trusts, so no grant covers them; copy the store on its host
esdb-verify|$URL: this tool needs the store's directory, not an address
END
    run -2 esdb-append -S "$URL" --create -t A --no-data s
    run -7 esdb-read -S "$URL" '$tokens'
    assert_equal "$(esdb-read --all --system --count)" 0
}

# bats test_tags=quick
@test "an address may name a store, a Unix socket or several servers, and may come from the configuration" {
    esdb-append -q -t A --no-data s
    printf 'stores:\n  shop: %s\n' "$(realpath "$ESDB_STORE")" >server.yaml
    ESDB_CONFIG=$PWD/server.yaml start_server --stores --listen 127.0.0.1:0 --listen "unix:$PWD/socket"
    wait_for 60 test -S socket
    printf 'stores:\n  far: %s\n' "$URL/shop" >client.yaml
    local address
    for address in "$URL/shop" "$URL/shop/" "$URL/stores/shop" 'unix:socket#shop' "unix:absent#shop,$URL/shop" far; do
        assert_equal "$(ESDB_CONFIG=$PWD/client.yaml esdb-read -S "$address" s --count)" 1
    done
    run_split esdb-read -S "$URL/other" s
    assert_message 2 "esdb-read: $URL/other: other: no such store"
    for address in http:// "$URL/shop?x" "$URL/shop," "$URL/shop,shop" unix: "http://me:secret@${URL#*//}"; do
        run -2 esdb-read -S "$address" s
        refute_output --partial secret
    done
    mkdir unix:dir
    esdb-init unix:dir
    run -4 esdb-read -S unix:dir s
}

@test "an address without its scheme gets a hint" {
    local store
    for store in localhost:7480 localhost:7480/shop HTTPS://localhost; do
        run -2 esdb-read -S "$store" s
        assert_output --partial 'begins with https://'
    done
    run -2 esdb-read -S backup:1st s
    refute_output --partial https
}

@test "the client's configured time-out applies to waiting" {
    start_server
    has_arrived() { grep -qsaz -e '--timeout=59mi[n]' /proc/[0-9]*/cmdline; }
    ESDB_TIMEOUT=59min esdb-read -S "$URL" s --wait-for 0 --count >out 3>&- &
    CLIENTS+=($!)
    wait_for 60 has_arrived
    esdb-append -q -t A --no-data s
    wait "${CLIENTS[0]}"
    assert_equal "$(<out)" 1
}
