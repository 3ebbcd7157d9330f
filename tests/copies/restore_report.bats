#!/usr/bin/env bats
# What esdb-backup restore says about the time that it reaches, and about erased data.
# shellcheck disable=SC2154 # $stderr is set by run_split
load ../lib/load

MAYBE='if anything was erased after the backup, it is back; --erasures STORE prevents that'

backed_up() {
    new_store shop --durability none
    esdb-append -q --preserve <<'END'
{"stream_id":"ann","event_id":"e1","event_type":"T","epoch_us":1700000000000000}
{"stream_id":"bob","event_id":"e2","event_type":"T","epoch_us":1700000060000000}
END
    esdb-backup -q --copy ./backup
}

@test "a restore names the time of its newest event, and what it cannot know" {
    backed_up
    TZ=UTC run -0 esdb-backup restore --to pos:0 backup early
    assert_output --regexp '^restored: .*, up to 2023-11-14T22:13:20.000000\+00:00$'
    esdb-init other
    for store in '' other backup gone; do
        ESDB_STORE=$store run_split esdb-backup restore backup new
        assert_equal "$status ${output#*$'\n'}$stderr" "0 $MAYBE"
        rm -r new
    done
    ESDB_STORE=unix:gone run -0 esdb-backup restore -q backup by-address
    assert_output --partial 'its erasures were not repeated'
    ESDB_STORE=new run -0 esdb-backup restore backup new
    assert_line "$MAYBE"
}

@test "a restore repeats the erasure of an event that is hidden, archived, or left only in a snapshot" {
    for kind in deleted truncated archived snapshot elsewhere; do
        new_store "$kind" --durability none
        printf '{"event_id":"e%s","event_type":"T","data":{"n":1}}\n' 1 2 | esdb-append -q ann
        esdb-append -q -t T --no-data --event-id seal other
        [ $kind != snapshot ] || esdb-fold --save-snapshot ann
        case $kind in
        deleted) esdb-stream delete ann ;;
        truncated) esdb-scavenge -q --keep 1 --no-require-snapshot --no-compact ann ;;
        archived) esdb-scavenge -q --keep 1 --no-require-snapshot --archive ann ;;
        *)
            mkdir "cold-$kind"
            esdb-stream set --archive="$PWD/cold-$kind" ann
            esdb-scavenge -q --keep 1 --no-require-snapshot ann
            ;;
        esac
        [[ $kind = deleted || $kind = truncated ]] || esdb-scavenge -q --erase seal
        esdb-backup -q --copy "backup-$kind"
        esdb-scavenge -q --erase e1
        run -0 esdb-backup restore -q "backup-$kind" "new-$kind"
        assert_output --partial 'repeated 1 later erasure and 0 later revocations'
        run -1 grep -rw e1 "new-$kind/log"
        assert_not_exists "new-$kind/archive/ann/0-0.archive"
    done
}

@test "a restore repeats the permanent deletion of a stream that was only deleted in the backup" {
    backed_up
    esdb-stream delete bob
    esdb-backup -q --copy ./backup
    esdb-stream delete --hard --confirm bob bob
    run -0 esdb-backup restore -q backup new
    assert_output --partial 'repeated 1 later erasure'
    run ! esdb-stream undelete -S new bob
}

# bats test_tags=quick
@test "a restore of any backup repeats later erasures and says so, unless it is to undo them" {
    for removal in 'esdb-scavenge -q --erase e1 --reason asked' 'esdb-stream delete --hard --confirm bob bob'; do
        backed_up
        esdb-backup -q --follow --once target
        $removal
        for source in backup target '--salvage backup' '--to pos:1 backup'; do
            # shellcheck disable=SC2086 # the options are separate words
            run -0 esdb-backup restore -q $source new
            assert_line 'esdb-backup: repeated 1 later erasure and 0 later revocations; to undo them instead, restore with --no-erasures'
            assert_equal "$(esdb-read -S new --all --count)" 1
            # shellcheck disable=SC2086
            assert_silent esdb-backup restore -q --no-erasures $source undone
            assert_equal "$(esdb-read -S undone --all --count)" 2
            rm -r new undone
        done
        assert_silent esdb-backup restore -q --erasures "$ESDB_STORE" backup new
        assert_equal "$(esdb-read -S new --all --count)" 1
        esdb-scavenge -q
        esdb-backup -q --copy ./backup
        assert_silent esdb-backup restore -q backup later
        esdb-diff -q backup later
        rm -r shop backup target new later
    done
}

@test "the original may have a name in the configuration, and may have been restored itself" {
    backed_up
    rm -r shop
    assert_silent esdb-backup restore -q backup shop
    esdb-scavenge -q --erase e1
    printf 'stores:\n  production: %s\n' "$PWD/shop" >config.yaml
    ESDB_CONFIG=$PWD/config.yaml ESDB_STORE=production run -0 esdb-backup restore -q backup new
    assert_equal "$(esdb-read -S new --all --jq .event_id)" '"e2"'
}

@test "the erasures of another store do not apply" {
    backed_up
    new_store other
    esdb-append -q -t T --no-data bob
    esdb-stream delete --hard --confirm bob bob
    assert_silent esdb-backup restore -q backup new
    esdb-diff -q backup new
}

@test "an original that cannot be read whole lets the restore complete with status 9" {
    backed_up
    esdb-scavenge -q --erase e1
    mv shop intact
    for damage in 'echo rubbish >shop/store.yaml' 'rm shop/store.yaml' 'rm shop/log/*.log' 'rm -r shop/log'; do
        cp -a intact shop
        eval "$damage"
        run -9 esdb-backup restore -q backup new
        assert_output --partial "new is restored, but $ESDB_STORE could not be read whole"
        esdb-verify -q new
        assert_silent esdb-backup restore -q --no-erasures backup accepted
        rm -r shop new accepted
    done
}

@test "the intact erasures of a damaged original are repeated" {
    backed_up
    esdb-append -q -t T --data-json '"needle"' other
    esdb-scavenge -q --no-compact --erase e1
    esdb-append -q -t T --no-data other
    local log=shop/log/0000000000000001.log
    printf X | dd of=$log bs=1 seek="$(grep -abo needle $log | cut -d: -f1)" conv=notrunc status=none
    rm shop/head
    run -9 esdb-backup restore -q backup new
    assert_output --partial 'repeated 1 later erasure'
    assert_equal "$(esdb-read -S new --all --jq .event_id)" '"e2"'
}
