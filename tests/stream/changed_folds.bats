#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2086,SC2154 # programs of jq; lists of arguments; variables of bats and of the libraries
# Saved states while an application changes its selectors, schemas and initial states, and prunes its snapshots.
load ../lib/load
load ../lib/http
load ../lib/cluster

teardown() {
    stop_server
    cluster_stop
}

# put STREAM TYPE DATA...
put() { printf '%s\n' "${@:3}" | esdb-append -q --json -t "$2" "$1"; }
sum() { esdb-fold --name p --sum .data "$@"; }
keep_one() { esdb-scavenge -q --keep 1 --no-require-snapshot "$@"; }
double() { esdb-schema register -q --version 2 --step-jq '1=.data *= 2' "$@"; }
at_terminal() { SHELL=bash NO_COLOR=1 PAGER=cat script -qec "${*@Q} | cat" /dev/null </dev/null | tr -d '\r'; }
adding=(--reduce '. + $event.data')

# gives OUTPUT COMMAND...: the command succeeds without a message.
gives() {
    run -0 "${@:2}"
    assert_output "$1"
}

# The projection p has the sum 7, which the remaining events would not give.
outlive_events() {
    put a Paid 3 4
    gives 7 sum a "$@"
    keep_one a
}

# ---- selectors ----

@test "a change of a projection that is refused leaves its selector and its state" {
    outlive_events
    put b Paid 10 '"text"'
    put c Paid 10 20
    keep_one c
    start_server
    before=$(esdb-read --all --system --count)
    for store in "$ESDB_STORE" "$URL"; do
        run -8 sum -S "$store" --change b
        run -9 sum -S "$store" --change c --strict
        run -2 sum -S "$store" --change b --select '('
        run -9 esdb-fold -S "$store" --name p --change c "${adding[@]}"
    done
    run -0 curl -sS -X POST "$URL/projections/p?stream=b&sum=.data&change"
    assert_output --partial 'b: version 1'
    gives "$before" esdb-read --all --system --count
    gives 7 sum a --strict
}

@test "a change of a projection that is killed leaves the old selector and state, or the new ones" {
    outlive_events
    put b Paid 10 20
    for call in '/^pwrite' fdatasync; do
        for ((when = 1; ; when++)); do
            rm -rf copy
            cp -a "$ESDB_STORE" copy
            ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 run strace -qq -o calls -e "trace=$call" \
                -e "inject=$call:signal=KILL:when=$when" esdb-fold -S copy --name p --sum .data --change b
            [ "$status" -ne 0 ] || break
            assert_equal "$status" 137
            esdb-append -q -S copy -t Other --no-data other # commits what the killed process has written
            state=$(esdb-read -S copy '$fold:p' --reverse --limit 1 --jq .data.state)
            if [ "$state" = 7 ]; then gives 7 sum -S copy a; else gives 30 sum -S copy b; fi
            echo "$state" >>states
        done
    done
    gives $'7\n30' sort -nu states
}

@test "an erasure blanks a state that was saved together with its selector, and leaves the selector" {
    put a Paid 1
    put b Paid '"kept"'
    echo '{"event_id":"gone","event_type":"Paid","data":"secret"}' | esdb-append -q b
    sum a
    gives '"keptsecret"' esdb-fold --name p --change b "${adding[@]}"
    esdb-scavenge -q --erase gone
    run -1 grep -rla secret "$ESDB_STORE"
    gives '"kept"' esdb-fold --name p "${adding[@]}"
    esdb-verify
}

@test "a projection is changed on one node, and continued on another" {
    cluster_start x y z
    export ESDB_STORE=$PWD/y
    put a Paid 3 4
    put b Paid '"text"'
    put c Paid 10
    gives 7 sum a --consistent
    run -8 sum --change b
    gives 7 sum a -S z --consistent
    gives 10 sum --change c -t Paid --upcast --consistent
    double Other
    put c Paid 1
    gives 11 sum -S z --consistent
}

# ---- schemas ----

@test "a projection outlives schemas that do not change its events, without being saved again" {
    outlive_events -t 'Pa*' --upcast
    for change in 'double Other' 'esdb-schema register -q Paid --version 1 --description paid' 'esdb-schema enforce Paid' \
        'esdb-schema unregister Other'; do
        $change
        run esdb-doctor
        refute_output --partial rebuilt
        gives 7 sum --strict
        gives 7 sum --strict
        gives 1 esdb-read '$fold:p' --count
    done
}

@test "a projection depends on each name of its types, and continues once their schemas are as before" {
    outlive_events -t Paid --upcast
    for change in Paid 'Settled --renamed-from Paid' 'Paid --renamed-from Charged'; do
        double $change
        run -9 sum
        assert_output --partial 'must be rebuilt after a schema change'
        run esdb-doctor
        assert_output --partial rebuilt
        esdb-schema unregister "${change%% *}"
        gives 7 sum --strict
    done
}

