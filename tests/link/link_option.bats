#!/usr/bin/env bats
# --link in the tools that read, and --upcast in a link.
load ../lib/load

setup() {
    esdb_setup
    new_store store
    add 1 2 3
    esdb-append -q -t Other -d n=0 s-1
}

add() {
    printf '{"event_type":"T","data":{"n":%s},"metadata":{"k":"v"}}\n' "$@" | esdb-append -q s-1
}

numbers() {
    "$@" --jq .data.n | xargs
}

@test "--link reads the copies of a link with a program, which may have none yet" {
    esdb-link create l 's-*' -t T --jq '.data.n *= 10'
    run -0 esdb-read --link l
    assert_output ''
    run -0 esdb-tail --link l --until-end
    esdb-link run --once
    assert_equal "$(numbers esdb-read --link l -t T --select '.data.n > 10')" '20 30'
    assert_equal "$(numbers esdb-tail --link l -n 1 --until-end)" 30
    assert_equal "$(esdb-fold --link l --sum .data.n)" 60
    assert_equal "$(esdb-stream version --link l)" 2
    esdb-sub create sub --link l
    assert_equal "$(numbers esdb-tail --name sub --once)" '10 20 30'
    esdb-link create second --link l --jq '.data.n += 1'
    esdb-link run --once
    assert_equal "$(numbers esdb-read --link second)" '11 21 31'
}

@test "--link reads the sources of a link without a program, from its start on" {
    esdb-link create v 's-*' -t T --where k=v --select '.data.n != 3 # not three' --from pos:1
    add 4 5
    assert_equal "$(numbers esdb-read --link v)" '2 4 5'
    assert_equal "$(numbers esdb-read --link v --select '.data.n < 5')" '2 4'
    assert_empty_stdout numbers esdb-read --link v --where k=other
    assert_equal "$(numbers esdb-tail --link v --until-end)" '2 4 5'
    assert_equal "$(numbers esdb-tail --link v --from start --until-end)" '2 4 5'
    assert_equal "$(numbers esdb-tail --link v --name a --once)" '2 4 5'
    assert_empty_stdout numbers esdb-tail --link v --name a --once
    esdb-sub create b --link v
    assert_equal "$(numbers esdb-tail --name b --once)" '2 4 5'
    assert_equal "$(esdb-fold --link v --sum .data.n)" 11
    esdb-link create copy --link v --jq .
    esdb-link run --once
    assert_equal "$(numbers esdb-read --link copy)" '2 4 5'
}

@test "--link refuses what it cannot combine" {
    esdb-link create v 's-*' -t T --from pos:1
    run -4 esdb-read --link missing
    run -2 esdb-read --link v s-1
    run -2 esdb-read --link v --all
    run -2 esdb-read --link v -t Other
    run -2 esdb-read --link v -v --where k=v
    run -2 esdb-fold --link v --name f --sum .data.n
    run -2 esdb-stream info --link v
    run -2 esdb-stream delete --link v
}

@test "a link with --upcast copies current versions, and skips in order what cannot be upcast" {
    add null null 6 null
    echo '.data.n *= 2' >1.jq
    esdb-schema register -q New --version 2 --step 1=1.jq --renamed-from T
    esdb-link create l 's-*' -t New --upcast --jq 'if .data.n == 12 then error("no") else . end'
    assert_equal "$(esdb-link info l | jq .lag)" 7
    run -8 esdb-link run --once
    add 7
    esdb-link run --once
    assert_equal "$(esdb-read --link l -R --jq '"\(.event_type):\(.data.n)"' | xargs)" 'New:2 New:4 New:6 New:14'
    assert_equal "$(esdb-link info --skipped l | jq .version | xargs)" '4 5 6 7'
}

@test "a copy keeps the schema version of its type, so it is not upcast again" {
    echo '.data.n *= 2' >1.jq
    esdb-schema register -q T --version 2 --step 1=1.jq
    esdb-link create same s-1 -t T --upcast --jq '{data}'
    esdb-link create other s-1 -t T --upcast --jq '{data, event_type: "U"}'
    esdb-link create given s-1 -t T --upcast --jq '{data, metadata: {schema_version: 1}}'
    esdb-link run --once
    assert_equal "$(numbers esdb-read --link same --upcast)" '2 4 6'
    assert_equal "$(esdb-read --link other --first --jq .metadata.schema_version)" null
    assert_equal "$(numbers esdb-read --link given --upcast)" '4 8 12'
}

@test "large integers pass through a link and a step exactly, or the event fails" {
    local exact='{"a":9007199254740993,"b":[-123456789012345678901234567891,"9007199254740992",1.5,9007199254740993]}'
    local close='[1798227894041462001,1798227894041462002]'
    printf '{"event_type":"Big","data":%s}\n' "$exact" "$close" | esdb-append -q big
    echo . >1.jq
    esdb-schema register -q Big --version 2 --step 1=1.jq
    esdb-link create l big --jq .
    run esdb-link run --once
    refute_output --partial 'jq rounds numbers from'
    local expected=$exact$'\n'$close # jq 1.7 keeps both
    [ "$status" = 0 ] || expected=$exact
    assert_equal "$(esdb-read --link l --output data)" "$expected"
    assert_equal "$(esdb-read big --upcast --output data 2>/dev/null)" "$expected"
    [ "$status" = 0 ] || [[ $(esdb-link info --skipped l) == *'jq rounds a number of the event'* ]]
}

@test "long decimals and extreme exponents pass through a link and a step exactly, or the event fails" {
    local exact doubtful=('[0.1,0.10000000000000001]' '[1.000000000000000001]' '[1E-400]') data
    exact="[1.234567890123456789,-0.10000000000000001,0.30000000000000004,2,1E+400,0.$(printf '3%.0s' {1..900})]"
    printf '{"event_type":"Big","data":{"n":%s}}\n' "$exact" "${doubtful[@]}" | esdb-append -q big
    esdb-schema register -q Big --version 2 --step-jq '1=.data |= .n'
    esdb-link create l big --jq '.data |= .n'
    run esdb-link run --once
    esdb-read --link l --output data >copies
    assert_equal "$(head -n 1 copies)" "$exact"
    local skipped=0
    for data in "${doubtful[@]}"; do # jq 1.7 keeps them
        grep -qxF "$data" copies || skipped=$((skipped + 1))
    done
    assert_equal "$(esdb-link info --skipped l | grep -c 'jq rounds a number')" $skipped
    assert_equal "$(esdb-read big --upcast --output data 2>/dev/null)" "$(<copies)"
}

@test "a copy by pipe refuses a link whose positions would move" {
    esdb-link create l s-1 --jq .
    run -8 esdb-append -q -S copy --create --preserve --system < <(esdb-read --all --system --from 1)
    assert_output --partial 'would refer to different events there'
}
