#!/usr/bin/env bats
# shellcheck disable=SC2154 # $stderr is set by run_split
# esdb-backup restore --salvage: recovering the intact events of a damaged store or backup.
load ../lib/load

setup() {
    esdb_setup
    new_store shop --segment-size 64K
    seq 0 1199 | awk '{printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T\",\"data\":\"n%d.\"}\n", $1 % 5, $1}' |
        esdb-append -q --batch 7
    esdb-read --all --system >all.jsonl
}

# spoil STORE TEXT [SHIFT]: flips a byte where the log contains TEXT, or SHIFT bytes from there
spoil() {
    local found
    found=$(grep -Hboa -F "$2" "$1"/log/*.log | head -n 1)
    flip "${found%%:*}" $(($(cut -d: -f2 <<<"$found") + ${3:-0}))
}

# is_sound STORE: it passes verification, and accepts appends and backups
is_sound() {
    esdb-verify "$1"
    esdb-append -q -S "$1" -t T -d n=1 s-0
    esdb-backup -q -S "$1" "$1.backup"
}

# bats test_tags=quick
@test "a backup that was damaged through a hard link is refused, and salvaged with positions and versions" {
    esdb-backup -q bk
    spoil shop '"n502."'
    run_split esdb-backup restore bk again
    assert_equal "$status" 5
    assert_regex "$stderr" 'event checksum is wrong.*restore --salvage'
    for damaged in bk shop; do
        run_split esdb-backup restore -q --salvage "$damaged" "from-$damaged"
        assert_equal "$status" 9
        assert_regex "$stderr" $'offset [0-9]+: lost 1 event at position 502\nesdb-backup: s-2: lost versions 100..100$'
        esdb-read -S "from-$damaged" --all --system | cmp - <(grep -vF '"n502."' all.jsonl)
        esdb-read -S "from-$damaged" s-2 -r | cmp - <(grep -F '"s-2"' all.jsonl | grep -vF '"n502."' | tac)
        is_sound "from-$damaged"
    done
}

@test "the count of a stream leaves out what a salvage has lost, also after a backup" {
    spoil shop '"n502."'
    run -9 esdb-backup restore -q --salvage shop saved
    esdb-backup -q -S saved bk
    esdb-backup restore -q bk again
    for store in saved again; do
        assert_equal "$(esdb-stream list -S "$store" | jq .count | xargs)" '240 240 239 240 240'
        assert_equal "$(esdb-stream info -S "$store" s-2 | jq .count)" 239
    done
}

@test "salvaging an intact store loses nothing, even after compaction, and cannot replace the old backup" {
    esdb-stream delete s-4
    esdb-scavenge -q --no-require-snapshot --keep 10 s-1 s-2
    esdb-scavenge -q --erase "$(esdb-read s-3 --versions 7 --jq .event_id -R)" --compress
    esdb-backup -q bk
    run_split esdb-backup restore -q --salvage shop again
    assert_equal "$status$stderr" 0
    esdb-diff shop again
    run -3 esdb-backup -S again bk
    is_sound again
}

@test "damaged frame and segment headers cost no events" {
    spoil shop ESF1 20
    flip "$(printf '%s\n' shop/log/*.log | sed -n 2p)" 40
    esdb-backup restore -q --salvage shop again
    esdb-read -S again --all --system | cmp - all.jsonl
    is_sound again
}

@test "a missing segment is reported by positions and versions" {
    rm "$(printf '%s\n' shop/log/*.log | sed -n 2p)"
    run_split esdb-backup restore -q --salvage shop again
    assert_equal "$status" 9
    esdb-read -S again --all >left.jsonl
    assert_equal "$(grep -cvFf all.jsonl left.jsonl)" 0
    assert_regex "$stderr" "lost $((1200 - $(wc -l <left.jsonl))) events at position"
    assert_equal "$(grep -c 'lost versions' <<<"$stderr")" 5
    is_sound again
}

@test "the version of a stream's lost last event is not reused; snapshots and subscriptions survive" {
    esdb-append -q -t T -d secret=last once
    esdb-snapshot save -q --version 0 once <<<'{"kept":true}'
    esdb-tail --name worker --from start --once 's-*' >/dev/null
    events 600 filler | esdb-append -q --batch 7
    spoil shop '"last"'
    run_split esdb-backup restore -q --salvage shop again
    assert_regex "$stderr" 'once: lost versions 0..0'
    export ESDB_STORE=$PWD/again
    esdb-append -q -e 0 -t T -d n=1 once
    assert_equal "$(esdb-snapshot load once)" '{"kept":true}'
    esdb-append -q -t T -d n=1 s-1
    assert_equal "$(esdb-tail --name worker --once | jq .version)" 240
}

@test "random damage: every event that esdb-read still shows is salvaged with its version, and nothing is invented" {
    jq -c 'del(.position)' all.jsonl | sort >known
    for round in $(seq "${ROUNDS:-8}"); do
        cp -r shop "d$round"
        chmod u+w "d$round"/log/*
        logs=("d$round"/log/*.log)
        for _ in 1 2 3; do
            file=${logs[RANDOM % ${#logs[@]}]}
            if ((RANDOM % 2)); then
                flip "$file" $((RANDOM % 30000))
            else
                dd if=/dev/zero of="$file" bs=512 seek=$((RANDOM % 60)) count=$((1 + RANDOM % 4)) conv=notrunc status=none
            fi
        done
        ((RANDOM % 2)) || rm -f "d$round"/head "d$round"/log/*.idx
        run_split esdb-backup restore -q --salvage "d$round" "r$round"
        esdb-read -S "r$round" --all | jq -c 'del(.position)' | sort >saved
        assert_equal "$(comm -13 known saved)" ''
        [ "$status" = 9 ] || cmp known saved
        run_split esdb-read -S "d$round" --all
        assert_regex "$status" '^[025]$'
        jq -c 'del(.position)' <<<"$output" | sort >readable
        assert_empty_stdout comm -23 readable saved
        esdb-verify "r$round"
    done
}

@test "segments of two histories are not merged" {
    esdb-backup restore -q --to pos:9 shop other
    events 1200 x | esdb-append -q -S other --batch 7
    cp -f other/log/0000000000000001.log shop/log/
    run_split esdb-backup restore --salvage shop again
    assert_equal "$status" 5
    assert_regex "$stderr" 'belongs to a different history'
    assert_not_exist again
}

@test "--salvage needs restore, and takes the whole log" {
    run -2 esdb-backup --salvage bk
    run -2 esdb-backup restore --salvage --to pos:1 shop again
}

@test "the store is sound if the damage takes the first hole and the rest of its stream" {
    new_store packed --segment-size 64K
    seq 4 | esdb-append -q --lines -t T --batch 1 a
    seq 2000 | esdb-append -q --lines -t T --batch 100 filler
    esdb-scavenge -q --no-require-snapshot --archive --compress --keep 1 a
    flip packed/log/0000000000000001.log 2000
    run_split esdb-backup restore -q --salvage packed again
    assert_equal "$status" 9
    assert_regex "$stderr" 'a: lost versions 3\.\.3'
    is_sound again
}

@test "a fold is refused if a salvage has left a gap among its events" {
    spoil shop '"n502."'
    mv shop damaged
    run -9 esdb-backup restore -q --salvage damaged shop
    for selection in s-2 --all 's-* -t T' 's-2 --name p'; do
        read -ra words <<<"$selection"
        run_split esdb-fold "${words[@]}" --count true
        assert_regex "$status $stderr" '^9 esdb-fold: (p: )?s-2: version 100 was lost .*--no-snapshot'
    done
    esdb-fold s-2 --name p --count true --no-snapshot
    run -9 esdb-read s-2 --as-of pos:600
    esdb-scavenge -q --erase "$(esdb-read s-3 --versions 7 --jq .event_id -R)"
    esdb-stream delete s-4
    for selection in s-3 's-[34] --regex' 's-2 --upto 99' 's-2 --no-snapshot' '--name p'; do
        read -ra words <<<"$selection"
        run_split esdb-fold "${words[@]}" --count true
        assert_equal "$selection: $status $stderr" "$selection: 0 "
    done
}

@test "a fold saves no state with a gap that a salvage has left, unless it accepts the gap" {
    spoil shop '"n502."'
    mv shop damaged
    run -9 esdb-backup restore -q --salvage damaged shop
    for _ in 1 2; do
        run_split esdb-fold 's-*' --per-stream --reduce '. + 1' --save-snapshot
        assert_regex "$status $stderr" '^9 esdb-fold: s-2: events were lost'
    done
    esdb-snapshot load s-3
    esdb-fold s-2 --reduce '. + 1' --save-snapshot --no-snapshot
    run_split esdb-fold s-2 --reduce '. + 1'
    assert_equal "$status $output $stderr" '0 239 '
}

@test "a salvage that may have lost a tombstone says that deleted events may be back" {
    esdb-stream delete --reason MARK s-4
    esdb-append -q -t T -d n=1 s-0
    spoil shop MARK
    run -9 esdb-backup restore -q --salvage shop saved
    assert_output --partial 'erased or deleted events may be back'
}
