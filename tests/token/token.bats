#!/usr/bin/env bats
# esdb-token: keys, issuing, delegating, inspecting and verifying. Forged tokens are in tests/unit/features/test_token.c.
# shellcheck disable=SC2154 # stderr is set by run_split
load ../lib/load
load ../lib/pages

setup() {
    esdb_setup
    unset ESDB_KEY_FILE
}

# A store that trusts admin.key. $admin: its did; $uri: the store.
guarded_store() {
    new_store store
    admin=$(esdb-token keygen admin.key)
    esdb-token trust "$admin"
    uri=esdb://$(esdb-stat --json | jq -r .store_id)
}

issue() {
    esdb-token issue --key admin.key "$@"
}

# service.key, with a delegation for orders. $service: its did.
service_key() {
    service=$(esdb-token keygen service.key)
    esdb-token delegate --key admin.key --to "$service" --allow 'stream/*=order-*' --ttl 2h >>service.key
}

# misused TEXT ARGUMENT...: esdb-token exits with status 2 and says TEXT.
misused() {
    run_split esdb-token "${@:2}"
    assert_equal "$status $output" '2 '
    [[ $stderr == *"$1"* ]] || fail "$stderr"
}

pyjwt() {
    /usr/bin/python3 "$BATS_TEST_DIRNAME/pyjwt_peer.py" "$@"
}

@test "docs/building/tokens.md runs and prints what it shows" { run_page docs/building/tokens.md; }
@test "the examples of esdb-token.1 run" { run_examples esdb-token.1; }

@test "keygen makes a private file under any umask, and never overwrites one" {
    (umask 0 && esdb-token keygen a.key >did)
    assert_equal "$(stat -c %a a.key)" 600
    assert_regex "$(<did)" '^did:key:z6Mk[1-9A-Za-z]{44}$'
    ln -s nothing link.key
    misused 'a.key: already exists' keygen a.key
    misused 'link.key: already exists' keygen link.key
    assert_equal "$(esdb-token inspect a.key)" "{\"did\":\"$(<did)\"}"
    run_split esdb-token keygen missing/a.key
    assert_message 1 'esdb-token: missing/a.key: No such file or directory'
}

@test "the first secret key of RFC 8032 has its did, also with CRLF and through a symbolic link" {
    local der=302e020100300506032b6570042204209d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60
    printf -- '-----%s PRIVATE KEY-----\r\n%s' BEGIN "$(basenc -d --base16 <<<"${der^^}" | base64)"$'\r\n' END '' >rfc.key
    chmod 400 rfc.key
    ln -s rfc.key link.key
    run esdb-token inspect link.key
    assert_output '{"did":"did:key:z6MktwupdmLXVVqTzCw4i46r4uGyosGXRnR3XjN4Zq7oMMsw"}'
}

@test "a key file that is readable by others, damaged or mismatched is refused" {
    guarded_store
    service_key
    chmod 604 admin.key
    run_split issue --allow '*=*'
    assert_message 7 'esdb-token: admin.key: other users can access this key file; use chmod 600'
    chmod 600 admin.key
    umask 077
    head -c 60 admin.key >cut.key
    head -c -20 service.key >torn.key
    tail -n 1 service.key >>admin.key
    misused 'cut.key: does not begin with an unencrypted Ed25519 key' issue --key cut.key
    misused 'torn.key: last line: invalid token' issue --key torn.key
    misused "the delegation is addressed to $service, but the key is $admin" issue --key admin.key
    misused 'none.key: no such key file' issue --key none.key
    misused 'must be a regular file' issue --key store
    misused 'set ESDB_KEY_FILE' issue
}

@test "issue writes the documented claims, and expands short resources" {
    guarded_store
    issue --ttl 2h --facts '{ "for": "Zoë" }' --allow 'stream/read=a=b*' --allow 'subscription/*=mailer' --allow '*=*' \
        --allow 'store/read=*' --allow 'snapshot/write=*' --allow '*=stream/stream/x' --allow "stream/append=$uri/stream/\"" >token
    run jq -c '.claims | keys_unsorted, [.iss, .aud, .exp - .iat, .iat - .nbf, .fct, .prf], [.att[].with[43:]]' \
        < <(esdb-token inspect <token)
    assert_output - <<END
["iss","aud","nbf","exp","iat","nnc","att","fct","prf"]
["$admin","$uri",7200,60,{"for":"Zoë"},[]]
["/stream/a=b*","/subscription/mailer","/*","/store","/stream/*","/stream/stream/x","/stream/\""]
END
    issue --allow '*=*' --json >issued.json
    assert_equal "$(jq -j .token issued.json | sha256sum)" "$(jq -r .id issued.json)  -"
}

