# assertions.bash: assertions that bats-assert lacks. load.bash sources this file.

# assert_prints_nothing COMMAND…: COMMAND succeeds and prints nothing on stdout but newlines. Empty output alone proves little,
# because a tool that crashes prints nothing either. If COMMAND is a function that ends with a pipeline, every part of that pipeline
# must succeed. $status and $output stay as the last "run" left them.
assert_prints_nothing() {
    local _printed _status=0
    _printed=$(set -o pipefail && "$@") || _status=$?
    if [ "$_status" -ne 0 ] || [ -n "$_printed" ]; then
        batslib_print_kv_single_or_multi 7 command "$*" status "$_status" stdout "$_printed" |
            batslib_decorate 'expected status 0 and no output' | fail
    fi
}
