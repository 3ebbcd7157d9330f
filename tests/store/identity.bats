#!/usr/bin/env bats
# Parts of a store that are missing, older, exchanged or of another store; positions of another history.
load ../lib/load

# producer STORE: a process that has the store open and appends the lines written to descriptor 7; sets writer.
producer() {
    mkfifo lines
    esdb-append -S "$1" --batch 1 a <lines >acks 2>err 7>&- &
    writer=$!
    exec 7>lines
    echo '{"event_type":"First"}' >&7
    wait_for 30 test -s acks
}

# assert_ends STATUS: so the producer ends, by itself or with its input.
assert_ends() {
    exec 7>&-
    local rc=0
    wait "$writer" || rc=$?
    assert_equal "$rc" "$1"
}

@test "a log without store.yaml is a damaged store: no tool replaces it with a new one" {
    esdb-init --segment-size 64K s
    events 2000 a | esdb-append -q -S s --batch 100
    [ "$(ls s/log/*.log | lines_of)" -gt 1 ]
    before=$(cat s/log/*.log | cksum)
    cp s/store.yaml kept
    rm s/store.yaml
    for command in 'esdb-init s' 'esdb-init --if-missing s' 'esdb-append -S s --create b' 'esdb-read -S s --all'; do
        run_split bash -c "echo '{\"event_type\":\"A\"}' | $command"
        assert_equal "$command: $status" "$command: 5"
        assert_regex "$stderr" 'damaged store: log/ contains events, but store.yaml is missing'
    done
    assert_equal "$(cat s/log/*.log | cksum)" "$before"
    esdb-init --from-log --segment-size 64K s
    diff <(grep -v '^created_us' kept) <(grep -v '^created_us' s/store.yaml)
    assert_equal "$(esdb-read -S s --all --count)" 2000
    echo '{"event_type":"A"}' | esdb-append -q -S s b
    esdb-verify -q s
}

@test "esdb-init --from-log accepts only a log that has lost nothing but its store.yaml" {
    esdb-init s
    run_split esdb-init --from-log s
    assert_message 2 'esdb-init: s: already an event store; --if-missing accepts that'
    rm s/store.yaml
    run_split esdb-init --from-log s
    assert_message 2 'esdb-init: s: the log contains no events; run esdb-init without --from-log'
    esdb-init s # as after a creator that died
    echo '{"event_type":"A"}' | esdb-append -q -S s a
    esdb-backup -q -S s b
    rm s/store.yaml b/store.yaml
    run_split esdb-init --from-log --store-id 01234567-89ab-cdef-0123-456789abcdef s
    assert_message 2 'esdb-init: s: the log belongs to a store with a different id'
    run_split esdb-init --from-log b
    assert_message 2 'esdb-init: b: is a backup: copy store.yaml from another backup'
    mkdir empty
    run_split esdb-init --from-log empty
    assert_equal "$status" 1
}

@test "a read-only user cannot open the lock file, even in older stores" {
    umask 022
    esdb-init s
    assert_equal "$(stat -c %a s/lock s/head 2>/dev/null | head -n 1)" 600
    chmod 644 s/lock
    echo '{"event_type":"A"}' | esdb-append -q -S s a
    assert_equal "$(stat -c %a s/lock)" 600
    assert_equal "$(stat -c %a s/head)" 640
    chmod 664 s/lock # the group was given the right to append
    echo '{"event_type":"A"}' | esdb-append -q -S s a
    assert_equal "$(stat -c %a s/lock)" 660
}

@test "a producer whose store was moved away stops: nothing is acknowledged that is not in the store" {
    new_store s
    producer s
    esdb-backup -q -S s b
    mv s away
    esdb-backup -q restore b s
    echo '{"event_type":"Second"}' >&7
    assert_ends 6
    assert_regex "$(cat err)" 's: the store was moved away or replaced since this process opened it'
    assert_equal "$(lines_of acks)" 1
    assert_equal "$(esdb-read -S away --all --count)" 1
}

@test "a copy that was made during an append does not wait for that appender" {
    esdb-init original
    esdb-append -q -S original -t A --no-data a
    cp -a original copy
    # Any valid word, here the generation, stands for the inode of the original's lock file. Its holder still runs.
    python3 - $$ <<'PY'
import sys
with open('copy/head', 'r+b') as head:
    word = head.read()[64:72]
    head.seek(288)
    head.write(word + int(sys.argv[1]).to_bytes(4, sys.byteorder))
PY
    run -0 esdb-read -S copy a
    esdb-append -q -S copy -t B --no-data a
}

@test "a producer whose lock file was removed stops, and others continue" {
    new_store s
    producer s
    rm s/lock
    echo '{"event_type":"Other"}' | esdb-append -q -S s b
    echo '{"event_type":"Second"}' >&7
    assert_ends 6
    assert_regex "$(cat err)" 's/lock: was removed or replaced'
    assert_equal "$(esdb-read -S s --all --count)" 2
}

@test "a producer whose log was removed or replaced stops" {
    local what
    for what in 'rm -r s/log' 'mv s/log s/old' 'mv s/log s/old; cp -r s/old s/log' 'cp s/log/*1.log new; mv -f new s/log/*1.log'; do
        rm -rf s lines acks err new
        new_store s
        producer s
        eval "$what"
        echo '{"event_type":"Second"}' >&7
        assert_ends 6
        assert_regex "$(cat err)" 's/log/0000000000000001.log: was removed or replaced since'
        assert_equal "$(lines_of acks)" 1
    done
}

@test "a producer continues when a directory above its store is renamed" {
    mkdir above
    new_store above/s
    cd above
    producer s
    mv ../above ../renamed
    echo '{"event_type":"Second"}' >&7
    assert_ends 0
    assert_equal "$(lines_of acks)" 2
}

@test "a follower says that its store was moved away" {
    new_store s
    echo '{"event_type":"A"}' | esdb-append -q -S s a
    esdb-tail -S s --all >out 2>err &
    tail=$!
    wait_for 30 test -s out
    mv s away
    rc=0
    wait "$tail" || rc=$?
    assert_equal "$rc" 6
    assert_regex "$(cat err)" 'was moved away or replaced'
}

@test "an older copy over a newer store: nothing is appended in front of later segments" {
    esdb-init --segment-size 64K s
    events 100 a | esdb-append -q -S s --batch 10
    cp -r s copy
    events 3000 a 100 | esdb-append -q -S s --batch 10
    cp -rf copy/. s/
    run_split bash -c 'esdb-read -S s --all --count'
    assert_equal "$status" 5
    assert_regex "$stderr" 'before it are missing; was an older copy put over the store\?'
    run_split bash -c 'echo "{\"event_type\":\"A\"}" | esdb-append -S s b'
    assert_equal "$status" 5
    assert_output ''
    rm s/head # the end of the log is found without it, behind the later segments
    run_split bash -c 'echo "{\"event_type\":\"A\"}" | esdb-append -S s b'
    assert_equal "$status" 5
    assert_output ''
    assert_regex "$stderr" 'before it are missing; was an older copy put over the store\?'
    # Without them the older copy is a store like any other.
    find s/log -name '*.log' ! -name 0000000000000001.log -delete
    echo '{"event_type":"A"}' | esdb-append -q -S s b
    assert_equal "$(esdb-read -S s --all --count)" 101
}

@test "a copy that was made just now, over a newer store: its index does not hide the later segments" {
    esdb-init --segment-size 64K s
    events 300 a | esdb-append -q -S s --batch 10
    cp -r s copy
    events 3000 a 300 | esdb-append -q -S s --batch 10
    cp -rf copy/. s/
    run_split bash -c 'echo "{\"event_type\":\"A\"}" | esdb-append -S s b'
    assert_equal "$status" 5
    assert_output ''
}

@test "a diverged copy over a store: no segment is skipped" {
    esdb-init --segment-size 64K s
    events 300 a | esdb-append -q -S s --batch 10
    cp -r s copy
    events 600 b | esdb-append -q -S copy --batch 7
    events 400 c | esdb-append -q -S s --batch 10
    cp -rf copy/. s/
    assert_equal "$(find s/log -name '*.log' | wc -l)" 3 # the second ones have different names
    run_split esdb-read -S s --all --count
    assert_equal "$status" 5
    assert_output 900
    assert_regex "$stderr" 'the previous segment contains frame [0-9]+ too; was an older copy put over the store\?'
    run_split bash -c 'echo "{\"event_type\":\"A\"}" | esdb-append -S s b'
    assert_equal "$status" 5
    assert_output ''
}

@test "--cursor-file of another history is reported: nothing is skipped" {
    new_store s
    export ESDB_STORE=$PWD/s
    events 2 a | esdb-append -q
    esdb-backup -q b
    events 3 a 2 | esdb-append -q
    esdb-tail --all --cursor-file c --from start --until-end >out
    assert_equal "$(lines_of out)" 5
    assert_empty_stdout esdb-tail --all --cursor-file c --until-end
    rm -r s
    esdb-backup -q restore b s
    for n in 2 4; do # shorter than it was, and longer
        events 2 new "$n" | esdb-append -q
        run_split esdb-tail --all --cursor-file c --until-end
        assert_equal "$status" 9
        assert_output ''
        assert_regex "$stderr" 'position 5 is of another history of the store'
    done
    # One of an older version tells no history: it goes on while nothing proves that it is wrong.
    head -n 1 c >old
    assert_equal "$(esdb-tail --all --cursor-file old --until-end | lines_of)" 1
}

@test "a cursor from before the backup resumes in the restored store" {
    new_store s
    export ESDB_STORE=$PWD/s
    events 2 a | esdb-append -q
    esdb-tail --all --cursor-file c --from start --until-end >out
    esdb-backup -q b
    rm -r s
    esdb-backup -q restore b s
    events 1 a 2 | esdb-append -q
    assert_equal "$(esdb-tail --all --cursor-file c --until-end | jq .data.n)" 2
}

@test "events at reused positions get different ids with --source" {
    new_store s
    export ESDB_STORE=$PWD/s
    events 1 a | esdb-append -q
    esdb-backup -q b
    rm -r s
    esdb-backup -q restore b s
    events 1 a 1 | esdb-append -q
    # shellcheck disable=SC2016
    esdb-tail --name n --all --from start --once --exec -- sh -c 'echo "$ESDB_SOURCE"' >out
    incarnation=$(sed -n 's/^incarnation: 0x//p' s/store.yaml)
    assert_equal "$(paste -sd' ' out)" "n:0 n@$incarnation:1"
}

@test "a scavenging plan of another history is refused" {
    new_store s
    export ESDB_STORE=$PWD/s
    events 4 a | esdb-append -q
    esdb-backup -q b
    events 4 a 4 | esdb-append -q
    esdb-scavenge --plan --keep 2 --no-require-snapshot a >plan
    rm -r s
    esdb-backup -q restore b s
    events 9 a 4 | esdb-append -q
    run_split esdb-scavenge -q --apply plan
    assert_equal "$status" 9
    assert_regex "$stderr" 'of another history of the store'
    assert_equal "$(esdb-read a --count)" 13
}

@test "an index of another history is not taken for that of the log" {
    local store
    for store in a b; do
        esdb-init --segment-size 64K $store
        events 2000 $store | esdb-append -q -S $store --batch 100 "$store"
    done
    cp -f b/log/*.idx a/log/
    assert_equal "$(esdb-read -S a a --count)" 2000
    assert_equal "$(esdb-stream list -S a | jq -c '[.stream_id, .count]')" '["a",2000]'
}

@test "a log without its last segments is damaged, and what is there is counted" {
    esdb-init --segment-size 64K s
    events 2000 a | esdb-append -q -S s --batch 100 a
    local last
    last=$(find s/log -name '*.log' | sort | tail -n 1)
    rm "$last"
    run_split esdb-verify s
    assert_equal "$status" 5
    assert_regex "$output" 'the log ends with frame'
    assert_regex "$output" "damaged: $(esdb-read -S s --all --count 2>/dev/null) events"
    rm s/log/*.log
    run_split esdb-verify s
    assert_equal "$status" 5
    assert_regex "$output" 'damage: log: 0: frames 1 to [0-9]+ are missing'
    run_split esdb-read -S s --all
    assert_equal "$status" 5
}

# copy_of STORE: a copy, s, as `cp -r` makes it.
copy_of() {
    rm -rf s
    cp -r "$1" s
    chmod -R u+w s
}

# assert_incomplete COUNT WHAT: all that is whole is shown, esdb-verify names what lacks, and nothing is appended.
assert_incomplete() {
    local what
    for what in --all a; do
        run_split esdb-read -S s "$what" --count
        assert_equal "$what: $status $output" "$what: 5 $1"
    done
    run_split esdb-verify s
    assert_equal "$status" 5
    assert_regex "$output" "$2"
    before=$(cat s/log/*.log | cksum)
    run_split bash -c "echo '{\"event_type\":\"A\"}' | esdb-append -S s b"
    assert_equal "$status" 5
    assert_output ''
    assert_equal "$(cat s/log/*.log | cksum)" "$before"
}

@test "reading a stream reports a missing segment once" {
    esdb-init --segment-size 64K s
    events 1500 a | esdb-append -q -S s --batch 10
    rm "$(find s/log -name '*.log' | sort | sed -n 2p)"
    run_split esdb-read -S s b
    assert_message 5 'esdb-read: s/log/0000000000000001.log: the segment after it is missing'
}

@test "a copy that lacks log files is distinguished from a whole one, with and without its head" {
    esdb-init --segment-size 64K whole
    events 2500 a | esdb-append -q -S whole --batch 10 a
    local head names
    mapfile -t names < <(cd whole/log && ls ./*.log)
    [ "${#names[@]}" -ge 4 ]
    for head in head none; do
        copy_of whole
        rm -f "s/$head" "s/log/${names[-1]}"
        assert_incomplete "$((16#$(basename "${names[-1]}" .log) * 10 - 10))" 'and the segment after it is missing'
        copy_of whole
        rm -f "s/$head" "s/log/${names[0]}"
        assert_incomplete "$((2510 - 16#$(basename "${names[1]}" .log) * 10))" 'frames 1 to [0-9]+ are missing'
        copy_of whole
        rm -f "s/$head" "s/log/${names[1]}"
        assert_incomplete "$((2500 - (16#$(basename "${names[2]}" .log) - 16#$(basename "${names[1]}" .log)) * 10))" \
            'frames [0-9]+ to [0-9]+ are missing'
        copy_of whole
        rm -f "s/$head"
        assert_equal "$(esdb-read -S s --all --count)" 2500
        echo '{"event_type":"A"}' | esdb-append -q -S s b
    done
}

@test "the log files of another history in place of the store's own are damage, not a shorter store" {
    esdb-init --segment-size 64K one
    events 500 a | esdb-append -q -S one --batch 10 a
    cp -r one other
    events 2000 a 500 | esdb-append -q -S one --batch 10 a
    events 1000 a 500 | esdb-append -q -S other --batch 10 a
    copy_of one
    rm s/log/*.log
    cp other/log/*.log s/log
    assert_incomplete 1500 'the log ends with frame'
    copy_of one # some of them
    cp -f other/log/"$(cd other/log && ls ./*.log | sed -n 2p)" s/log
    run_split esdb-read -S s --all --count
    assert_equal "$status" 5
    run_split esdb-read -S s a --count
    assert_equal "$status" 5
}

@test "a poison file alone refuses appends" {
    new_store s
    echo '{"event_type":"A"}' | esdb-append -q -S s a
    echo 'writing the log: Input/output error' >s/poison
    run_split bash -c "echo '{\"event_type\":\"A\"}' | esdb-append -S s a"
    assert_equal "$status" 1
    assert_regex "$stderr" 's: poisoned by an I/O error: writing the log'
    esdb-verify --repair -q s
    echo '{"event_type":"A"}' | esdb-append -q -S s a
}

@test "zeros within the last appends of a copy are damage, not the end of the log" {
    new_store whole
    events 60 a | esdb-append -q -S whole --batch 1 a
    copy_of whole
    local log=s/log/0000000000000001.log at
    at=$(($(grep -abo '"n":57' $log | head -n 1 | cut -d: -f 1) / 512 * 512))
    dd if=/dev/zero of=$log bs=512 seek=$((at / 512)) count=1 conv=notrunc status=none
    run_split esdb-read -S s --all --count
    assert_equal "$status" 5
    run_split bash -c "echo '{\"event_type\":\"A\"}' | esdb-append -S s a"
    assert_equal "$status" 5
    assert_output ''
    assert_not_exists s/quarantine
}

@test "an older segment in the place of a newer one is reported by every kind of read" {
    new_store s
    events 100 a | esdb-append -q -S s --batch 10 a
    cp s/log/0000000000000001.log old
    events 200 a 100 | esdb-append -q -S s --batch 10 a
    cat old >s/log/0000000000000001.log
    local what
    for what in --all a; do
        run_split esdb-read -S s "$what" --count
        assert_equal "$what: $status $output" "$what: 5 100"
    done
    run_split bash -c "echo '{\"event_type\":\"A\"}' | esdb-append -S s a"
    [ "$status" -ne 0 ]
    assert_output ''
}

@test "a store whose only log file is missing: status 5 names that file, also while head is there" {
    new_store
    events 10 a | esdb-append -q
    mv store/log/0000000000000001.log kept
    for wanted in '--all' a; do
        run_split esdb-read "$wanted"
        assert_failure 5
        assert_equal "$output" ''
        assert_regex "$stderr" 'store/log/0000000000000001.log: the segment is missing'
    done
    mv kept store/log/0000000000000001.log
    assert_equal "$(esdb-read --all --count)" 10
}
