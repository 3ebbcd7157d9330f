#!/usr/bin/env bats
# shellcheck disable=SC2013,SC2016 # words of pages, and their backquotes
# README.md and the pages under docs/ are accurate: their commands are run and the output compared, and their
# tables, names and links are checked.
load ../lib/load
load ../lib/pages

@test "README.md runs and prints what it shows" { run_page README.md; }
@test "docs/learning/tutorial.md runs and prints what it shows" { run_page docs/learning/tutorial.md; }
@test "docs/learning/appending.md runs and prints what it shows" { run_page docs/learning/appending.md; }
@test "docs/learning/reading.md runs and prints what it shows" { run_page docs/learning/reading.md; }
@test "docs/building/subscriptions.md runs and prints what it shows" { run_page docs/building/subscriptions.md; }
@test "docs/learning/concepts.md runs and prints what it shows" { run_page docs/learning/concepts.md; }
@test "docs/operating/retention.md runs and prints what it shows" { run_page docs/operating/retention.md; }
@test "docs/operating/archives.md runs and prints what it shows" { run_page docs/operating/archives.md; }
@test "docs/operating/backup.md runs and prints what it shows" { run_page docs/operating/backup.md; }
@test "docs/operating/proof.md runs and prints what it shows" { run_page docs/operating/proof.md; }
@test "docs/operating/logs.md runs and prints what it shows" { run_page docs/operating/logs.md; }
@test "docs/building/languages.md runs and prints what it shows" { run_page docs/building/languages.md; }
@test "docs/learning/coming-from.md runs and prints what it shows" { run_page docs/learning/coming-from.md; }
@test "docs/operating/troubleshooting.md runs and prints what it shows" { run_page docs/operating/troubleshooting.md; }
@test "docs/reference/guarantees.md runs and prints what it shows" { run_page docs/reference/guarantees.md; }

