#!/usr/bin/env bats
# esdb-append --files: the names of files in --map, ** in patterns, --exclude, and receipts.
# shellcheck disable=SC2016,SC2154 # names of system streams; variables of the library
load ../lib/load
load ../lib/log_files

setup() {
    esdb_setup
    new_store
}

# stored FILTER: prints what it makes of each event, on one line.
stored() {
    esdb-read --all --fields stream_id,event_type,metadata,data | jq -r "$1" | paste -sd ' '
}

# import_mapped OPTION…
import_mapped() {
    esdb-append -q --resume hosts --files 'hosts/*/*' --map 'stream_id=host-{file.folder}' \
        --map 'metadata.file={file.path}' "$@"
}

# bats test_tags=quick
@test "lines take their stream, type and metadata from their file" {
    aged '2 hours' hosts/a/x.log one
    aged '1 hour' hosts/b/y.log two
    assert_silent import_mapped --lines --map 'event_type={file.name}'
    assert_equal "$(stored '.stream_id, .event_type, .metadata.file, .data')" \
        'host-a x.log hosts/a/x.log one host-b y.log hosts/b/y.log two'
}

@test "JSON and CSV combine the names of the file with fields" {
    aged '1 hour' hosts/a/x '{"level":"warn"}'
    assert_silent import_mapped --map 'event_type={file.name}-{.level}'
    assert_equal "$(stored '.stream_id, .event_type, .metadata.file, .data.level')" 'host-a x-warn hosts/a/x warn'
    new_store tables
    aged '1 hour' hosts/a/x level,n info,1
    assert_silent import_mapped --csv --map 'event_type={.level}-{file.name}'
    assert_equal "$(stored '.stream_id, .event_type, .metadata.file, .data.level')" 'host-a info-x hosts/a/x info'
}

@test "JSON can take nothing but the names of its file" {
    aged '1 hour' hosts/a/x '{"n":1}'
    assert_silent import_mapped -t T
    assert_equal "$(stored '.stream_id, .metadata.file, .data.n')" 'host-a hosts/a/x 1'
}

@test "a file that was rotated before it was read goes where its log goes" {
    aged '3 hours' hosts/a/x.log.2 one
    gzip hosts/a/x.log.2
    aged '2 hours' hosts/a/x.log.1 two
    aged '1 hour' hosts/a/x.log three
    assert_silent import_mapped --lines -t Line
    echo four >>hosts/a/x.log
    mkdir hosts/old
    mv hosts/a/x.log hosts/old/kept
    assert_silent import_mapped --lines -t Line
    assert_equal "$(stored .data)" 'one two three four'
    assert_equal "$(stored '.stream_id, .metadata.file' | xargs -n 2 | uniq)" 'host-a hosts/a/x.log'
}

@test "control characters and bytes that are not UTF-8 are escaped, and such a file is continued" {
    local file=hosts/$'b\xff\n'/$'é "\\\t.log'
    mkdir -p "${file%/*}"
    echo one >"$file"
    assert_silent import_mapped --lines -t Line
    echo two >>"$file"
    run -0 import_mapped --lines -t Line --dry-run
    iconv -f UTF-8 -t UTF-8 <<<"$output" | jq_true '.action == "continue"'
    assert_silent import_mapped --lines -t Line
    assert_equal "$(stored .data)" 'one two'
    assert_equal "$(esdb-read 'host-b%FF%0A' -n 1 | jq -r .metadata.file)" 'hosts/b%FF%0A/é "\%09.log'
}

@test "the folder of a file in the current directory has that directory's name" {
    mkdir web1
    cd web1
    echo a >app.log
    esdb-append -q --lines -t Line --resume app --files app.log --map 'stream_id={file.folder}'
    assert_equal "$(stored .stream_id)" web1
}

@test "maps and options that do not fit are usage errors" {
    echo a >app.log
    run -2 esdb-append --lines -t Line --map 'stream_id={file.name}' <app.log
    assert_output --partial 'require --files'
    run -2 import app.log --map 'metadata.x={file.size}'
    assert_output --partial 'a file has {file.path}, {file.name} and {file.folder}'
    for map in 'metadata.x={file.name' 'metadata.x={file.name}{.a}' {event_id,epoch_us,data}'={file.name}'; do
        run -2 import app.log --map "$map"
        assert_output --partial --map
    done
    for option in --dry-run --exclude=x; do
        run -2 esdb-append --lines -t Line "$option" app <app.log
        assert_output --partial --files
    done
    assert_equal "$(esdb-read --all --system --count)" 0
}

tree() {
    aged '4 hours' logs/a.log top
    aged '3 hours' logs/shop/b.log middle
    aged '2 hours' logs/shop/cart/c.log deep
    aged '1 hour' logs/shop/cart/d.txt text
}

# bats test_tags=quick
@test "** matches any depth, but no hidden directory, and ends at a loop of links" {
    tree
    aged '1 hour' logs/.hidden/e.log hidden
    ln -s .. logs/shop/up
    assert_silent import 'logs/**/*.log'
    has top middle deep
    assert_silent import 'logs/**'
    has top middle deep text
}

