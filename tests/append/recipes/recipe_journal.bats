#!/usr/bin/env bats
# The recipes for journald, on journal files of its own, which need neither root nor a running journald.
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
        printf "_BOOT_ID=%s\n_MACHINE_ID=%032d\nN=%d\nMESSAGE=%05000d\n\n", boot, machine, $1, $1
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
