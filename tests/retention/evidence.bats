#!/usr/bin/env bats
# shellcheck disable=SC2016 # dollar signs of jq and of system streams
# Retention, archives, projections and backups together: nothing is lost on a guess, and erased data stays erased.
load ../lib/load
load counted

@test "compaction leaves a segment alone if zeros or a damaged block hide its frames" {
    put a 1 1500
    cp -a s packed
    esdb-stream truncate --before 100 a
    chmod u+w s/log/0000000000000001.log
    dd if=/dev/zero of=s/log/0000000000000001.log bs=128 seek=1 count=4 conv=notrunc status=none
    cp s/log/0000000000000001.log before
    run -5 esdb-scavenge
    cmp before s/log/0000000000000001.log
    esdb-scavenge -q -S packed --compress
    flip packed/log/0000000000000001.log 1500
    cp -f packed/log/0000000000000001.log before
    run -5 esdb-scavenge -S packed --decompress
    cmp before packed/log/0000000000000001.log
}

@test "a tar backup that compaction overtakes fails, and never replaces a file of a store" {
    put a 1 6000
    mkfifo pipe
    esdb-backup --tar - >pipe 2>errors 3>&- &
    exec 7<pipe
    head -c 1 <&7 >/dev/null
    scavenge --keep 1 a
    cat <&7 >/dev/null
    wait $! || echo "status $?" >>errors
    assert_regex "$(cat errors)" 'compacted during the backup.*status 6'
    run -2 esdb-backup --tar s/log/0000000000000001.log
    run -2 esdb-backup --tar s/store.yaml
}

@test "erasing a restored copy erases its original in other archives and backups" {
    secret a
    put a 1 3
    esdb-backup -q bk
    scavenge --archive --keep 0 a
    esdb-archive restore -q --new-times --into b a/0-3.archive
    mv s/archive away
    run -9 esdb-scavenge -q --no-compact --erase secret # the archive is missing
    esdb-backup restore -q --erasures s bk again
    assert_equal "$(esdb-read -S again a --count)" 3
    esdb-init other
    esdb-archive -S other restore -q --archive away --new-times a/0-3.archive
    esdb-scavenge -S other -q --erase secret
    esdb-archive -S other restore -q --archive away --new-times --into c a/0-3.archive
    assert_equal "$(esdb-read -S other c --count)" 3
    run ! grep -rq SECRET other again
}

@test "an archive does not continue a stream of another history; a permanent deletion there spares it" {
    put a 1 2
    esdb-backup restore -q s t
    put a 3 8
    scavenge --archive=ar --before-version 4 a
    scavenge --archive=ar --keep 0 a
    ESDB_STORE=t put a 13 14
    run -9 esdb-archive -S t restore --archive ar --new-times a/4-7.archive
    ESDB_STORE=t put z 1 20
    esdb-stream -S t delete --hard --confirm a a
    run -9 esdb-scavenge -S t --archive=ar
    run -9 esdb-scavenge -S t --archive=ar
    assert_equal "$(esdb-read a --with-archive=ar --count)" 8
}

@test "scavenging names its archives, and applies erasures that did not reach them" {
    secret a
    put a 1 3
    run esdb-scavenge --no-require-snapshot --archive --keep 1 a
    assert_line --partial '/archive","keys":["a/0-2.archive"]}'
    cp -r s/archive old
    esdb-scavenge -q --erase secret
    rm -r s/archive
    mv old s/archive
    esdb-scavenge -q
    assert_equal "$(esdb-archive list | jq -r .key)" a/1-2.archive
}

@test "a policy stored by version 0.1 still requires a snapshot" {
    put a 1 5
    esdb-append -q --preserve --system <<<'{"stream_id":"$meta:$policy:a","event_type":"$stream-policy","data":{"max_age_us":0,"max_count":1}}'
    run -9 esdb-scavenge
    assert_equal "$(esdb-read a --count)" 5
    esdb-stream set --max-count 1 a
    esdb-scavenge -q
    assert_equal "$(esdb-read a --count)" 1
}

@test "projections keep nothing that was erased or permanently deleted, on disk or in their output" {
    put a 1 3
    for removal in 'esdb-scavenge -q --erase secret' 'esdb-stream delete --hard --confirm b b'; do
        secret b
        run esdb-fold --name f --all
        assert_output --partial SECRET
        $removal
        esdb-scavenge -q
        run ! grep -rq SECRET s
        assert_equal "$(esdb-fold --name f)" '{"n":3}'
    done
}

