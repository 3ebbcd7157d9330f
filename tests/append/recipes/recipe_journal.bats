#!/usr/bin/env bats
# The recipe for journald, with journal files and a journald that belong to the tests. They need no root.
# The test of rotation makes 5 runs, or 200 with FULL_SIZE=1.
load ../../lib/load
load ../../lib/recipes

FIRST_BOOT=11111111111111111111111111111111
SECOND_BOOT=22222222222222222222222222222222
THIS_BOOT=$(tr -d - </proc/sys/kernel/random/boot_id)

setup() {
    recipes_setup
    mkdir journal
    export IMPORTED=journal
    export JOURNAL_STREAM=8:1234 # systemd sets this for every service
}

# log FILE FIRST LAST [BOOT]: writes numbered entries with messages of 5000 bytes.
log() {
    seq "$2" "$3" | awk -v boot="${4:-$FIRST_BOOT}" -v machine="${MACHINE:-1}" -v ahead="${SECONDS_AHEAD:-0}" '{
        printf "__REALTIME_TIMESTAMP=%d%06d\n__MONOTONIC_TIMESTAMP=%d\n", 1700000000 + ahead, $1, $1 + 1
        printf "_BOOT_ID=%s\n_MACHINE_ID=%032d\n_TRANSPORT=kernel\nN=%d\nMESSAGE=%05000d\n\n", boot, machine, $1, $1
    }' >fields
    /lib/systemd/systemd-journal-remote -o "$PWD/journal/$1.journal" - <fields
}

@test "each entry is imported once and whole, through kills, an outage and a rotation" {
    log first 0 49
    kill_imports from-journal -D journal
    mv journal away
    run ! from-journal -D journal
    mv away journal
    log second 50 99
    from-journal -D journal
    assert_empty_stdout from-journal -D journal
    assert_imported 100 '.data | select(.MESSAGE | length == 5000) | .N'
}

@test "no entry is skipped when that of the cursor has been deleted" {
    log first 0 4
    from-journal -D journal
    rm journal/first.journal
    log second 5 9
    run -0 from-journal -D journal
    assert_output --partial 'warning: the last imported entry was deleted'
    assert_empty_stdout from-journal -D journal
    assert_imported 10 .data.N
}

@test "the import continues when a crash has taken the newest entries away" {
    log first 0 2
    log second 3 4
    from-journal -D journal
    rm journal/second.journal
    log third 5 9 "$SECOND_BOOT"
    assert_empty_stdout from-journal -D journal
    assert_imported 10 .data.N
}

@test "the import continues when the boot after a power cut uses sequence numbers again" {
    log system 0 4
    cp journal/system.journal durable
    log system 5 9
    from-journal -D journal
    cp durable journal/system.journal
    log system 10 19 "$SECOND_BOOT"
    assert_empty_stdout from-journal -D journal
    assert_empty_stdout from-journal -D journal
    assert_imported 20 .data.N
}

@test "entries from a clock that was ahead are not imported again after a power cut" {
    SECONDS_AHEAD=7200 log system 0 1
    log system 2 4
    cp journal/system.journal durable
    log system 5 9
    from-journal -D journal
    cp durable journal/system.journal
    log system 10 19 "$SECOND_BOOT"
    assert_empty_stdout from-journal -D journal
    assert_empty_stdout from-journal -D journal
    assert_imported 20 .data.N
}

@test "the import continues when a power cut has damaged the file of a whole boot" {
    log first 0 4
    log second 5 9 "$SECOND_BOOT"
    from-journal -D journal
    truncate -s 4096 journal/second.journal
    mv journal/second.journal journal/second.journal~
    log third 10 14 "$THIS_BOOT"
    run -0 from-journal -D journal
    assert_output --partial 'second.journal~'
    assert_imported 15 .data.N
}

@test "the import fails if a new journal begins before the cursor, and a new name continues" {
    log first 5 9
    from-journal -D journal
    rm journal/first.journal
    log second 0 4 "$SECOND_BOOT"
    run -1 from-journal -D journal
    assert_output --partial 'gone back in time'
    RESUME=journal-2 from-journal -D journal
    assert_equal "$(esdb-read journal | jq -r .data.N | xargs)" '5 6 7 8 9 0 1 2 3 4'
}