@test "a projection is rebuilt after a schema change exactly if its filters admit the type" {
    local -A statuses=(['-t Paid']=0 ['-t Paid --union -t Third']=0 ['-t Paid --union -t Other']=9 ['-t Paid --union --tag x']=9
        ['-v -t Third']=9 ['--select true']=9)
    put a Paid 3 4
    for filter in "${!statuses[@]}"; do
        gives 7 esdb-fold --name "p${filter// /}" --sum .data --upcast a $filter
    done
    keep_one a
    double Other
    for filter in "${!statuses[@]}"; do
        run "-${statuses[$filter]}" esdb-fold --name "p${filter// /}" --sum .data
    done
}

@test "a projection is rebuilt when the schema of its type is removed" {
    put a Paid 3 4
    double Paid
    gives 14 sum a -t Paid --upcast
    esdb-schema unregister Paid
    gives 7 sum
}

@test "only a person hears that --as-of upcasts with schemas that have changed, and --until uses today's" {
    put a Paid 0 10
    double Paid
    start_server
    moment=$(esdb-read a --reverse --limit 1 --jq .epoch_us)
    moment=@$((moment / 1000000)).$(printf %06d $((moment % 1000000)))
    for store in "$ESDB_STORE" "$URL"; do
        for tool in "esdb-read --from 1 --jq" "esdb-fold --sum"; do
            read -ra command <<<"$tool .data a"
            command+=(-S "$store")
            for past in pos:1 "$moment"; do
                run -0 at_terminal "${command[@]}" --upcast --as-of "$past"
                assert_output --regexp 'hint: .*schemas of that time.*--until TIME instead of --as-of'
            done
            gives 10 "${command[@]}" --upcast --as-of pos:1 --strict
            gives 10 at_terminal "${command[@]}" --as-of pos:1
            gives 20 at_terminal "${command[@]}" --upcast --until "$moment"
        done
    done
    run -0 curl -fsSi "$URL/streams/a?upcast&as-of=pos:1&hints"
    assert_output --regexp 'schemas of that time.* until=TIME'
    double Other
    gives 20 at_terminal esdb-fold a --sum .data -t Paid --upcast --as-of pos:3
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive=cold a
    run -0 at_terminal esdb-read --with-archive=cold a --upcast --as-of pos:1
    assert_output --partial 'schemas of that time'
}

# ---- initial states ----

@test "only a person hears that --init differs from that of the projection, until --change applies it" {
    put a Paid 3
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        command=(esdb-fold -S "$store" --name p a "${adding[@]}")
        gives 103 at_terminal "${command[@]}" --init 100 --change
        put a Paid 0
        gives 103 "${command[@]}" --init 500 --strict
        gives 103 at_terminal "${command[@]}" --init ' 100'
        gives 103 at_terminal "${command[@]}"
        run -0 at_terminal "${command[@]}" --init 500
        assert_output --regexp 'hint: p: .*--init has no effect; --change'
        gives 503 at_terminal "${command[@]}" --init 500 --change
        gives 503 at_terminal "${command[@]}" --init 500
        gives 3 "${command[@]}" --change
        gives 3 at_terminal "${command[@]}" --init null
        run -0 at_terminal "${command[@]}" --init 500
        assert_output --partial 'has no effect'
    done
}

@test "a person hears that a projection was rebuilt without its initial state" {
    put a Paid 3
    command=(esdb-fold --name p "${adding[@]}")
    gives 103 "${command[@]}" a --upcast --init 100
    double Paid
    run -0 at_terminal "${command[@]}"
    assert_output --regexp 'hint: p: .*rebuilt from a different initial state.*--change --init JSON'
    gives 106 at_terminal "${command[@]}" --change --init 100
}

# ---- snapshots ----

# save_at STEP VERSION...: snapshots of the fold that adds STEP for each event.
save_at() {
    local version
    for version in "${@:2}"; do esdb-fold a --reduce ". + $1" --save-snapshot --upto "$version"; done
}

versions() { esdb-snapshot list a | jq .version | sort -n | xargs; }

@test "once events are gone, pruning spares the newest snapshot of each fold" {
    put a Paid {0..11}
    save_at 10 0 2
    save_at 100 3 5
    save_at 1000 1
    save_at 1 {0..11}
    echo 8 | esdb-snapshot save --version 7 a
    esdb-stream truncate --no-require-snapshot --before 3 a
    esdb-snapshot prune --strict --keep 2 a >pruned
    gives 6 jq .deleted pruned
    gives '1 2 5 7 10 11' versions
    esdb-snapshot delete --at 7 a
    gives 120 esdb-fold a --reduce '. + 10'
    gives 1200 esdb-fold a --reduce '. + 100'
    start_server
    esdb-snapshot prune -S "$URL" --keep 1 a
    gives '1 2 5 11' versions
    save_at 10 11
    curl -fsS -X POST "$URL/snapshots/a/prune?keep=1"
    gives '1 5 11' versions
}

@test "pruning spares the newest snapshot of each fold while the stream has all its events" {
    put a Paid 0 1 2
    save_at 10 0
    save_at 1 1 2
    esdb-snapshot prune --keep 1 a
    gives '0 2' versions
}
