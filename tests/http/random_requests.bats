#!/usr/bin/env bats
# Five clients send random valid requests; see random_requests.py. At full size:
#
#     REQUESTS=10000 make check SANITIZE=address TESTS=tests/http/random_requests.bats
load ../lib/load
load ../lib/http

# bats test_tags=connection
@test "common clients get the right answers to random requests, over connections that stay open" {
    clients=(http.client requests curl)
    if node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null; then clients+=(http fetch); fi
    esdb-token keygen admin.key | xargs esdb-token trust
    TOKEN=$(esdb-token issue --key admin.key --ttl 12h --allow '*=*')
    start_server --allow-origin https://shop.example
    TOKEN=$TOKEN /usr/bin/python3 -B "$REPO/tests/http/random_requests.py" "$URL" "${REQUESTS:-100}" "${clients[@]}" >summary ||
        fail "$(<summary)"
    sed 's/^/# /' summary >&3
}
