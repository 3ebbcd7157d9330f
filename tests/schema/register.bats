#!/usr/bin/env bats
# Registering, showing, renaming, enforcing and removing schemas, and how their records travel.
# shellcheck disable=SC2154,SC2016 # stderr is set by run_split; names of system streams begin with $

load ../lib/load
load schema

@test "list, get and version show what was registered" {
    register_3 --check check.jq --example <(printf '{\n "data": {"n": 1}\n}')
    esdb-schema register -q Other --version 1
    run esdb-schema version T
    assert_output 3
    assert_equal "$(esdb-schema list | jq -c '[.event_type, .version, .checked]')" $'["Other",1,false]\n["T",3,true]'
    assert_equal "$(esdb-schema list 'O*' | jq -r .event_type)" Other
    assert_equal "$(esdb-schema get T | jq -c '[.steps[0], .examples]')" '[".data.b = true\n",["{\"data\":{\"n\":1}}"]]'
    esdb-schema get T --program 1 | cmp - 1.jq
    esdb-schema get T --program check | cmp - check.jq
    run_split esdb-schema get T --program 3
    assert_message 4 'esdb-schema: T: the schema has no such program'
    run_split esdb-schema version U
    assert_message 4 'esdb-schema: U: no such schema'
    run esdb-schema test T
    assert_output '{"event_type":"T","version":3,"examples_passed":1}'
}

@test "an existing definition is never silently replaced" {
    esdb-schema register -q T --version 2 --step 1=1.jq
    run esdb-schema register T --version 2 --step 1=1.jq
    assert_output '{"event_type":"T","version":2,"changed":false}'
    run_split esdb-schema register T --version 2 --step 1=2.jq
    assert_message 3 'esdb-schema: T: version 2 is registered with another definition; raise the version, or use --replace'
    run_split esdb-schema register T --version 1 --replace
    assert_message 3 'esdb-schema: T: version 2 is registered; versions must rise'
    assert_equal "$(records)" 2
    esdb-schema register -q T --version 2 --step 1=check.jq --replace
    esdb-schema get T --program 1 | cmp - check.jq
}

@test "of several definitions of one version that are registered at once, one wins" {
    local pids=() won=0 status
    for i in 1 2 3 4 5 6; do
        esdb-schema register -q T --version 1 --check-with "c$i" 2>/dev/null &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        status=0
        wait "$pid" || status=$?
        if [ "$status" = 0 ]; then won=$((won + 1)); else assert_equal "$status" 3; fi
    done
    assert_equal "$won $(records)" '1 2'
}

@test "a step can be inline or left out, but a registered one cannot be forgotten" {
    esdb-schema register -q T --version 2 --step 1=<(echo .)
    esdb-schema register -q T --version 4 --step-jq '2=.data.n += 1'
    assert_equal "$(esdb-schema get T | jq -c .steps)" '[".",".data.n += 1","."]'
    assert_equal "$(with_n 1 | esdb-schema upcast | jq -c '[.data.n, .metadata.schema_version]')" '[2,4]'
    run_split esdb-schema register T --version 5 --step 4=1.jq
    assert_message 2 'esdb-schema: T: missing step 2, which the registered schema has; give it again, or drop it with --step-jq 2=.'
    run -2 esdb-schema register U --version 4 --renamed-from T --replace
    esdb-schema register -q T --version 5 --step-jq 2=.
    assert_equal "$(esdb-schema register T --version 5 | jq .changed)" false
}

@test "a description stays until another is given, which needs no new version" {
    esdb-schema register -q T --version 1 --description first
    esdb-schema register -q T --version 1 --description 'a "café"'
    esdb-schema register -q T --version 1 --description 'a "café"'
    esdb-schema register -q T --version 1
    run -3 esdb-schema register T --version 1 --description other --check check.jq
    for text in $'two\nlines' $'\xff' "$(printf %01025d 0)"; do
        run_split esdb-schema register T --version 1 --description "$text"
        assert_message 2 'esdb-schema: the description must be one line of at most 1024 bytes of printable UTF-8'
    done
    assert_equal "$(records)" 4
    esdb-schema register -q U --version 2 --renamed-from T
    assert_equal "$(esdb-schema list | jq -r .description)" 'a "café"'
    assert_equal "$(esdb-schema get T --as-of pos:1 | jq -r .description)" first
    esdb-schema register -q U --version 2 --renamed-from T --description ''
    assert_equal "$(esdb-schema get U | jq .description)" null
}

@test "the last step cannot leave the version behind" {
    echo 'del(.metadata)' >2.jq
    register_3
    assert_equal "$(with_n 1 | esdb-schema upcast | jq -c .metadata)" '{"schema_version":3}'
}

@test "programs that do not compile and examples that fail register nothing" {
    echo '.a; def b: .' >bad.jq
    run -2 esdb-schema register T --version 2 --step 1=bad.jq
    assert_output --partial 'T: step 1: jq: syntax error'
    run_split register_3 --check check.jq --example <(with_n 1 0)
    assert_message 8 'esdb-schema: T: example 2: n must be positive'
    run_split esdb-schema test T --version 1 --example <(echo '{"event_type":"U"}')
    assert_message 8 'esdb-schema: T: example 1 is of another type'
    assert_equal "$(records)" 0
}

