#!/usr/bin/env bats
# What holds for the options of every tool.
load ../lib/load

setup() {
    esdb_setup
    new_store store --durability none
    events 3 s | esdb-append -q
}

@test "of a repeated option the last value counts, and every value is checked" {
    assert_equal "$(esdb-read s -n 1 --limit 2 --count)" 2
    run -2 esdb-read s -n x --limit 2
    assert_line "esdb-read: -n: 'x' is not a number"
    run -2 esdb-stat --watch=1ms --watch -n 1
    assert_line --partial '--watch: at least 100ms'
}

@test "an option of another action is named as it was typed, whatever follows it" {
    run -2 esdb-stream info -e 1 --json s
    assert_line 'esdb-stream: -e can only be used with delete, not with info'
    run -2 esdb-archive list --from 1 --json
    assert_line 'esdb-archive: --from can only be used with read, not with list'
    run -2 esdb-bench read -w 2 --json
    assert_line 'esdb-bench: -w cannot be used with read'
}

@test "esdb-httpd prints its routes although the configuration is invalid" {
    needs_built esdb-httpd
    echo 'httpd: {timeout: soon}' >config.yaml
    ESDB_CONFIG=config.yaml run -0 esdb-httpd --routes
    ESDB_CONFIG=config.yaml run -2 esdb-read s
}
