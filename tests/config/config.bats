#!/usr/bin/env bats
# config.yaml, and esdb-config.
load ../lib/load
load ../lib/pages

A='{"event_type":"A","data":7}'

setup() {
    esdb_setup
    mkdir -p user/esdb etc
    export XDG_CONFIG_HOME=$PWD/user ESDB_CONFIG_SYSTEM=$PWD/etc/config.yaml
    USER_FILE=$PWD/user/esdb/config.yaml
}

teardown() {
    [ -z "${pid:-}" ] || { kill "$pid" && wait "$pid"; } || true
}

user() { printf '%b\n' "$1" >"$USER_FILE"; }
system() { printf '%b\n' "$1" >"$ESDB_CONFIG_SYSTEM"; }
terminal() { script -qec "$1" /dev/null </dev/null | tr -d '\r'; }

# origin KEY: its value and source.
origin() {
    esdb-config | jq -r --arg key "$1" 'select(.key == $key) | "\(.value) \(.source) \(.line // .variable)"'
}

# bats test_tags=quick
@test "the environment overrides the user's file, which overrides the system's, key by key" {
    assert_equal "$(origin defaults.timeout)" '5s default null'
    system 'defaults:\n  color: always\n  timeout: 1s\nhttpd:\n  listen: [a:1, b:2]'
    assert_equal "$(origin defaults.timeout)" '1s system 3'
    assert_equal "$(esdb-config get httpd.listen)" $'a:1\nb:2'
    user 'defaults: {timeout: 2s}\nhttpd: {listen: "c:3"}'
    assert_equal "$(origin defaults.timeout)" '2s user 1'
    assert_equal "$(origin defaults.color)" 'always system 2'
    assert_equal "$(esdb-config get httpd.listen)" c:3
    assert_equal "$(ESDB_TIMEOUT=3s origin defaults.timeout)" '3s environment ESDB_TIMEOUT'
    assert_equal "$(NO_COLOR=1 origin defaults.color)" 'never environment NO_COLOR'
    run terminal 'esdb-config --all'
    assert_line --regexp "defaults.timeout +1s +$PWD/etc/config.yaml:3 \(overridden\)"
    run esdb-config get defaults.store
    assert_failure 4
}

@test "ESDB_CONFIG replaces both files, and must exist" {
    system 'defaults: {color: never}'
    user 'defaults: {timeout: 2s}'
    echo 'defaults: {output: data}' >named.yaml
    run bash -c "ESDB_CONFIG=named.yaml esdb-config | jq -r 'select(.file) | .key'"
    assert_output defaults.output
    ESDB_CONFIG=gone.yaml run esdb-init shop
    assert_failure 2
    assert_line 'esdb-init: gone.yaml: No such file or directory'
    assert_not_exists shop
}

@test "stores are found in both files, and one can be the default" {
    system "stores:\n  a: $PWD/a-system\n  b: {directory: $PWD/b-system}\ndefaults: {store: b}"
    user "stores:\n  a: $PWD/a-user\n  c:\n    addresses: [https://x:1, unix:/y]\n    ca_file: /ca.pem"
    esdb-init -S a
    esdb-init
    assert_equal "$(echo ./*-user ./*-system)" './a-user ./b-system'
    assert_equal "$(ESDB_STORE=a esdb-stat --json | jq -r .path)" "$PWD/a-user"
    assert_equal "$(esdb-config get stores.c)" https://x:1,unix:/y
    assert_equal "$(origin stores.c.ca_file)" '/ca.pem user 5'
    ESDB_STORE='' run esdb-stat
    assert_failure 2
}

