#!/usr/bin/env bats
# esdb-append --files: what --dry-run says, and how progress is saved.
# shellcheck disable=SC2016,SC2154 # names of system streams; variables of the library
load ../lib/load
load ../lib/log_files

setup() {
    esdb_setup
    new_store
}

# Any reader may create the file head.
sums() {
    find "$ESDB_STORE" -type f ! -name head -exec cksum {} + | sort
}

# plans PATTERN LINE...: a dry run says so of the files, in any order, and changes nothing.
plans() {
    local before
    before=$(sums)
    import "$1" --dry-run >plan
    diff <(jq -r '"\(.path) \(.action) \(.byte // .copy_of)"' plan | sort) <(printf '%s\n' "${@:2}" | sort)
    assert_equal "$(sums)" "$before"
}

# An erasure makes even a small log be rewritten.
compact() {
    esdb-append -q -t Z --event-id filler --no-data filler
    esdb-scavenge -q --erase filler
}

slots_written() {
    esdb-read --system '$import:app:*' --count
}

# bats test_tags=quick
@test "--dry-run tells new, continued, finished, waiting and lost files apart" {
    aged '1 hour' done.log a
    aged '1 hour' grown.log bb
    printf 'ccc\nhal' >half.log
    printf 'dddd\nhal' >lost.log
    plans '*.log' {done,grown,half,lost}'.log new 0'
    import '*.log'
    echo more >>grown.log
    echo e >new.log
    rm lost.log
    plans '*.log' 'done.log done 2' 'grown.log continue 3' 'half.log wait 4' 'lost.log lost 5' 'new.log new 0'
    run -9 import '*.log'
    assert_output --partial lost.log
}

@test "--dry-run names the original of a copy, and says why a file is unreadable" {
    aged '1 hour' app.log {1..2000}
    import 'app.log*'
    mv app.log app.log.1
    gzip -k app.log.1
    printf '\xfd7zXZ\0\0\4rest of the file' >app.log.2.xz
    touch -d '2 hours ago' app.log.2.xz
    plans 'app.log*' 'app.log.1 done 8893' 'app.log.1.gz copy app.log.1' 'app.log.2.xz unreadable null'
    jq_true -s 'any(.action == "unreadable" and (.reason | test("xz|compress")))' plan
}

@test "--dry-run lists files in the order of their import, and with --create creates nothing" {
    aged '2 hours' app.log.1 a
    aged '1 hour' app.log b
    run -0 import 'app.log*' --dry-run -S missing --create
    assert_equal "$(jq -r '.path, .action, .log' <<<"$output" | xargs)" 'app.log.1 new app.log app.log new app.log'
    [ ! -e missing ]
    run -2 import 'app.log*' --dry-run -S missing
}

@test "a run saves progress only for the files that have grown" {
    local n before
    for n in {1..300}; do echo "host $n reports that everything is in order" >"host$n.log"; done
    import '*.log'
    before=$(slots_written)
    for n in {101..110}; do echo "more from $n" >>"host$n.log"; done
    assert_silent import '*.log'
    assert_equal "$(esdb-read app --count)" 310
    assert [ $(($(slots_written) - before)) -ge 10 ]
    assert [ $(($(slots_written) - before)) -le 20 ]
    assert [ "$(esdb-read --system '$import:*' --output data | wc -c)" -le $((20 * $(cat ./*.log | wc -c))) ]
}

@test "a scavenge keeps one record for each file, and the import continues" {
    aged '1 hour' idle.log idle
    for n in 1 2 3; do
        echo "$n" >>busy.log
        import '*.log'
    done
    compact
    assert_equal "$(slots_written)" 2
    echo 4 >>busy.log
    assert_silent import '*.log'
    has idle 1 2 3 4
}

@test "an import refuses to go on if a restore has lost the record of one file" {
    new_store small --segment-size 64K
    aged '2 hours' a.log a
    import '*.log'
    esdb-append -q -t Z --event-id early --no-data filler
    noise 200000 | base64 | esdb-append -q --lines -t Z --batch 100 filler
    aged '1 hour' b.log b
    import '*.log'
    local at
    at=$(esdb-read --all --system -r -n 1 --jq .position)
    echo c >>a.log
    import '*.log'
    # This rewrites only the first segment, which has the earlier record of a.log.
    esdb-scavenge -q --erase early
    run -9 esdb-backup restore -q --to "pos:$at" "$ESDB_STORE" restored
    assert_output --partial '$import:app:$1: '
    run -9 import '*.log' -S restored
    assert_output --regexp '\$import:app: its list of files is lost'
    assert_equal "$(esdb-read -S restored app --output data | xargs)" 'a b'
}

@test "an import refuses to go on if its progress counts a slot that is missing" {
    echo '{"stream_id":"$import:app","event_type":"$imported","data":{"files":1}}' | esdb-append -q --preserve --system
    echo a >app.log
    run -9 import app.log
    assert_output --partial '$import:app: its list of files is lost'
    run -9 import app.log --dry-run
    assert_equal "$(esdb-read --all --count)" 0
}

@test "a file that was half a line, and has become the copy of a log, stays that after the next rotation" {
    aged '1 hour' app.log a b
    import 'app.log*'
    printf 'z' >app.log.1
    import 'app.log*'
    cp -p app.log app.log.1
    rm app.log
    import 'app.log*'
    mv app.log.1 app.log.2
    import 'app.log*'
    has a b
}
