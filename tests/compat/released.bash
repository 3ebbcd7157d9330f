# shellcheck shell=bash
# For tests that use the files of a release.

# copy_released VERSION STORE FILE...: copies these into the current directory, and selects the store. Git does not keep modes, and
# the tools refuse stores that others can write and keys that others can read, so the copies are made private.
copy_released() {
    local version=$1
    shift
    cp -R "${@/#/"$REPO/tests/compat/$version/"}" .
    chmod -R u+w,go= "$@"
    export ESDB_STORE=$PWD/$1
}

answers() {
    "$REPO/tests/compat/answers" "$@"
}

# assert_numbers FIRST LAST STREAM [OPTION...]: the field n of its events counts from FIRST to LAST.
assert_numbers() {
    run -0 esdb-read "${@:3}" --jq .data.n
    assert_output "$(seq "$1" "$2")"
}
