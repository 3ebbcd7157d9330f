#!/usr/bin/env bats
# esdb-schema upcast and check.
# shellcheck disable=SC2154,SC2016 # stderr is set by run_split; scripts are quoted

load ../lib/load
load schema

# bats test_tags=quick
@test "events of all versions and types come out in order, as jq would convert them" {
    register_3
    esdb-schema register -q U --version 2 --step 1=2.jq
    jq -nc 'range(2500) | {event_type: ["T", "U", "V"][. % 3], data: {n: .}}
        + if . % 5 == 0 then {} else {metadata: {schema_version: (1 + . % 2)}} end' | esdb-append -q s
    esdb-read s | jq -c '(.metadata.schema_version // 1) as $v
        | if .event_type == "T" then (if $v == 1 then .data.b = true else . end) | .data.n *= 2 | .metadata.schema_version = 3
          elif .event_type == "U" and $v == 1 then .data.n *= 2 | .metadata.schema_version = 2 else . end' >expected
    esdb-read s | esdb-schema upcast | cmp - expected
}

@test "current events keep their bytes, and need no jq" {
    register_3
    cat >current <<'END'
{"event_type":"T","data":{"n":12345678901234567890.10},"metadata":{"schema_version":"3"}}
{"stream_id":"s","event_type":"V","data_base64":"AP8=","data_content_type":"image/png"}
END
    ESDB_LIBEXEC=/nonexistent esdb-schema upcast current | cmp - current
}

@test "steps and checks of a common form need no libjq, except for an event that fails or has a long integer" {
    echo '.data.n > 0, .data.b' >check.jq
    esdb-schema register -q T --version 3 --step-jq '1=.data.b = true' --step-jq '2=.data.n |= tonumber' --check check.jq
    esdb-schema enforce T
    export ESDB_LIBEXEC=/nonexistent
    esdb-append -q s <<<'{"event_type":"T","data":{"n":"2"}}'
    run -0 esdb-read s --upcast -o data
    assert_output '{"n":2,"b":true}'
    for data in '{"n":"0"}' '{"n":"x"}' '{"n":1,"id":9007199254740993}' '{"n":"9007199254740993"}'; do
        run -2 esdb-append -q s <<<"{\"event_type\":\"T\",\"data\":$data}"
        assert_output --partial 'need the helper esdb-jq'
    done
}

@test "one bad upcast does not lose the batch" {
    cat >1.jq <<'END'
.data.n as $n | if $n == 1 then error("no") elif $n == 2 then empty elif $n == 3 then ., . elif $n == 4 then .data
elif $n == 5 then .currency = 1 elif $n == 6 then .event_type = "U" elif $n == 7 then .metadata = 1 elif $n == 8 then halt
else . end
END
    esdb-schema register -q T --version 2 --step 1=1.jq
    run_split esdb-schema upcast < <(with_n 0 1 2 3 4 5 6 7 8 9)
    assert_equal "$status $(jq -cs 'map(.data.n)' <<<"$output")" '8 [0,9]'
    assert_equal "${stderr//esdb-schema: standard input: /}" "line 2: T: step 1 failed: no
line 3: T: step 1 yields 0 results instead of one event
line 4: T: step 1 yields 2 results instead of one event
line 5: T: step 1 must yield the whole event, with its event_id
line 6: T: the steps yield an invalid event: unknown member 'currency' outside data and metadata
line 7: T: the steps yield an event_type that is not a name of this type
line 8: T: step 1 yields metadata that is not an object
line 9: T: the jq program stopped: halt is not available here"
}

@test "a step that never ends loses only its own event" {
    echo 'until(.data.n != 1; .)' >1.jq
    esdb-schema register -q T --version 2 --step 1=1.jq
    run_split esdb-schema upcast < <(with_n 0 1 2)
    assert_equal "$status $(jq -cs 'map(.data.n)' <<<"$output")" '8 [0,2]'
    assert_regex "$stderr" 'line 2: T: the jq program took more than 1000 ms'
}

