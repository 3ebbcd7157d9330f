#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # variables of jq; stderr is set by run
# esdb-crypt: its filters, the life of a key, and what is left of a subject afterwards.
load ../lib/load
load ../lib/pages
load ../lib/cluster

setup() {
    esdb_setup
    export ESDB_CRYPT_KEYS=$PWD/k ESDB_CRYPT_MASTER=$PWD/master
    esdb-crypt keygen
}

teardown() {
    [ ! -e a.yaml ] || cluster_stop
}

encrypt() { esdb-crypt encrypt --subject .u --field .v "$@"; }
decrypt() { esdb-crypt decrypt; }
lines_for() { printf '{"u":"%s","v":"secret"}\n' "$@"; }
key_of() { esdb-crypt list "$1" | cut -d '"' -f 8; }

# start COMMAND...: runs a filter, to which `ask` gives one line at a time.
start() {
    mkfifo to from
    "$@" <to >from 2>messages 3>&- &
    filter=$!
    exec 7>to 8<from
}

ask() {
    echo "$1" >&7
    read -r -t 60 answer <&8 || answer=none
}

ended_with() {
    local status=0
    exec 7>&- 8<&-
    wait "$filter" || status=$?
    rm to from
    assert_equal "$status" "$1"
}

@test "docs/building/personal-data.md runs and prints what it shows" { run_page docs/building/personal-data.md; }
@test "examples of esdb-crypt(1) run" { run_examples esdb-crypt.1; }

# bats test_tags=quick
@test "values of every type come back byte for byte" {
    printf '{"u":1,"v":%s,"w":1.0}\n' '"é\u00e9\ud800\n"' '""' null true 12345678901234567890.10 '[]' '{"a":1,"a":[2]}' >in
    encrypt <in >out
    assert_equal "$(grep -c '^{"u":1,"v":{"esdb-crypt-1":"[^"]*"},"w":1.0}$' out)" 7
    decrypt <out | cmp - in
    sed 's,/,\\/,g; s,-,\\u002d,; s,:, : ,g' out | decrypt | cmp - in
    assert_equal "$(printf '\n { "u": 1, "v": [ 1 ] }\r\n\r\n{"u":1,"v":2}' | encrypt | decrypt)" $'{"u":1,"v":[1]}\n{"u":1,"v":2}'
}

@test "a line that cannot be encrypted ends the run, and is neither printed nor quoted" {
    for bad in '{"v":"secret"}' '{"u":1,"V":"secret"}' '["secret"]' '{"u":1,"v":"secret"' '{"u":1,"v":1}{"v":"secret"}' \
        '{"u":1,"v":"secret","v":1}' '{"u":1,"v":1,"\u0076":"secret"}' '{"u":1,"u":2,"v":"secret"}' \
        '{"v":"secret","u":'{null,1.0,1e3,[1],'""','"a\u0000"','"\ud800"',"\"$(printf %0256d 0)\""}'}'; do
        run -8 --separate-stderr encrypt <<<$'{"u":1,"v":1}\n'"$bad"$'\n{"u":1,"v":1}'
        assert_output --regexp '^\{"u":1,"v":\{[^{]*\}\}$'
        [[ $stderr == 'esdb-crypt: line 2: '* && $stderr != *secret* ]]
    done
}

@test "an optional field may be absent, but not hidden or without a subject" {
    set -- esdb-crypt encrypt --subject .u --optional .a.b
    run -0 --separate-stderr "$@" <<<$'{}\n{"a":null}'
    assert_output $'{}\n{"a":null}'
    assert_regex "$stderr" 'warning: --optional .a.b matched no line'
    for good in '' $'{}\n{"u":null,"a":{"b":null}}\n{"a":{"b":null}}\n{}'; do
        run -0 "$@" <<<"$good"
        assert_output "$good"
    done
    for bad in '{"a":{"b":1}}' '{"u":1,"a":[{"b":1}]}' '{"u":1,"a":{"b":1},"a":{}}'; do
        run -8 "$@" <<<"$bad"
    done
}

@test "a misspelt optional path ends the run before the line that has the field" {
    local line='{"u":1,"data":{"email":"secret","name":"secret","first_name":"secret","cards":[{"number":"secret"}]}}'
    for path in .data.{Email,emial,mail,emails,e_mail,NAME,nmae,firstName} .Data.Email .dtaa.email '.data.cards[0].numbr'; do
        run -9 --separate-stderr esdb-crypt encrypt --subject .u --optional "$path" <<<$'{}\n'"$line"$'\n{}'
        assert_output '{}'
        [[ $stderr == *"line 2: --optional $path "* && $stderr != *secret* ]]
    done
    run -0 esdb-crypt encrypt --subject .u --optional .data.emial --no-warn encryption <<<"$line"
    assert_output "$line"
    run -9 esdb-crypt encrypt --subject .u --optional .email <<<$'{"u":1,"email":1}\n{"u":1,"Email":"secret"}'
    refute_output --partial secret
}

