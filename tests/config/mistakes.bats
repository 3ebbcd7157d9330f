#!/usr/bin/env bats
# Mistakes in config.yaml that must not go unnoticed.
load ../lib/load

setup() {
    esdb_setup
    mkdir -p user/esdb
    export XDG_CONFIG_HOME=$PWD/user ESDB_MEMORY_WATCH=yes
    FILE=$PWD/user/esdb/config.yaml
    new_store store --durability none
    events 3 s | esdb-append -q
}

@test "a section that is indented by mistake stops the removal of events" {
    for text in ' defaults:\n  retention:\n    archive: true' '  defaults:\r\n    retention: {archive: true}' \
        '\tdefaults: {retention: {archive: true}}'; do
        printf 'stores:\n  a: /a\n%b\n' "$text" >"$FILE"
        run -2 esdb-scavenge --keep 1 --no-require-snapshot s
        assert_line --partial "$FILE: line "
    done
    printf 'stores:\n  memory: /a\n  b: [\n' >"$FILE" # only stores
    assert_equal "$(esdb-read s --count)" 3
}

@test "esdb-scavenge destroys no events while it cannot read a file that may ask for an archive" {
    mkdir "$FILE"
    run_split esdb-scavenge -q --keep 1 --no-require-snapshot s
    assert_equal "$status" 0
    assert_equal "$stderr" "esdb-scavenge: warning: $FILE: Is a directory; the file is ignored [ignored-option]
esdb-scavenge: warning: archiving removed events in the store, in case that file asks for an archive [ignored-option]"
    assert_equal "$(esdb-read s --no-archive --count) $(esdb-read s --count)" '1 3'
}

@test "esdb-httpd does not start while it cannot read a file that may make it read-only" {
    needs_built esdb-httpd
    mkdir "$FILE"
    run_split timeout 20 esdb-httpd --listen 127.0.0.1:0
    assert_equal "$status ${stderr%%$'\n'*}" "2 esdb-httpd: $FILE: Is a directory"
}

@test "an unreadable system file does not override the user's choice of no archive" {
    mkdir system.yaml
    echo 'defaults: {retention: {archive: false}}' >"$FILE"
    ESDB_CONFIG_SYSTEM=$PWD/system.yaml run_split esdb-scavenge -q --keep 1 --no-require-snapshot s
    assert_message 0 "esdb-scavenge: warning: $PWD/system.yaml: Is a directory; the file is ignored [ignored-option]"
    assert_equal "$(esdb-read s --with-archive --count)" 1
}

@test "check finds memory settings with which followers and daemons would not start" {
    for text in 'critical: 50' 'elevated: 90' "cgroup: $PWD"; do
        echo "memory: {$text}" >"$FILE"
        run -2 esdb-tail s --until-end
        local reason=${lines[0]#esdb-tail: }
        run_split esdb-config check
        assert_message 2 "esdb-config: $reason"
        run_split esdb-config check - <"$FILE"
        assert_message 0 "esdb-config: /dev/stdin: warning: $reason"
    done
    echo 'memory: {critical: 50}' >"$FILE"
    ESDB_MEMORY_ELEVATED=40 ESDB_MEMORY_WATCH=yes esdb-config check
    ESDB_MEMORY_WATCH=no esdb-config check
}

@test "check warns of a file that is not read: config.yml, or a dangling link" {
    touch user/esdb/config.yml
    run_split esdb-config check
    assert_message 0 "esdb-config: ${FILE%.yaml}.yml: warning: is not read; rename it to config.yaml"
    rm user/esdb/config.yml
    ln -s moved "$FILE"
    run_split esdb-config check
    assert_message 0 "esdb-config: $FILE: warning: is a symbolic link to a file that does not exist"
}
