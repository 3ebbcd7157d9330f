# assertions.bash: assertions that bats-assert lacks. load.bash sources this file.

# assert_silent COMMAND…: COMMAND succeeds and prints nothing at all, as a correct cron job must.
assert_silent() {
    run -0 "$@"
    assert_output ''
}

# assert_empty_stderr COMMAND…: COMMAND succeeds without a message. Its result is in $output.
assert_empty_stderr() {
    run_split "$@"
    # shellcheck disable=SC2154 # run_split sets them
    assert_equal "$status $stderr" '0 '
}

# assert_empty_stdout COMMAND…: COMMAND succeeds and prints nothing on stdout but newlines. Empty output alone proves little,
# because a tool that crashes prints nothing either. If COMMAND is a function that ends with a pipeline, every part of that pipeline
# must succeed. $status and $output stay as the last "run" left them.
assert_empty_stdout() {
    local _printed _status=0
    _printed=$(set -o pipefail && "$@") || _status=$?
    if [ "$_status" -ne 0 ] || [ -n "$_printed" ]; then
        batslib_print_kv_single_or_multi 7 command "$*" status "$_status" stdout "$_printed" |
            batslib_decorate 'expected status 0 and no output' | fail
    fi
}
