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