@test "a projection survives unrelated erasures, and is rebuilt only from all its events" {
    put a 1 50
    secret z
    esdb-fold --name f 'a*'
    scavenge --archive --keep 2 a
    esdb-scavenge -q --erase secret
    assert_equal "$(esdb-fold --name f)" '{"n":50}'
    esdb-scavenge -q --erase a-50
    run -9 esdb-fold --name f --no-archive
    assert_equal "$(esdb-fold --name f)" '{"n":49}'
}

@test "--with-archive folds archived events, and notices missing ones; a partial state is not saved" {
    put a 1 30
    scavenge --archive --keep 20 a
    scavenge --archive --keep 10 a
    esdb-scavenge -q --erase a-3
    run -9 esdb-fold a --no-archive
    run -9 esdb-fold a --no-archive --no-snapshot --save-snapshot
    assert_equal "$(esdb-fold a --with-archive)" '{"n":29}'
    assert_equal "$(esdb-fold a --with-archive --upto 4)" '{"n":4}'
    assert_equal "$(esdb-fold --all --with-archive --right --reduce '. + [$event.version]' | jq -c '[.[0], .[-1]]')" '[29,0]'
    esdb-archive delete a/10-19.archive
    run -9 esdb-fold a --with-archive
}

@test "snapshots follow a restore, and --history refuses a state from before it" {
    put a 1 4
    esdb-fold --save-snapshot a
    history=$(esdb-snapshot load --json a | jq -r .history)
    esdb-backup restore -q --to pos:1 s t
    ESDB_STORE=t put a 13 20
    run -4 esdb-snapshot -S t load a
    run -9 esdb-snapshot -S t save --history "$history" --version 3 a <<<'{"n":4}'
    esdb-snapshot save -q --history "$history" --version 3 a <<<'{"n":4}'
}

@test "a restore does not end between the events of a resumable import and its progress record" {
    seq 100 | esdb-append -q --resume job --batch 50 --lines -t L a
    run -4 esdb-backup restore --to pos:70 s t
    assert_output --partial 'positions 51 to 101 belong to one batch'
}

@test "erased events at the end of a stream or an archive do not block appends or restores" {
    put a 1 10
    scavenge --archive --keep 7 a
    scavenge --archive --keep 2 a
    esdb-scavenge -q --erase a-3 --erase a-4 --erase a-10
    assert_equal "$(esdb-fold --per-stream --with-archive a | jq .version)" 9
    esdb-init t
    esdb-archive -S t restore -q --archive s/archive a/0-1.archive a/4-7.archive
    assert_equal "$(esdb-read -S t a --jq .version | xargs)" '0 1 4 5 6 7'
}

@test "a permanently deleted stream's policies are removed with it, unless they are patterns" {
    for name in SECRET 'x*'; do
        esdb-append -q -t T --no-data "$name"
        esdb-stream set --max-count 5 "$name"
        esdb-stream set --max-count 5 "\$snapshot:$name"
        esdb-stream delete --hard --confirm "$name" "$name"
    done
    esdb-scavenge -q
    run ! grep -rq SECRET s
    assert_equal "$(esdb-read '$meta:$policy:*' --jq .stream_id | xargs)" '$meta:$policy:x* $meta:$policy:$snapshot:x*'
}

@test "compaction removes the temporary files of an interrupted one" {
    put a 1 1500
    echo SECRET >s/log/.0000000000000001.log.tmp
    echo SECRET >s/log/0000000000000001.idx.123.tmp
    esdb-scavenge -q
    run ! grep -rq SECRET s
}

@test "a compaction that cannot remove such a file fails" {
    put a 1 1500
    for file in log/.0000000000000001.log.tmp log/0000000000000001.idx.123.tmp; do
        mkdir "s/$file" # no file system unlinks a directory
        run -1 esdb-scavenge -q
        assert_output --partial 'removing the temporary files of an interrupted run: Is a directory'
        rmdir "s/$file"
    done
    assert_silent esdb-scavenge -q
}

@test "a projection of a link keeps nothing that was erased" {
    put a 1 3
    secret a
    esdb-link create l a --jq .
    esdb-link run --once
    run esdb-fold --name f '$link:l'
    assert_output --partial SECRET
    esdb-scavenge -q --erase secret
    run ! grep -rq SECRET s
    assert_equal "$(esdb-fold --name f)" '{"n":3}'
}

@test "a mount point is refused as a target, with the remedy" {
    mkdir -p disk/lost+found
    run -2 esdb-backup disk
    assert_output --partial 'if it is a mount point, use a directory inside it'
    run -2 esdb-backup restore s disk
    assert_output --partial 'if it is a mount point, use a directory inside it'
    esdb-backup restore -q s disk/s
}