@test "the import fails if the current boot begins before the cursor" {
    log first 5 9
    from-journal -D journal
    log second 10 14 "$THIS_BOOT"
    mv journal/second.journal punctual
    log second 3 14 "$THIS_BOOT"
    run -1 from-journal -D journal
    assert_output --partial 'gone back in time'
    mv punctual journal/second.journal
    assert_empty_stdout from-journal -D journal
    assert_equal "$(esdb-read journal --count)" 10
}

@test "the import fails if a boot without a run begins before the cursor" {
    log first 5 9
    from-journal -D journal
    log second 0 4 "$SECOND_BOOT"
    log third 10 14 "$THIS_BOOT"
    run -1 from-journal -D journal
    assert_output --partial 'gone back in time'
    assert_equal "$(esdb-read journal --count)" 5
}

@test "each machine gets its own import" {
    log first 5 9
    from-journal -D journal
    MACHINE=2 log other 0 4 "$SECOND_BOOT"
    run -1 from-journal -D journal
    assert_output --partial 'import each machine by itself'
    assert_empty_stdout from-journal -D journal "_MACHINE_ID=$(printf %032d 1)"
    RESUME=other from-journal -D journal "_MACHINE_ID=$(printf %032d 2)"
    assert_equal "$(esdb-read journal | jq -r .data.N | xargs)" '5 6 7 8 9 0 1 2 3 4'
}

@test "the import fails if the user may read only a part of the journal" {
    log first 0 4
    log second 5 9
    chmod 644 journal/second.journal
    chmod 000 journal/first.journal
    WRAPPED=$PATH
    if [ "$(id -u)" -eq 0 ]; then
        # shellcheck disable=SC2016 # the wrapper expands its own variables
        wrap journalctl 'exec setpriv --reuid=65534 --regid=65534 --clear-groups "$real" "$@"'
    fi
    run -1 env PATH="$WRAPPED" from-journal -D journal
    assert_output --partial 'cannot read the whole journal'
    chmod 644 journal/first.journal
    PATH=$WRAPPED from-journal -D journal
    assert_imported 10 .data.N
}

@test "filters are not given together with -F, which journalctl 262 refuses" {
    log first 0 4
    mkdir spy
    # shellcheck disable=SC2016 # the script expands its own arguments
    printf '#!/bin/sh\necho "$*" >>calls\nexec %s "$@"\n' "$(command -v journalctl)" >spy/journalctl
    chmod +x spy/journalctl
    PATH=$PWD/spy:$PATH from-journal --since 2020-01-01 -D journal --until=2030-01-01 "_BOOT_ID=$FIRST_BOOT"
    assert_equal "$(grep -e ' -F ' calls)" $'-D journal -F _MACHINE_ID\n-D journal -F _BOOT_ID'
    assert_imported 5 .data.N
}

@test "imports with different filters do not share a cursor" {
    log first 0 4
    from-journal -D journal N=3 --since 2020-01-01
    assert_empty_stdout from-journal -D journal N=3
    run -1 from-journal -D journal N=1
    assert_output --partial 'give each filter its own RESUME'
    RESUME=other from-journal -D journal N=1
    assert_equal "$(esdb-read journal | jq -r .data.N | xargs)" '3 1'
}

@test "a pattern that matches nothing is no failure" {
    log first 0 4
    assert_empty_stdout from-journal -D journal -g '7$'
    log second 5 9
    assert_empty_stdout from-journal -D journal -g '7$'
    assert_empty_stdout from-journal -D journal -g '7$'
    assert_equal "$(esdb-read journal | jq -r .data.N | xargs)" 7
}

@test "the import continues the cursor named journal, and the stream can be chosen" {
    log first 0 4
    journalctl -D journal -o json | esdb-append -q --resume journal --cursor .__CURSOR -t Entry --map metadata.cursor=.__CURSOR journal
    log second 5 9
    assert_empty_stdout from-journal -D journal
    RESUME=other TARGET_STREAM='my host' from-journal -D journal
    assert_imported 10 .data.N
    IMPORTED='my host' assert_imported 10 .data.N
}

imported() { esdb-read "${TARGET_STREAM:-journal}" | jq -r .data.N | xargs; }
cursor_of() { journalctl -D journal -o json "N=$1" | jq -r .__CURSOR; }

# during_reading OPTION CODE: for a command with $WRAPPED as its PATH, CODE runs in place of the journalctl that reads all new
# entries with this option.
during_reading() {
    # shellcheck disable=SC2016 # the wrapper expands its own variables
    wrap journalctl '[[ $* == *"--'"$1"'"* && $* != *"-n "* ]] || exec "$real" "$@"; '"$2"
}

