# jobs.bash: the groups of tests/bench/run that compare an everyday job with a simpler way to do the same work.
# They measure processor time, including that of helpers and handlers, so the load of the machine matters little.
# shellcheck shell=bash disable=SC2016,SC2154,SC2317 # programs of jq; lib.bash sets the variables; groups are called by name

# order_store STORE EVENTS STREAMS [random]: orders whose streams take turns, or come in random order.
order_store() {
    new_store "$1" && awk -v n="$2" -v streams="$3" -v random="${4:-}" 'BEGIN {
        srand(1); split("Oslo Rome Bern Riga Graz Lyon", city, " ")
        for (i = 0; i < n; i++)
            printf "{\"stream_id\":\"order-%d\",\"event_type\":\"Placed\",\"data\":{\"user\":\"u-%d\",\"email\":\"user%d@example.org\"," \
                "\"total\":%d,\"city\":\"%s\",\"path\":\"/api/v1/items/%d\",\"items\":[{\"sku\":\"a%d\",\"n\":%d},{\"sku\":\"b%d\",\"n\":2}]}," \
                "\"metadata\":{\"correlation_id\":\"c-%d\"}}\n", random ? int(rand() * streams) : i % streams, i % 1000, i % 1000,
                int(rand() * 500) + 1, city[i % 6 + 1], i, i % 50, i % 5 + 1, i % 70, i / 10
    }' | "$bin/esdb-append" -q -S "$1" || die "cannot make $1"
}

# processor_ms COMMAND...: prints nothing if the command fails.
processor_ms() {
    "$tools/timing" run "$@" | awk '{ print $5 * 1000 }'
}

# multiple ROW TARGET COMMAND... versus COMMAND...: the processor time of the first command as a multiple of that of the second.
# In their arguments, {round} is the number of the round.
multiple() {
    local row=$1 target=$2 measured='' baseline='' round job=()
    shift 2
    while [ "$1" != versus ]; do
        job+=("$1")
        shift
    done
    shift
    for ((round = 0; round < rounds; round++)); do
        measured+=" $(processor_ms "${job[@]//\{round\}/$round}")"
        baseline+=" $(processor_ms "${@//\{round\}/$round}")"
    done
    judge "$row" ms max "$target" "$measured" "$baseline"
}

group_schemas() {
    local store=$work/schemas free=$work/free steps
    local first='.data.currency = "EUR"' second='.data |= {cents: (.total * 100), currency, city}'
    local read=("$bin/esdb-read" -S "$store" --all)
    local appends=(sh -c 'for i in $(seq 30); do "$0" -q -S "$1" -t Placed -d total=12 order-1 || exit; done' "$bin/esdb-append")
    steps="$first | $second | .metadata.schema_version = 3"
    order_store "$store" 20000 200 random
    "$bin/esdb-schema" -S "$store" register -q Placed --version 3 --step-jq "1=$first" --step-jq "2=$second"
    cmp -s <("${read[@]}" --upcast) <("${read[@]}" --jq "$steps") || die 'upcast: the results differ'
    multiple upcast 2.5 "${read[@]}" --upcast versus "${read[@]}" --jq "$steps"
    echo '.data.total > 0' >"$work/check.jq"
    { new_store "$free" && new_store "$store" &&
        "$bin/esdb-schema" -S "$store" register -q Placed --version 1 --check "$work/check.jq" &&
        "$bin/esdb-schema" -S "$store" enforce Placed >/dev/null; } || die 'enforced-append: cannot make the stores'
    multiple enforced-append 1.3 "${appends[@]}" "$store" versus "${appends[@]}" "$free"
    rm -rf "$store" "$free"
}

group_reducers() {
    local store=$work/reducers quarter=$work/quarter lines=$work/orders.json
    local latest='.[$event.stream_id] = $event.data' totals='.[$event.stream_id] += $event.data.total'
    local fold=("$bin/esdb-fold" --all --reduce) by_jq=(jq -cn "reduce inputs as \$event (null; $latest)" "$lines")
    order_store "$store" 40000 20000
    "$bin/esdb-read" -S "$store" --all >"$lines"
    cmp -s <("${fold[@]}" "$latest" -S "$store") <("${by_jq[@]}") || die 'reduce-large-state: the results differ'
    multiple reduce-large-state 2 "${fold[@]}" "$latest" -S "$store" versus "${by_jq[@]}"
    order_store "$store" 6000 6000
    order_store "$quarter" 1500 1500
    multiple reduce-four-times-keys 5 "${fold[@]}" "$totals" -S "$store" versus "${fold[@]}" "$totals" -S "$quarter"
    rm -rf "$store" "$quarter" "$lines"
}

group_workers() {
    local store=$work/workers
    local tail=("$bin/esdb-tail" -S "$store" --all --once) handler=(awk '{ print "ok"; fflush() }')
    if awk -W version 2>&1 </dev/null | grep -q mawk; then handler=(awk -W interactive '{ print "ok" }'); fi # or it waits for more input
    order_store "$store" 20000 200 random
    multiple workers-window 3 "${tail[@]}" --name 'four-{round}' --exec-loop --window 64 --workers 4 -- "${handler[@]}" \
        versus "${tail[@]}" --name 'one-{round}' --exec-loop --window 64 -- "${handler[@]}"
    order_store "$store" 40000 20000
    multiple workers-batches 2.2 "${tail[@]}" --name 'four-{round}' --exec --batch 1000 --workers 4 -- wc -l \
        versus "${tail[@]}" --name 'one-{round}' --exec --batch 1000 -- wc -l
    rm -rf "$store"
}

group_snapshots() {
    local store=$work/snapshots
    order_store "$store" 4000 2000
    strace -f -qq -o "$work/syncs" -e trace=fsync,fdatasync,msync,syncfs,sync_file_range \
        "$bin/esdb-fold" -S "$store" --per-stream 'order-*' --save-snapshot >/dev/null
    [ "$("$bin/esdb-read" -S "$store" '$snapshot:*' --count)" = 2000 ] || die 'snapshot-syncs: snapshots are missing'
    samples=1 judge snapshot-syncs syncs max 20 "$(grep -c sync "$work/syncs")"
    rm -rf "$store" "$work/syncs"
}

group_link() {
    local store=$work/link transform='del(.data.email)' round
    order_store "$store" 30000 200 random
    for ((round = 0; round < rounds; round++)); do
        cp -a "$store" "$store-linked-$round" && cp -a "$store" "$store-piped-$round" &&
            "$bin/esdb-link" -S "$store-linked-$round" create public 'order-*' --jq "$transform" || die 'link-pipe: cannot make the stores'
    done
    multiple link-pipe 1 "$bin/esdb-link" -S "$store-linked-{round}" run --once \
        versus sh -c '"$0/esdb-read" -S "$1" "order-*" --jq "$2" | "$0/esdb-append" -q -S "$1"' "$bin" "$store-piped-{round}" \
        "$transform | .stream_id = \"public\" | del(.position, .version)"
    cmp -s <("$bin/esdb-read" -S "$store-linked-0" --link public -o data) <("$bin/esdb-read" -S "$store-piped-0" public -o data) ||
        die 'link-pipe: the results differ'
    rm -rf "$store" "$store"-*
}
