#!/usr/bin/env bats
# A program that ignores SIGCHLD passes that on to the tools, which still need the exit statuses of their commands.
load ../lib/load

# bats test_tags=quick
@test "a tool learns the status of its command although SIGCHLD was ignored" {
    new_store
    events 1 a | esdb-append -q
    printf '#!/bin/sh\nexit 42\n' >carrier
    chmod +x carrier
    run ! env --ignore-signal=CHLD esdb-backup -q --follow --once "exec:$PWD/carrier"
    assert_output --partial 'status 42'
}
