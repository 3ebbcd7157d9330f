# shellcheck disable=SC2034,SC2154 # variables for the tests; status and output are set by run
# http.bash: for tests of esdb-httpd. Load it after lib/load. Its setup makes a store, its teardown ends what was started.

unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
# shellcheck source=tests/lib/proxy.bash
source "$REPO/tests/lib/proxy.bash"

setup() {
    esdb_setup
    new_store
}

teardown() {
    local pid
    for pid in "${CLIENTS[@]}"; do kill "$pid" 2>/dev/null || true; done
    stop_server
}

# start_server [OPTION…]: serves on a free port. Sets SERVER to its process id and URL to its first address. Its messages are
# in the file server.err. With THROUGH=nginx there are two behind a proxy: see proxy.bash.
start_server() {
    [[ $* == *--listen* ]] || set -- --listen 127.0.0.1:0 "$@"
    start_one_server "$@"
    if is_proxied; then put_behind_proxy "$@"; fi
}

# With RECORD_DIR, the answers to tests/http are kept there, for tests/http/npm/run. /openapi.json describes neither /ds nor /tools.
start_one_server() {
    local preload=()
    needs_built esdb-httpd
    if [[ -n ${RECORD_DIR:-} && $BATS_TEST_DIRNAME == "$REPO"/tests/http* ]]; then
        # LD_PRELOAD cannot name a path with a space.
        [ -e "$BATS_TEST_TMPDIR/recordshim.so" ] || cp "$BUILD_DIR/faults/recordshim.so" "$BATS_TEST_TMPDIR"
        preload=(env "LD_PRELOAD=$BATS_TEST_TMPDIR/recordshim.so ${LD_PRELOAD:-}")
    fi
    rm -f server.out
    mkfifo server.out
    "${preload[@]}" esdb-httpd "$@" >server.out 2>>server.err 3>&- &
    SERVER=$!
    read -r -t 60 URL <server.out || fail "esdb-httpd did not start: $(cat server.err)"
}

# Ends the server, which must exit with status 0: with sanitizers, that means without leaks.
stop_server() {
    local pid=${SERVER:-} code=0
    [ -n "$pid" ] || return 0
    SERVER=''
    kill "$pid"
    for pid in "$pid" ${TWINS[pid]:-}; do wait "$pid" || code=$?; done
    [ "$code" -eq 0 ] || fail "esdb-httpd ended with status $code: $(cat server.err)"
}

kill_server() {
    kill -KILL "$SERVER"
    wait "$SERVER" ${TWINS[SERVER]:+"${TWINS[SERVER]}"} 2>/dev/null || true
    SERVER=''
}

# http METHOD PATH [CURL-OPTION…]: makes a request, with $TOKEN if that is set. Sets CODE, and the body as $output.
http() {
    http_once "$@"
    # Only one of two servers holds a subscription. The other says so, and a client then repeats its request.
    if is_proxied && [[ $CODE == 503 && $output == *'held by process'* ]]; then http_once "$@"; fi
}

http_once() {
    local method=(-X "$1") path=$2
    [ "$1" != HEAD ] || method=(--head)
    shift 2
    : >body
    CODE=$(curl -gsS --max-time 60 --path-as-is -o body -D headers -w '%{http_code}' "${method[@]}" \
        ${TOKEN:+-H "Authorization: Bearer $TOKEN"} "$@" "$URL$path")
    output=$(<body)
}

# expect CODE METHOD PATH [CURL-OPTION…]
expect() {
    local code=$1
    shift
    http "$@"
    [ "$CODE" = "$code" ] || fail "$1 $2: status $CODE instead of $code: $output"
}

# header NAME: prints a header of the last response.
header() {
    sed -n "s/^$1: \(.*\)\r\$/\1/Ip" headers
}

# assert_json FILTER EXPECTED: applies a jq filter to the last response.
assert_json() {
    assert_equal "$(jq -rc "$1" body)" "$2"
}

# assert_problem EXIT-STATUS DETAIL: the last response is a problem document.
assert_problem() {
    assert_equal "$(header Content-Type)" application/problem+json
    assert_json '"\(.status) \(.exit_status) \(.detail)"' "$CODE $1 $2"
}

# follow FILE PATH [CURL-OPTION…]: receives server-sent events in the background, and waits until they have begun.
follow() {
    local file=$1 path=$2
    shift 2
    curl -gsN -H 'Accept: text/event-stream' ${TOKEN:+-H "Authorization: Bearer $TOKEN"} "$@" "$URL$path" >"$file" 3>&- &
    CLIENTS+=($!)
    wait_for 60 grep -qs '^id: ' "$file"
}

# data_of FILE: prints the data of server-sent events.
data_of() {
    sed -n 's/^data: //p' "$1"
}

# has_events FILE N
has_events() {
    [ "$(grep -c '^data: ' "$1")" -ge "$2" ]
}

# metric NAME VALUE: succeeds if /metrics has this value.
metric() {
    if is_proxied; then
        [ "$(metric_of_both "$1")" = "$2" ]
    else
        curl -s "$URL/metrics" | grep -x "esdb_$1 $2" >/dev/null
    fi
}