@test "issue refuses what could never work" {
    guarded_store
    export ESDB_KEY_FILE=admin.key
    misused 'no grant given' issue
    misused 'is not ACTION=RESOURCE' issue --allow stream/read
    misused "unknown action 'stream/write'" issue --allow stream/write=a
    misused "'*' is only allowed at the end" issue --allow 'stream/read=*-1'
    misused 'system streams cannot be granted' issue --allow '*=$tokens'
    misused 'does not apply to this resource' issue --allow stream/read=subscription/a
    misused 'does not apply to this resource' issue --allow store/read=orders
    misused 'the name is too long' issue --allow "stream/read=$(printf %0300d 0)"
    misused "not in the token's store" issue --allow '*=esdb://00000000-0000-4000-8000-000000000000/*'
    misused 'at least 60s' issue --allow '*=*' --ttl 59s
    misused 'at least 60s' issue --allow '*=*' --ttl 1.5h
    misused 'would have ended' issue --allow '*=*' --not-before 2020-01-01
    misused 'facts must be a JSON object' issue --allow '*=*' --facts '[]'
    misused 'the limit is 8192' issue --allow '*=*' --facts "{\"a\":\"$(printf %07000d 0)\"}"
    misused 'invalid store id' issue --allow '*=*' -S esdb://shop
    ESDB_STORE='' misused 'no store given' issue --allow '*=*'
    misused 'issue does not take this option' issue --to "$admin"
    misused 'missing --to DID' delegate --allow '*=*'
    misused 'the recipient must be' delegate --allow '*=*' --to "${admin%?}"
}

@test "issue warns if the store would refuse the token" {
    guarded_store
    run_split issue --allow '*=*' --ttl 30d
    assert_success
    assert_equal "$stderr" \
        "esdb-token: warning: the store would refuse this token: token lives longer than the 86400 seconds that the store allows
esdb-token: use a shorter --ttl, or run: esdb-token trust --max-ttl 30d $admin"
    esdb-token trust --max-ttl 30d "$admin"
    esdb-token verify <<<"$output"
}

# bats test_tags=quick
@test "verify answers for actions, names, patterns and times" {
    guarded_store
    issue --allow 'stream/read=order-*' --allow subscription/read=mailer --allow store/read=store --not-before 2100-01-01 >token
    verify() { esdb-token verify --at 2100-01-01T00:14:59 --action "$@" token; }
    for resource in order-1 'order-?*' stream/order-1 "$uri/stream/order-1"; do
        verify stream/read --resource "$resource"
    done
    verify subscription/read --resource mailer
    verify store/read
    for resource in stock 'order*' subscription/order-1 "$uri/*" "${uri}x/stream/order-1" "${uri%????}/stream/order-1"; do
        run_split verify stream/read --resource "$resource"
        assert_message 7 "esdb-token: token does not allow stream/read on $resource"
    done
    run_split esdb-token verify token
    assert_message 7 'esdb-token: token is not valid before 2100-01-01T00:00:00Z'
    run_split esdb-token verify --at 2100-01-01T00:15 token
    assert_message 7 'esdb-token: token expired at 2100-01-01T00:15:00Z'
    run_split esdb-token verify </dev/null
    assert_message 7 'esdb-token: invalid token: it must have 1 to 8192 bytes'
    run_split esdb-token inspect /dev/zero
    assert_message 8 'esdb-token: invalid token: it must have 1 to 8192 bytes'
    misused 'must be used together' verify --action stream/read token
    misused "unknown action '*'" verify --action '*' --resource a token
    misused 'is a key file' verify admin.key
}

@test "verify takes the time after it has read the token" {
    guarded_store
    mkfifo pipe
    esdb-token verify pipe 3>&- &
    { # opening the pipe waits until verify has started
        local begins=$((EPOCHSECONDS + 1))
        issue --allow '*=*' --not-before "@$begins"
        wait_for 30 eval '[ "$EPOCHSECONDS" -ge "$begins" ]'
    } >pipe
    wait $!
}