@test "a file that either reading overlooks loses no entry" {
    local option
    log system 0 1
    log user 2 3
    log system 4 5
    for option in output-fields all; do
        export RESUME=$option TARGET_STREAM=$option
        # shellcheck disable=SC2016 # the wrapper expands its own variables
        during_reading $option 'mv journal/user.journal .; "$real" "$@"; mv user.journal journal'
        PATH=$WRAPPED from-journal -D journal
        assert_equal "$(imported)" '0 1'
        from-journal -D journal
        assert_equal "$(imported)" '0 1 2 3 4 5'
    done
}

@test "a boot that one run overlooks does not look new to the next" {
    log first 0 1
    log second 2 3 "$SECOND_BOOT"
    from-journal -D journal
    mv journal/first.journal .
    from-journal -D journal
    mv first.journal journal
    assert_empty_stdout from-journal -D journal
    assert_imported 4 .data.N
}

@test "options that position the output say where the first run begins, in any spelling, and later runs miss nothing" {
    local round n row rows
    log first 0 1
    SECONDS_AHEAD=10 log second 2 3 "$SECOND_BOOT"
    SECONDS_AHEAD=20 log second 4 5 "$SECOND_BOOT"
    rows=('2 -k' '2 --dm' '0 -k -b all' '2 -aqb' '2 -b 0' '2 -b -0' '2 --this-boot' '2 -e' '5 -en1' '4 -n 2' '3 --li=3 -g .' '0 -n'
        '0 -n all' '0 -n 1 --no-tail' '4 --sin @1700000020' '4 -S@1700000020' "3 -c $(cursor_of 3)" "4 --after=$(cursor_of 3)"
        '0 -o json -xl --no-pager --utc --output-fields N')
    for round in first later; do
        for n in "${!rows[@]}"; do
            read -ra row <<<"${rows[n]}"
            RESUME=j$n TARGET_STREAM=j$n run -0 from-journal "${row[@]:1}" -D journal
            assert_output ''
        done
        [ $round = first ] || break
        SECONDS_AHEAD=20 log second 6 7 "$SECOND_BOOT"
        SECONDS_AHEAD=30 log third 8 9 "$THIS_BOOT"
    done
    for n in "${!rows[@]}"; do
        assert_equal "${rows[n]}: $(TARGET_STREAM=j$n imported)" "${rows[n]}: $(seq "${rows[n]%% *}" 9 | xargs)"
    done
}

@test "a first run that finds nothing fixes where the import begins" {
    local round n rows=(-b '-n 1' '--since now')
    log first 0 1
    for round in first later; do
        for n in "${!rows[@]}"; do
            # shellcheck disable=SC2086 # several words
            RESUME=j$n TARGET_STREAM=j$n from-journal -D journal ${rows[n]} N=2 N=3 N=4
        done
        [ $round = first ] || break
        log first-2 2 2
        log second 3 4 "$SECOND_BOOT"
    done
    for n in "${!rows[@]}"; do assert_equal "$(TARGET_STREAM=j$n imported)" '2 3 4'; done
}

@test "alternatives with + continue after a reboot, and a value may look like an option" {
    log first 0 1
    from-journal -D journal N=0 + N=1 + N=3
    log second 2 3 "$SECOND_BOOT"
    assert_empty_stdout from-journal -D journal N=0 + N=1 + N=3
    assert_equal "$(imported)" '0 1 3'
    RESUME=b TARGET_STREAM=b from-journal -D journal -g 'shutdown -h now|2$'
    assert_equal "$(TARGET_STREAM=b imported)" 2
}

@test "a filter of 1.3 with spaces continues, and one that was read backwards is refused" {
    released_recipes
    log first 0 2
    "$OLD/from-journal" -D journal -g 'sudo -u|[0-9]' --no-pager
    RESUME=b TARGET_STREAM=b "$OLD/from-journal" -D journal -n 2 -g .
    log second 3 4
    assert_empty_stdout from-journal -D journal -g 'sudo -u|[0-9]' --no-pager
    assert_imported 5 .data.N
    RESUME=b TARGET_STREAM=b run -1 from-journal -D journal -n 2 -g .
    assert_output --partial 'reading backwards'
}