@test "check reports every mistake with its line, and suggests keys" {
    printf '%s\n' 'defualts: {a: [1]}' 'colour: never' 'defaults:' '  time-out: 1s' '  timeout: 2h' '  retention:' \
        '    max_age: 90' '    compress: lz4:13' '    archive: here' '  zzz: 1' '  output: [json]' '  color: never' \
        '  color: auto' 'httpd: 1' 'stores:' '  a: relative' '  b: {dir: /b}' '  c: {addresses: [c:1]}' \
        '  d: {directory: /d, addresses: "http://d"}' '  e: {directory: /e, ca_file: /ca}' >bad.yaml
    run esdb-config check bad.yaml
    assert_failure 2
    assert_equal "${output//esdb-config: bad.yaml: line /}" "\
1: unknown key 'defualts'; did you mean 'defaults'?
2: unknown key 'colour'; did you mean 'defaults.color'?
4: unknown key 'defaults.time-out'; did you mean 'timeout'?
5: defaults.timeout: invalid value '2h'; use a time such as 30s or 2min, from 0s to 1h
7: defaults.retention.max_age: invalid value '90'; use an age such as 90d, 12h or 30min
8: defaults.retention.compress: invalid value 'lz4:13'; use lz4[:1-12], zstd[:1-19], true or false
9: defaults.retention.archive: invalid value 'here'; use true, false, a path that begins with / or ~/, or exec:COMMAND
10: unknown key 'defaults.zzz'; use store, timeout, output, color, trace, retention, schemas
11: defaults.output: must be a single value; put it in quotes if it contains [ ] { } or ': '
13: defaults.color: is already set in line 12
14: httpd: must be a map of keys to values
16: the path of a store must begin with '/' or '~/'
17: unknown key 'stores.b.dir'; use directory, addresses, timeout, key_file, token_file, ca_file
18: 'c:1' must begin with https://, http:// or unix:
19: warning: the store 'd' replaces that of line 19
19: stores.d: must have either directory or addresses
20: stores.e: ca_file requires addresses"
    user 'defaults: {store: ordres}'
    run_split esdb-config check
    assert_message 0 "esdb-config: $USER_FILE: line 1: warning: defaults.store: no store is named 'ordres'"
}

@test "a mistake in the settings stops a tool before it acts, but not its help" {
    for text in 'defaults: {retention: {archiv: true}}' 'defualts: {}' 'timeout: 1s' 'stores: {\ndefaults:\n  color: [auto'; do
        user "$text"
        run esdb-init ./shop
        assert_failure 2
        assert_line --regexp "^esdb-init: $USER_FILE: line [0-9]"
        assert_not_exists shop
        esdb-init --help >/dev/null
    done
    rm "$USER_FILE"
    ESDB_TIMEOUT=soon run esdb-init ./shop
    assert_failure 2
    assert_line --partial "ESDB_TIMEOUT: invalid value 'soon'"
}

@test "files that worked with esdb 0.1 still work" {
    esdb-init shop
    works() {
        run_split esdb-read -S "$1" --all --count
        # shellcheck disable=SC2154 # set by run_split
        assert_equal "$status $output$stderr" '0 0'
    }
    system 'not: [yaml'
    for text in "stores:\n  a: $PWD/shop\n  b: relative\n  c:" "stores:\n  a: /gone\n  a: $PWD/shop" \
        "stores:\nstores: {a: $PWD/shop}" "---\n---\nword\n---\nstores: {a: $PWD/shop}"; do
        user "$text"
        works a
    done
    esdb-init -S new 2>/dev/null
    for text in 'owner: me' 'store: {a: /a}' 'a: {' '- a'; do
        user "$text"
        works ./shop
    done
    user "node: a\nstore: $PWD/shop\nstore_id: x\nkey_file: k\nlisten: a:1\nmetrics: localhost:2\npeers: []\nlimits: {}"
    works ./shop # the file of a node may have any name
    rm "$USER_FILE"
    mkdir "$USER_FILE"
    works ./shop
}

