#!/usr/bin/env bats
# shellcheck disable=SC2154 # run sets stderr
# Every action finds the archives in every kind of location, or names the location that it has left out.
load ../lib/load
load ../lib/http
load ../lib/pages

PATH=$BATS_TEST_DIRNAME/../python/bin:$PATH

setup() {
    esdb_setup
    here=$(pwd -P)
    cat >keep <<'END'
#!/bin/sh
touch "$1/../ran"
cd "$1" || exit 2
case $2 in
put) mkdir -p a && cat >"$3" ;;
get) [ -e "$3" ] || exit 4; cat "$3" ;;
list) find . -type f -printf '%P\n' ;;
exists) [ -e "$3" ] ;;
delete) rm "$3" ;;
esac
END
    chmod +x keep
}

where_is() {
    case $1 in
    own) echo store/archive ;;
    command) echo "exec:$here/keep $PWD/command" ;;
    *) echo "$1" ;;
    esac
}

# arrange KIND...: enters a new directory with a store of five events. Each location gets an archive of two, whose key is in $keys.
arrange() {
    local kind before=0
    cd "$(mktemp -d "$here/XXX")" || return
    export ESDB_STORE=$PWD/store ESDB_CONFIG=$PWD/config
    keys=()
    touch config
    mkdir policy configured former command
    esdb-init --segment-size 256K >/dev/null
    esdb-proof start
    seq 0 4 | esdb-append -q --lines -t Line a
    for kind; do
        keys+=("a/$before-$((before + 1)).archive")
        before=$((before + 2))
        esdb-scavenge -q --archive="$(where_is "$kind")" --before-version "$before" --no-require-snapshot a
    done
    [[ $* != *policy* ]] || esdb-stream set --archive=policy a
    [[ $* != *configured* ]] || echo "defaults: {retention: {archive: $PWD/configured}}" >config
    # An erasure rewrites the log, so that even a read of the past needs the archives.
    echo '{"event_id":"x","event_type":"T","data":0}' | esdb-append -q b
    esdb-scavenge -q --erase x 2>/dev/null || [ $? = 9 ]
    ln -s store/archive own
    rm -f ran
}

# What prints 5, or else exits with that status and names the command.
# shellcheck disable=SC2016 # they are evaluated later
READERS='9 esdb-read --with-archive a --count
9 esdb-fold --with-archive a --init 0 --reduce .+1
9 esdb-read --with-archive a --count --as-of pos:$last
9 esdb-read -S $URL --with-archive a --count
1 python3 -c "$PYTHON"'
# shellcheck disable=SC2034 # READERS uses it
PYTHON='import libesdb
store = libesdb.Store("store")
assert len(list(store.read("a", archive=True, timeout=0))) == 5
print(len(store.load_aggregate("a", archive=True).events))'

check_readers() {
    local failure reader last
    last=$(esdb-read a --versions 4 --jq .position)
    start_server
    while read -r failure reader; do
        echo "$reader, where last=$last"
        if [[ $* == *command* ]]; then
            run "-$failure" eval "$reader"
            assert_output --regexp 'not searched: (exec:|a command)'
            [[ $reader != *URL* ]] || refute_output --partial exec:
        else
            run -0 eval "$reader"
            assert_output --regexp '^5$|"state":5'
        fi
    done <<<"$READERS"
    http GET '/streams/a?with-archive&count'
    if [[ $* == *command* ]]; then
        assert_equal "$CODE" 409
        assert_output --partial 'not searched: a command'
        refute_output --partial exec:
    else
        assert_equal "$CODE $output" '200 5'
    fi
    stop_server
}

# check_key KIND KEY
check_key() {
    local action position=$((${2:2:1} + $(esdb-read a --versions 4 --jq .position) - 4))
    for action in "archive exists $2" "archive verify $2" "archive read a --exit-status --versions ${2:2:1}" \
        "proof prove pos:$position" "archive restore --new-times --into from-$1 $2"; do
        if [ "$1" = command ]; then
            run "-$([[ $action == 'archive read'* ]] && echo 9 || echo 4)" eval "esdb-$action"
            assert_output --partial 'not searched: exec:'
        else
            run -0 eval "esdb-$action"
        fi
    done
}

# check_reports KIND KEY
check_reports() {
    if [ "$1" = command ]; then
        for report in listed verified proof doctor stat; do grep -qF "keep $PWD/command" "$report"; done
        return
    fi
    grep -qF "$2" listed
    grep -qF "$2" verified
    grep -qF "a ${2:2:1}..${2:4:1} (0 hidden, 2 removed, 2 archived)" proof
    [ "$1" = own ] || grep -qF "{\"where\":\"$PWD/$1\",\"kind\":\"$1\"}" stat
    [ "$1" = own ] || grep -qE "1 archive \([0-9.]+ .*\) in $PWD/$1" doctor
}

