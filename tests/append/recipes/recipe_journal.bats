#!/usr/bin/env bats
# The recipes for journald in docs/operating/recipes.md, on journal files of its own, which need neither root nor a running journald.
load ../../lib/load
load ../../lib/recipes

setup() {
    recipes_setup
    mkdir journal
}

# log FILE FIRST LAST: writes numbered entries with messages of 5000 bytes.
log() {
    seq "$2" "$3" | awk '{
        printf "__REALTIME_TIMESTAMP=1700000000%06d\n__MONOTONIC_TIMESTAMP=%d\n", $1, $1 + 1
        printf "_BOOT_ID=%032d\nN=%d\nMESSAGE=%05000d\n\n", 1, $1, $1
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
    assert_prints_nothing from-journal -D journal
    assert_imported 100 '.data | select(.MESSAGE | length == 5000) | .N'
}

@test "no entry is skipped when that of the cursor has been deleted" {
    log first 0 4
    from-journal -D journal
    rm journal/first.journal
    log second 5 9
    from-journal -D journal
    assert_imported 10 .data.N
}