@test "output and color apply at a terminal only, and options override them" {
    new_store
    esdb-append -q s <<<"$A"
    local json
    json=$(esdb-read s)
    export TERM=xterm
    run terminal 'esdb-read --json s'
    assert_output --partial $'\e['
    user 'defaults: {output: data, color: always}'
    assert_equal "$(esdb-read s)" "$json"
    assert_equal "$(terminal 'esdb-read --no-pager s')" 7
    TERM=dumb run terminal 'esdb-read --json s'
    assert_output --partial $'\e['
    user 'defaults: {output: data, color: never}'
    assert_equal "$(terminal 'esdb-read --json s')" "$json"
    run terminal 'esdb-read --json --color auto s'
    assert_output --partial $'\e['
}

@test "the timeout limits the wait for a position, and is no error without one" {
    new_store
    user 'defaults: {timeout: 1ms}'
    esdb-read --all --count
    run unless_it_hangs esdb-read --all --wait-for pos:9
    assert_failure 6
    user 'defaults: {timeout: 1h}'
    run timeout 60 esdb-read --all --wait-for pos:9 --timeout 1ms
    assert_failure 6
    esdb-read --all --wait-for pos:0 --count >count 3>&- &
    outlast 6 $! # the default is 5 s
    esdb-append -q -t T --no-data s
    wait $!
    assert_equal "$(<count)" 1
}

@test "a store's timeout overrides the default, but not the environment or an option" {
    esdb-init shop
    gives_up() { run -6 timeout 60 esdb-read --all --wait-for pos:9 "$@"; }
    system "stores:\n  quick: {directory: $PWD/shop, timeout: 1ms}\n  slow: {directory: $PWD/shop, timeout: 1h}"
    user 'defaults: {timeout: 1h, store: quick}'
    gives_up
    gives_up -S slow --timeout 1ms
    ESDB_TIMEOUT=1ms gives_up -S slow
    user 'defaults: {timeout: 1ms}'
    esdb-init slow 2>/dev/null
    gives_up -S slow # the directory
    assert_equal "$(origin stores.quick.timeout)" '1ms system 2'
    user 'stores: {a: {directory: /a, timeout: soon}}'
    run -2 esdb-config check
    assert_output --partial "line 1: timeout: invalid value 'soon'"
}

@test "defaults.trace traces the tools, unless the variable is set" {
    new_store
    user "defaults: {trace: $PWD/all.jsonl}"
    ESDB_TRACE='' esdb-append -q s <<<"$A"
    ESDB_TRACE=own.jsonl esdb-append -q s <<<"$A"
    assert_not_exists all.jsonl
    esdb-append -q s <<<"$A"
    assert_equal "$(jq -r .op all.jsonl own.jsonl | xargs)" 'process append append process process append append process'
    user 'defaults: {trace: here.jsonl}'
    run -2 esdb-config check
}

@test "esdb-init warns if its directory hides a configured store, and its advice works" {
    user "stores: {orders: $PWD/real, here: $PWD/here}"
    run_split esdb-init orders
    assert_message 0 "esdb-init: warning: in this directory, -S orders now means ./orders instead of the configured store, $PWD/real
esdb-init: to create that one, remove ./orders and run: esdb-init -S orders"
    rm -r orders
    for arguments in '-S orders' here other ./orders; do
        # shellcheck disable=SC2086 # several words
        run_split esdb-init $arguments
        assert_message 0 ''
    done
    assert_exists real/store.yaml
}

@test "a tab that indents is named" {
    user 'defaults:\n\ttimeout: 30s'
    run -2 esdb-config check
    assert_output --partial 'line 2, column 1: found a tab character; use spaces instead'
}