@test "invalid input is named by its line" {
    register_3
    run_split esdb-schema check -q <<'END'
{"event_type":"T","metadata":{"schema_version":4}}
{"event_type":"T",
 "metadata":{"schema_version":1.5}}
{"event_type":"T","metadata":"text"}
{"data":1}
{"event_type":7}
{"event_type":"V"} {"event_type":
oops}
END
    assert_equal "$status" 8
    assert_equal "$(sed 's/^esdb-schema: standard input: //; s/read: .*/read/' <<<"$stderr")" "line 1: T: version 4 is newer than the registered version 3
line 2: T: metadata.schema_version must be a whole number from 1
line 4: T: metadata is not an object, so it cannot hold schema_version
line 5: event_type is missing; -t gives a default
line 6: event_type must be a string
line 8: invalid JSON; the rest is not read"
}

@test "a step cannot move an event, and can decode its bytes" {
    echo '.position = 9 | .stream_id = "x" | .data = (.data_base64 | @base64d) | del(.data_base64)' >1.jq
    esdb-schema register -q T --version 2 --step 1=1.jq
    run esdb-schema upcast -t T <<<'{"position":1,"stream_id":"s","data_base64":"aGk="}'
    assert_output '{"position":1,"stream_id":"s","event_type":"T","data":"hi","metadata":{"schema_version":2}}'
}

@test "upcast answers each event of an open pipe, with the schemas of that moment" {
    mkfifo in out
    esdb-schema upcast <in >out 3>&- &
    exec 5>in 6<out
    with_n 1 >&5
    read -r -t 60 first <&6
    register_3
    with_n 1 >&5
    read -r -t 60 second <&6
    exec 5>&- 6<&-
    wait $!
    assert_equal "$(jq .data.n <<<"$first$second")" $'1\n2'
}

@test "a check that crashes does not let the event in: jq" {
    echo '.data.n as $n | [true, false, null, 1, "why"][$n:$n + 1][], if $n == 6 then error("x") elif $n == 7 then halt
        elif $n == 8 then true, true elif $n == 9 then true, false else empty end' >check.jq
    esdb-schema register -q T --version 1 --check check.jq
    run_split esdb-schema check < <(with_n 0 1 2 3 4 5 6 7 8 9; echo '{"event_type":"V"}')
    assert_equal "$status $output" '8 {"valid":2,"invalid":8,"without_schema":1}'
    assert_equal "$(cut -d' ' -f5 <<<"$stderr" | tr -d '\n')" 2:3:4:5:6:7:8:10:
    assert_regex "$stderr" 'line 5: T: why'
}

@test "a check that crashes does not let the event in: command" {
    esdb-schema register -q T --version 1 --check-with c
    while IFS='|' read -r script reason; do
        install_check c "$script"
        run_split esdb-schema check -q < <(with_n 1)
        assert_message 8 "esdb-schema: standard input: line 1: T: check 'c' $reason"
    done <<'END'
echo true; kill -KILL $$|was killed by signal 9
echo true; exit 1|exited with status 1
exit 0|must print one line per event, but printed 0 for 1
echo true; echo true|must print one line per event, but printed 2 for 1
END
    chmod -x config/esdb/checks/c
    run -2 esdb-schema check < <(with_n 1)
    assert_output --partial 'cannot be run'
    rm config/esdb/checks/c
    run -2 esdb-schema check < <(with_n 1)
    assert_output --partial "check 'c' is not installed on this host: create $PWD/config/esdb/checks/c or ${ESDB_CONFIG_SYSTEM%/*}/checks/c"
}

@test "a command checks the upcast events, in one run" {
    install_check c 'echo >>runs; sed "s/.*\"n\":4,.*/four/; s/^{.*/true/"'
    register_3 --check-with c
    with_n 1 2 4 >input
    run_split esdb-schema check -q input
    assert_message 8 'esdb-schema: input: line 2: T: four'
    assert_equal "$(lines_of runs)" 1
}
