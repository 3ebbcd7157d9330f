#!/usr/bin/env bats
# The advice for the habits of other programs leads to the result that was wanted.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '%s\n' a b c | esdb-append -q --lines -t Line s
}

# advises TEXT COMMAND...: the command is a usage error that contains the text.
advises() {
    run -2 "${@:2}" </dev/null
    assert_output --partial -- "$1"
}

@test "another tool is named only if it does the job" {
    local words
    for words in 'read --separator' 'read --dry-run' 'read --keep' 'tail --encoding' 'append --limit' 'verify --since'; do
        advises 'unknown option' "esdb-${words% *}" "${words#* }"
        refute_output --regexp 'esdb-[a-z]+ has'
    done
    advises 'esdb-tail has --exec' esdb-read s --exec
    advises 'esdb-fold has --reduce' esdb-read s --reduce .
    advises 'esdb-read has --count-by' esdb-tail s --count-by type
}

@test "the advice for --format leads to the fields of an access log" {
    advises '--lines for a log of text; esdb-read --parse combined' esdb-append --format nginx web
    esdb-append -q --lines -t Hit web <<<'192.0.2.1 - - [23/Nov/2025:10:00:00 +0000] "GET / HTTP/1.1" 404 5 "-" "curl"'
    assert_equal "$(esdb-read web --parse combined --jq .data.status)" 404
}

@test "the advice for -o raw, --tail and --no-header gives that output" {
    advises 'use -o data for the data alone, or -R --jq .data.KEY' esdb-read s -o text
    advises 'use -o data for the data alone, -R with --jq' esdb-read s -o raw
    assert_equal "$(esdb-read s -o data)" $'a\nb\nc'
    esdb-append -q -t Seen -d city=Oslo visits
    assert_equal "$(esdb-read visits -R --jq .data.city)" Oslo
    advises 'use esdb-tail -n N --until-end STREAM, or --reverse -n N' esdb-read s --tail 2
    assert_equal "$(esdb-tail -n 2 --until-end s -o data)" $'b\nc'
    assert_equal "$(esdb-read --reverse -n 2 s -o data)" $'c\nb'
    advises 'requires --output csv or tsv' esdb-read s --no-header
    assert_equal "$(esdb-read s --fields version,data -o csv --no-header)" $'0,a\n1,b\n2,c'
}

@test "the advice for truncate --keep says that a scavenge removes the events" {
    advises 'use --max-count N (with set): let esdb-scavenge remove' esdb-stream truncate s --keep 1
    advises 'stay until you run esdb-scavenge' esdb-stream truncate s --max-count 1
    esdb-stream set s --max-count 1
    assert_equal "$(esdb-read s --count)" 3
    esdb-scavenge -q
    assert_equal "$(esdb-read s -o data)" c
}

@test "the README shows a whole event as esdb-read prints it" {
    local varying='(.position, .event_id, .epoch_us) |= type'
    esdb-append -q --type OrderPlaced -d total=12 order-1
    assert_equal "$(grep -A 1 '^{"position"' "$REPO/README.md" | jq -c "$varying")" "$(esdb-read order-1 | jq -c "$varying")"
}
