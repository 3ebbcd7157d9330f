#!/usr/bin/env bats
# esdb-append: exports of other systems, which overlap, step back in time, and write null for what is absent.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# Reads numbers, and prints an event for each, with that id, time and data.
numbered() {
    tr ' ' '\n' | sed 's/.*/{"event_type":"A","event_id":"&","epoch_us":&,"data":&}/'
}

stored_times() {
    esdb-read s --jq '[.epoch_us, .metadata.original_epoch_us // empty]' | xargs
}

# bats test_tags=quick
@test "--skip-known appends the new events of a frame, once each" {
    numbered <<<'1 3' | esdb-append -q -m other=content s
    run_split esdb-append --skip-known s < <(numbered <<<'1 2 3 4 2')
    assert_success
    assert_equal "$stderr" 'esdb-append: skipped 3 known events'
    assert_equal "$(jq -c '[.count, .lines]' <<<"$output")" '[2,5]'
    run_split esdb-append --skip-known s < <(numbered <<<'2 4')
    assert_message 0 'esdb-append: skipped 2 known events'
    assert_empty_stdout esdb-append -q --skip-known s < <(numbered <<<'1 2')
    assert_equal "$(esdb-read s --output data | xargs)" '1 3 2 4'
    numbered <<<1 | esdb-append -q --skip-known t
    assert_equal "$(esdb-read t --count)" 1
}

@test "overlapping imports at the same time, across segments, write each event once" {
    esdb-init --segment-size 1M small
    pids=()
    for k in 1 2 3; do
        awk -v seed=$((SEED + k)) 'BEGIN { srand(seed); for (i = 0; i < 20000; i++) print 1 + int(rand() * 30000) }' >ids.$k
        numbered <ids.$k | esdb-append -S small -q --timeout 300s --skip-known --preserve --raise-times --batch $((k * 500)) s 3>&- &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid"; done
    sort -nu ids.* >expected
    esdb-read -S small s --output data | sort -n >got
    assert_files_equal got expected
    assert_equal "$(esdb-read -S small s --select '(.metadata.original_epoch_us // .epoch_us) != .data' --count)" 0
}

# bats test_tags=quick
@test "a cursor advances over known events, although their times have passed" {
    numbered <<<'1 2 3' | esdb-append -q --preserve s
    numbered <<<'1 2' | esdb-append -q --preserve --skip-known --resume r --cursor .data s
    assert_equal "$(esdb-append --resume r --print-cursor)" 2
    numbered <<<'4 3' | esdb-append -q --preserve --skip-known --resume r --cursor .data s
    assert_equal "$(stored_times)" '[1] [2] [3] [4]'
}

# bats test_tags=quick
@test "--raise-times keeps the order, the original times and the expectations" {
    numbered <<<5 | esdb-append -q --preserve s
    run_split esdb-append --preserve --raise-times --batch 2 -e 0 -m a=b --resume r s < <(numbered <<<'4 7 6 7 9 8')
    assert_success
    assert_equal "$stderr" 'esdb-append: raised the time of 3 events; the original is in metadata.original_epoch_us'
    assert_equal "$(stored_times)" '[5] [5,4] [7] [7,6] [7] [9] [9,8]'
    assert_equal "$(esdb-read s -r -n 1 --jq .metadata)" '{"a":"b","original_epoch_us":8}'
    run_split esdb-append --preserve --raise-times -e 0 s < <(numbered <<<1)
    assert_failure 3
    esdb-read s --seen seen >/dev/null
    numbered <<<10 | esdb-append -q --preserve s
    run_split esdb-append --preserve --raise-times --seen seen s < <(numbered <<<1)
    assert_failure 3
}

# bats test_tags=quick
@test "--raise-times goes on after a subscription has saved its checkpoint" {
    numbered <<<1 | esdb-append -q --preserve s
    esdb-tail s --name alerts --once --exec -- true
    run_split esdb-append -q --preserve s < <(numbered <<<2)
    assert_regex "$stderr" 'keep the order with --raise-times'
    assert_empty_stdout esdb-append -q --preserve --raise-times s < <(numbered <<<2)
    assert_equal "$(esdb-read s -r -n 1 --jq .metadata.original_epoch_us)" 2
}

# bats test_tags=quick
@test "--sort warns if it changes the order of versions, and only then" {
    event='{"stream_id":"%s","event_type":"A","version":%d,"epoch_us":%d}\n'
    # shellcheck disable=SC2059
    assert_empty_stdout esdb-append -q --sort < <(printf "$event" a 1 9 a 0 8 b 0 1)
    # shellcheck disable=SC2059
    run_split esdb-append -q --sort < <(printf "$event" c 2 5 c 0 3 c 1 6)
    assert_message 0 'esdb-append: warning: line 3: --sort changes the order of the events within c, and perhaps within other streams [input-format]'
}

# bats test_tags=quick
@test "null stands for an absent key" {
    esdb-append -q -t T --preserve --tag x s <<'END'
{"stream_id":null,"event_type":null,"event_id":null,"epoch_us":null,"data":1,"data_base64":null,"data_content_type":null,"metadata_content_type":null}
{"data":null,"data_base64":"AP8=","metadata":null}
END
    run esdb-read s --jq '[.event_type, .data // .data_base64, .metadata.tags[0]]'
    assert_output $'["T",1,"x"]\n["T","AP8=","x"]'
}

# bats test_tags=quick
@test "--map data takes any value, and refuses an object that lacks it" {
    run_split esdb-append -q -t T --map data=.p --map metadata.k=.k s < <(printf '{"k":1,"x":0,"%s":%s}\n' p '{"a": [1]}' p 7 p null q 1)
    assert_failure 8
    assert_regex "$stderr" 'line 4, byte 1: .p is missing, which data needs'
    run esdb-read s --jq '[has("data"), .data, .metadata.k]'
    assert_output $'[true,{"a":[1]},1]\n[true,7,1]\n[false,null,1]'
}

# bats test_tags=quick
@test "--skip-known and --raise-times refuse what they cannot handle" {
    while read -r expected event options; do
        # shellcheck disable=SC2086
        run_split esdb-append -t T $options s <<<"$event"
        assert_equal "$status $options" "$expected $options"
    done <<'END'
8 {} --skip-known
8 {} --skip-known --map event_id=.id
2 {} --skip-known --lines
2 {} --skip-known -e 0
2 {} --skip-known -S http://127.0.0.1:1/s
2 {} --raise-times
2 {} --raise-times --preserve --idempotent
8 {} --raise-times --preserve
8 {"epoch_us":1,"metadata":[]} --raise-times --preserve
END
}
