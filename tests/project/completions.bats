#!/usr/bin/env bats
# The completions, as a person meets them: the lines of completions.txt are typed into each shell, with the Tab key.
load ../lib/load
load ../lib/cluster

setup() {
    local stream
    esdb_setup
    skip_if_variant
    export HOME=$PWD ESDB_CONFIG=$PWD/config.yaml ESDB_STORE=$PWD/shop TERM=xterm LC_ALL=C.UTF-8 PATH=$PWD/bin:$PATH
    unset XDG_CONFIG_HOME XDG_DATA_HOME XDG_CACHE_HOME ZDOTDIR INPUTRC
    printf 'stores:\n  billing: %s\n' "$PWD/other" >config.yaml
    for stream in audit order-1 order-2 user:ann ann@example.org key=value 'two words' 'cost$HOME' "it's" 'wild*card' café-1 old old; do
        printf '{"stream_id":"%s","event_type":"Made"}\n' "$stream"
    done | esdb-append -q --create
    esdb-append -q --create -S ./other -t Made --no-data elsewhere
    esdb-append -q --create -S './a store' -t Made --no-data spaced
    esdb-sub create mail:eu audit
    esdb-link create paid audit
    esdb-schema register Placed --version 1
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot old
    mkdir bin logs
    touch 'logs/my app.log' logs/10:30.log otherwise.txt
    printf '[text of app.log]' >logs/app.log
    printf '%s\n' '#!/bin/sh' 'printf said:; printf "[%s]" "$@"; [ -t 0 ] || cat; echo' >bin/say
    chmod +x bin/say
    sed "s| ARCHIVE| '$(esdb-archive list | jq -r .key)'|; s| HOME/| '$HOME'/|" "$BATS_TEST_DIRNAME/completions.txt" >cases
}

teardown() {
    cluster_stop
}

# completes_all SHELL ARGUMENT...
completes_all() {
    run -0 "$BATS_TEST_DIRNAME/completions.py" cases "$@"
    assert_output "$(grep -c '^esdb' cases) cases"
}

completes_in_bash() {
    printf '%s\n' 'PS1="ready> "' ". '$REPO/completions/esdb.bash'" >.bashrc
    completes_all bash --rcfile .bashrc
}

completes_in_zsh() {
    printf '%s\n' 'PS1="ready> "' 'bindkey -e' "fpath=('$REPO/completions' \$fpath)" 'autoload compinit' 'compinit -u -D' >.zshrc
    completes_all zsh --no-globalrcs
}

completes_in_fish() {
    # Without these directories, fish would begin to read all manual pages.
    mkdir -p .config/fish {.local/share,.cache}/fish/generated_completions
    printf '%s\n' 'function fish_prompt; echo "ready> "; end' 'set fish_autosuggestion_enabled 0' \
        "source '$REPO/completions/esdb.fish'" >.config/fish/config.fish
    fish_features=no-query-term completes_all fish
}

@test "Tab completes each kind of argument in bash" {
    completes_in_bash
}

@test "Tab completes each kind of argument in zsh" {
    command -v zsh >/dev/null || skip 'needs zsh'
    completes_in_zsh
}

@test "Tab completes each kind of argument in fish" {
    command -v fish >/dev/null || skip 'needs fish'
    completes_in_fish
}

@test "Tab completes names on a node whose daemon is stopped" {
    local shell
    cluster_id=$(esdb-stat --json | jq -r .store_id) cluster_start shop
    kill_node shop TERM
    printf '%s\n' 'esdb-read aud<Tab> => audit' 'esdb-sub info mai<Tab> => info mail:eu' 'esdb-link info pai<Tab> => info paid' \
        'esdb-schema get Pla<Tab> => get Placed' >cases
    for shell in bash zsh fish; do
        if command -v "$shell" >/dev/null; then ESDB_TIMEOUT=10ms "completes_in_$shell"; fi
    done
}
