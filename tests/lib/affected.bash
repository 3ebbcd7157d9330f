# affected.bash: whom a change names, and what it advises.
# shellcheck disable=SC2154 # run_split sets them

# affects READERS COMMAND…: the command succeeds with --strict, and warns of exactly these, as in "subscription a,link b".
# Its messages are kept in the file "warnings".
affects() {
    run_split "$2" --strict "${@:3}"
    echo "$stderr" >warnings
    local named
    named=$(sed -E 's/.*(: |, so )((subscription|projection|link) .*) (selects|excludes|has a|may get|may miss|keeps|cannot go on,) .*\[affected-consumers\]$/\2/' warnings)
    assert_equal "$status $(paste -sd, <<<"$named")" "0 $1"
}

# advises TEXT ADVICE: the warning with this text contains the advice.
advises() {
    grep -F -- "$1" warnings | grep -qF -- "$2"
}

# run_advice TEXT: runs the command in the warning with this text, without a default store.
run_advice() {
    local command
    command=$(grep -F -- "$1" warnings | sed -E 's/.*run: //; s/(; then .*| \[affected-consumers\])$//')
    [[ $command == esdb-* ]] && env -u ESDB_STORE bash -c "$command"
}
