#!/usr/bin/env bats
# A question that the log can answer touches no directory of archives.
load ../lib/load

# The logs are archived inside the store, and the accounts outside. Version N of each stream has the time @1000+N.
setup() {
    esdb_setup
    new_store store
    jq -nc 'range(30) as $n | ("log-web", "account-1", "account-2", "cart") |
        {stream_id: ., event_type: "T", epoch_us: ((1000 + $n) * 1000000), data: {n: {"$sum": 1}}}' | esdb-append -q --preserve --batch 1
    esdb-fold --upto 19 --save-snapshot account-1 >/dev/null
    esdb-scavenge -q --no-require-snapshot --before-version 10 --archive log-web
    esdb-scavenge -q --no-require-snapshot --before-version 10 --archive="$PWD/cold" 'account-*'
}

# trace COMMAND...: writes its output to "out", and its calls on either directory to "touched".
trace() {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -qq -y -e trace=%file,getdents64 -o calls "$@" >out
    grep -E '["/](archive|cold)[">/]' calls >touched || true
}

# from_log OUTPUT COMMAND...
from_log() {
    trace "${@:2}"
    assert_equal "$(xargs -d '\n' <out)" "$1"
    assert_equal "$(cat touched)" ''
}

@test "a stream without archives is read and folded from the log" {
    from_log 30 esdb-read cart --count
    from_log '{"n":30}' esdb-fold cart
}

@test "a fold from a snapshot needs none of the archives that it covers" {
    from_log '{"n":30}' esdb-fold account-1
}

@test "a start within the log needs no archive" {
    from_log 15 esdb-read log-web --since @1015 --count
    from_log 60 esdb-read --all --since @1015 --count
}

@test "the newest events need no archive" {
    from_log "$(seq 29 -1 20 | xargs)" esdb-read log-web --reverse -n 10 --fields version -R
    from_log '29 29 29 29 28 28 28 28 27 27' esdb-read --all --reverse -n 10 --fields version -R
}

@test "the newest events come from an archive if those in the log are deleted" {
    printf '{}\n%.0s' 1 2 3 | esdb-append -q late-1 -t Late
    printf '{}\n%.0s' 1 2 3 | esdb-append -q late-2 -t Late
    esdb-scavenge -q --archive --no-require-snapshot --before-version 2 late-1
    esdb-stream delete late-2
    assert_equal "$(esdb-read --all --reverse -n 3 --fields version -R | xargs)" '2 1 0'
    assert_equal "$(esdb-read 'late-*' --reverse -n 2 --fields version -R | xargs)" '2 1'
}

@test "the trace shows both directories when a question needs them" {
    trace esdb-read log-web --count
    grep -q 'log-web/0-9.archive' touched
    trace esdb-fold account-2
    grep -q 'cold' touched
}
