#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # stderr is set by run; scripts for another shell
# esdb-schema, esdb-link and esdb-scavenge by address. The grant of each command is in tests/http/grants.txt.
load ../lib/load
load ../lib/http

fill() {
    printf '{"stream_id":"%s","event_type":"Placed","event_id":"%s","data":{"total":%s}}\n' \
        order-1 e1 12 order-1 e2 '"x"' log l1 1 log l2 2 log l3 3 | esdb-append -q
    esdb-stream set --max-count 1 log
}

# transcript STORE <COMMANDS: prints the output, the messages and the status of each command.
transcript() {
    local line code
    while IFS= read -r line; do
        code=0
        ESDB_STORE=$1 bash -c "$line" </dev/null >out 2>err 3>&- || code=$?
        printf '$ %s\n%s\nmessages: %s\nstatus: %d\n' "$line" "$(<out)" "$(<err)" $code
    done | sed -E "s|$1|STORE|g"'; s/("[a-z_]*(_us|pid|seconds|second|bytes)":)[0-9]+/\10/g'
}

# same_by_address <COMMANDS
same_by_address() {
    cat >commands
    cp -a "$ESDB_STORE" copy
    start_server
    transcript "$PWD/copy" <commands >directory.txt
    transcript "$URL" <commands >address.txt
    diff -a -U 6 directory.txt address.txt
}

# token FILE GRANT…
token() {
    local grants=("${@:2}")
    esdb-token issue --key admin.key "${grants[@]/#/--allow=}" >"$1"
}

@test "esdb-schema does the same by address, with the client's files" {
    fill
    { printf '# %0200000d\n' 0 && echo '.data.currency = "EUR"'; } >step.jq # longer than an argument can be
    echo '.data.total > 0' >check.jq
    echo '{"data":{"total":1}}' >good.json
    printf '%s\n' '{"data":{"total":1}}' '{"data":{"total":0}}' '{"event_type":"Other"}' '{"x":1}' '{]' >mixed.json
    seq -f '{"event_type":"Other","data":"%01000g"}' 1500 >large.json
    same_by_address <<'END'
esdb-schema register Paid --version 2 --step-jq 1=
esdb-schema register Paid --version 4 --step-jq '2=.data.n = 1' --description 'It is paid'; esdb-schema get Paid
esdb-schema register Paid --version 5 --step-jq 4=.
esdb-schema register Paid --version 4 --step-jq '2=.data.n = 1' --description ''; esdb-schema get Paid
esdb-fold --all --per-stream --upcast --init '{"k":1}' --save-snapshot; esdb-fold --all --per-stream --upcast --init '{"k":1}'
esdb-schema register Placed --version 2 --step 1=step.jq --check check.jq --example good.json --renamed-from Old
esdb-schema register Placed --version 1
esdb-schema get --program 1 Placed | cksum; esdb-schema list
esdb-schema check -t Placed mixed.json good.json
esdb-schema upcast -t Old - absent <good.json
esdb-schema upcast <large.json | cksum
esdb-schema enforce Placed; esdb-schema enforce; esdb-schema unregister Placed
esdb-schema version --as-of pos:0 Placed
END
    grep -qx '{"valid":2,"invalid":3,"without_schema":1}' address.txt
    assert_equal "$(esdb-schema get Placed | jq -c '[.examples, .former_types]')" '[["{\"data\":{\"total\":1}}"],["Old"]]'
}

@test "so does esdb-link" {
    fill
    echo '.data.total += 1' >more.jq
    same_by_address <<'END'
esdb-link create more 'order-*' -t Placed --jq-file more.jq; esdb-link create view log
esdb-link create view log
esdb-link run --once
esdb-link info more absent; esdb-link info --skipped more
esdb-link stop more; esdb-link list; esdb-read --link more --output data
esdb-link delete --with-stream more view; esdb-link list
END
    grep -qx '{"total":13}' address.txt
}