@test "--exclude leaves out a name, a path or a directory" {
    tree
    local n=0 row
    for row in '*.log:text' 'b.*:top deep text' 'cart/c.log:top middle text' 'shop/cart:top middle' 'cart/:top middle' \
        'logs/**/c.log:top middle text' 'art/c.log:top middle deep text' '/shop/b.log:top middle deep text' \
        "$PWD/logs/shop:top"; do
        new_store "store$((++n))"
        assert_silent import "$PWD/logs/**" --exclude "${row%:*}"
        assert_equal "${row%:*}:$(stored .data)" "$row"
    done
    new_store both
    assert_silent import 'logs/**' --exclude a.log --exclude '*.txt'
    has middle deep
}

@test "--exclude with the bare name of a directory says that it needs a slash" {
    tree
    run -0 import 'logs/**' --exclude cart
    assert_output 'esdb-append: warning: --exclude cart leaves out only files; add a slash to leave out the directory logs/shop/cart/ [doubtful-argument]'
    assert_silent import 'logs/**' --exclude cart --exclude cart/ --exclude a.log
    ln -s shop logs/link
    run -0 import 'logs/*/b.log' --exclude link
    assert_output --partial 'the directory logs/link/'
}

@test "an exclusion that is added later is no loss, and lifting it repeats nothing" {
    aged '1 hour' a.log a
    printf 'b\nhal' >b.log
    import '*.log'
    assert_silent import '*.log' --exclude b.log
    echo f >>b.log
    echo c >>a.log
    assert_silent import '*.log' --exclude b.log
    has a b c
    assert_silent import '*.log'
    has a b c half
}

@test "receipts count only the imported events" {
    aged '2 hours' a.log 1 2 3
    aged '1 hour' b.log 4 5
    esdb-append --lines -t Line --resume app --files '*.log' app >receipts
    cat receipts
    assert_equal "$(jq -s 'map(.count) | add' receipts)" 5
    assert_equal "$(jq -s 'last.last_position' receipts)" "$(esdb-read app -r -n 1 --jq .position)"
    mv a.log a.log.1
    assert_empty_stdout esdb-append --lines -t Line --resume app --files '*.log*' app
}

# shellcheck disable=SC2120 # assert_empty_stdout passes them
import_by_name() {
    esdb-append -q --lines -t Line --resume app --files 'logs/**' --map 'stream_id={file.folder}/{file.name}' "$@"
}

@test "only evidence, or the name of its folder, makes a file the rotation of another log" {
    aged '5 hours' logs/old/app.log.1 archived
    aged '4 hours' logs/api/app-2024-03-05.log api
    aged '3 hours' logs/app.1.log worker
    aged '2 hours' logs/app.log main
    assert_silent import_by_name
    assert_equal "$(stored .stream_id)" 'logs/app.log api/app-2024-03-05.log logs/app.1.log logs/app.log'
}

@test "a file whose folder was renamed goes to the stream of its new path" {
    aged '1 hour' logs/a/app.log one
    import_by_name
    mv logs/a logs/b
    echo two >>logs/b/app.log
    assert_silent import_by_name
    assert_equal "$(stored '.stream_id, .data')" 'a/app.log one b/app.log two'
}

@test "a stream that was permanently deleted stops only its own log" {
    aged '1 hour' logs/a.log one
    import_by_name
    esdb-stream delete --hard --confirm=logs/a.log logs/a.log
    aged '2 minutes' logs/a.log one two
    aged '1 minute' logs/b.log three
    run -3 import_by_name
    assert_output --regexp 'logs/a.log: .*--exclude$'
    assert_equal "$(stored .data)" three
    assert_silent import_by_name --exclude a.log
}

@test "a slash at the end excludes only a directory, and an absolute exclusion sees through .." {
    aged '2 hours' logs/debug file
    aged '1 hour' logs/secret/x hidden
    assert_silent import 'logs/../logs/**' --exclude debug/ --exclude "$(pwd -P)/logs/secret"
    has file
}

@test "events that a map would store as data get a warning" {
    aged '1 hour' hosts/a/x '{"event_type":"E","data":1}'
    run -0 import_mapped -t T
    assert_output --partial 'add --map event_type=.event_type --map data=.data'
}

@test "a host named like an archive, and an idle numbered log, keep their own streams" {
    aged '5 hours' logs/backup1/app.log.1 backup
    aged '4 hours' logs/archive/web1/app.log.1 archived
    aged '3 hours' logs/web1/app-1.log.1 worker
    touch logs/web1/app-1.log
    chmod 640 logs/web1/app-1.log
    echo main >logs/web1/app.log
    assert_silent import_by_name --map 'metadata.file={file.path}'
    assert_equal "$(stored .metadata.file)" 'logs/backup1/app.log logs/web1/app.log logs/web1/app-1.log logs/web1/app.log'
}
