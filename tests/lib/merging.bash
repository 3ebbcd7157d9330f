# merging.bash: stores with many small segments.
# shellcheck shell=bash

# append_night N: appends to the streams kept and gone.
append_night() {
    esdb-append -q -t Kept -d "text=kept-$1-" --event-id "k$1" kept
    esdb-append -q -t Gone -d "text=gone-$1-" --event-id "g$1" gone
}

# nights FIRST LAST: each also erases an event, which ends a segment.
nights() {
    local n
    for n in $(seq "$1" "$2"); do
        append_night "$n"
        esdb-scavenge -q --erase "g$n"
    done
}

# unmerged_nights FIRST LAST: the same, but the small segments are left to the next scavenge.
unmerged_nights() {
    local n
    for n in $(seq "$1" "$2"); do
        append_night "$n"
        "$BUILD_DIR/faults/compact_unmerged" "$ESDB_STORE" "g$n"
    done
}

# as_of_old STORE: gives it the settings of a store of version 0.3.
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
