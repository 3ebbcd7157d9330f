# doctor.bash: asking esdb-doctor, and doing what it says.

# finds CHECK STATE [OPTION...]: the doctor has such a finding, and the exit status for its gravest one. The first is kept in the
# file "finding", and $output is its text.
finds() {
    local ended=0 expected=0
    esdb-doctor --json "${@:3}" >findings || ended=$?
    if grep -qE '"state":"(warning|unknown)"' findings; then expected=9; fi
    if grep -q '"state":"damaged"' findings; then expected=5; fi
    grep -m 1 "^{\"check\":\"$1\",\"state\":\"$2\"" findings >finding || { cat findings; return 1; }
    # shellcheck disable=SC2034 # for assert_output
    output=$(jq -r .text finding)
    assert_equal "$ended" "$expected"
}

# take_advice [last_resort]: runs the command of that finding, in another directory and without a default store.
take_advice() {
    local command
    command=$(jq -r ".${1:-command}" finding)
    (cd / && env -u ESDB_STORE sh -c "$command")
}