@test "so does an optional path that lacks .data" {
    local line='{"data":{"user":1,"email":"secret"}}'
    run -9 esdb-crypt encrypt --subject .data.user --optional .email <<<"$line"
    assert_output --partial '--optional .email does not match .data.email,'
    refute_output --partial secret
    run -0 esdb-crypt encrypt --subject .data.user --optional .email --field .data.email <<<"$line"
    run -0 esdb-crypt encrypt --subject .data.user --optional .email <<<$'{"email":1,"data":{"user":1}}\n'"$line"
}

@test "an optional field may be absent beside other names, and beside similar ones that leak nothing" {
    passes() { esdb-crypt encrypt --subject .user "${@:2}" <<<"$1"; }
    passes '{"id":1,"cart":1,"photo":1,"page":1,"address1":1}' --optional={.ip,.card,.phone,.age,.address2}
    passes '{"user":1,"emails":null,"cards":{"count":1}}' --optional={.users,.email,.card.number}
    passes '{"user":1,"Email":1}' --optional={.email,.Email}
    passes '{"user":1,"Data":{"email":1}}' --optional .data.email --field .Data
    passes $'{"user":1,"gender":1}\n{"user":1,"sender":1}' --optional .gender
}

@test "a subject with invisible characters is refused before any key is destroyed" {
    lines_for 'a b' | encrypt
    for bad in 'a\r' 'a\nb' '\ta' $'\xef\xbb\xbfa' ' a' 'a ' ''; do
        run -8 encrypt < <(lines_for "$bad")
        run -2 esdb-crypt list "$(printf %b "$bad")"
        run -2 esdb-crypt destroy --force 'a b' "$(printf %b "$bad")"
    done
    lines_for 'a b' | encrypt
}

@test "input may begin with a byte order mark, and messages point to the mistake" {
    assert_equal "$(encrypt <<<$'\xef\xbb\xbf{"u":1,"v":2}' | decrypt)" '{"u":1,"v":2}'
    run -8 encrypt <<<'{"data":{"u":1,"v":2}}'
    assert_output 'esdb-crypt: line 1: no subject at .u'
    run -8 encrypt <<<$'{\n}'
    assert_output --partial 'jq -c'
    run -2 encrypt --field .e-mail </dev/null
    assert_output --partial '."e-mail"'
}

@test "destroy finishes without a reader, and only null passes afterwards" {
    lines_for ann bob | encrypt
    # shellcheck disable=SC2046
    esdb-crypt destroy ann $(seq 1500) bob 2>&1 | head -n 1 || true
    assert_equal "$(ls k/live)" root-1
    run -0 encrypt <<<'{"u":"bob","v":null}'
    assert_output '{"u":"bob","v":null}'
    run -3 encrypt < <(lines_for bob)
    assert_output --partial 'subject at .u'
}

@test "rotate repairs what was restored from before a rotation" {
    lines_for ann | encrypt >out
    tar -cf old.tar k/live
    mv master old
    esdb-crypt rotate --master old master
    rm "k/live/$(key_of ann)"
    tar --skip-old-files -xf old.tar
    run -5 decrypt <out
    assert_output --partial 'rotate --master OLD NEW'
    for _ in 'a key' 'the root too'; do
        esdb-crypt rotate --master old master
        assert_equal "$(decrypt <out)" "$(lines_for ann)"
        tar -xf old.tar
    done
}

@test "a refused master key is neither created nor printed" {
    ln -s k/live link
    for file in - k/m link/m "$(cat master)"; do
        run -2 esdb-crypt rotate "$file"
        assert_not_exists "./$file"
    done
    run -2 esdb-crypt list --master "$(cat master)"
    refute_output --partial "$(cat master)"
    run -2 esdb-crypt keygen --keys k2 --master k2/m
    cp -p master k/m
    run -2 esdb-crypt list --master k/m
    run -7 esdb-crypt rotate --master <(printf %064d 1) k.key
    assert_not_exists k.key
    esdb-crypt rotate --master <(sed 's/$/\r/' master) k.key
}

