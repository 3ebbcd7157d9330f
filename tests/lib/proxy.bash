# shellcheck disable=SC2034,SC2154 # URL and SERVER belong to http.bash
# proxy.bash: reverse proxies in front of esdb-httpd. Part of http.bash.
#
# With THROUGH=nginx, start_server starts a second server on the same store, its twin, and URL leads to an nginx with Debian's
# default settings, which gives requests to the two in turn. scripts/check then leaves out the tests that are tagged "connection".
#
# A proxy runs as the user of the test, so its requests need no token unless it says that it forwards them. It outlives its servers,
# as a real one does, and ends with the test. Its files are in the directory proxy-PORT.

TWINS=()       # by the process id of a server: that of its twin
SERVER_URLS=() # likewise: the addresses of both

is_proxied() {
    [ -n "${THROUGH:-}" ]
}

# To a test, the two are one server: a signal for $SERVER reaches both.
if is_proxied; then
    kill() {
        local word twins=()
        for word; do
            if [[ $word =~ ^[1-9][0-9]*$ && -n ${TWINS[word]:-} ]]; then twins+=("${TWINS[word]}"); fi
        done
        builtin kill "$@" "${twins[@]}"
    }
fi

# start_twin OPTION…: starts another server with the options of $SERVER, but for its addresses.
start_twin() {
    local first=$SERVER first_url=$URL options=()
    [[ $URL == http://127.0.0.1:* ]] || fail "no proxy is put in front of $URL: tag this test as \"connection\""
    while [ $# -gt 0 ]; do
        if [ "$1" = --listen ]; then shift; else options+=("$1"); fi
        shift
    done
    start_one_server --listen 127.0.0.1:0 "${options[@]}"
    TWINS[first]=$SERVER
    SERVER_URLS[first]="$first_url $URL"
    SERVER=$first
}

# start_proxy nginx|haproxy TEXT: sets URL. TEXT is the configuration, for nginx that of its http block. In it, the proxy listens
# on 127.0.0.1:7400, and $SERVER and its twin are 127.0.0.1:7401 and 127.0.0.1:7402.
start_proxy() {
    local first second port text
    read -r first second <<<"${SERVER_URLS[SERVER]//http:\/\//}"
    # Neither can choose a free port. These are below the ones that the system hands out.
    for port in $(shuf -i 10000-19999 -n 5); do
        text=${2//127.0.0.1:7400/127.0.0.1:$port}
        text=${text//127.0.0.1:7401/$first}
        mkdir -p "proxy-$port"
        "run_$1" "$PWD/proxy-$port" "${text//127.0.0.1:7402/$second}" </dev/null >"proxy-$port/log" 2>&1 3>&- &
        wait_for 60 is_listening_or_gone "proxy-$port" $!
        URL=http://127.0.0.1:$port
        [ ! -s "proxy-$port/pid" ] || return 0
    done
    fail "$1 did not start: $(cat "proxy-$port/log")"
}

# Both write the file once they listen.
is_listening_or_gone() {
    [ -s "$1/pid" ] || has_ended "$2"
}

# run_nginx DIRECTORY TEXT: with the settings of Debian's nginx.conf, in one process that needs no privileges.
run_nginx() {
    cat >"$1/nginx.conf" <<END
daemon off; master_process off; pid pid;
events { worker_connections 768; }
http {
    sendfile on; tcp_nopush on; gzip on; default_type application/octet-stream;
    access_log access.log;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    $2
}
END
    PATH=$PATH:/usr/sbin exec setpriv --pdeathsig KILL nginx -p "$1" -e stderr -c nginx.conf
}

# run_haproxy DIRECTORY TEXT
run_haproxy() {
    printf 'global\n    maxconn 256\n    nbthread 1\n%s\n' "$2" >"$1/haproxy.cfg"
    PATH=$PATH:/usr/sbin exec setpriv --pdeathsig KILL haproxy -W -p "$1/pid" -f "$1/haproxy.cfg"
}

# put_behind_proxy OPTION…: what start_server adds with THROUGH. nginx sends the name of the upstream as the Host.
put_behind_proxy() {
    [ "$THROUGH" = nginx ] || fail 'THROUGH must be nginx'
    start_twin "$@"
    start_proxy nginx 'upstream localhost { server 127.0.0.1:7401; server 127.0.0.1:7402; }
        server { listen 127.0.0.1:7400; location / { proxy_pass http://localhost; } }'
}

# metric_of_both NAME: prints the sum. Of the two connections that ask, one counts.
metric_of_both() {
    local first second
    read -r first second <<<"${SERVER_URLS[SERVER]}"
    curl -s "$first/metrics" "$second/metrics" |
        awk -v name="esdb_$1" '$1 == name { sum += $2; n++ } END { if (n) print sum - (name == "esdb_http_connections") }'
}
