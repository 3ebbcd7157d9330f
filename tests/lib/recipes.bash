# shellcheck disable=SC2016,SC2034 # wrappers expand their own variables; the tests use SERVER
# recipes.bash: runs the scripts in recipes/, and kills them at chosen moments.
#
# A file that tests a server defines server_up, server_down, and `received`, which prints the events that the server has.
# One whose import also writes other streams names that of the imported events in IMPORTED.

recipes_setup() {
    esdb_setup
    PATH=$REPO/recipes:$PATH:/usr/sbin
    EXPORTER='' SERVER=''
    new_store
}

# released_recipes: sets OLD to a directory with the recipes of 1.3.0.
released_recipes() {
    git -C "$REPO" cat-file -e d9d7c158 2>/dev/null || skip 'needs the history of the repository'
    mkdir released
    git -C "$REPO" archive d9d7c158 recipes | tar -x -C released
    OLD=$PWD/released/recipes
}

# assert_same_members: all imported events have the same type and members, whichever recipe imported them.
assert_same_members() {
    esdb-read "${IMPORTED:---all}" | jq -c '[.event_type, (.data, .metadata // {} | map_values(type))]' | jq -cS . | sort -u >shapes
    assert_equal "$(wc -l <shapes)" 1
}

# end_process [PID]
end_process() {
    [ -n "${1:-}" ] || return 0
    kill -KILL "$1" 2>/dev/null || true
    wait "$1" 2>/dev/null || true
}

# wrap PROGRAM CODE: for a command with $WRAPPED as its PATH, CODE runs in place of PROGRAM, which it finds in $real.
wrap() {
    rm -rf wrapped
    mkdir wrapped
    printf '#!/bin/bash\nreal=%q\n%s\n' "$(command -v "$1")" "$2" >"wrapped/$1"
    chmod +x "wrapped/$1"
    WRAPPED=$PWD/wrapped:$PATH
}

# kill_imports SCRIPT…: runs it three times. esdb-append gets ten entries, and is killed before it writes or before it syncs.
kill_imports() {
    local call
    for call in fdatasync pwrite64 fdatasync; do
        wrap esdb-append '[[ $* == *--resume* && $* != *--print-cursor* ]] || exec "$real" "$@"
            sed -n 1,10p >entries
            strace -f -o /dev/null -e inject='$call':signal=KILL "$real" "$@" <entries'
        run -137 unless_it_hangs env PATH="$WRAPPED" "$@"
    done
    assert_equal "$(esdb-read "${IMPORTED:---all}" --consistent --count)" 20
}

# assert_imported COUNT PROGRAM: the jq program finds the numbers from 0 in the store, once each and in order.
assert_imported() {
    esdb-read "${IMPORTED:---all}" >imported
    assert_equal "$(jq -r "$2" imported | xargs)" "$(seq 0 $(($1 - 1)) | xargs)"
}

# export_through_trouble NAME CLIENT: exports 100 events, of which the last is parked on the way. Leaves their numbers in
# the file "numbers", as the server has them.
export_through_trouble() {
    local name=$1 client=$2 code
    events 50 a | esdb-append -q
    for code in '"$real" "$@" && kill -KILL $PPID' 'kill -KILL $PPID'; do
        wrap "$client" "$code"
        run -137 unless_it_hangs env PATH="$WRAPPED" "to-$name" --once --batch 20
    done
    unless_it_hangs "to-$name" --once

    server_down
    events 49 a 50 | esdb-append -q
    wrap "$client" '"$real" "$@" || { touch failed; exit 1; }'
    PATH=$WRAPPED "to-$name" --once --backoff 100ms --backoff-max 1s 3>&- &
    EXPORTER=$!
    wait_for 60 test -e failed
    server_up
    wait_for 60 has_ended "$EXPORTER"
    wait "$EXPORTER"
    EXPORTER=''

    server_down
    events 1 a 99 | esdb-append -q
    run -123 unless_it_hangs "to-$name" --once --retries 0
    server_up
    retry-parked "$name"
    unless_it_hangs "to-$name" --once
    received >exported
    jq .data.n exported >numbers
}

# export_chosen_events NAME FIELDS: refuses output without the fields that it needs, and then exports the streams of a pattern.
export_chosen_events() {
    local format
    { events 2 order-1 && events 1 log 2 && events 1 order-2 3; } | esdb-append -q
    for format in --output=cloudevents --output=data --output=csv --fields=data --jq='{stream_id: .x, position: .x, event_id: .x}'; do
        run -124 unless_it_hangs "to-$1" --once 'order-*' "$format"
        assert_output --partial 'change --output, --fields or --jq'
    done
    unless_it_hangs "to-$1" 'order-*' --once --fields "$2,data"
    received >exported
    assert_equal "$(jq .data.n exported | sort | xargs)" '0 1 3'
}