@test "so does esdb-scavenge" {
    fill
    printf 'defaults:\n  retention:\n    archive: true\n' >config.yaml
    export ESDB_CONFIG=$PWD/config.yaml
    same_by_address <<'END'
esdb-scavenge --dry-run log absent
esdb-scavenge
esdb-scavenge --erase l1 --erase e1 --erase absent --reason asked
esdb-read --all --with-archive --fields event_id
END
    grep -q '"archive":"STORE/archive"' address.txt
    assert_equal "$(esdb-read --all --with-archive | jq -r .event_id | xargs)" 'e2 l2 l3'
}

@test "the server's configuration decides on archives, and erasing reaches them" {
    fill
    printf 'defaults:\n  retention:\n    archive: %s\n' "$PWD/servers" >server.yaml
    printf 'defaults:\n  retention:\n    archive: %s\n' "$PWD/clients" >client.yaml
    mkdir servers
    ESDB_CONFIG=$PWD/server.yaml start_server
    ESDB_CONFIG=$PWD/client.yaml esdb-scavenge -q -S "$URL"
    assert [ ! -e clients ]
    assert_equal "$(esdb-read log --with-archive=servers --count)" 3
    esdb-scavenge -q -S "$URL" --erase l1
    assert_equal "$(esdb-read log --with-archive=servers | jq -r .event_id | xargs)" 'l2 l3'
}

@test "a store whose host archives by an option loses no events to a client" {
    for where in '' "=$PWD/elsewhere"; do
        rm -rf "$ESDB_STORE"
        esdb-init "$ESDB_STORE" >/dev/null
        fill
        esdb-scavenge -q "--archive$where"
        esdb-append -q -t T --no-data log
        start_server
        run -0 esdb-scavenge -q -S "$URL"
        assert_output --partial 'archiving removed events in the store: it has archives'
        assert_equal "$(esdb-read log --with-archive | jq .version | tail -n 2 | xargs)" '2 3'
        stop_server
    done
}

@test "a client reads the store's own archives together with those of its policies" {
    fill
    esdb-scavenge -q --archive
    mkdir cold
    esdb-stream set --max-count 1 "--archive=$PWD/cold" log
    esdb-append -q -t T --no-data log
    esdb-scavenge -q
    assert [ -d cold/log ]
    start_server
    run -0 esdb-read -S "$URL" log --with-archive --jq .version
    assert_output "$(seq 0 3)"
}

@test "rules, locations and commands from a client are refused, and nothing changes" {
    fill
    start_server
    local before words
    before=$(esdb-read --all --system --count)
    for words in 'scavenge --keep 0 log' 'scavenge --no-require-snapshot' 'scavenge --ignore-subscriptions' \
        'scavenge --archive' 'scavenge --erase e1 --archive=exec:true' 'scavenge --compress' 'scavenge --plan' \
        'schema register A --version 1 --check-with name' 'link run' 'link create all --all --system'; do
        # shellcheck disable=SC2086 # several words
        run -2 esdb-$words -S "$URL"
        assert_output --partial 'with an address: '
    done
    assert_equal "$(esdb-read --all --system --count)" "$before"
}

@test "neither a star nor --insecure-no-token allows any of this, but a trusted key does" {
    fill
    esdb-token keygen admin.key | xargs esdb-token trust
    token star '*=*'
    token eraser admin/erase=store
    local app
    app=$(esdb-token keygen app.key)
    esdb-token delegate --key admin.key --to "$app" --allow '*=*' >>app.key
    start_server --insecure-no-token
    local words
    for words in 'schema check' 'link list' 'scavenge -q' 'scavenge -q --erase e1'; do
        # shellcheck disable=SC2086 # several words
        set -- esdb-$words -S "$URL"
        run -7 "$@" </dev/null
        assert_output --partial 'needs a token that allows it'
        ESDB_TOKEN_FILE=star run -7 "$@" </dev/null
        assert_output --partial 'the token does not allow admin/'
        ESDB_KEY_FILE=app.key run -7 "$@" </dev/null
        ESDB_KEY_FILE=admin.key "$@" </dev/null
    done
    ESDB_TOKEN_FILE=eraser esdb-scavenge -q -S "$URL" --erase e2
    assert_equal "$(esdb-read --all | jq -r .event_id)" l3
}
