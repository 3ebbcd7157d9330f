#!/usr/bin/env bats
# Guesses with one meaning are accepted, and others get advice that works.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    for type in warn error Charge; do esdb-append -q -t $type -d n=${#type} web; done
}

at_terminal() { NO_COLOR=1 PAGER=cat script -qec "${*@Q}" /dev/null </dev/null | tr -d '\r'; }

use_every_alias() {
    assert_equal "$(esdb-read web --avg .data.n)" "$(esdb-read web --mean .data.n)"
    assert_equal "$(esdb-read web --group-by=type --format csv)" "$(esdb-read web --count-by type -o csv)"
    assert_empty_stdout esdb-read -q web
    run -4 esdb-read web -t absent -q
    assert_equal "$(esdb-tail web --from-beginning --limit 1 --format=data)" '{"n":4}'
    assert_equal "$(esdb-fold web --sum .data.n --at 1)" 9
    esdb-append -q -t A --no-data --expect none new
    run -3 esdb-append -t A --no-data -e none new
    esdb-append -q -t A --no-data -e none=none none
    assert_equal "$(esdb-stream ls)" "$(esdb-stream list)"
    esdb-sub create ls web --from-beginning
    assert_equal "$(esdb-sub ls --format json | jq -r .name)" ls
    esdb-sub parked ls ls
    esdb-sub rm ls
    run -4 esdb-sub exists ls
    esdb-link ls
    esdb-schema ls
    esdb-snapshot ls web
}

@test "an alias does what the usual name does" {
    use_every_alias
}

@test "an alias works by address" {
    start_server
    ESDB_STORE=$URL use_every_alias
}

@test "every tool whose -o chooses a format takes --format, and only its manual page says so" {
    for page in "$REPO"/man/esdb-*.1; do
        tool=$(basename "$page" .1)
        [[ $("$tool" --help=options) == *$'-o\t--output\t'* ]] || continue
        run -0 "$tool" --format json --help=options
        refute_output --partial -- $'\t--format\t'
        grep -qx '.Fl -format' "$page"
    done
}

@test "an alias is a whole word in its own place" {
    run -2 esdb-read web --av .data.n
    run -2 esdb-read web --forma csv
    run -2 esdb-tail web --once --from-beginning=no
    run -2 esdb-stream rm web
    esdb-append -q -t --avg --no-data -- -q
    assert_equal "$(esdb-read --count -t --avg -- -q)" 1
    esdb-backup -q ls
    [ -d ls ]
    run -2 esdb-fold web --at noon
    assert_output --partial -- '--at was read as --upto'
    run -2 esdb-fold web --avg .data.n
    assert_output --partial 'esdb-read has --mean'
}

@test "--at with a time leads to --as-of" {
    run -2 esdb-fold web --at 2020-01-01
    assert_output --partial 'use --as-of TIME'
    assert_equal "$(esdb-fold web --as-of now)" '{"n":6}'
}

@test "--files with one file and no --resume reads it like standard input" {
    printf 'a\nb' >a.log
    run -0 esdb-append -q --strict --lines -t Line --files a.log app <&-
    assert_output ''
    run at_terminal esdb-append --lines -t Line --files a.log app
    assert_output --partial 'another run appends a.log again'
    start_server
    esdb-append -S "$URL" -q --lines -t Line --files a.log -e 3 app
    for more in --follow --finished --exclude=x --dry-run --files=b.log '--map=type={file.name}'; do
        run -2 esdb-append --lines -t Line --files a.log "$more" app
        assert_output --partial -- '--resume NAME'
    done
    touch b.log
    run -2 esdb-append --lines -t Line --files ./*.log
    run -2 esdb-append -t Line -d n=1 --files a.log app
    run -4 esdb-append --lines -t Line --files absent app
    assert_equal "$(esdb-read app -o data | xargs)" 'a b a b a b'
}

@test "--exec takes a path without -- only as the last word" {
    printf '#!/bin/sh\ncat >>handled\n' >'my handler'
    chmod +x 'my handler'
    esdb-tail web -n 1 --once --exec './my handler'
    start_server
    esdb-tail -S "$URL" web --name a --once --exec "$PWD/my handler"
    run -2 esdb-tail web -n 1 --exec './my handler' --once
    run -2 esdb-tail web -n 1 --once --exec './my handler' ./argument
    run -2 esdb-tail web -n 1 --once './my handler' --exec
    run -2 esdb-tail web -n 1 --once --exec cat
    assert_equal "$(wc -l <handled)" 4
}

@test "existing types that are joined by a comma get a warning in scripts too" {
    seq 30000 | esdb-append -q --lines -t Line later
    start_server
    for command in esdb-read 'esdb-read -v' "esdb-read -S $URL" 'esdb-tail --once' 'esdb-fold --sum .data.n'; do
        run -9 $command web -t warn,error
        assert_output --partial 'repeat the option: --type warn --type error'
    done
    assert_equal "$(esdb-read web --count --type warn --type error)" 2
    esdb-append -q -t warn,error --no-data other
    run -0 esdb-read web --strict --count -t warn,error -t warn,absent
    assert_output 0
}

@test "the advice for --exclude-type, -n with --name, and a store as an operand works" {
    run -2 esdb-read web --exclude-type warn
    assert_output --partial 'use --select'
    assert_equal "$(esdb-read web --select '.event_type != "warn"' --count)" 2
    run -2 esdb-tail web --name a -n 2
    assert_output --partial 'use --limit N'
    assert_equal "$(esdb-tail web --name a --limit 2 | wc -l)" 2
    run -2 esdb-backup "$ESDB_STORE" copy
    assert_output --partial 'with -S STORE'
    esdb-backup -S "$ESDB_STORE" copy
}

@test "the advice after --raise-times selects events by their own time, raised or not" {
    printf '{"time":"2024-03-0%sT10:00:00Z"}\n' 1 2 3 | esdb-append -q --json -t Ran --map time=.time --raise-times web
    advice=(--log-time .metadata.original_epoch_us --log-time .epoch_us)
    run at_terminal esdb-read web --since 2024-03-02T00:00Z --count
    assert_output --partial -- "${advice[*]}"
    run at_terminal esdb-read web --since 2024-03-02T00:00Z --count "${advice[@]}"
    assert_output 5
}

@test "a follower suggests the nearest type to a person" {
    for start in --from=start --name=a; do
        run at_terminal esdb-tail web $start -t Chrage -t warn --limit 1
        assert_output --partial 'no event has the type Chrage; did you mean Charge?'
    done
    run -0 esdb-tail web --name b --once --strict -t Chrage
    assert_output ''
}
