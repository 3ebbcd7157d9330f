#!/usr/bin/env bats
# esdb-fold --fields chooses members of states, and a condition on a state gets advice that works.
load ../lib/load

setup() {
    esdb_setup
    new_store
    esdb-append -q order-1 <<<'{"event_type":"Placed","data":{"status":"placed","version":"v","a, b":1,"items":[{"sku":"x"}]}}'
    esdb-append -q -t Paid -d status=paid order-1
    esdb-append -q -t Placed -d status=placed order-2
}

prints() {
    run -0 esdb-fold --strict "${@:2}"
    assert_output "$1"
}

@test "--fields takes paths into the state, in any format" {
    prints '{"version":"v","items[0].sku":"x","\"a, b\"":1}' order-1 --fields '.version,none,items[0].sku' --fields '"a, b",version'
    prints $'none,status\n,paid' order-1 --fields none,status -o csv
    prints $'paid\tv' order-1 --fields status,version -o table
    prints paid order-1 --fields status -R
    prints $'placed\npaid' order-1 --reduce ". + [\$event.data]" --fields status -o raw
    prints new order-3 --absent '{"status":"new"}' --fields status -R
    prints $'b\n2' --merge --fields b -o csv <<<'{"a":1,"b":2}'
}

@test "--per-stream reserves the names that describe a stream" {
    prints $'order-1,order-1,1,2,v,paid\norder-2,order-2,0,1,,placed' --per-stream 'order-*' -o csv --no-header \
        --fields stream,stream_id,version,events,state.version,status
    prints '{"stream":"order-1","state":2}' --per-stream order-1 --count true --fields stream,state
    prints stream,status --per-stream 'none-*' --fields stream,status -o csv
}

@test "a person gets titles, and hears of a member that no state has" {
    run -0 script -qec "esdb-fold --per-stream 'order-*' --fields stream,status,stauts -o table" /dev/null </dev/null
    assert_output --regexp "stream   status.*order-1  paid.*no state has the member 'stauts'"
}

@test "only a person hears that a reserved name hides a member of the state, and the advice prints it" {
    local name
    watched() { run -0 script -qec "esdb-fold --strict --per-stream -o csv $*" /dev/null </dev/null; }
    esdb-append -q -t A -d version=own -d events=own -d stream=own -d stream_id=own -d state=own app
    for name in version events stream stream_id state; do
        watched app --fields $name
        assert_regex "$output" "hint: with --per-stream, '$name' describes the stream; .* use (.*) in --fields"
        prints own --per-stream app -R --fields "${BASH_REMATCH[1]}"
    done
    prints 0 --per-stream app -R --fields version
    esdb-append -q -t A -d stream=same same
    for options in 'app --fields version,state.version' 'order-2 --fields version,events,state' 'same --fields stream' \
        'app --count true --fields version,state'; do
        watched "$options"
        refute_output --partial hint
    done
}

@test "snapshots and projections save the whole state" {
    local whole
    whole=$(esdb-fold order-1)
    prints paid order-1 --save-snapshot --fields status -R
    prints "{\"events\":0,\"state\":$whole}" --per-stream order-1 --fields events,state
    prints paid order-1 --name orders --fields status -R
    prints "$whole" --name orders
}

@test "fields and formats that cannot work are refused" {
    local options
    for options in --fields={,'a,',a..b} -R '-o table' '-R --fields a,b' '-R --fields a -o csv' '--count true --fields a' --no-header; do
        # shellcheck disable=SC2086 # several words
        run -2 esdb-fold order-1 $options
    done
}

@test "the advice for a condition on the state leads to the unpaid orders" {
    run -9 esdb-fold --strict --per-stream 'order-*' --select '.status == "placed"'
    assert_output --partial 'filters choose events before the fold'
    refute_output --partial 'for a member of the data'
    local program=${output#*jq \'}
    program=${program%%\'*}
    assert_equal "$(esdb-fold --per-stream 'order-*' | jq "${program/.../\"placed\"}" | jq -r .stream_id)" order-2
}

@test "so does the hint for --where with a member of the data" {
    run -0 script -qec "esdb-fold --per-stream 'order-*' --where status=placed --fields stream" /dev/null </dev/null
    assert_output --partial 'replace the filter and any --fields with'
    local advice=${output#*--fields with }
    assert_equal "$(eval "esdb-fold 'order-*' ${advice%%;*}" | jq -r .stream_id)" order-2
    run -0 script -qec "esdb-fold 'order-*' --where status=placed --count true" /dev/null </dev/null
    assert_output --partial 'for the data, use --select'
}