@test "--until and the id of a boot limit every run" {
    log first 0 1
    SECONDS_AHEAD=10 log second 2 3 "$SECOND_BOOT"
    SECONDS_AHEAD=20 log second 4 5 "$SECOND_BOOT"
    for _ in 1 2; do
        from-journal -D journal --unt @1700000005
        RESUME=boot TARGET_STREAM=boot from-journal -D journal -kb "$FIRST_BOOT"
    done
    assert_equal "$(imported), $(TARGET_STREAM=boot imported)" '0 1, 0 1'
    from-journal -D journal -U @1700000015
    assert_imported 4 .data.N
}

@test "options that cannot work are refused, and the import continues without them" {
    local options
    log first 0 4
    from-journal -D journal
    log second 5 9
    for options in -f -af --fol -r -qr --rev '-b -1' -b1 --boot=-1 -I '-n 0' '-n +3' '-o cat' --show-cursor --list-boots --verify -N; do
        # shellcheck disable=SC2086 # several words
        run -1 unless_it_hangs from-journal -D journal $options
        assert_output --regexp 'leave .*out'
    done
    assert_imported 5 .data.N
    assert_empty_stdout from-journal -D journal -n 1
    assert_imported 10 .data.N
}

@test "the import continues the cursor of 1.3, also after the options that it now refuses" {
    local n rows old
    released_recipes
    log first 0 2
    log second 3 4 "$SECOND_BOOT"
    "$OLD/from-journal" -qD journal -g '[0-9] ?$' --since '2020-01-01 10:00' --no-pager
    rows=(-k '-b -1' '-n 9' --cursor-file=file -r)
    for n in "${!rows[@]}"; do
        # shellcheck disable=SC2086 # several words
        [ "$n" = 3 ] || RESUME=j$n TARGET_STREAM=j$n "$OLD/from-journal" -D journal ${rows[n]}
    done
    log third 5 9 "$THIS_BOOT"
    assert_empty_stdout from-journal -qD journal -g '[0-9] ?$' --since '2020-01-01 10:00' --no-pager
    assert_imported 10 .data.N
    assert_same_members
    continues() { RESUME=$1 TARGET_STREAM=${1%-new} from-journal -D journal "${@:2}" && TARGET_STREAM=${1%-new} imported; }
    assert_equal "$(continues j0 -k 2>&1)" '3 4 5 6 7 8 9'
    assert_equal "$(continues j0 _TRANSPORT=kernel 2>&1)" '3 4 5 6 7 8 9'
    assert_equal "$(continues j1 2>&1)" '0 1 2 3 4 5 6 7 8 9'
    assert_equal "$(continues j2 -n 9 2>&1)" '0 1 2 3 4 5 6 7 8 9'

    cursor_of 7 >file
    run -1 continues j3 --cursor-file=file
    assert_output --partial 'replace --cursor-file with --after-cursor'
    assert_equal "$(continues j3 --after-cursor "$(<file)")" '8 9'

    run -1 continues j4
    assert_output --partial 'use --after-cursor with the metadata.cursor of the first event'
    old=$(esdb-read j4 --first | jq -r .metadata.cursor)
    assert_equal "$(continues j4-new --after-cursor "$old")" '4 3 2 1 0 5 6 7 8 9'
}

teardown() {
    [ -n "$SERVER" ] || return 0
    touch stop
    wait "$SERVER"
}

@test "each entry of a busy journald is imported once while it rotates its files" {
    local runs=5 unshare=(unshare --mount --net)
    [ -z "${FULL_SIZE:-}" ] || runs=200
    [ "$(id -u)" -eq 0 ] || unshare+=(--map-root-user)
    "${unshare[@]}" mount -t tmpfs tmpfs journal || skip 'needs mount namespaces'
    python3 "$BATS_TEST_DIRNAME/busy_journald.py" >count 3>&- &
    SERVER=$!
    wait_for 60 test -e has-rotated
    for _ in $(seq $runs); do
        run -0 from-journal -D journal SYSLOG_IDENTIFIER=load
        assert_output ''
    done
    touch stop
    wait "$SERVER"
    SERVER=''
    from-journal -D journal SYSLOG_IDENTIFIER=load
    echo "# $runs runs, $(<count) entries, $(find journal -type f | wc -l) files" >&3
    esdb-read journal | jq -r .data.N | diff - <(seq 0 $(($(<count) - 1))) >differences || fail "$(head differences)"
}
