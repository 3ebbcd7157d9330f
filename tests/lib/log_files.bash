# log_files.bash: for tests of esdb-append --files. Load it after lib/load.

# import PATTERN [OPTION…]: imports lines into the stream app.
import() {
    esdb-append -q --lines -t Line --resume app --files "$@" app
}

# has LINE...: the stream app consists of them.
has() {
    diff <(esdb-read app --output data) <(printf '%s\n' "$@")
}

# aged AGE FILE LINE...: writes a file that was last changed so long ago.
aged() {
    mkdir -p "$(dirname "$2")"
    printf '%s\n' "${@:3}" >"$2"
    touch -d "$1 ago" "$2"
}

need_birth_times() {
    [ "$(stat -c %W .)" -gt 0 ] || skip 'the file system does not say when a file was created'
}

# run_advice OPTION: runs the command with that option, as the last `run` has printed it.
# shellcheck disable=SC2154 # set by run
run_advice() {
    local command
    command=$(sed -n "s/.* run: \(esdb-append $1=\)/\1/p" <<<"$output")
    [ -n "$command" ] && bash -c "$command"
}
