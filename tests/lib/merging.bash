# merging.bash: stores with many small segments.
# shellcheck shell=bash

# nights FIRST LAST: each appends to the stream kept, and erases an event, which ends a segment.
nights() {
    local n
    for n in $(seq "$1" "$2"); do
        esdb-append -q -t Kept -d "text=kept-$n-" --event-id "k$n" kept
        esdb-append -q -t Gone -d "text=gone-$n-" --event-id "g$n" gone
        esdb-scavenge -q --erase "g$n"
    done
}

# as_of_old STORE: takes away the permission to merge, which a store of version 0.3 lacks.
as_of_old() {
    sed -i 's/^features_optional:.*/features_optional: 0x0/' "$1/store.yaml"
}

segment_count() {
    find "$1/log" -name '*.log' | wc -l
}

verifies() {
    run esdb-verify -q -S "$1"
    assert_success
    refute_output --regexp 'damage|derived'
}