@test "all spellings of a key or a subject are one" {
    printf '%s\n' '{"u":7,"v":1}' '{"u":"7","\u0076":1}' '{"\u0075":"\u0037","v":1}' | encrypt >out
    assert_equal "$(grep -o 'crypt-1.*' out | uniq -c | awk '{ print $1 }')" 3
    run -0 esdb-crypt list
    assert_output --regexp '^\{"subject":"7","key":"[0-9a-f]{32}","state":"live"\}$'
}

@test "list is a table at a terminal, where a subject stays text" {
    lines_for 'a\u001b[2J' | encrypt
    run -0 script -qec 'NO_COLOR=1 esdb-crypt list' /dev/null </dev/null
    assert_line --index 0 --regexp '^SUBJECT +STATE +KEY'
    assert_line --index 1 --regexp '^a.*2J +live +[0-9a-f]{32}'
    refute_output --partial $'\e'
    run -0 script -qec 'esdb-crypt list --json' /dev/null </dev/null
    assert_output --partial '"state":"live"}'
}

@test "each field goes with its own subject, which may itself be encrypted" {
    encrypt --field .u --subject '.p[1]' --field '."a b"[0]' <<<'{"a b":[1,2],"u":"ann","p":[0,"bob"],"v":3}' >out
    esdb-crypt destroy ann
    assert_equal "$(decrypt <out)" '{"a b":[1,2],"u":null,"p":[0,"bob"],"v":null}'
    esdb-crypt destroy bob
    assert_equal "$(decrypt <out)" '{"a b":[null,2],"u":null,"p":[0,"bob"],"v":null}'
}

@test "text that looks like ciphertext is text" {
    lines_for ann | encrypt | jq -c '{u, v, text: (.v | tojson), inner: .v[], list: ["esdb-crypt-1", .v[]]}' >in
    encrypt <in >out
    decrypt <out | cmp - in
}

@test "a retry is the same append, and ciphertext decrypts in a fold" {
    new_store
    printf '{"event_id":"%s","event_type":"T","data":{"u":1,"v":"x","w":"x"}}\n' a b >in
    for _ in 1 2; do
        esdb-crypt encrypt --subject .data.u --field .data.v --field .data.w <in | esdb-append -q --idempotent s
    done
    assert_equal "$(esdb-read s --jq '.data | .v, .w' | sort -u | lines_of)" 4
    assert_equal "$(esdb-fold s --reduce '.all += [$event.data.v]' | decrypt)" '{"all":["x","x"]}'
    assert_equal "$(esdb-fold s | decrypt | grep -o '"x"' | lines_of)" 2
}

@test "the formats are those of the manual, and any altered byte is status 5" {
    python3 -B "$BATS_TEST_DIRNAME/formats.py"
}

@test "long and deep lines pass, and an endless one is refused" {
    printf '{"u":1,"v":"%04000000d"}\n' 0 >in
    echo "{\"u\":1,\"v\":1,\"data\":$(printf '[%.0s' {1..256})$(printf ']%.0s' {1..256})}" >>in
    seq -f '{"u":2,"v":%.0f}' 20000 >>in
    encrypt <in >out
    decrypt <out | cmp - in
    run_split encrypt </dev/zero
    assert_message 8 'esdb-crypt: line 1: longer than 128 MiB'
}

@test "64 racing writers make one key" {
    local writers=()
    lines_for ann >in
    exec 7<k
    flock 7
    for i in {1..64}; do
        esdb-crypt encrypt --subject .u --field .v <in >"out.$i" 3>&- 7<&- &
        writers+=($!)
    done
    wait_for 60 is_quiet "${writers[@]}" # all have found no key
    exec 7<&-
    wait "${writers[@]}"
    assert_equal "$(cat out.* | lines_of)" 64
    sort -u out.* | decrypt | cmp - in
}

@test "running filters answer each line at once, and obey destroy and rotate" {
    start decrypt
    line=$(lines_for ann | encrypt)
    ask "$line"
    assert_equal "$answer" "$(lines_for ann)"
    esdb-crypt destroy ann
    ask "$line"
    assert_equal "$answer" '{"u":"ann","v":null}'
    ended_with 0
    for row in '3 bob destroy bob' '7 cy rotate next'; do
        read -r expected subject action operand <<<"$row"
        start encrypt
        ask "$(lines_for "$subject")"
        assert_regex "$answer" esdb-crypt-1
        esdb-crypt "$action" "$operand"
        ask "$(lines_for "$subject")"
        assert_equal "$answer" none
        ended_with "$expected"
    done
}

