#!/usr/bin/env bats
# --arg and --argjson, and the warning for programs that read the environment.
# shellcheck disable=SC2154 # run_split sets stderr
load ../lib/load
load ../lib/http

BY_USER='.data.user == $who'

users() {
    new_store users
    printf '{"event_id":"%s","data":{"user":"%s"}}\n' e0 ann e1 bob e2 ann | esdb-append -q -t Line s
}

refused() {
    run_split esdb-read s "${@:2}"
    assert_failure 2
    assert_equal "${stderr%%$'\n'*}" "esdb-read: $1"
}

@test "random values arrive as they do in jq, and none is read as code" {
    users
    python3 "$BATS_TEST_DIRNAME/arguments_against_jq.py" "$SEED" 8
}

@test "a value may be larger than the literals that jq can compile" {
    users
    assert_equal "$(esdb-read s -n 1 --jq '$x | length' --argjson x "[$(seq -s , -12000 -1)]")" 12000
    for count in 4000 8000; do
        assert_equal "$(esdb-read s -n 1 --jq '$x | length' --argjson x "{$(seq -s , -f '"%g":1' $count)}")" $count
    done
}

@test "arguments reach every program, inline or in a file, before or after it" {
    users
    echo "$BY_USER # a comment" >select.jq
    echo '. + $n' >reduce.jq
    assert_equal "$(esdb-read --arg who bob s --select "$BY_USER" -R --jq '"#\(("\($n)")) \(.version)"' --argjson n -1)" '#-1 1'
    assert_equal "$(esdb-read s --select-file select.jq --jq-file select.jq --arg who bob)" true
    assert_equal "$(esdb-fold s --count "$BY_USER" --arg who ann)" 2
    assert_equal "$(esdb-fold s --reduce-file reduce.jq --argjson n -2)" -6
    assert_equal "$(esdb-trace chain e1 --jq "$BY_USER" --arg who bob)" true
    assert_equal "$(esdb-read s -n 1 --jq '$ARGS.named')" '{}'
}

@test "subscriptions, links, projections and snapshots keep the arguments that their programs use" {
    users
    esdb-sub create bobs s --select "$BY_USER" --arg who bob
    assert_equal "$(esdb-tail --name bobs --once --jq .version)" 1
    assert_empty_stdout esdb-tail --name bobs s --once --arg other 1 --jq '$other' --select "$BY_USER" --arg who bob
    run ! esdb-tail --name bobs s --once --select "$BY_USER" --arg who ann
    assert_output --partial --change
    esdb-link create copies s --select "$BY_USER" --jq '{data: $ARGS.named}' --arg who bob
    esdb-link run --once
    assert_equal "$(esdb-read --link copies --output data)" '{"who":"bob"}'
    assert_equal "$(esdb-fold s --save-snapshot --reduce '. + $n' --argjson n 1)" 3
    assert_equal "$(esdb-fold s --name total --reduce '. + $n' --argjson n 2)" 6
    esdb-append -q -t Line --no-data s
    assert_equal "$(esdb-fold --name total --reduce '. + $n' --argjson n 2)" 8
    run ! esdb-fold --name total --reduce '. + $n' --argjson n 3
    assert_output --partial 'a different program'
    assert_equal "$(esdb-fold s --reduce '. + $n' --argjson n 5)" 20
}

# bats test_tags=quick
@test "invalid names and values are refused" {
    users
    refused '--arg needs two arguments: --arg NAME VALUE' --jq . --arg a
    refused '--arg needs two arguments: --arg NAME VALUE' --arg a=b --jq .
    refused "--arg: 'a | 1' is not a name; use letters, digits and _, and do not begin with a digit" --jq . --arg 'a | 1' b
    refused '--arg: the name ARGS is reserved' --jq . --arg ARGS b
    refused '--argjson: $a is given twice' --jq . --arg a 1 --argjson a 2
    refused '--arg: the value of $a is not UTF-8' --jq . --arg a $'\xff'
    refused '--argjson: the value of $a contains half of a surrogate pair' --jq . --argjson a '["\ud800"]'
    refused '--arg and --argjson need a jq program on the same command line' --count --arg a b
    for value in '' . '1 + 1' '1, 2' '"\(1)"' '{a: 1}' '1 #' nan; do
        run -2 esdb-read s --jq '$a' --argjson a "$value"
        assert_output --partial 'the value of $a is not JSON'
    done
    run -2 esdb-fold s --reduce '$state' --arg state CA
    assert_output --partial 'a reducer has its own $event and $state'
}

@test "an error quotes the program as the user wrote it" {
    users
    for command in 'read s --select' 'read s --jq' 'fold s --reduce' 'link create l s --jq'; do
        run -2 esdb $command '$a | nothing' --arg a secret
        assert_output --regexp 'nothing/0 is not defined, line 1: \$a \| nothing$'
    done
}

@test "a program that reads the environment gets a warning, whose advice works" {
    users
    export WHO=bob
    for variable in env.WHO '$ENV.WHO' '$ENV["WHO"]' '"\(env | .WHO)"'; do
        run_split esdb-read s --select ".data.user == $variable"
        assert_failure 9
        assert_equal "$(head -n 1 <<<"${stderr#*.}")" 'WHO is null, because jq programs get no environment; write $WHO and add --arg WHO "$WHO" [doubtful-argument]'
    done
    assert_equal "$(esdb-read s --count --select '.data.user == $WHO' --arg WHO "$WHO")" 1
    run_split esdb-read s --jq '[.data.env.A, "env.A", {env: 1}, env.TZ, $x] | empty # env.A' --arg x env.A
    assert_message 0 ''
}

@test "arguments and the warning work over HTTP and at an address" {
    local select='select=.data.user==$who'
    users
    start_server
    for path in "/events?$select" "/streams/s?$select&follow&from=start&until-end" "/events?$select&seen"; do
        expect 200 GET "$path&arg=who=bob&arg=unused="
        assert_json .event_id e1
        expect 400 GET "$path&arg=who"
        expect 409 GET "${path/\$who/env.WHO}"
        assert_regex "$output" 'env.WHO is null'
    done
    expect 400 GET '/events?arg=who=bob'
    expect 200 GET '/state/s?reduce=$n&argjson=n=-4'
    assert_output -- -4
    expect 409 GET '/state/s?reduce=env.WHO'
    assert_regex "$output" 'env.WHO is null'
    expect 200 GET '/traces/chain/e1?jq=$a&arg=a=b=c'
    assert_output '"b=c"'
    expect 201 PUT "/subscriptions/bobs?stream=s&$select&arg=who=bob"
    assert_equal "$(esdb-tail -S "$URL" --name bobs s --once --select '.data.user==$who' --arg who bob --jq .version)" 1
    echo '$ARGS.named, env.WHO' >program.jq
    run_split esdb-read -S "$URL" s -n 1 --jq-file program.jq --arg a b
    assert_failure 9
    assert_equal "$(grep -c 'env.WHO is null' <<<"$stderr")" 1
    run -0 esdb-read -S "$URL" s -n 1 --jq-file program.jq --arg a b --no-warn doubtful-argument
    assert_output $'{"a":"b"}\nnull'
}
