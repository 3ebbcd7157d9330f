#!/usr/bin/env bats
# esdb-append: an event from arguments, and metadata from options.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# usage TEXT ARGUMENT...: esdb-append refuses the arguments with TEXT.
usage() {
    run_split esdb-append "${@:2}" </dev/null
    assert_message 2 "esdb-append: $1
esdb-append: try 'esdb-append --help'"
}

@test "an event from arguments: JSON scalars keep their type, the rest is text" {
    mkfifo never
    run_split unless_it_hangs esdb-append -t Paid -d total=12.50 -d big=123456789012345678901 -d late=true -d by=null -d zip=01234 -d note= \
        -d 'list=[1]' -d 'a "b"=x=y' --text room=12 order-1 <>never # which is not waited for
    assert_success
    assert_equal "$(jq -c '[.count, .stream_id, .last_version]' <<<"$output")" '[1,"order-1",0]'
    run esdb-read order-1 --fields event_type,data
    assert_output '{"event_type":"Paid","data":{"total":12.50,"big":123456789012345678901,"late":true,"by":null,"zip":"01234","note":"","list":"[1]","a \"b\"":"x=y","room":"12"}}'
}

@test "an event from arguments: --data-json, --no-data, --event-id, -e" {
    esdb-append -q -t A --data-json ' { "a" : [ 1, 2.0 ] } ' s
    esdb-append -q -t B --no-data --event-id b-1 -e 0 s
    run esdb-read s --fields event_type,data
    assert_output '{"event_type":"A","data":{"a":[1,2.0]}}
{"event_type":"B"}'
    assert_equal "$(esdb-read --id b-1 -a --count)" 1
    run_split esdb-append -t C --no-data -e 0 s
    assert_message 3 'esdb-append: s: expected version 0, found 1'
    run_split esdb-append -t C -d a=1 '$s'
    assert_equal "$status" 8
    refute_regex "$stderr" 'line 1'
}

@test "--tag and -m make the metadata that filters find, of arguments and of input" {
    esdb-append -q -t A --no-data --tag red --tag 'b "c"' -m by=ann s
    esdb-append -q --tag red s <<<'{"event_type":"B"}{"event_type":"C","metadata":{"tags":["own"]}}'
    run esdb-read s --fields event_type,metadata
    assert_output '{"event_type":"A","metadata":{"by":"ann","tags":["red","b \"c\""]}}
{"event_type":"B","metadata":{"tags":["red"]}}
{"event_type":"C","metadata":{"tags":["own","red"]}}'
    assert_equal "$(esdb-read -a --tag red --count)" 3
}

@test "--tag joins the event's own tags, or the event is invalid" {
    printf '{"event_type":"A","metadata":{"tags":%s,"n":1}}' '[]' null '[ "\u0061", 7 ]' | esdb-append -q --tag a --tag b s
    esdb-append -q --tag b -t A --map metadata.tags=.t s <<<'{"t":["c"]}'
    run esdb-read s --fields metadata
    assert_output '{"metadata":{"tags":["a","b"],"n":1}}
{"metadata":{"tags":["a","b"],"n":1}}
{"metadata":{"tags":["\u0061",7,"b"],"n":1}}
{"metadata":{"tags":["c","b"]}}'
    run -8 esdb-append --tag a s <<<'{"event_type":"A","metadata":{"tags":"web"}}'
    assert_output --partial 'metadata has tags that are not an array, so --tag cannot add to them'
    run -8 esdb-append --tag a s <<<'{"specversion":"1.0","id":"1","source":"/x","type":"A","tags":"web"}'
    run -8 esdb-append --tag a s <<<'{"event_type":"A","metadata":7}'
}

@test "of two decisions with --seen and --tag, one succeeds, whatever other tags their events have" {
    esdb-read --all --tag seat:1 --count --seen seen
    esdb-append -q --seen seen --tag seat:1 a <<<'{"event_type":"Booked","metadata":{"tags":["web"]}}'
    run -3 esdb-append -q --seen seen --tag seat:1 b <<<'{"event_type":"Booked","metadata":{"tags":["web"]}}'
}

