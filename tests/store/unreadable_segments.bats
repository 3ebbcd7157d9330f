#!/usr/bin/env bats
# A segment that is missing, or cannot be read for a moment, never shortens an answer silently.
load ../lib/load

# The event at position N has the time @(start + N).
start=1767225600

setup() {
    esdb_setup
    new_store store --segment-size 64K
    seq 0 1999 | awk -v start=$start '{
        printf "{\"event_type\":\"T\",\"event_id\":\"e%d\",\"epoch_us\":%d000000,\"data\":\"%080d\"}\n", $1, start + $1, $1
    }' | esdb-append -q --preserve --batch 20 log
}

# assert_right_or_fails OUTPUT COMMAND...: makes each of the first reads of each segment fail in turn, and then all.
assert_right_or_fails() {
    local segment nth answer
    for segment in "$(realpath store)"/log/*.log; do
        for nth in 1 2 3 1+; do
            answer=$(ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 \
                strace -qq -A -o calls -P "$segment" -e "inject=pread64:error=EIO:when=$nth" "${@:2}") || continue
            assert_equal "$answer" "$1"
        done
    done
    grep -q INJECTED calls
}

@test "every way to read reports a missing segment" {
    local segments=(store/log/*.log) segment
    mkdir aside
    for segment in "${segments[@]:0:2}"; do
        mv "${segment%log}"* aside
        run -5 esdb-read --all -c
        run -5 esdb-read --all -c --reverse
        run -5 esdb-read --all -c -t T
        run -5 esdb-read --all -c -t T --reverse
        run -5 esdb-read --all -c -t T --since @$((start + 5)) --until @$((start + 500))
        run -5 esdb-read --all -c --as-of @$((start + 500))
        run -5 esdb-read --all -c --reverse --until @$((start + 500))
        run -5 esdb-read log -c
        run -5 esdb-read 'l*' -c
        run -5 esdb-tail --all -t T --from start --until-end --fields position
        run -5 esdb-trace chain unknown
        run -5 esdb-backup restore -q --to @$((start + 500)) store new
        mv aside/* store/log
    done
}

@test "a read by type shows the events after a missing beginning" {
    rm store/log/0000000000000001.*
    assert_equal "$(esdb-read --all -t T --fields position)" "$(esdb-read --all --fields position)"
    run -5 esdb-read --all -t T --to pos:5
    run -0 esdb-read --all -t T --from pos:1900 -c
    assert_output 100
}

@test "a read from a position passes over no segment because of an error" {
    assert_right_or_fails 1990 esdb-read --all -t T --from pos:10 -c
}

@test "a search for a time passes over no segment because of an error" {
    assert_right_or_fails 1400 esdb-read --all --as-of @$((start + 1399)) -c
}

@test "an error does not let a store delete the archive of another history" {
    mkdir cold
    esdb-backup restore -q store sibling
    rm -r store
    esdb-backup restore -q sibling store
    seq -f %080g 2000 | esdb-append -q --lines -t T --batch 20 later
    seq -f %080g 2000 | esdb-append -q -S sibling --lines -t T --batch 20 later
    esdb-scavenge -q -S sibling --archive="$PWD/cold" --before-version 1000 --no-require-snapshot later
    assert_right_or_fails 'a refusal' esdb-archive delete --archive "$PWD/cold" later/0-999.archive
    [ -e cold/later/0-999.archive ]
}

@test "a line does not lose its time because the archive before it cannot be read" {
    printf '%b\n' '2024-03-01 10:00:00 a' '\tat b' '\tat c' | esdb-append -q --lines -t Line cut
    esdb-scavenge -q --no-require-snapshot --before-version 1 --archive cut
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 run -1 \
        strace -fqq -o calls -P "$(realpath store)/archive/cut/0-0.archive" -e inject=read,pread64,mmap:error=EIO \
        esdb-read cut --with-archive --versions 2.. --log-time .data --since 2024-01-01 -c
    assert_output --regexp '(I/O|Input/output) error'
}

@test "a read that needs no damaged segment still reports a missing one" {
    new_store rare --segment-size 64K
    for n in 0 1 2 3; do
        esdb-append -q -t Rare -d n=$n rare
        seq -f %07000.0f 17 | esdb-append -q --lines -t Line --batch 1 filler
    done
    local logs=(rare/log/*.log) damaged missing options
    local ways=('rare --from 15' 'rare -r -n 2' 'rare --versions 1..' 'r* --from 15' '--all -t Rare --from 15')
    set -f
    for options in "${ways[@]}"; do
        # shellcheck disable=SC2086 # several options
        esdb-read $options >"intact $options"
    done
    for damaged in "${logs[@]:0:2}"; do
        for missing in "${logs[@]:2:${#logs[@]}-3}"; do
            mv "$missing" away
            head -c 64 "$damaged" >header
            chmod u+w "$damaged"
            head -c 64 /dev/zero | dd of="$damaged" conv=notrunc status=none
            for options in "${ways[@]}"; do
                echo "with $damaged damaged and $missing missing: $options"
                # shellcheck disable=SC2086
                run_split esdb-read $options
                [ "$status" -eq 5 ] || assert_equal "$status $output" "0 $(<"intact $options")"
            done
            dd if=header of="$damaged" conv=notrunc status=none
            mv away "$missing"
        done
    done
}

@test "damage anywhere in a stream's newest event is reported, also if the active segment has no other" {
    local earlier n active begin end offset
    for earlier in 0 1; do
        new_store "rare-$earlier" --segment-size 64K
        esdb-append -q -t Rare -d n=0 rare
        seq -f %07000.0f 17 | esdb-append -q --lines -t Line --batch 1 filler
        [ $earlier -eq 0 ] || esdb-append -q -t Rare -d n=1 rare
        esdb-append -q -t Line -d n=BEGIN filler
        esdb-append -q -t Rare -d n=END rare
        for n in 1 2 3; do esdb-append -q -t Line -d n=$n filler; done
        esdb-read rare >intact
        active=$(printf '%s\n' "rare-$earlier"/log/*.log | tail -n 1)
        begin=$(grep -abo BEGIN "$active" | cut -d: -f1)
        end=$(grep -abo END "$active" | cut -d: -f1)
        cp "$active" original
        for offset in $(seq "$begin" 4 "$end"); do
            echo "after $earlier events, at offset $offset"
            printf X | dd of="$active" bs=1 seek="$offset" conv=notrunc status=none
            run_split esdb-read rare
            [ "$status" -eq 5 ] || assert_equal "$status $output" "0 $(<intact)"
            dd if=original of="$active" conv=notrunc status=none
        done
    done
}

@test "events whose deletion is damaged are not shown in silence" {
    new_store rare --segment-size 64K
    esdb-append -q -t Rare -d n=0 kept
    esdb-append -q -t Rare -d n=1 gone
    seq -f %07000.0f 17 | esdb-append -q --lines -t Line --batch 1 filler
    esdb-stream delete gone
    esdb-append -q -t Line -d n=1 filler
    local logs=(rare/log/*.log) name options
    local active=${logs[-1]}
    name=$(grep -abo '\$meta:gone' "$active" | cut -d: -f1)
    printf X | dd of="$active" bs=1 seek=$((name + 20)) conv=notrunc status=none
    for options in '-t Rare' '-t Rare -c' '-t Rare -r -n 1' '-n 2' '--to pos:5' '-c'; do
        echo "$options"
        # shellcheck disable=SC2086 # several options
        run_split -5 esdb-read --all $options
        assert_equal "$(grep -c "${active##*/}" <<<"$stderr")" 1
    done
    run -0 esdb-read --all --from pos:20 -c
    assert_output 1
}