@test "delegating works offline, and only narrows" {
    guarded_store
    unset ESDB_STORE
    esdb-token delegate -S "$uri" --key admin.key --to "$(esdb-token keygen a.key)" --allow 'stream/*=order-*' --ttl 1h >>a.key
    esdb-token delegate --key a.key --to "$(esdb-token keygen b.key)" --allow 'stream/read=order-1*' --ttl 2h >>b.key 2>stderr
    assert_regex "$(<stderr)" "^esdb-token: warning: expires with the key's delegation, at [0-9T:-]{19}(Z|\+00:00)$"
    ESDB_KEY_FILE=b.key esdb-token issue >token
    esdb-token verify -S store --action stream/read --resource order-12 token
    run -7 esdb-token verify -S store --action stream/read --resource order-2 token
    run_split esdb-token issue --key b.key --allow stream/append=order-1
    assert_message 7 "esdb-token: the key's delegation does not cover stream/append on $uri/stream/order-1"
    run -7 esdb-token verify -S store < <(tail -n 1 b.key)
    assert_output --partial 'token is a delegation'
}

@test "secrets stay out of arguments, environment, messages and the store" {
    guarded_store
    local token secret
    token=$(issue --allow '*=*') secret=$(sed -n 2p admin.key)
    {
        misused 'other users can see arguments' verify "$token"
        echo "$stderr"
        misused 'other users can see arguments' inspect "Bearer $token"
        echo "$stderr"
        misused 'missing action' "$token"
        echo "$stderr"
        misused 'an issuer must be' trust "$token"
        echo "$stderr"
        misused 'not its contents' issue --key "$secret"
        echo "$stderr"
        ESDB_KEY_FILE=$(<admin.key) misused 'not its contents' issue
        echo "$stderr"
        esdb-token inspect admin.key
        esdb-token verify --json <<<"$token"
        esdb-token revoke "$token"
        run -7 esdb-token verify <<<"$token"
        echo "$output"
    } >said
    run -1 grep -rlF -e "${token##*.}" -e "$secret" said store
}

@test "at a terminal, inspect and the lists are for people" {
    guarded_store
    service_key
    esdb-token issue --key service.key --facts '{"a":1}' >token
    esdb-token revoke --reason $'left \e[2J' "$service"
    run script -qec 'for a in "inspect token" trust revocations inspect; do esdb-token --color=never $a; done' /dev/null </dev/null
    assert_line --partial "allows      stream/* on $uri/stream/order-*"
    assert_line --partial 'facts       {"a":1}'
    assert_line --regexp '^delegation  [0-9a-f]{64}'
    assert_line --regexp "^$admin +1d +20"
    assert_line --regexp '^    revoked 20[^ ]+: left '
    refute_output --partial $'\e'
    assert_line --partial 'missing FILE; use - to paste a token'
}

@test "PyJWT accepts our tokens, and we accept its tokens" {
    guarded_store
    service_key
    esdb-token issue --key service.key >token
    run pyjwt verify "$uri" <token
    assert_output "$(esdb-token inspect token | jq -r .id)"
    for key in admin.key service.key; do
        pyjwt sign "$key" "$uri" >theirs
        esdb-token verify --action stream/read --resource order-1 theirs
    done
}

@test "the tools sign tokens themselves, but leave HTTP and TLS to their helper" {
    skip_if_variant 'looks into a static program'
    run -1 grep -c -e curl_easy -e gnutls_ "$BUILD_DIR/bin/esdb-append"
    grep -q 'ed25519' "$BUILD_DIR/bin/esdb-append"
    grep -q curl_easy "$BUILD_DIR/libexec/esdb/esdb-http"
}

@test "an admin action must be named: no star allows it or passes it on" {
    guarded_store
    issue --allow '*=*' --allow 'store/*=store' >all
    issue --allow admin/erase=store --allow 'admin/link=*' >some
    for action in schema link erase scavenge; do
        run -7 esdb-token verify --action "admin/$action" all
    done
    esdb-token verify --action admin/erase some
    esdb-token verify --action admin/link --resource store some
    run -7 esdb-token verify --action admin/scavenge some
    run -7 esdb-token verify --action store/read some
    misused "unknown action 'admin/*'" issue --key admin.key --allow 'admin/*=store'
    misused 'does not apply to this resource' issue --key admin.key --allow admin/erase=stream/a

    service=$(esdb-token keygen service.key)
    esdb-token delegate --key admin.key --to "$service" --allow '*=*' --allow admin/link=store >>service.key
    run -7 esdb-token issue --key service.key --allow admin/erase=store
    run -7 esdb-token delegate --key service.key --to "$admin" --allow admin/erase=store
    esdb-token issue --key service.key >inherited
    esdb-token verify --action admin/link inherited
    run -7 esdb-token verify --action admin/erase inherited
}

@test "a token near the limit of its size is printed whole" {
    guarded_store
    issue --allow 'stream/read=*' --facts "{\"a\":\"$(printf %05000d 0)\"}" >token
    assert [ "$(wc -c <token)" -gt 7000 ]
    esdb-token verify --action stream/read --resource s token
}
