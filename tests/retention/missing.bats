#!/usr/bin/env bats
# shellcheck disable=SC2154 # run_split sets stderr
# When events are missing from an answer because of retention, the tool says so.
load ../lib/load
load counted

@test "--versions fails if retention has removed some of them" {
    put a 1 6
    scavenge --keep 2 a
    for selection in a 'a*'; do
        run_split esdb-read "$selection" --versions 3.. --count
        assert_regex "$status $output $stderr" '^9  esdb-read: warning: a: retention has removed events'
        run_split esdb-read "$selection" --versions 4.. --count
        assert_equal "$status $output $stderr" '0 2 '
    done
}

@test "--with-archive names archived versions that are missing, if the query needs them" {
    put a 1 100
    put b 1 5
    for keep in 70 40 10; do scavenge --archive --keep "$keep" a; done
    scavenge --keep 1 b
    assert_equal "$(esdb-read --all --with-archive --count)" 101
    rm s/archive/a/30-59.archive
    for what in a --all 'a -n 31' 'a -r -n 41' 'a --versions 59..' 'a --from 59'; do
        # shellcheck disable=SC2086 # several words
        run -9 esdb-read $what --with-archive --count
        assert_output --regexp 'a: versions (30|59)\.\.59 were archived, but are not in .*s/archive'
    done
    run -9 esdb-fold --all --with-archive
    for what in b 'a -n 30' 'a -r -n 40' 'a --versions 60..' 'a --to 29' 'a --from 60'; do
        # shellcheck disable=SC2086 # several words
        esdb-read $what --with-archive --count
    done
    esdb-archive delete a/0-29.archive
    run -9 esdb-read a --with-archive --count
    assert_output --partial 'versions 30..59 were'
    esdb-stream truncate --before 60 a
    run -0 esdb-read a --with-archive --count
    assert_output 40
    esdb-archive delete a/60-89.archive
    run -0 esdb-read a --with-archive --count
    assert_output 10
}

@test "a restored store has its archives, and knows when they are gone" {
    put a 1 20
    scavenge --archive --keep 5 a
    esdb-scavenge -q --erase a-1 --erase a-15
    esdb-backup restore -q s t
    assert_equal "$(esdb-read -S t a --with-archive --count)" 18
    rm -r t/archive
    run -9 esdb-read -S t a --with-archive --count
    run -0 esdb-read -S t a --with-archive=s/archive --count
    assert_output 18
}

@test "--as-of with archives is complete if an erased event was not visible then" {
    put a 1 3
    esdb-scavenge -q --erase a-3
    scavenge --archive --keep 0 a
    for position in 1 3; do
        run -0 esdb-read a --with-archive --as-of "pos:$position" --count
        assert_output 2
    done
    run -9 esdb-read a --with-archive --as-of pos:2 --count
}

@test "a store restored to before a scavenge knows that the stream lacks its beginning" {
    put a 1 1500
    scavenge --archive --keep 10 a
    run -0 esdb-backup restore --to pos:1499 s t
    run -9 esdb-fold -S t a --no-archive
    assert_equal "$(esdb-fold -S t a --with-archive=s/archive)" '{"n":1500}'
    esdb-verify -q t
}

# overtake OPTIONS...: runs esdb-read, blocked by a full pipe while a is scavenged; sets status and output.
overtake() {
    rm -rf s pipe
    cp -a full s
    mkfifo pipe
    esdb-read "$@" >pipe 2>errors 3>&- &
    local reader=$!
    exec 7<pipe
    head -c 1 <&7 >/dev/null
    scavenge --keep 1 a
    cat <&7 >/dev/null
    exec 7<&-
    status=0
    wait $reader || status=$?
    output=$(cat errors)
}

@test "a scan that a scavenge overtakes exits with 9, unless it selects other streams" {
    put b 1 12000
    put a 1 12000
    put b 12001 24000
    cp -a s full
    for what in --all '--all -r' '--all -t T'; do
        # shellcheck disable=SC2086 # several words
        overtake $what
        assert_equal "$what: $status $output" "$what: 9 esdb-read: a: retention removed events up to version 11998 before they were read"
    done
    overtake 'b*'
    assert_equal "$status $output" '0 '
}