# check_expired KIND KEY: the file `person` has the messages of delete --before.
check_expired() {
    if [[ $1 == own || $1 == policy ]]; then
        assert_not_exists "$1/$2"
        return
    fi
    grep -qF "$PWD/$1" person
    run -4 esdb-archive delete "$2"
    assert_output --partial "$PWD/$1"
    assert_exists "$1/$2"
}

# check_backup KIND KEY
check_backup() {
    if [ "$1" = command ]; then
        grep -qF "the backup lacks the archive $2" backed-up
    else
        cmp "$1/$2" "backup/archive/$2"
    fi
}

# check_damage KIND KEY
check_damage() {
    mv "$1/$2" intact
    echo damage >"$1/$2"
    if [ "$1" = command ]; then
        run -0 esdb-verify -q
        assert_output --regexp "not checked: .*$PWD/command"
    else
        run -5 esdb-verify -q
        assert_output --partial "$2"
    fi
    mv intact "$1/$2"
}

check_kinds() {
    local nth kinds=("$@")
    echo "locations: $*"
    arrange "$@"
    esdb-token keygen key >signer
    esdb-proof checkpoint --key key >signed
    check_readers "$@"
    esdb-archive list >listed 2>&1
    esdb-archive verify >verified 2>&1
    esdb-proof verify --signer signer signed >proof
    esdb-stat --json >stat
    run esdb-doctor --json
    echo "$output" >doctor
    run esdb-backup backup
    if [[ " ${kinds[*]} " == *' command '* ]]; then assert_failure 9; else assert_success; fi
    echo "$output" >backed-up
    for nth in "${!kinds[@]}"; do
        check_reports "${kinds[nth]}" "${keys[nth]}"
        check_backup "${kinds[nth]}" "${keys[nth]}"
        check_damage "${kinds[nth]}" "${keys[nth]}"
        check_key "${kinds[nth]}" "${keys[nth]}"
    done
    run -0 esdb-archive delete -q --before now a
    if [[ $* == *configured* ]]; then assert_output --partial "--archive=$PWD/configured"; else assert_output ''; fi
    as_if_watched esdb-archive delete --before now a 2>person
    for nth in "${!kinds[@]}"; do check_expired "${kinds[nth]}" "${keys[nth]}"; done
    assert_not_exists ran
}

