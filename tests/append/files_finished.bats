#!/usr/bin/env bats
# esdb-append --files --finished: each path is imported once and whole.
# shellcheck disable=SC2119,SC2120,SC2154 # optional arguments; variables of the library
load ../lib/load
load ../lib/log_files

setup() {
    esdb_setup
    new_store
    mkdir in
}

import_json() {
    esdb-append -q --map data=.n -t N --resume app --files 'in/*' --finished "$@" app
}

@test "each path is imported once, in the order of the names, whatever its content and its last byte" {
    printf 'a\nb' >in/9.txt
    cp -p in/9.txt in/9.txt.1
    ln in/9.txt in/90.txt
    ln -s 9.txt in/latest.txt
    echo c | gzip >in/10.txt.gz
    assert_silent import 'in/*' --finished
    has a b a b c a b
    touch in/9.txt.1
    assert_silent import "$PWD/in/*" --finished --files './in/*.txt'
    has a b a b c a b
}

@test "a changed file is refused by name at each run, unless its imported part is unchanged" {
    printf '%s\n' a b >in/1
    echo c >in/2
    import 'in/*' --finished
    sed -i s/a/A/ in/1
    echo d >>in/2
    for _ in 1 2; do
        run -9 import 'in/*' --finished
        assert_output --regexp '^esdb-append: in/1 has changed'
    done
    assert_equal "$(import 'in/*' --finished --dry-run | jq -r .action | paste -sd ' ')" 'changed done'
    assert_silent import 'in/*' --finished --exclude in/1
    sed -i s/A/a/ in/1
    assert_silent import 'in/*' --finished
    has a b c d
}

@test "a JSON array is continued at an invalid element, wherever that is" {
    echo '[{"n":1},{"n":2},{"m":3},{"n":4}]' >in/a.json
    printf '[\n {"n":5}\n,{"m":6}]' >in/b.json
    echo '{"n":7}' >in/c.json
    echo '[]' >in/d.json
    run -8 import_json --batch 1
    sed -i s/m/n/ in/a.json
    run -8 import_json
    sed -i s/m/n/ in/b.json
    assert_silent import_json
    touch in/*
    assert_silent import_json
    has 1 2 3 4 5 6 7
}

@test "an array without --finished is refused with that advice" {
    echo '[{"n":1}]' >in/a.json
    run -8 esdb-append -q --map data=.n -t N --resume app --files 'in/*' app
    assert_output --partial 'needs --finished'
    assert_silent import_json
    has 1
    run -2 esdb-append --finished --resume app app </dev/null
}

@test "a file that was renamed or compressed is refused, unless the doubt is accepted" {
    echo a >in/1
    echo b >in/2
    import 'in/*' --finished
    mv in/1 in/3
    gzip in/2
    run -9 import 'in/*' --finished
    assert_line --regexp 'in/3 .* in/1$'
    assert_line --regexp 'in/2\.gz .* in/2$'
    has a b
    assert_silent import 'in/*' --finished --no-warn file-identity
    has a b b a
}

@test "a relative path names another file in another directory, unless the directory has moved" {
    mkdir -p north/in south/in
    echo a | tee north/in/1 >south/in/1
    (cd north && import 'in/*' --finished)
    mv north west
    (cd west && echo b >>in/1 && assert_silent import 'in/*' --finished)
    has a b
    (cd south && import 'in/*' --finished --no-warn file-identity)
    has a b a
}

@test "more than 10,000 files may match, and the advice without --finished repeats nothing" {
    echo a >in/first
    import 'in/*'
    seq -f 'in/%g' 10001 | xargs touch
    echo b >in/second
    run -2 import 'in/*'
    assert_output --regexp '--finished.*keep the NAME'
    assert_silent import 'in/*' --finished
    has a b
}

@test "a file without any line feed after its header is refused too, if it has the same text" {
    printf '[{"n":1},{"n":2}]' >in/a.json
    printf '[{"n":3}]' >in/b.json
    import_json
    gzip in/a.json
    rm in/b.json
    printf '[{"n":4}]' | gzip >in/b.json.gz
    run -9 import_json
    assert_line --regexp 'in/a\.json\.gz .* in/a\.json$'
    has 1 2 3 4
    run_advice --mark-read
    assert_silent import_json
    has 1 2 3 4
    printf 'id\n1' >a.csv
    esdb-append -q --csv -t Row --resume rows --files 'a.*' --finished rows
    gzip a.csv
    run -9 esdb-append -q --csv -t Row --resume rows --files 'a.*' --finished rows
    assert_output --partial '[file-identity]'
}

@test "a working directory that has moved is remembered, although no file has changed" {
    mkdir -p north/in
    echo a >north/in/1
    (cd north && import 'in/*' --finished)
    mv north west
    (cd west && import 'in/*' --finished)
    mkdir -p north/in
    assert_silent import "$PWD/west/in/*" --finished
    has a
}

@test "a folder that was emptied after its import is no error, unlike a wrong pattern or a folder that has gone" {
    run -4 import 'in/*.txt' --finished
    echo a >in/1.txt
    import 'in/*.txt' --finished
    rm in/1.txt
    assert_silent import 'in/*.txt' --finished
    assert_silent import "$PWD/in/*.txt" --finished
    run esdb-doctor
    assert_line --regexp 'ok.*imports|imports.*"ok"'
    run -4 import 'in/*.text' --finished
    run -4 import 'in/*.txt'
    rmdir in
    run -4 import 'in/*.txt' --finished
    mkdir in
    echo b >in/2.txt
    assert_silent import 'in/*.txt' --finished
    has a b
}