@test "every page that has tested blocks is run" {
    (cd "$REPO" && grep -l '^<!-- tested -->$' README.md docs/*/*.md) | sort >tested
    sed -n 's/^@test .* { run_page \(.*\); }$/\1/p; s/^    run_page \(docs\/.*\.md\)$/\1/p' "$REPO"/tests/*/*.bats | sort -u >run
    run diff tested run
    assert_output ''
}

@test "a comparison fails when a line differs" {
    printf '%s\n' '{"a":…,"b":1}' 'x*' >expected
    printf '%s\n' '{"a":7,"b":1}' 'x*' >actual
    matches expected actual
    printf '%s\n' '{"a":7,"b":2}' 'x*' >actual
    run matches expected actual
    assert_failure
    printf '%s\n' '{"a":7,"b":1}' 'xy' >actual
    run matches expected actual
    assert_failure
}

@test "the quick start has the commands for a new machine" {
    run awk '/^## / { wanted = $0 == "## Quick start" } wanted && /^```/ { inside = !inside; next } inside' "$REPO/README.md"
    assert_output 'sudo apt-get update && sudo apt-get install -y git make
git clone "$URL" esdb && cd esdb
make demo
make check'
}

@test "README.md names every tool, and no other" {
    needs_built esdb-raftd esdb-httpd
    sed -n '/^## Tools/,/^## /s/^| `\(esdb[a-z-]*\)` |.*/\1/p' "$REPO/README.md" | sort >named
    (cd "$BUILD_DIR/bin" && ls -1) | sort >built
    run diff named built
    assert_output ''
}

@test "docs/reference/limits.md has the exit statuses of esdb(7)" {
    sed -n '/^| status/,/^$/s/^| \([0-9]*\) |.*/\1/p' "$REPO/docs/reference/limits.md" >limits
    sed -n '/^\.Sh EXIT STATUS/,/^\.El/s/^\.It \([0-9]*\)$/\1/p' "$REPO/man/esdb.7" >page
    [ -s limits ]
    run diff limits page
    assert_output ''
}

@test "docs/reference/limits.md has the limits of limits.h" {
    limit() {
        sed -n "s/^$1 = \(.*\)/\1/p" values | tr -d u
    }
    printf '#include "format/limits.h"\n%s\n' "$(sed -n 's/^.*\bFMT_\([A-Z_]*_\(MAX\|MIN\|DEFAULT\)\)\b.*/\1 = FMT_\1/p' \
        "$REPO/format/limits.h" | sort -u)" | gcc -I"$REPO" -E -P - >values
    run sed -n '/^## Sizes/,/^## /p' "$REPO/docs/reference/limits.md"
    assert_output --partial "| an event | $(($(limit EVENT_SIZE_MAX) >> 20)) MiB |"
    assert_output --partial "$(($(limit FRAME_SIZE_MAX) >> 20)) MiB, 1,048,576 events"
    assert_equal $(($(limit FRAME_EVENTS_MAX))) 1048576
    assert_output --partial "| nesting of JSON | $(limit JSON_DEPTH_MAX) |"
    assert_output --partial "| $(limit STREAM_ID_MAX), $(limit EVENT_TYPE_MAX), $(limit EVENT_ID_MAX) bytes"
    assert_output --partial "$(($(limit SEGMENT_SIZE_DEFAULT) >> 20)) MiB unless"
    assert_output --partial "$(($(limit SEGMENT_SIZE_MIN) >> 10)) KiB to $(($(limit SEGMENT_SIZE_MAX) >> 30)) GiB"
    assert_file_contains "$REPO/README.md" \
        "up to $(($(limit EVENT_SIZE_MAX) >> 20)) MiB, an atomic append $(($(limit FRAME_SIZE_MAX) >> 20)) MiB"
}

# broken_links PAGE...: prints links to missing files or headings, and the guides that docs/README.md does not link to.
# PAGE is relative to the working directory; heading anchors follow GitHub's rules.
broken_links() {
    local page link file heading
    local -A headings=() linked=()
    while read -r heading; do headings[$heading]=1; done < <(awk '
        /^```/ { inside = !inside }
        !inside && /^#+ / {
            sub(/^#+ /, "")
            $0 = tolower($0)
            gsub(/[^a-z0-9 _-]/, "")
            gsub(/ /, "-")
            print FILENAME "#" $0
        }' "$@")
    while read -r page link; do
        file=${link%%#*}
        file=$([[ $page != */* ]] || printf %s "${page%/*}/")${file:-${page##*/}}
        file=$(realpath -m -s --relative-to=. "$file")
        [ "$page" != docs/README.md ] || linked[$file]=1
        if [ ! -e "$file" ]; then
            echo "$page: $link: no such file"
        elif [[ $link == *'#'* && -z ${headings[$file#${link#*#}]-} ]]; then
            echo "$page: $link: no such heading"
        fi
    done < <(grep -H -o ']([^)]*)' "$@" | sed 's/:](/ /; s/)$//; / [a-z]*:/d')
    for page in "$@"; do
        [[ $page != docs/*/* || -n ${linked[$page]-} ]] || echo "docs/README.md: no link to $page"
    done
}

@test "links between pages resolve, and the index links to every guide" {
    cd "$REPO"
    run broken_links README.md CHANGELOG.md CONTRIBUTING.md docs/README.md docs/*/*.md tests/compat/README.md
    assert_output ''
    assert_file_contains README.md '](docs/README.md)'
}

@test "links resolve in the copy of the manual that the packages install" {
    (cd "$REPO" && BUILD=$BUILD_DIR VERSION=0 SOURCE_DATE_EPOCH=0 OUT=$OLDPWD/out bash -c '. packaging/common.sh && copy_manual "$OUT/manual"')
    cd out/manual
    assert_file_exist format/FORMAT.md
    assert_file_contains docs/reference/architecture.md '`scripts/layers` in the source tree lists'
    # shellcheck disable=SC2046 # the names have no spaces
    run broken_links $(find . -name '*.md' -printf '%P\n')
    assert_output ''
}

@test "a broken link is detected" {
    mkdir -p docs/guides
    printf '# Top\n[b](docs/b.md) [d](docs/guides/d.md)\n' >README.md
    printf '[a](guides/a.md)\n' >docs/README.md
    printf '# The `-a` Page\n[x](#the--a-page) [y](../../README.md#top) [z](../../README.md#end) [w](c.md)\n' >docs/guides/a.md
    touch docs/guides/d.md
    run broken_links README.md docs/README.md docs/guides/{a,d}.md
    assert_output 'README.md: docs/b.md: no such file
docs/guides/a.md: ../../README.md#end: no such heading
docs/guides/a.md: c.md: no such file
docs/README.md: no link to docs/guides/d.md'
}

@test "options, tools and make targets named in the pages exist" {
    needs_built esdb-raftd esdb-httpd
    local tool target
    (cd "$REPO" && cat README.md docs/README.md docs/*/*.md) | sed 's/--skip-old-files//; s/--l2c//; s/--checked//; s/--file\>//' >text # of tar, Miller, a recipe and journalctl
    for tool in "$BUILD_DIR"/bin/*; do "$tool" --help; done | grep -o -e '--[a-z][a-z-]*' | sort -u >options
    run comm -13 options <(grep -v 'curl \|git clone\|/configure \|apt-get\|podman \|rsync -a \|kubectl \|pkg-config\|systemctl\|tests/bench/' text | grep -o -e '--[a-z][a-z-]*' | sort -u)
    assert_output ''
    for tool in $(grep -o '`esdb-[a-z]*[` ]' text | tr -d '` ' | sort -u); do
        [ -e "$BUILD_DIR/bin/$tool" ] || [ -e "$BUILD_DIR/libexec/esdb/$tool" ] || fail "there is no $tool"
    done
    for target in $(grep -o '`make [a-z-]*`' text | cut -d' ' -f2 | tr -d '`' | sort -u); do
        grep -q -E "^([a-z -]* )?$target( [a-z -]*)?:|^DEPS := .*\b$target\b" "$REPO/Makefile" || fail "make has no target $target"
    done
}

@test "the packages of docs/reference/compiling.md are those of scripts/deps" {
    awk '$1 ~ /^[a-z-]+$/ && $2 ~ /^[a-z]+:[a-z\/]/ { print $3 }' "$REPO/scripts/deps" | sort -u >needed
    sed -n '/^## Packages/,/^## /s/^| [^|]* | \(.*\) |$/\1/p' "$REPO/docs/reference/compiling.md" | tr ' ' '\n' | sort -u >named
    run comm -23 needed named
    assert_output ''
}

@test "the benchmarks that the page on performance names exist, and README.md repeats its rows" {
    local page=$REPO/docs/reference/performance.md row
    sed -n 's/^|.* | `\([a-z0-9:-]*\)` |$/\1/p' "$page" >rows
    [ -s rows ]
    while read -r row; do
        [ -e "$REPO/tests/bench/$row.tsv" ] || grep -q -w -e "${row%:*}" "$REPO"/tests/bench/{peers,programs,http,pipes.py,searches.py,timelines.py,{,big_,archived_}questions.py} ||
            fail "no benchmark measures $row"
    done <rows
    sed -n '/^## Speed/,/^## /{/^| Disk space/d; /^| [A-Z0-9]/p}' "$REPO/README.md" >rows
    assert_file_contains rows '(slower)'
    while read -r row; do grep -q -F -e "$row" "$page" || fail "the page lacks this row: $row"; done <rows
}

@test "README.md has the disk space that the page on performance gives" {
    bytes() { sed -n "s/^| $1 | \([0-9]*\) |.*/\1/p" "$REPO/docs/reference/performance.md"; }
    local store file
    store="$(bytes 'a plain store') bytes, or $(bytes 'a store after `esdb-scavenge --compress`') compressed"
    file="$(bytes 'the file') bytes, or $(bytes 'the file, compressed with gzip') with gzip"
    run grep '^| Disk space' "$REPO/README.md"
    assert_output --partial "| $store | the file: $file |"
}

@test "benchmark figures are written to docs/reference/performance.md" {
    cp "$REPO/docs/reference/performance.md" page.md
    export PAGE=$PWD/page.md
    "$REPO/tests/bench/page" <<'END'
{"date":"2026-01-02T03:04:05Z","cpu":"Some CPU","cores":4,"kernel":"6.1.0-9","file_system":"xfs","load":0.1,"quick":false,"rounds":5}
{"name":"bulk","unit":"ev/s","measured":1234567,"floor":98765.4,"ratio":12.5,"spread":[12,13],"bar":10,"kind":"min","met":true}
{"name":"bulk","peer":"sqlite","unit":"ev/s","measured":98765.4,"remark":"best"}
{"name":"bulk","peer":"nats","unit":"ev/s","measured":200100,"remark":"not durable"}
{"name":"bulk","peer":"redis","unit":"ev/s","measured":54321,"remark":""}
{"name":"read","unit":"ev/s","measured":10,"floor":20,"kind":"min"}
{"name":"pipes-memory","unit":"MB","measured":1234,"floor":null,"kind":"max"}
{"met":1,"missed":0}
END
    run diff "$REPO/docs/reference/performance.md" page.md
    assert_line '> Measured on 4 cores of Some CPU, Linux 6.1.0, xfs, on 2026-01-02.'
    assert_line '> | Import 1,000,000 events from a file | 1,230,000 events/s | SQLite: 98,800 events/s, Redis: 54,300 events/s | `bulk` |'
    assert_line '> | Print 1,000,000 events into a pipe | 10 events/s (slower) | cat: 20 events/s | `read` |'
    assert_line --partial ' | 1,230 MB | nothing | `pipes-memory` |'
    assert_equal "$(grep -c '^> .' <<<"$output")" 4
}

@test "the page on performance gets the median of several runs, and nothing from a run that failed" {
    cp "$REPO/docs/reference/performance.md" page.md
    export PAGE=$PWD/page.md
    echo '{"date":"2026-01-02T03:04:05Z","cpu":"Some CPU","cores":4,"kernel":"6.1.0-9","file_system":"xfs"}' >figures
    printf '{"name":"read","unit":"ev/s","measured":%d,"floor":%d,"kind":"min"}\n' 900 10 20 80 10 30 >>figures
    "$REPO/tests/bench/page" <figures
    assert_file_contains page.md '| 20 events/s (slower) | cat: 30 events/s | `read` |'

    echo '{"name":"read","error":"4 of 5 figures","met":false}' >>figures
    run -1 "$REPO/tests/bench/page" <figures
    assert_output 'page: read has only 4 of 5 figures'
}

@test "the list of peers in esdb-raftd(8) is valid" {
    needs_built esdb-raftd
    local node
    printf 'node: a\nstore: orders\nstore_id: 0190d3a8-6e4b-7c1f-9a3e-0123456789ab\nkey_file: orders.key\nlisten: 0.0.0.0:7411\n' >orders.yaml
    sed -n '/^peers:$/,/^\.Ed$/{/^\./!p}' "$REPO/man/esdb-raftd.8" >>orders.yaml
    assert_file_contains orders.yaml 'name: c,'
    for node in c b a; do
        rm -f orders.key
        sed -i "/name: $node,/s|\.\.\.|$(esdb-raftd --keygen orders.key)|" orders.yaml
    done
    run esdb-raftd -c orders.yaml --check-config
    assert_success
}

# compile_c_program N: compiles the Nth program of docs/building/c-library.md to ./program.
compile_c_program() {
    skip_if_variant
    awk -v n="$1" '/^```/ { inside = /^```c$/ && ++count == n; next } inside' "$REPO/docs/building/c-library.md" >program.c
    gcc -std=c11 -Wall -Wextra -Werror -I"$REPO/libcore" program.c -o program "$BUILD_DIR/libesdb.a" \
        -lyaml -lzstd -llz4 -pthread
}

@test "the first C program of docs/building/c-library.md compiles and prints the data of a stream" {
    compile_c_program 1
    esdb-init shop
    printf '%s\n' '{"event_type":"A","data":{"n":1}}' '{"event_type":"A","data":[2]}' | esdb-append -q -S ./shop s
    run ./program shop s
    assert_success
    assert_output '{"n":1}
[2]'
    run ./program nowhere s
    assert_failure 2
    assert_output --partial 'nowhere: '
}

@test "the second C program of docs/building/c-library.md compiles and imports a file" {
    compile_c_program 2
    esdb-init shop
    seq -f '{"event_type":"A","stream_id":"s","data":%.0f}' 300000 >in
    ./program shop <in >receipts
    assert_equal "$(jq -s 'map(.count) | add' receipts)" 300000
    assert_equal "$(tail -n 1 receipts | jq -c '[.lines, .last_version]')" '[300000,299999]'
    run diff <(esdb-read -S ./shop s --output data) <(seq 300000)
    assert_output ''
    run ./program shop <<<'{"event_type":"A","stream_id":"t"} {"event_type":7,"stream_id":"t"}'
    assert_failure 8
    assert_line 'line 1, byte 50: event_type must be a string'
    run esdb-read -S ./shop t --count
    assert_output 1
    run ./program nowhere </dev/null
    assert_failure 2
    assert_output --partial 'nowhere: '
}