# check_removal STATUS TEXT SCAVENGE-OPTION...: the scavenge removes the events with that text from the locations in $kinds,
# or names those that it has left out and exits with that status.
check_removal() {
    local failure=$1 text=$2 kind where left=()
    shift 2
    for kind in "${kinds[@]}"; do has_text "$kind" "$text"; done
    run esdb-scavenge -q "$@"
    for kind in "${kinds[@]}"; do
        [[ $kind == former || $kind == command ]] || continue
        assert_output --regexp "not examined: .*$PWD/$kind"
        has_text "$kind" "$text"
        left+=("$(where_is "$kind")")
    done
    assert_equal "$status" $((${#left[@]} > 0 ? failure : 0))
    for where in "${left[@]}"; do run esdb-scavenge -q --archive="$where"; done
    assert_success
    for kind in "${kinds[@]}"; do run -1 has_text "$kind" "$text"; done
}

# has_text KIND TEXT
has_text() {
    find "$1/" -name '*.archive' -exec tar -xOf {} events.jsonl ';' >archived
    grep -q "$2" archived
}

check_changes() {
    local kind kinds=("$@") erasures
    echo "locations: $*"
    arrange "$@"
    for kind; do
        esdb-archive read --archive="$(where_is "$kind")" a -n 1 --jq .event_id -R
    done >ids
    mapfile -t erasures < <(sed 's/^/--erase=/' ids)
    check_removal 4 "$(<ids)" "${erasures[@]}"

    # A scavenge writes where the policy says, or else where the configuration says. Without either, it has to be told.
    local target=own options=(--archive)
    for kind in configured policy; do
        [[ $* != *$kind* ]] || target=$kind options=()
    done
    echo 5 | esdb-append -q --lines -t Line a
    run -0 esdb-scavenge -q "${options[@]}" --before-version 5 --no-require-snapshot a
    assert_output ''
    has_text "$target" '"version":4'

    esdb-stream delete --hard --confirm a a
    check_removal 9 '"stream_id":"a"'
}

# alone_and_in_pairs CHECK
alone_and_in_pairs() {
    local check=$1 first second
    set -- own policy configured former command
    for first; do
        shift
        "$check" "$first"
        for second; do "$check" "$first" "$second"; done
    done
}

@test "each action finds each kind of location, alone and in pairs, and deletes only from the store and its policies" {
    alone_and_in_pairs check_kinds
}

@test "erasures, scavenges and hard deletions reach each kind of location or name it, alone and in pairs" {
    alone_and_in_pairs check_changes
}

@test "a location that is gone fails only the reads that need it" {
    arrange former policy
    mv former away
    run -0 esdb-read --with-archive a --versions 2.. --count --strict
    assert_output 3
    run -9 esdb-read --with-archive a
    assert_output --partial "not searched: $PWD/former: no such"
    run -9 esdb-verify -q
    run -0 esdb-verify -q --no-warn missing-archives
    mkdir former # on the same file system, so it is no empty mount point
    run -5 esdb-verify -q
    run -9 esdb-read --with-archive=policy a
    assert_output --partial "not searched: $PWD/former"
}

@test "a second copy in a former directory is verified, but is neither read nor listed" {
    arrange former policy
    echo damage >former/a/2-3.archive
    run -0 esdb-read --with-archive a --count
    assert_output 5
    run -0 esdb-archive list
    assert_equal "$(jq -r .key <<<"$output" | xargs)" "${keys[*]}"
    run -5 esdb-archive verify -q
    run -5 esdb-verify -q
}

@test "an erasure does not deny an event that is in a former directory" {
    arrange former policy
    id=$(esdb-read a --with-archive -n 1 -R --jq .event_id)
    for option in --dry-run -q; do
        run -4 esdb-scavenge "$option" --erase "$id"
        assert_output --partial "$id: was not found, but may be in archives that were not searched"
        assert_output --partial "$PWD/former"
    done
}

@test "a former directory is not read once it was given up" {
    arrange former
    mv former away
    esdb-archive delete --lost --archive former
    mv away former
    assert_empty_stdout esdb-archive list
}

@test "a former directory of another user is not read" {
    needs_root
    arrange former
    chown nobody former
    run -9 esdb-read --with-archive a
    assert_output --partial "former: does not belong to the store's owner"
}

@test "a read by address finds a configured directory that the store has not recorded" {
    arrange own
    mv own/a configured
    echo "defaults: {retention: {archive: $PWD/configured}}" >config
    start_server
    run -0 esdb-read -S "$URL" --with-archive a --count
    assert_output 5
    expect 200 GET '/streams/a?with-archive&count'
    assert_output 5
}

@test "delete removes one of two copies, and names the other" {
    arrange own policy
    cp own/a/0-1.archive policy/a
    run -0 esdb-archive delete a/0-1.archive
    assert_output --partial "a copy remains in $PWD/policy"
    assert_not_exists own/a/0-1.archive
}

@test "relocate takes file: URLs" {
    arrange policy
    mv policy 'new disk'
    run -2 esdb-archive relocate policy file:relative
    assert_output --partial "relocate: 'file:relative' is not a local directory"
    esdb-archive relocate -q "file:$PWD/policy" "file:$PWD/new%20disk"
    run -0 esdb-read --with-archive a --count
    assert_output 5
}

@test "an expiry spares a stream's former directory, even if the policy of other streams still names it" {
    arrange former policy
    esdb-stream set --max-count 1 --archive=former c
    seq 2 | esdb-append -q --lines -t Line c
    esdb-scavenge -q
    assert_exists former/c/0-0.archive
    run -0 esdb-archive delete -q --before -1d a c
    assert_output ''
    run -0 esdb-archive delete -q --before now a c
    assert_output --partial "add --archive=$PWD/former"
    assert_equal "$(find former policy -name '*.archive')" former/a/0-1.archive
    esdb-stream set --no-archive a
    run -0 esdb-archive delete -q --before now a
    assert_output --partial "add --archive=$PWD/former"
    run -4 esdb-archive delete a/0-1.archive
    assert_exists former/a/0-1.archive
    esdb-archive delete -q --before now --archive=former a
    assert_not_exists former/a/0-1.archive
}

@test "delete does not take the intact copy of an archive for the damaged one" {
    arrange former policy
    echo damage >former/a/2-3.archive
    run -3 esdb-archive delete a/2-3.archive
    assert_output --partial "add --archive=$PWD/former"
    esdb-archive delete a/2-3.archive --archive=former
    esdb-verify -q
    run -0 esdb-read --with-archive a --count
    assert_output 5
}

@test "a read needs a location to be named only if that is a command" {
    arrange policy
    assert_empty_stderr esdb-read a --count
    arrange command
    run -9 esdb-read a --count
    assert_output --partial 'which runs only if you name it'
}

# read_around COMMAND [AS_OF]: runs it after the first event of a read, and prints how many follow.
read_around() {
    python3 -c 'import libesdb, subprocess, sys
events = libesdb.Store("store").read(libesdb.Query("a", as_of=int(sys.argv[2])) if sys.argv[2:] else "a", archive=True)
next(events)
subprocess.run(sys.argv[1], shell=True, check=True)
print(len(list(events)))' "$@"
}

@test "a read is judged by the archives that it listed when it began" {
    arrange policy policy
    mv policy/a/2-3.archive .
    run -1 read_around 'mv 2-3.archive policy/a'
    assert_output --partial 'versions 2..3 were archived, but are not in'
    mv policy/a/2-3.archive .
    run -1 read_around 'mv 2-3.archive policy/a' "$(esdb-read a --no-archive --jq .position)"
    assert_output --partial 'versions 2..3 were archived, but are not in'
    arrange
    run -0 read_around 'esdb-scavenge -q --archive --before-version 1 --no-require-snapshot a'
    assert_output 4
}