@test "a running filter uses no key that a restore has taken away" {
    cp -a k older
    start encrypt
    ask "$(lines_for ann)"
    mv k gone
    mv older k
    ask "$(lines_for ann)"
    ended_with 0
    assert_equal "$(decrypt <<<"$answer")" "$(lines_for ann)"
}

@test "missing, damaged and destroyed keys are different results" {
    lines_for ann bob cy | encrypt >out
    rm "k/live/$(key_of ann)"
    run -4 --separate-stderr decrypt <out
    assert_output "$(head -n 1 out && lines_for bob cy)"
    assert_equal "$stderr" "esdb-crypt: line 1: key $(key_of ann) is missing"
    run -4 esdb-crypt destroy ann
    lines_for ann | encrypt
    run -4 decrypt <out
    flip "k/live/$(key_of bob)" 50
    run -5 decrypt <out
    run -5 encrypt < <(lines_for bob)
    run -5 esdb-crypt rotate next
    mv next master
    esdb-crypt destroy --force ann bob dee
    run -0 decrypt <out
    assert_output $'{"u":"ann","v":null}\n{"u":"bob","v":null}\n'"$(lines_for cy)"
    run -3 encrypt < <(lines_for dee)
}

@test "restoring keys brings no destroyed one back, and they are refused without their tombstones" {
    lines_for ann | encrypt >out
    cp -a k/live saved
    esdb-crypt destroy ann
    assert_equal "$(ls k/live)" root-1
    cp saved/* k/live
    assert_equal "$(decrypt <out)" '{"u":"ann","v":null}'
    run -3 encrypt < <(lines_for ann)
    mv k/destroyed apart
    run -2 decrypt <out
    esdb-crypt keygen --keys other
    ln -s ../other/destroyed k/destroyed
    run -2 decrypt <out
    ln -sfn ../apart k/destroyed
    esdb-crypt rotate next
    assert_equal "$(ls k/live)" root-1
    rm -r k/live
    run -2 esdb-crypt keygen
}

@test "after destroy, the plaintext is in no store, backup, archive or replica" {
    cluster_start a b
    printf '{"event_type":"T","data":{"u":"%s","v":"%s"}}\n' subject-1 private-1 subject-2 kept subject-1 private-2 |
        esdb-crypt encrypt --subject .data.u --field .data.v | esdb-append -q -S a --timeout 30s s
    wait_for 60 caught_up
    esdb-backup -q -S a backup
    esdb-backup -q restore backup restored
    esdb-scavenge -q -S restored --archive --keep 1 --no-require-snapshot s
    assert_equal "$(esdb-read -S restored s --no-archive --count)" 1
    values() {
        for store in a b backup restored; do
            esdb-read -S "./$store" --with-archive s --jq .data.v | decrypt | xargs
        done | uniq
    }
    assert_equal "$(values)" 'private-1 kept private-2'
    esdb-crypt destroy subject-1
    assert_equal "$(values)" 'null kept null'
    run -1 grep -r private- a b backup restored k
    run -1 grep -r subject- k
    rm "k/destroyed/$(key_of subject-1)"
    run values
    refute_output --partial private-
}

@test "a kill or a full disk at any call that changes a file loses no key" {
    [ -z "${COVERAGE:-}" ] || skip 'the faults would also hit the file of counters'
    "$BATS_TEST_DIRNAME/interrupted.py" --writes
    run -1 bash -c 'esdb-crypt decrypt <<<1 >/dev/full'
}

@test "keys that root rewrites keep the directory's owner" {
    needs_root
    lines_for ann | encrypt
    chown -R 65534:65534 k
    esdb-crypt rotate next
    assert_equal "$(find k ! -uid 65534 -o -perm /077)" ''
}

@test "mistakes in the command or the master key are refused" {
    for words in keygen destroy rotate 'rotate a b' 'rotate master' 'decrypt file' 'decrypt --field .v' encrypt \
        'list --keys none' 'list --master none' 'encrypt --field .v --subject .u' 'encrypt --subject .u --subject .u --field .v' \
        'encrypt --subject .u --field .v '{'--subject .u','--field v',--field=,'--field .v','--field .v.a'}; do
        # shellcheck disable=SC2086
        run -2 --separate-stderr esdb-crypt $words <<<'{"u":1,"v":{"a":1}}'
        assert_output ''
    done
    esdb-crypt list --master <(cat master)
    run -2 esdb-crypt list --master <(cut -c 2- master)
    run -7 esdb-crypt list --master <(printf %064d 1)
    chmod o+r master
    run -7 esdb-crypt list
}
