#!/usr/bin/env bats
# -d KEY=@FILE, with which other programs read a file.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

messages() { NO_COLOR=1 SHELL=bash script -qec "${*@Q}" /dev/null </dev/null | tr -d '\r'; }

@test "-d KEY=@FILE stores that text, and tells a person how to store the file if there is one" {
    echo 'Dear Ann' >'a letter'
    hint=$(messages esdb-append -q -t Sent -d 'text=@a letter' mail)
    eval "esdb-append -q -t Sent ${hint##*, use } mail"
    assert_silent esdb-append -q -t Sent -d 'text=@a letter' mail
    assert_silent messages esdb-append -q -t Sent -d text=@ann mail
    assert_equal "$(esdb-read mail -R --jq .data.text)" $'@a letter\nDear Ann\n@a letter\n@ann'
}
