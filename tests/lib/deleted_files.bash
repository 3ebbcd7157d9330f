# For tests of processes that must release the files which esdb-scavenge replaces.

# holds_no_deleted_files PROCESS…: each of them runs, and has no deleted file of a store open or mapped. Prints those it has.
holds_no_deleted_files() {
    local pid files
    for pid; do
        ! has_ended "$pid" || return 1
        files=$(ls -l "/proc/$pid/fd" && cat "/proc/$pid/maps") || return 1
        ! grep -E '/(log|tables)/.* \(deleted\)$' <<<"$files" || return 1
    done
}

_releases_quietly() {
    holds_no_deleted_files "$@" >/dev/null
}

# assert_releases PROCESS…: waits until that is so.
assert_releases() {
    wait_for 30 _releases_quietly "$@" || holds_no_deleted_files "$@"
}
