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
    for store in '' other backup gone unix:gone; do
        ESDB_STORE=$store run_split esdb-backup restore backup new
        assert_equal "$status ${output#*$'\n'}$stderr" "0 $MAYBE"
        rm -r new
    done
    ESDB_STORE=new run -0 esdb-backup restore backup new
    assert_line "$MAYBE"
}

@test "a restore warns of an erased event that is hidden, archived, or left only in a snapshot" {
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
        if [ $kind = elsewhere ]; then # the backup has nothing of the event
            refute_output --partial 'is back'
        else
            assert_output --partial "is back in new-$kind"
        fi
    done
}

@test "a restore warns of a permanently deleted stream that was only deleted in the backup" {
    backed_up
    esdb-stream delete bob
    esdb-backup -q --copy ./backup
    esdb-stream delete --hard --confirm bob bob
    run -0 esdb-backup restore -q backup new
    assert_output --partial 'is back in new'
}

@test "a restore warns if erased data is back, and its advice works" {
    for removal in 'esdb-scavenge -q --erase e1 --reason asked' 'esdb-stream delete --hard --confirm bob bob'; do
        backed_up
        $removal
        run_split esdb-backup restore -q backup new
        assert_message 0 "esdb-backup: warning: data that was erased from $ESDB_STORE is back in new; remove new, and restore with --erasures $ESDB_STORE [incomplete-erasure]"
        assert_equal "$(esdb-read -S new --all --count)" 2
        rm -r new
        run_split esdb-backup restore -q --erasures "$ESDB_STORE" backup new
        assert_message 0 ''
        assert_equal "$(esdb-read -S new --all --count)" 1
        esdb-backup -q --copy ./backup
        run_split esdb-backup restore -q backup later
        assert_message 0 ''
        rm -r shop backup new later
    done
}