@test "wrong usage exits 2 and names the mistake" {
    while IFS='|' read -r arguments text; do
        read -ra words <<<"$arguments"
        run -2 esdb-schema "${words[@]}"
        assert_output --partial "$text"
    done <<'END'
frob|unknown action 'frob'
register T|missing --version N
register --version 1|missing TYPE
register T --version 0|must be from 1 to 1000
register T* --version 1|cannot begin with '$' or contain
register T --version 2 --step-jq .a=1|must be FROM=PROGRAM
register T --version 2 --step-jq 1=|step 1, from version 1 to 2, is empty
register T --version 2 --step 1=/dev/null|empty
register T --version 2 --step 1=1.jq --step-jq 1=.|step 1 is given twice
register T --version 2 --step 1.jq|must be FROM=FILE
register T --version 2 --step 1=1.jq --step 1=1.jq|step 1 is given twice
register T --version 2 --step 1=1.jq --step 2=2.jq|beyond --version 2
register T --version 1 --check check.jq --check-with x|not both
register T --version 1 --check-with ../x|not a path or a command line
register T --version 1 --renamed-from T|duplicate name
register T --version 1 --example /dev/null|contains no events
register T --version 1 --as-of pos:1|--as-of cannot be used
list --replace|--replace cannot be used with list
get A B|unexpected argument 'B'
enforce --off|missing TYPE
check nowhere|nowhere: No such file
END
    assert_equal "$(records)" 0
}

@test "a renamed type takes over the schema and the enforcement of its old name" {
    esdb-schema register -q T --version 1
    esdb-schema enforce T
    esdb-schema register -q U --version 2 --step 1=1.jq --renamed-from T
    assert_equal "$(esdb-schema list | jq -c '[.event_type, .former_types, .enforced]')" '["U",["T"],true]'
    run esdb-schema upcast < <(with_n 1; echo '{"event_type":"T","metadata":{"schema_version":2}}')
    assert_line -n 0 '{"event_type":"U","data":{"n":1,"b":true},"metadata":{"schema_version":2}}'
    assert_line -n 1 '{"event_type":"U","metadata":{"schema_version":2}}'
    run_split esdb-schema register T --version 1
    assert_message 3 'esdb-schema: T: uses a former name of U'
    run_split esdb-schema register U --version 3 --step 1=1.jq --step 2=2.jq
    assert_message 3 'esdb-schema: U: the former name T is missing from the new definition'
}

@test "enforce keeps a list, and an enforced schema cannot be unregistered" {
    run_split esdb-schema enforce T
    assert_message 4 'esdb-schema: T: no such schema'
    esdb-schema register -q T --version 1
    esdb-schema enforce T
    esdb-schema enforce 'U*'
    esdb-schema enforce T
    assert_equal "$(esdb-schema enforce)" $'T\nU*'
    run -3 esdb-schema unregister T
    esdb-schema enforce --off T
    run -4 esdb-schema enforce --off T
    esdb-schema unregister T
    run -4 esdb-schema unregister T
    assert_equal "$(esdb-schema list; esdb-schema enforce)" 'U*'
    esdb-schema enforce --off 'U*'
    assert_equal "$(esdb-read '$meta:$enforced' -R --jq .event_type)" $'$enforcement-began\n$enforcement-ended'
}

@test "a record that is not valid passes no event, runs no command, and can be replaced" {
    install_check x 'touch ran'
    esdb-schema register -q T --version 1
    esdb-append -q --preserve --system <<'END'
{"stream_id":"$schema:T","event_type":"$schema-registered","data":{"version":1,"steps":[],"former_types":[],"examples":[],"check_with":"../checks/x"}}
END
    run -5 esdb-schema list
    run -8 esdb-schema check < <(with_n 1)
    assert_output --partial 'the record of its schema is not valid'
    assert_not_exists ran
    esdb-schema register -q T --version 1
    with_n 1 | esdb-schema check -q
}

@test "schemas of any time survive scavenging, a backup, and a copy by pipe" {
    new_store small --segment-size 64K
    esdb-schema register -q T --version 1
    esdb-schema register -q T --version 2 --step 1=1.jq
    esdb-schema enforce 'X*'
    esdb-schema enforce T
    events 2000 old | esdb-append -q --batch 200
    esdb-read --all --system | esdb-append -q -S ./store --preserve --system
    esdb-scavenge --keep 1 --no-require-snapshot old >/dev/null
    assert_equal "$(esdb-read old --count)" 1
    esdb-backup backup >/dev/null
    esdb-backup restore backup restored >/dev/null
    for store in small store restored; do
        export ESDB_STORE=$PWD/$store
        assert_equal "$(esdb-schema version T --as-of pos:1; esdb-schema version T; esdb-schema enforce)" $'1\n2\nX*\nT'
    done
}
