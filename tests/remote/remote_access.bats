#!/usr/bin/env bats
# shellcheck disable=SC2034,SC2154 # TOKEN is read by http; stderr is set by run
# Stores by address: keys, tokens and TLS.
load ../lib/load
load ../lib/http

trust() {
    esdb-token keygen admin.key | xargs esdb-token trust
}

# grant ACTION=RESOURCE…
grant() {
    esdb-token issue --key admin.key "${@/#/--allow=}" >token
    export ESDB_TOKEN_FILE=$PWD/token
}

# packets TYPE TEXT…: prints short packets.
packets() {
    while [ $# -gt 0 ]; do
        printf "%s\\x$(printf %02x ${#2})\\0\\0\\0%s" "$1" "$2"
        shift 2
    done
}

# bats test_tags=connection
@test "over TLS, a delegated key signs its own tokens, and the certificate is checked" {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=test \
        -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.pem 2>/dev/null
    trust
    esdb-token delegate --key admin.key --to "$(esdb-token keygen app.key)" --allow 'stream/*=order-*' >delegation
    cat delegation >>app.key
    start_server --tls-cert tls.pem --tls-key tls.key
    export ESDB_KEY_FILE=app.key
    run -7 esdb-read -S "$URL" order-1
    assert_output --partial 'ESDB_CA_FILE names the certificates to trust'
    ESDB_CA_FILE=missing.pem run -7 esdb-read -S "$URL" order-1
    assert_output --partial 'missing.pem: No such file or directory'
    export ESDB_CA_FILE=tls.pem
    esdb-append -q -S "$URL" -t A --no-data order-1
    assert_equal "$(esdb-read -S "$URL" 'order-*' --count)" 1
    run_split esdb-append -S "$URL" -t A --no-data user-1
    assert_message 7 "esdb-append: $URL: the token does not allow stream/append on user-1"
    echo 'not a token' >token
    ESDB_TOKEN_FILE=token run_split esdb-read -S "$URL" order-1
    assert_message 2 'esdb-read: ESDB_TOKEN_FILE: does not contain a token'
}

@test "no command line reaches beyond the token's grants" {
    trust
    esdb-append -q -t A --no-data --event-id hidden secret
    esdb-append -q -t A --no-data public
    esdb-link create view secret
    esdb-sub create mine secret
    esdb-sub create theirs public
    esdb-sub create consumed public
    esdb-read secret --seen condition
    start_server
    grant stream/read=public stream/append=public snapshot/read=public 'subscription/*=mine*' subscription/consume=consumed
    local before words
    before=$(esdb-read --all --system --count)
    set -f
    while read -r words; do
        # shellcheck disable=SC2086 # several words
        run ${words%% *} -S "$URL" ${words#* } </dev/null
        [ "$status" = 7 ] || fail "$words: status $status: $output"
    done <<'END'
esdb-read public secret
esdb-read --id hidden
esdb-read --regex public
esdb-read --link view
esdb-tail p* --until-end
esdb-tail --name theirs --once
esdb-tail --name mine --once
esdb-tail --name mine public --change --once
esdb-tail --name mine2 secret --once
esdb-tail --name consumed public --change --from end --once
esdb-fold secret
esdb-fold public --save-snapshot
esdb-fold public --name consumed
esdb-stream list
esdb-stream exists public secret
esdb-stream delete public
esdb-stream set
esdb-stream set --max-count 1 public
esdb-snapshot list secret
esdb-snapshot save --version 0 public
esdb-sub list
esdb-sub lag
esdb-sub remove mine theirs
esdb-sub seek consumed end
esdb-sub create mine3 --link view
esdb-sub parked show mine
esdb-sub parked drop consumed --every
esdb-trace chain hidden
esdb-stat --json
esdb-append -t A --no-data -e secret=0 public
esdb-read secret --with-archive
esdb-append -t A --no-data --seen condition public
END
    set +f
    run -2 esdb-tail -S "$URL" --name consumed --name theirs --once
    run -4 esdb-append -S "$URL" -t A --no-data --caused-by hidden public
    assert_equal "$(esdb-read --all --system --count)" "$before"
    esdb-tail -S "$URL" --name consumed --once
    esdb-tail -S "$URL" --name mine2 public --once
}

@test "the server passes on no file, no command, no abbreviation, and no option that swallows the next word" {
    esdb-append -q -t A --no-data s
    start_server
    local option
    for option in seen=file store=/ select-file=token sys select with-archive=. help 'all literal' count=1; do
        packets o "$option" a s >request
        expect 400 POST /tools/esdb-read --data-binary @request
    done
    packets o exec a touch a file >request
    expect 400 POST /tools/esdb-tail --data-binary @request
    packets a other >request
    expect 400 POST /tools/esdb-stat --data-binary @request
    expect 404 POST /tools/esdb-backup --data-binary @request
    packets v CURSOR_FILE=file o until-end a s >request
    expect 200 POST /tools/esdb-tail --data-binary @request 2>/dev/null
    [ ! -e file ]
    for option in x 'v\1\0\0\0=' 'a\2\0\0\0\0s'; do
        printf '%b' "$option" >request
        expect 400 POST /tools/esdb-append/batch?address=x --data-binary @request
    done
    expect 400 POST /tools/esdb-read --data-binary @request
    expect 404 POST '/tools/input?run=0&to=stop' -d ''
}

@test "the server offers every option, except those that stay with the client or are refused in the manual" {
    local others='store|help|version|no-pager|threads|seed|seen|[a-z]*-file|exec|exec-loop|merge|finalize-only|memory|arg|argjson|follow' tool action option
    local refused='system|with-archive|archive|no-archive|prometheus'
    start_server
    for tool in read: tail: fold: stream:list snapshot:list sub:list trace:chain stat:; do
        action=${tool#*:}
        tool=esdb-${tool%:*}
        $tool --help=options | cut -f 2,3 | sed -E "/^--($others|$refused)\t/d; s/^--//; s/\t.+/=/; s/\t//; /^$/d" |
            while read -r option; do packets o "$option"; done >request
        packets i '' ${action:+a "$action"} >>request
        http POST "/tools/$tool" --data-binary @request 2>/dev/null
        refute_output --partial 'with an address'
    done
}

# frame STREAM TYPE EPOCH_US: prints the request for one event; see libcore/append/append_wire.h.
frame() {
    python3 - "$@" <<'END'
import struct, sys
stream, kind, json = sys.argv[1].encode(), sys.argv[2].encode(), b"application/json"
texts = stream + kind + b"1" + json + json
texts += bytes(-len(texts) % 8)
event = struct.pack("<40xIIIHHHHBBBx", 64 + len(texts), 0, 0, 64, 0, len(stream), len(kind), 1, 16, 16) + texts
head = struct.pack("<HHIQIIIIII", 48, 0, 48 + len(event), 0, 0, 5000, 1, 0, len(event), 1)
sys.stdout.buffer.write(head + event + struct.pack("<Q", int(sys.argv[3])))
END
}

@test "no batch sets a time or writes a system stream, whatever the grant" {
    trust
    start_server
    grant '*=*'
    local before words why
    before=$(esdb-read --all --system --count)
    for TOKEN in "$(<token)" ''; do
        while IFS='|' read -r words why; do
            # shellcheck disable=SC2086 # several words
            frame $words >request
            expect 403 POST /tools/esdb-append/batch?address=x --data-binary @request
            assert_output --partial "$why"
        done <<END
\$import:order-x \$imported 0|system stream
\$sub:order-x A 0|system stream
order-1 A ${EPOCHREALTIME/[.,]/}|the times of events cannot be set
END
        frame order-1 A 0 >request
        expect 200 POST /tools/esdb-append/batch?address=x --data-binary @request 2>/dev/null
    done
    assert_equal "$(esdb-read --all --system --count)" $((before + 2))
}

@test "a read-only server runs what only reads" {
    esdb-append -q -t A --no-data s
    start_server --read-only
    export ESDB_STORE=$URL
    esdb-fold s
    esdb-tail s --until-end
    run -7 esdb-append -t A --no-data s
    run -7 esdb-stream delete s
    run -7 esdb-fold s --save-snapshot
    run -7 esdb-tail s --name n --once
    assert_output "esdb-tail: $URL: this server is read-only"
}

@test "a follower outlives its token without reconnecting, and ends when it is revoked" {
    trust
    start_server -v
    grant 'stream/read=*'
    esdb-append -q -t A --no-data s
    esdb-tail -S "$URL" s >out 2>err 3>&- &
    local client=$!
    CLIENTS+=("$client")
    wait_for 60 test -s out
    cp token first
    grant 'stream/read=*'
    wait_for 60 grep -q '/tools/input 200' server.err
    esdb-token revoke first
    esdb-append -q -t B --no-data s
    wait_for 60 grep -q '"B"' out
    assert_equal "$(<err)" ''
    esdb-token revoke token
    esdb-append -q -t C --no-data s
    status=0
    wait "$client" || status=$?
    assert_equal "$status $(lines_of out)" '7 2'
}

@test "parked events of a subscription's former streams need a grant for those" {
    trust
    esdb-append -q -t A -d pin=1234 secret
    run -123 esdb-tail --name mine secret --once --retries 0 --exec -- false
    esdb-tail --name mine public --change --once
    esdb-sub parked retry mine --every
    start_server
    grant stream/read=public 'subscription/*=mine'
    local refusal='the token does not allow stream/read on secret' words
    for words in 'sub parked list mine' 'sub parked show mine' 'tail --name mine --once'; do
        # shellcheck disable=SC2086 # several words
        run -7 esdb-$words -S "$URL"
        assert_output "esdb-${words%% *}: $URL: $refusal"
    done
    TOKEN=$(<token)
    for words in 'GET /subscriptions/mine/parked' 'GET /subscriptions/mine/parked/show' 'POST /subscriptions/mine/take'; do
        expect 403 "${words% *}" "${words#* }"
        assert_problem 7 "$refusal"
    done
    esdb-sub -S "$URL" parked drop mine --every
    esdb-append -q -t B --no-data public
    expect 200 POST '/subscriptions/mine/take?wait=60s'
    assert_json .stream_id public
}

# Serves with stand-ins for esdb-sub and esdb-fold that first run the file `meanwhile`: after the server's checks.
start_server_with_delays() {
    local real tool
    real=$(realpath "$(command -v esdb-httpd)")
    mkdir bin
    cp "$real" bin
    for tool in esdb-sub esdb-fold; do
        printf '#!/bin/sh\nenv -i PATH="%s" ESDB_STORE="%s" sh "%s/meanwhile" >/dev/null 2>&1 </dev/null\nexec "%s" "$@"\n' \
            "$PATH" "$(realpath "$ESDB_STORE")" "$PWD" "${real%/*}/$tool" >"bin/$tool"
        chmod +x "bin/$tool"
    done
    PATH=$PWD/bin:$PATH start_server
}

@test "what a subscription parks or selects after the checks is not shown" {
    needs_built esdb-httpd
    trust
    esdb-append -q -t A -d pin=1234 secret
    esdb-append -q -t A -d pin=none public
    run -123 esdb-tail --name mine public --once --retries 0 --exec -- false
    echo 'esdb-tail --name mine secret --change --from start --once --retries 0 --exec -- false
        esdb-tail --name mine public --change --from end --once' >meanwhile
    start_server_with_delays
    grant stream/read=public 'subscription/*=*'
    TOKEN=$(<token)
    assert_equal "$(esdb-sub -S "$URL" parked show mine | jq -r .event.data.pin)" none
    esdb-sub parked drop mine 1
    expect 200 GET /subscriptions/mine/parked/show
    assert_json .event.data.pin none
    packets v PARKED_END=999 a parked a show a mine >request
    expect 400 POST /tools/esdb-sub --data-binary @request

    echo 'esdb-fold --name view secret --change' >meanwhile
    esdb-fold --name view public
    run -7 esdb-fold -S "$URL" --name view
    assert_output "esdb-fold: $URL: the token does not allow stream/read on secret"
    esdb-fold --name view public --change
    expect 403 POST /projections/view
    refute_output --partial '"pin'
}

@test "--explain needs a grant for all streams, and jq gets ten seconds at most" {
    trust
    esdb-append -q -t A --no-data s
    start_server
    esdb-read -S "$URL" s --jq . --jq-timeout 1h --explain
    grant stream/read=s 'subscription/*=*'
    TOKEN=$(<token)
    run -7 esdb-read -S "$URL" s --id other --explain
    assert_output "esdb-read: $URL: --explain counts the events of all streams, and needs stream/read on *"
    expect 403 GET '/streams/s?explain=json'
    local words
    for words in 'read --jq . --jq-timeout 1s --jq-timeout' 'read --select true --select-timeout' 'fold --count true --jq-timeout' \
        'tail --name n --once --select true --select-timeout'; do
        # shellcheck disable=SC2086 # several words
        run -2 esdb-$words 10001 -S "$URL" s
        assert_output "esdb-${words%% *}: ${words##* }: the server allows at most 10s"
        # shellcheck disable=SC2086
        esdb-$words 10s -S "$URL" s
    done
    expect 400 GET '/streams/s?select=true&select-timeout=1h'
    expect 400 GET '/state/s?reduce=.&jq-timeout=1h'
    grant 'stream/read=*'
    esdb-read -S "$URL" s --explain
}

# bats test_tags=connection
@test "one key gets half of the tools, even with further keys, and followers leave other tools their turns" {
    trust
    esdb-append -q -t A -d n=1 s
    local key
    for key in admin:greedy greedy:spare admin:other; do
        esdb-token delegate --key "${key%:*}.key" --to "$(esdb-token keygen "${key#*:}.key")" --allow stream/read=s \
            --ttl "$([ "${key%:*}" = admin ] && echo 2h || echo 1h)" >delegation
        cat delegation >>"${key#*:}.key"
    done
    start_server
    hold() {
        curl -sNZ --parallel-immediate --parallel-max 128 -H "Authorization: Bearer $(esdb-token issue --key greedy.key)" "$@" \
            >/dev/null 2>&1 3>&- &
        CLIENTS+=($!)
    }
    packets a s >request
    hold --data-binary @request "$URL/tools/esdb-tail#[1-128]"
    wait_for 120 metric http_tools_running 128
    TOKEN=$(esdb-token issue --key spare.key)
    expect 503 POST /tools/esdb-read --data-binary @request
    assert_problem 6 "the server is already running this client's share of 128 tools"
    assert_equal "$(ESDB_KEY_FILE=other.key esdb-read -S "$URL" s --count)" 1
    expect 200 GET /state/s
}

@test "a fold starts from a snapshot only for a client that may read it" {
    trust
    esdb-append -q -t A -d from=events s
    echo '{"from":"snapshot"}' | esdb-snapshot save -q --version 0 -m fold=tagged s
    start_server
    local from
    for from in events:other snapshot:s; do
        grant stream/read=s "snapshot/read=${from#*:}" 'subscription/*=*'
        from=${from%:*}
        TOKEN=$(<token)
        assert_equal "$(esdb-fold -S "$URL" s | jq -r .from)" "$from"
        expect 200 GET /state/s
        assert_json .from "$from"
        expect 200 GET '/state?stream=s&per-stream'
        assert_json .state.from "$from"
    done
    esdb-append -q -t A -d later=1 s
    esdb-scavenge --keep 1 s
    grant stream/read=s 'subscription/*=*'
    run -9 esdb-fold -S "$URL" s
    assert_output --partial 'snapshots need the grant snapshot/read'
    run -9 esdb-fold -S "$URL" s --name projection
    refute_output --partial '"from"'
}

@test "a key with a delegation issues tokens while ESDB_STORE is an address" {
    trust
    esdb-token delegate --key admin.key --to "$(esdb-token keygen app.key)" --allow stream/read=s >delegation
    cat delegation >>app.key
    ESDB_STORE=unix:socket esdb-token issue --key app.key >token
    esdb-token verify --action stream/read --resource s token
}

@test "a token for one stream is not told where other streams are archived" {
    local stream last gone reader path
    trust
    for stream in mine secret; do
        mkdir "$stream-disk"
        esdb-stream set --max-count 1 --archive="$stream-disk" "$stream"
        seq 3 | esdb-append -q --lines -t Line "$stream"
    done
    last=$(esdb-read mine --versions 2 --jq .position)
    esdb-scavenge -q
    # An erasure rewrites the log, so that even a read of the past needs the archives.
    esdb-append -q -t A --no-data --event-id x other
    esdb-scavenge -q --erase x
    start_server
    grant stream/read=mine store/read=store
    TOKEN=$(<token)
    http GET /stat
    assert_equal "$CODE" 200
    refute_output --partial secret-disk
    for gone in mine secret; do
        mv "$gone-disk" "$gone-away"
        for reader in read 'read --count' "read --as-of pos:$last" 'fold --init 0 --reduce .+1'; do
            run -9 eval "esdb-$reader -S $URL --with-archive mine"
            assert_output --partial "not in the server's archives; not searched: a location"
            refute_output --partial secret
        done
        for path in '/streams/mine?count' '/events?stream=mine&hints' '/state/mine?init=0&reduce=.'; do
            http GET "$path&with-archive"
            run cat headers body
            assert_output --partial "not in the server's archives"
            refute_output --partial secret
        done
    done
    grant 'stream/read=*'
    run -9 esdb-read -S "$URL" --with-archive mine
    assert_output --regexp 'not searched: .*/mine-disk'
}