@test "a projection that retention has overtaken continues from archives, and exits with 9 without them" {
    put a 1 5
    esdb-fold --name f --all
    esdb-fold --name typed --all -t U
    put a 6 20
    esdb-fold --name typed
    scavenge --archive --keep 1 --ignore-subscriptions a
    run -9 esdb-fold --name f --no-archive
    assert_output --partial 'f: a: retention removed events up to version 18'
    assert_equal "$(esdb-fold --name f)" '{"n":20}'
    assert_equal "$(esdb-fold --name f)" '{"n":20}'
    esdb-fold --name typed
}

@test "a new projection of a scavenged stream starts from its snapshot, or exits with 9" {
    put a 1 50
    put b 1 50
    esdb-fold --save-snapshot a
    scavenge --keep 1 a b
    assert_equal "$(esdb-fold --name fa a)" '{"n":50}'
    put a 51 52
    assert_equal "$(esdb-fold --name fa)" '{"n":52}'
    run -9 esdb-fold --name fb b
    run -9 esdb-fold --name fb b
}

@test "events stay if their snapshot is deleted while they are being archived" {
    put a 1 10
    esdb-fold --save-snapshot a
    cat >cold <<'END'
#!/bin/sh
case $1 in
put) cat >stored && esdb-snapshot delete -q a ;;
get) cat stored 2>/dev/null || exit 4 ;;
exists) test -e stored || exit 4 ;;
list) ;;
esac
END
    chmod +x cold
    run -9 esdb-scavenge --archive=exec:./cold --keep 1 a
    assert_equal "$(esdb-fold a)" '{"n":10}'
}

@test "an erasure warns when it removes the only snapshot of scavenged events" {
    put a 1 20
    esdb-fold --save-snapshot a
    put a 21 22
    esdb-scavenge -q --keep 5 a
    run_split esdb-scavenge -q --erase a-22
    assert_message 0 ''
    run -0 esdb-scavenge -q --no-require-snapshot --erase a-19
    assert_output --partial 'warning: a: no snapshot is left of the events before version 17'
    assert_output --partial 'with the program that saved the old one'
}

@test "a cursor file that retention has overtaken is status 9, once; a subscription warns" {
    put a 1 5
    put b 1 5
    esdb-tail --all --cursor-file all --from start --until-end >/dev/null
    esdb-tail b --cursor-file only-b --from start --until-end >/dev/null
    esdb-tail --all --name mail --once >/dev/null
    put a 6 20
    scavenge --keep 1 --ignore-subscriptions --all
    run_split esdb-tail --all --cursor-file all --until-end --jq .version
    assert_equal "$status $output" '9 19'
    assert_equal "$stderr" 'esdb-tail: all: a: retention removed events up to version 18 before they were read'
    run_split esdb-tail --all --cursor-file all --until-end
    assert_message 0 ''
    run_split esdb-tail b --cursor-file only-b --until-end
    assert_message 0 ''
    run_split esdb-tail --name mail --once --jq .version
    assert_equal "$status $output" '0 19'
    assert_equal "$stderr" 'esdb-tail: mail: warning: a: retention removed events up to version 18 before they were read [removed-events]'
}

@test "--from a position that retention has overtaken fails, unless that is accepted" {
    put a 1 6
    scavenge --keep 1 a
    for command in 'esdb-tail --until-end' esdb-read; do
        # shellcheck disable=SC2086 # several words
        run_split $command a --from pos:2 --jq .version
        assert_regex "$status $output $stderr" '^9  esdb-[a-z]+: warning: a: retention has removed events.*\[removed-events\]'
        # shellcheck disable=SC2086
        run_split $command a --from pos:2 --jq .version --no-warn removed-events
        assert_equal "$status $output $stderr" '0 5 '
    done
    for from in start pos:5; do
        run_split esdb-tail a --from $from --until-end --jq .version
        assert_equal "$status $output $stderr" '0 5 '
    done
}
