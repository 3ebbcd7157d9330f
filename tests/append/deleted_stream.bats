#!/usr/bin/env bats
# --resume after the import's stream was deleted.
load ../lib/load
load ../lib/pages

HINT='esdb-append: hint: sales is deleted, but --resume rows still skips what it has imported; to import that again, use a new NAME'

setup() {
    esdb_setup
    new_store
    printf 'id,n\na,3\nb,4\n' >rows.csv
}

# import_rows NAME ARGUMENT...
import_rows() {
    esdb-append -q --strict --csv -t Sale --map event_id=.id --resume "$@"
}

# is_silent COMMAND...
is_silent() {
    run -0 "$@"
    refute_output
}

@test "a person is told that a deleted stream needs a new name, which then imports everything" {
    import_rows rows sales <rows.csv
    is_silent as_if_watched import_rows rows sales <rows.csv
    esdb-stream delete sales
    run -0 as_if_watched import_rows rows sales <rows.csv
    assert_output "$HINT"
    is_silent as_if_watched import_rows again sales <rows.csv
    assert_equal "$(esdb-read sales --count)" 2
}

@test "an import of files gets the hint too" {
    import_rows rows --files rows.csv sales
    esdb-stream delete sales
    run -0 as_if_watched import_rows rows --files rows.csv sales
    assert_output "$HINT"
    is_silent as_if_watched import_rows again --files rows.csv sales
    assert_equal "$(esdb-read sales --count)" 2
}

@test "the hint says when a new name is not enough" {
    import_rows rows --skip-known sales <rows.csv
    esdb-stream delete sales
    run -0 as_if_watched import_rows rows --skip-known sales <rows.csv
    assert_output "$HINT and leave out --skip-known"
    import_rows skipping --skip-known sales <rows.csv
    run -4 esdb-read sales
    import_rows again sales <rows.csv
    assert_equal "$(esdb-read sales --count)" 2

    esdb-stream delete --hard --confirm sales sales
    run -0 as_if_watched import_rows rows sales <rows.csv
    assert_output "$HINT and another STREAM"
    import_rows elsewhere sales-2 <rows.csv
    assert_equal "$(esdb-read sales-2 --count)" 2
}

@test "an import that skips nothing, or has new rows, gets no hint" {
    import_rows rows sales <rows.csv
    esdb-stream delete sales
    : >empty
    is_silent as_if_watched import_rows other sales <empty
    echo c,5 >>rows.csv
    is_silent as_if_watched import_rows rows sales <rows.csv
}

# nights OPTION...: the second night has no new rows.
nights() {
    for new_rows in '' '' $'c,5\n'; do
        printf %s "$new_rows" >>rows.csv
        import_rows rows "$@" queue <rows.csv || return
        esdb-tail --strict --name worker queue --once --exec -- sh -c 'cat >>processed' || return
        if esdb-stream exists queue; then
            esdb-stream --strict delete queue || return
        fi
    done
}

@test "a queue that is imported, processed and deleted every night stays silent with --strict" {
    is_silent nights
    assert_equal "$(jq -j .event_id processed)" abc
}

@test "a nightly queue that is imported with --files stays silent too" {
    is_silent nights --files rows.csv
    assert_equal "$(jq -j .event_id processed)" abc
}