@test "a new store gets the retention policy, and scavenging archives and compresses" {
    esdb-init before
    user 'defaults:\n  retention: {max_count: 2, max_age: 90d, archive: true, compress: lz4}'
    run esdb-init --segment-size 64K shop
    assert_output --partial 'has the retention policy of the configuration'
    assert_equal "$(esdb-stream -S shop set)" '{"pattern":"*","max_age_us":7776000000000,"max_count":2}'
    esdb-init --if-missing before
    esdb-init --max-age 0 --max-count 0 without
    esdb-init --store-id 0198c0de-0000-7000-8000-000000000001 node
    for s in before without node; do assert_empty_stdout esdb-stream -S $s set; done
    events 5 s | esdb-append -q -S shop
    esdb-scavenge -S shop --dry-run
    esdb-scavenge -S shop --plan
    esdb-scavenge -S shop
    assert_equal "$(lz4cat shop/archive/s/0-2.archive | tar -xO events.jsonl | lines_of)" 3
    esdb-scavenge -S shop --decompress
}

@test "schemas.check checks what is not enforced, unless a file of higher rank says no" {
    new_store
    echo '.data > 9' >check.jq
    esdb-schema register A --version 1 --check check.jq
    esdb-append -q s <<<"$A"
    system 'defaults: {schemas: {check: true}}'
    run esdb-append -q s <<<"$A"
    assert_failure 8
    user 'defaults: {schemas: {check: false}}'
    esdb-append -q s <<<"$A"
}

# serve OPTION…
serve() {
    esdb-httpd "$@" >addresses 3>&- &
    pid=$!
    wait_for 60 test -s addresses
}

@test "the server takes its options from its section, and serves only the user's stores" {
    needs_built esdb-httpd
    esdb-init mine
    esdb-init other
    system "stores: {other: $PWD/other}\nhttpd: {listen: [unix:a, unix:b], read_only: true}"
    user "stores: {mine: $PWD/mine, far: 'https://far.example'}\nhttpd: {stores: true}"
    serve
    assert_equal "$(cat addresses)" $'unix:a\nunix:b'
    code() { curl -s -o /dev/null -w '%{http_code}' --unix-socket b "http://x/stores/$1" "${@:2}"; }
    assert_equal "$(code mine/streams) $(code other/streams) $(code mine/streams/s -d "$A")" '200 404 403'
    user 'defaults: {half: edited'
    assert_equal "$(code mine/streams)" 200
    teardown
    rm addresses "$USER_FILE"
    serve -S other --listen unix:c
    assert_equal "$(cat addresses)" unix:c
}

@test "a daemon's own objection names the line, and --keygen ignores raftd.config" {
    needs_built esdb-raftd esdb-httpd
    new_store
    user "httpd:\n  allow_origin: [https://a.example, b]\nraftd: {config: $PWD/node.yaml}"
    run esdb-httpd --listen unix:a
    assert_failure 2
    assert_line --partial "$USER_FILE: line 2: httpd.allow_origin: 'b' must be"
    run esdb-raftd --check-config
    assert_failure 2
    assert_line --partial "$PWD/node.yaml: No such file"
    esdb-raftd --keygen key
}

@test "without files, an append makes two system calls for the configuration" {
    new_store
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -o calls esdb-append -q s <<<"$A"
    assert_equal "$(grep -c 'config\.yaml' calls)" 2
    assert_equal "$(grep -c /etc/esdb calls)" 0
}

@test "the example file is valid, and it and the manual have every key" {
    ESDB_CONFIG=$REPO/packaging/etc/config.yaml esdb-config | cmp - <(esdb-config)
    sed -n '/^##/,$s/^#\([^#]\)/\1/p' "$REPO/packaging/etc/config.yaml" >"$USER_FILE"
    run_split esdb-config check
    assert_message 0 ''
    sed -n 's/^ *{"\([a-z_.]*\)", CMD_KEY.*/\1/p' "$REPO/cmd/config/config_keys.c" | sort >keys
    esdb-config --all | jq -r 'select(.source == "user") | .key' | grep -v '^stores' | sort -u | diff keys -
    grep '^\.It Cm' "$REPO/man/esdb-config.5" | grep -oE '[a-z]+\.[a-z_.]+' | sort | diff keys -
}

@test "the examples of esdb-config.1 run" { run_examples esdb-config.1; }
