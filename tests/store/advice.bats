#!/usr/bin/env bats
# The advice for the habits of other programs leads to the result that was wanted.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '%s\n' a b c | esdb-append -q --lines -t Line s
}

# advises TEXT COMMAND...: the command is a usage error that contains the text.
advises() {
    run -2 "${@:2}" </dev/null
    assert_output --partial -- "$1"
}

@test "another tool is named only if it does the job" {
    local words
    for words in 'read --separator' 'read --dry-run' 'read --keep' 'tail --encoding' 'append --limit' 'verify --since'; do
        advises 'unknown option' "esdb-${words% *}" "${words#* }"
        refute_output --regexp 'esdb-[a-z]+ has'
    done
    advises 'esdb-tail has --exec' esdb-read s --exec
    advises 'esdb-fold has --reduce' esdb-read s --reduce .
    advises 'esdb-read has --count-by' esdb-tail s --count-by type
}
