#!/usr/bin/env bats
# shellcheck disable=SC2154 # run_split sets stderr
# The merged segments, summaries, imports, cursor files and backups of version 0.4.0 keep working. make-mill shows what the store contains.
load ../lib/load
load ../lib/merging
load released

setup() {
    esdb_setup
    copy_released 0.4.0 mill mill.answers mill-logs mill-marks mill-backup mill-target
}

# numbers STREAM [OPTION...]: prints the field n of its events on one line.
numbers() {
    esdb-read "$@" >found && jq -r .data.n found | xargs
}

# Scavenges and merges with today's tools.
age() {
    local n
    for n in {1..6}; do
        esdb-append -q -t Gone --no-data --event-id "later-$n" gone
        esdb-scavenge -q --erase "later-$n"
    done
}

# bats test_tags=quick
@test "0.4.0: its store with merged segments and summaries gives the same answers, also with new indexes" {
    grep -qx 'features_required: 0x10' mill/store.yaml
    verifies mill
    esdb-archive verify -q
    answers mill | diff mill.answers -
    rm mill/log/*.idx mill/log/seams
    answers mill | diff mill.answers -
}

@test "0.4.0: its summaries still tell which archives there must be, after more scavenges" {
    age
    assert_equal "$(numbers rye --with-archive)" "$(seq 10 | xargs)"
    assert_equal "$(numbers wheat --with-archive)" "$(seq 11 22 | xargs)"
    for stream in rye wheat; do
        rm "mill/archive/$stream/2-2.archive"
        run -9 esdb-read "$stream" --with-archive
        assert_output --partial 'versions 2..2 were archived'
    done
}

import_logs() {
    run -0 esdb-append -q --lines -t Line --resume app --files 'mill-logs/app.log*' app
    assert_equal "$(esdb-read app --output data)" "$(seq -f 'line %g' "$1")"
}

# bats test_tags=quick
@test "0.4.0: its import of rotated files continues within a line, and after another rotation" {
    import_logs 8
    echo 'ne 9' >>mill-logs/app.log
    import_logs 9
    echo 'line 10' >>mill-logs/app.log
    mv mill-logs/app.log.2.gz mill-logs/app.log.3.gz
    gzip <mill-logs/app.log.1 >mill-logs/app.log.2.gz
    mv mill-logs/app.log mill-logs/app.log.1
    import_logs 10
    echo 'line 11' >mill-logs/app.log
    import_logs 11
}

@test "0.4.0: its table of imported files is accepted" {
    assert_equal "$(esdb-read '$import:parts:$files' --count)" 1
    mkdir parts
    for n in {1..21}; do echo "part $n" >"parts/$n"; done
    echo 'part 22' >>parts/7
    esdb-append -q --lines -t Line --resume parts --files 'parts/*' parts
    assert_equal "$(esdb-read parts --output data | sort -V)" "$(seq -f 'part %g' 22)"
}

# bats test_tags=quick
@test "0.4.0: its imports with cursors continue" {
    local rows=(esdb-append -q --resume table --cursor .id --map data=.id -t Row rows)
    assert_equal "$(esdb-append --resume table --print-cursor)" 3
    run -3 "${rows[@]}" --after 2 <<<'{"id":3}'
    "${rows[@]}" --after 3 <<<'{"id":4}'
    assert_equal "$(esdb-read rows --output data | xargs)" '1 2 3 4'
    esdb-append -q --resume topic --cursor .offset --cursor-per .partition --after $'0\t11\n1\t20' --map data=.offset -t Message \
        messages <<<'{"partition":1,"offset":21}'
    assert_equal "$(esdb-append --resume topic --print-cursor)" $'0\t11\n1\t21'
    assert_equal "$(esdb-read messages --output data | xargs)" '10 20 11 21'
}

# resume STREAM FILE: continues from a cursor file.
resume() {
    run_split esdb-tail "$1" --cursor-file "mill-marks/$2" --until-end --jq .data.n
}

assert_cursors_resume() {
    esdb-append -q -t Kept -d n=23 kept
    resume kept at-end
    assert_equal "$status $output $stderr" '0 23 '
    resume kept in-hole
    assert_equal "$status $output $stderr" "0 $(seq 12 23) "
    cp mill-marks/overtaken copy
    run_split esdb-tail wheat --cursor-file copy --until-end --jq .data.n --no-archive
    assert_equal "$status $output" '9 22'
    [[ $stderr == *'retention removed'* ]]
    resume wheat overtaken
    assert_equal "$status $output $stderr" "0 $(seq 12 22) "
    resume wheat overtaken
    assert_equal "$status $output $stderr" '0  '
}

# bats test_tags=quick
@test "0.4.0: its cursor files resume, also inside a scavenged range" {
    assert_cursors_resume
}

@test "0.4.0: its cursor files resume after more scavenges and merges" {
    age
    assert_cursors_resume
}

@test "0.4.0: its ordinary backup is restored with its archives, and its imports continue there" {
    esdb-backup -q --verify mill-backup
    rm -rf mill
    esdb-backup restore -q mill-backup mill
    verifies mill
    assert_equal "$(numbers kept)" "$(seq 16 | xargs)"
    assert_equal "$(numbers rye --with-archive)" "$(seq 10 | xargs)"
    assert_equal "$(numbers wheat --with-archive)" "$(seq 11 16 | xargs)"
    echo 'ne 9' >>mill-logs/app.log
    import_logs 9
    run -9 esdb-tail kept --cursor-file mill-marks/at-end --until-end
}

# assert_restores BACKUP: it holds all that the store has.
assert_restores() {
    esdb-backup -q --verify "$1"
    esdb-backup restore -q "$1" restored
    verifies restored
    esdb-diff -q restored mill
    assert_equal "$(numbers wheat --with-archive -S restored)" "$(seq 11 22 | xargs)"
}

# bats test_tags=quick
@test "0.4.0: its ordinary backup is continued, although the store was scavenged and merged since" {
    age
    run -0 esdb-backup -q mill-backup
    assert_output ''
    assert_restores mill-backup
}

@test "0.4.0: its continuous backup is restored with its archives" {
    esdb-backup -q --verify mill-target
    rm -rf mill
    esdb-backup restore -q mill-target mill
    answers mill | diff mill.answers -
}

@test "0.4.0: its continuous backup is continued in the same history" {
    python3 "$BATS_TEST_DIRNAME/adopt_record.py" mill mill-target
    age
    run -0 esdb-backup -q --follow --once mill-target
    assert_output ''
    esdb-backup list mill-target >histories
    assert_equal "$(grep -c '^history ' histories)" 1
    assert_restores mill-target
}
