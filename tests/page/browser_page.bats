#!/usr/bin/env bats
# The files of the page for a browser, as esdb-httpd serves them. npm/run checks what a browser makes of them.
load ../lib/load
load ../lib/http

# bats test_tags=quick
@test "every file of the page is served unchanged and without a token, under a content security policy" {
    local file
    start_server
    for file in "$BATS_TEST_DIRNAME"/../../serve/page/*; do
        [[ $file != *.[ch] && $file != *.md ]] || continue
        expect 200 GET "/page/${file##*/}" -H 'Via: 1.1 proxy'
        cmp body "$file"
    done
    expect 200 GET / -H 'Via: 1.1 proxy' -H 'Accept: text/html'
    assert_equal "$(header Content-Type)" 'text/html; charset=utf-8'
    assert_regex "$(header Content-Security-Policy)" "^default-src 'none'; script-src 'self';.* frame-ancestors 'none'"
    expect 404 GET /page/..%2Fhttpd.h
    expect 307 GET /stores/a%0D%0A%2Fb
    assert_equal "$(header Location)" a%0D%0A%2Fb/
}

@test "hints arrive with the label by which the page selects them" {
    local label
    label=$(sed -n "s,^const LABEL = /\(.*\)/;,\1,p" "$REPO/serve/page/warnings.js")
    assert [ -n "$label" ]
    start_server
    esdb-append -q -t Requested --no-data web
    expect 200 GET '/events?type=Reqested&hints'
    assert_equal "$(header Esdb-Message | jq --arg l "$label" 'split("\n") | map(select(test($l))) | length')" 1
}
