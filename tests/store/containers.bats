#!/usr/bin/env bats
# The tools in containers: as process 1, with a group that is not mapped, and on a volume that the kubelet has prepared.
load ../lib/load
load ../lib/cluster

as_process_1=(unshare --map-current-user --pid --mount-proc --kill-child)
as_mapped_root=(unshare --map-root-user)

teardown() {
    [ -z "${container:-}" ] || kill -KILL "$container" 2>/dev/null || true
    cluster_stop
}

needs_namespaces() {
    "${as_process_1[@]}" true || skip 'needs user namespaces'
}

process_1_is_idle() {
    process_1=$(pgrep -P "$container") && is_idle "$process_1"
}

# ends_with SIGNAL STATUS: sends the signal to process 1 once it waits.
ends_with() {
    local status=0
    wait_for 30 process_1_is_idle
    kill "-$1" "$process_1"
    wait_for 30 has_ended "$container"
    wait "$container" || status=$?
    container=
    assert_equal "$status" "$2"
}

# share_with_unmapped_group DIRECTORY...
share_with_unmapped_group() {
    chgrp -R 4321 "$@"
    chmod -R g=u,o= "$@"
}

@test "process 1 obeys SIGTERM and SIGINT, whether or not the tool has work to finish" {
    needs_namespaces
    new_store
    mkfifo input
    for command in 'esdb-fold --merge' 'esdb-append --lines -t Line log'; do
        for signal in TERM INT; do
            # shellcheck disable=SC2086 # words
            "${as_process_1[@]}" env --default-signal=INT $command <>input 3>&- &
            container=$!
            ends_with "$signal" $((128 + $(kill -l "$signal")))
        done
    done
}

@test "esdb-stat leaves the temporary file of another process 1 alone" {
    needs_namespaces
    new_store
    echo 'half of the metrics of another container' >esdb.prom.1.tmp
    "${as_process_1[@]}" esdb-stat --prometheus=esdb.prom
    grep -q '^esdb_' esdb.prom
    assert_equal "$(echo esdb.prom*)" 'esdb.prom esdb.prom.1.tmp'
}

@test "--if-free leaves a subscription to another process 1" {
    needs_namespaces
    cluster_start a
    esdb-append -q -S a -t Placed --no-data order
    "${as_process_1[@]}" esdb-tail -S a --name mailer order >handled 3>&- &
    container=$!
    wait_for 30 test -s handled
    run -0 "${as_process_1[@]}" esdb-tail -S a --name mailer order --once --if-free
    assert_output ''
    ends_with TERM 0
}

@test "an unmapped group fails no index, erasure, archive or backup" {
    needs_root
    needs_namespaces
    for inherits in g-s g+s; do
        new_store "$inherits" --segment-size 64K
        share_with_unmapped_group "$inherits"
        find "$inherits" -type d -exec chmod "$inherits" {} +
        "${as_mapped_root[@]}" esdb-append -q -t Moved --event-id e1 -d street=Elmstreet person
        events 1500 a | "${as_mapped_root[@]}" esdb-append -q --batch 100
        assert [ -n "$(find "$inherits" -name '*.idx')" ]
        "${as_mapped_root[@]}" esdb-scavenge -q --erase e1
        run -1 grep -rl Elmstreet "$inherits"
        "${as_mapped_root[@]}" esdb-scavenge -q --keep 100 --no-require-snapshot --archive a
        "${as_mapped_root[@]}" esdb-backup -q "$inherits.backup"
        "${as_mapped_root[@]}" esdb-verify
        assert_equal "$(esdb-read --with-archive --count a)" 1500
        assert_empty_stdout find "$inherits" \( -type d -o -name '*.idx' \) ! -gid 4321 -perm /070
    done
    assert_empty_stdout find g+s -name '*.idx' ! -perm -040
}

@test "esdb-crypt creates keys in a directory with an unmapped group" {
    needs_root
    needs_namespaces
    esdb-crypt keygen --keys keys --master master
    share_with_unmapped_group keys
    events 1 a | "${as_mapped_root[@]}" esdb-crypt encrypt --keys keys --master master --subject .stream_id --field .data >encrypted
    esdb-crypt decrypt --keys keys --master master <encrypted | jq_true '.data.n == 0'
    assert_empty_stdout find keys ! -gid 4321 -perm /070
}

@test "a node runs on a store with an unmapped group" {
    needs_root
    needs_namespaces
    cluster_start a
    kill_node a TERM
    share_with_unmapped_group a
    "${as_mapped_root[@]}" esdb-raftd -c a.yaml 2>>a.log 3>&- &
    container=$!
    wait_for 30 healthy a
    esdb-append -q -S a -t Placed --no-data order
    assert_equal "$(find a -type s -printf %m)" 600
}

@test "a node starts again after its whole volume was opened to its group" {
    cluster_start a
    kill_node a TERM
    chmod -R ug+rw .
    run -7 esdb-raftd -c a.yaml --check-config
    start_node a
    wait_for 30 healthy a
    assert_equal "$(stat -c %a a.key)" 600
    grep -q 'a.key: its group could read this secret key' a.log
}

@test "any other key that others can read is refused, and keeps its mode" {
    cluster_configure a
    for modes in 750:660 770:640 770:664 777:666; do
        chmod "${modes%:*}" .
        chmod "${modes#*:}" a.key
        run -7 unless_it_hangs esdb-raftd -c a.yaml --bootstrap
        assert_output --partial 'chmod 600'
        assert_equal "$(stat -c %a a.key)" "${modes#*:}"
    done
}

@test "a key of another user or group is refused, even on a volume that was opened to that group" {
    needs_root
    cluster_configure a
    chmod -R ug+rw .
    for owner in 0:4321 4321:0; do
        chown "$owner" . a.key
        run -7 unless_it_hangs esdb-raftd -c a.yaml --bootstrap
        assert_output --partial 'chmod 600'
    done
}