@test "--caused-by refuses an event with another cause; -m only gives a default" {
    esdb-append -q -t A --no-data --event-id a s
    printf '{"event_type":"B","metadata":{"causation_id":%s}}' '"a"' null | esdb-append -q --caused-by a s
    run -8 esdb-append --caused-by a s <<<'{"event_type":"B","metadata":{"causation_id":"x"}}'
    assert_output --partial 'metadata has another causation_id than --caused-by gives'
    esdb-append -q -m causation_id=a s <<<'{"event_type":"B","metadata":{"causation_id":"x"}}'
    assert_equal "$(esdb-read s -t B -R --jq .metadata.causation_id | xargs)" 'a a x'
}

@test "--source warns that it replaces the ids that options give" {
    run_split esdb-append -q -t A --no-data --event-id a --source x:1 s
    assert_message 0 'esdb-append: warning: --source generates the event ids, which replace those of --event-id [ignored-option]'
    run_split esdb-append -q -t A --map event_id=.id --source x:2 s <<<'{"id":"b"}'
    assert_message 0 'esdb-append: warning: --source generates the event ids, which replace those of --map [ignored-option]'
}

@test "--caused-by: sets causation and correlation" {
    esdb-append -q -t A --no-data --event-id a s
    esdb-append -q -t B --no-data --event-id b --caused-by a s
    esdb-append -q --caused-by b s <<<'{"event_type":"C","event_id":"c"}'
    esdb-append -q -t D --no-data -m correlation_id=own --caused-by b s
    run esdb-read s --fields metadata
    assert_output '{}
{"metadata":{"causation_id":"a","correlation_id":"a"}}
{"metadata":{"causation_id":"b","correlation_id":"a"}}
{"metadata":{"correlation_id":"own","causation_id":"b"}}'
    run esdb-trace chain c --fields event_type
    assert_output '{"event_type":"A"}
{"event_type":"B"}
{"event_type":"C"}'
    run_split esdb-append -t E --no-data --caused-by nobody s
    assert_message 4 'esdb-append: --caused-by: no event has the id nobody; for an event of another store, use -m causation_id=nobody'
}

@test "an event from arguments: missing and conflicting options" {
    usage "-d: 'total' must be KEY=VALUE" -t A -d total s
    usage "-d: 'a=2' repeats a key" -t A -d a=1 -d a=2 s
    usage "--data-json: byte 2: invalid JSON: expected a key in double quotes" -t A --data-json '{a}' s
    usage '-d or --text, --data-json and --no-data are mutually exclusive; use only one of them' -t A -d a=1 --no-data s
    usage '-d needs -t TYPE' -d a=1 s
    usage '-d needs a STREAM' -t A -d a=1
    usage '--no-data builds an event from arguments: --lines, --raw, --csv and --tsv cannot be used with it; use only one of them' -t A --no-data --lines s
    usage '--event-id requires -d, --data-json or --no-data' -t A --event-id a s
    usage '-m tags=... cannot be used with --tag; give each tag with --tag' -t A --no-data --tag a -m tags=b s
}

@test "a person hears that an id like 19360e42 becomes a number, and the advice keeps it" {
    run -0 script -qec 'esdb-append -q --strict -t A -d "the commit=19360e42" ids' /dev/null </dev/null
    assert_regex "$output" 'hint: the value of the commit is stored as a number .* use (--text .*)'$'\r'
    eval "esdb-append -q -t A ${BASH_REMATCH[1]} ids"
    assert_silent esdb-append -q --strict -t A -d 'the commit=19360e42' ids
    run -0 esdb-read ids -o data
    assert_output $'{"the commit":19360e42}\n{"the commit":"19360e42"}\n{"the commit":19360e42}'
    assert_silent script -qec 'esdb-append -q -t A -d a=19360f42 -d b=1.5e3 -d c=1e-5 -d d=12 -d e=e -d f=true ids' /dev/null </dev/null
}
