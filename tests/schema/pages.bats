#!/usr/bin/env bats
# The examples in the pages about schemas.
# shellcheck disable=SC2154 # stderr is set by run_split

load ../lib/load
load ../lib/pages

@test "docs/building/schemas.md runs and prints what it shows" { run_page docs/building/schemas.md; }

@test "the examples of esdb-schema(1) run" { run_examples esdb-schema.1; }

@test "the validator in docs/building/schemas.md checks events against a JSON Schema" {
    python3 -c 'import jsonschema' 2>/dev/null || skip 'needs python3-jsonschema'
    new_store
    export XDG_CONFIG_HOME=$PWD
    mkdir -p esdb/checks
    sed -n '/^```python$/,/^```$/{/^```/!p}' "$REPO/docs/building/schemas.md" >esdb/checks/customer
    chmod +x esdb/checks/customer
    echo '{"type":"object","required":["age"],"properties":{"age":{"type":"integer"}}}' >esdb/checks/customer.json
    esdb-schema register -q CustomerAdded --version 1 --check-with customer
    run_split esdb-schema check -q -t CustomerAdded <<<$'{"data":{"age":3}}\n{"data":{"age":"a\\nb"}}'
    assert_message 8 "esdb-schema: standard input: line 2: CustomerAdded: \$.age: 'a\\nb' is not of type 'integer'"
}
