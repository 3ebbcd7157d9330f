#!/usr/bin/env bats
# An import syncs a file before it records a position in it, so that a power cut takes no imported text away.
load ../lib/load
load ../lib/log_files

setup() {
    esdb_setup
    strace -o /dev/null true || skip 'strace cannot trace here'
    export ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0
    new_store
    esdb-append -q -t Opened --no-data first # the first writer of a store syncs its log
    mkdir logs
    seq 3 >logs/app.log
    IMPORT=(esdb-append -q --lines -t Line --resume app app)
}

# syncs 'NAME...' [OPTION...]: an import syncs just these, in this order. "store" stands for writes to the store's log.
syncs() {
    strace -fy -s 0 -o calls -e trace=fsync,fdatasync,pwrite64,pwritev "${IMPORT[@]}" "${@:2}"
    assert_equal "$(sed -nE 's,.*/log/[0-9a-f]+\.log>.*,store,p; s,.*sync\(.*/(logs|app\.log[^>]*)>.*,\1,p' calls |
        awk '$0 != "store" || last != $0; { last = $0 }' | xargs)" "$1"
}

# failing ERROR PATH [OPTION...]: imports while the syncs of this path fail.
failing() {
    strace -f -o /dev/null -P "$(realpath "$2")" -e "inject=fsync:error=$1" "${IMPORT[@]}" "${@:3}"
}

@test "a file is synced once before its frames, and not at all if nothing is new" {
    syncs '' --files 'logs/*' --dry-run
    syncs 'app.log logs store' --files 'logs/*' --batch 1
    printf '4\n5' >>logs/app.log
    syncs 'app.log store' --files 'logs/*'
    syncs '' --files 'logs/*'
    run -1 grep 'sync(' calls
    has 1 2 3 4
}

@test "a new name and a compressed file are synced before they are recorded" {
    import 'logs/*'
    mv logs/app.log logs/app.log.1
    touch logs/app.log
    syncs 'logs store' --files 'logs/*'
    gzip logs/app.log.1
    syncs 'app.log.1.gz logs store' --files 'logs/*'
    syncs '' --files 'logs/*'
}

@test "a copy and the truncation of its original are synced before they are recorded" {
    import 'logs/*'
    cp logs/app.log logs/app.log.1
    : >logs/app.log
    syncs 'app.log.1 logs app.log store' --files 'logs/*'
    syncs '' --files 'logs/*'
}

@test "finished files are synced" {
    syncs 'app.log logs store' --files 'logs/*' --finished
    syncs '' --files 'logs/*' --finished
}

@test "a file on standard input is synced once, and only if it has new lines" {
    syncs 'logs app.log store' --batch 1 <logs/app.log
    syncs '' <logs/app.log
    seq 4 | gzip >logs/app.log.gz
    syncs 'logs app.log.gz store' <logs/app.log.gz
    has 1 2 3 4
}

@test "no file is synced for a store that is not durable" {
    export ESDB_STORE=$PWD/scratch
    esdb-init --durability none
    syncs store <logs/app.log
    echo 4 >>logs/app.log
    syncs store --files 'logs/*'
}

@test "the import goes on where a sync is not supported" {
    assert_empty_stdout failing EINVAL logs --files 'logs/*'
    echo 4 >>logs/app.log
    assert_empty_stdout failing EOPNOTSUPP logs/app.log --files 'logs/*'
    has 1 2 3 4
}

@test "a sync that is refused as read-only is a failure only on ext4" {
    if [ "$(stat -f -c %t .)" = ef53 ]; then
        run -1 failing EROFS logs/app.log --files 'logs/*'
        assert_output 'esdb-append: logs/app.log: cannot sync it to disk: Read-only file system'
        "${IMPORT[@]}" --files 'logs/*'
    else
        assert_empty_stdout failing EROFS logs/app.log --files 'logs/*'
    fi
    has 1 2 3
}

@test "a file whose sync fails is reported and waits, while the others are imported" {
    echo other >logs/other.log
    run -1 failing EIO logs/app.log --files 'logs/*'
    assert_output 'esdb-append: logs/app.log: cannot sync it to disk: Input/output error'
    has other
    syncs 'app.log logs store' --files 'logs/*'
    has other 1 2 3
}

@test "nothing is imported from standard input if its sync fails" {
    # shellcheck disable=SC2094 # the file is only read
    run -1 failing EIO logs/app.log <logs/app.log
    assert_output --partial 'standard input: cannot sync it to disk: Input/output error'
    assert_equal "$(esdb-read --all -t Line --count)" 0
}
