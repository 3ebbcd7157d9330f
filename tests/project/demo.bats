#!/usr/bin/env bats
# scripts/demo.sh with each kind of input and user: it cleans up after itself, and fails if a step fails.
load ../lib/load

setup() {
    esdb_setup
    skip_if_variant
    export BUILD=$BUILD_DIR TMPDIR=$PWD/tmp
    unset DEMO_DIR DEMO_LINES
    mkdir -m 1777 tmp
    export DEMO_LOG=$PWD/dpkg.log
}

# A package log of five packages.
package_log() {
    local n package
    for n in 1 2 3 4 5; do
        package="lib$n:amd64"
        cat <<LINES
2025-06-24 14:36:2$n startup archives unpack
2025-06-24 14:36:2$n install $package <none> 1.$n-1~deb12u1
2025-06-24 14:36:2$n status half-installed $package 1.$n-1~deb12u1
2025-06-24 14:36:2$n status unpacked $package 1.$n-1~deb12u1
2025-06-24 14:36:2$n configure $package 1.$n-1~deb12u1 <none>
2025-06-24 14:36:2$n status installed $package 1.$n-1~deb12u1
LINES
    done
}

# A source tree that has the demo and two files with difficult names, without git.
source_tree() {
    mkdir -p "$1/scripts" "$1/cmd"
    cp "$REPO/scripts/demo.sh" "$1/scripts/"
    for i in 1 2 3 4 5; do echo "$i" >"$1/cmd/file$i.c"; done
    echo >"$1/cmd/"$'a "quoted" back\\slash \t tab'
    echo >"$1/cmd/"$'not \xff UTF-8, \xc3\xa9 is'
}

# The demo succeeded, which means that its answers were right. It showed every part, and no tool warned.
assert_demo() {
    assert_success
    for part in 1 2 3 4 5 6; do assert_line --regexp "^$part\. "; done
    assert_line --regexp '^esdb-append: [a-z]+: expected version [0-9]+, found [0-9]+'
    refute_output --regexp 'demo: |warning: |hint: '
}

# build_without TOOL: makes $BUILD a build that lacks this tool. Without esdb-raftd, the demo is much quicker.
build_without() {
    mkdir -p partial/bin
    ln -s "$BUILD_DIR"/bin/* partial/bin/
    rm -f "partial/bin/$1"
    BUILD=$PWD/partial
}

@test "the demo shows this machine's package log, or a fallback, and cleans up" {
    unset DEMO_LOG
    run "$REPO/scripts/demo.sh" </dev/null
    assert_demo
    run ls -A tmp
    assert_output ''
}

@test "the demo answers from the package log, explains the six main tools, and works without esdb-raftd" {
    package_log >dpkg.log
    build_without esdb-raftd
    export DEMO_DIR="$PWD/kept here"
    ESDB_OUTPUT=csv run "$REPO/scripts/demo.sh"
    assert_demo
    assert_line '19 dpkg.log'
    assert_line '{"date":"2025-06-24","count":3}'
    assert_output --partial $'-R\nlib4:amd64\nlib5:amd64\n'
    assert_line '{"count":5,"last":"2025-06-24"}'
    assert_output --partial 'This build lacks it'
    assert_output --partial "$DEMO_DIR/store"
    sed -n '/^## Tools/,/^The others/s/^| `\(esdb-[a-z]*\)` |.*/\1/p' "$REPO/README.md" >tools
    assert_equal "$(xargs <tools)" 'esdb-append esdb-read esdb-tail esdb-snapshot esdb-scavenge esdb-raftd'
    while read -r tool; do assert_line --regexp "^([^\$ ].*)?$tool [a-z]+s\b"; done <tools
    esdb-read -S "$DEMO_DIR/store" dpkg -o data | cmp - dpkg.log
}

@test "rotated package logs come first, compressed ones too, and unrelated lines are skipped" {
    package_log | sed -n 1,6p | gzip >dpkg.log.2.gz
    package_log | sed -n 7,12p >dpkg.log.1
    { echo 'something else'; package_log | sed -n 13,18p; } >dpkg.log
    build_without esdb-raftd
    DEMO_DIR=kept run "$REPO/scripts/demo.sh"
    assert_demo
    package_log | sed -n 1,18p | cmp - kept/dpkg.log
}

@test "the newest lines of a package log are enough if they have two upgrades" {
    { package_log; package_log | sed 's/ install / upgrade /'; } >dpkg.log
    build_without esdb-raftd
    DEMO_LINES=11 run "$REPO/scripts/demo.sh"
    assert_demo
    assert_line '{"count":2,"last":"2025-06-24"}'
    assert_output --partial 'the most upgrades'
}

@test "days with equally many installs are no wrong answer" {
    package_log | sed 's/^2025-06-24 14:36:2\(.\)/2025-06-2\1 14:36:20/' | tac >dpkg.log
    package_log >>dpkg.log
    build_without esdb-raftd
    run "$REPO/scripts/demo.sh"
    assert_demo
}

@test "with too short a package log, the demo uses the repository's history" {
    package_log | sed -n 1,6p >dpkg.log
    source_tree tree
    git -C tree init -q
    git -C tree add -A
    git -C tree -c user.name=Anna -c user.email=a@localhost commit -q -m first
    build_without esdb-raftd
    run tree/scripts/demo.sh
    assert_demo
    assert_output --partial 'history of this repository'
    assert_line --partial '{"count":8,'
}

@test "without either, the demo uses the files of the source tree, whatever their names" {
    source_tree 'a tree'
    build_without esdb-raftd
    DEMO_DIR=kept run 'a tree/scripts/demo.sh'
    assert_demo
    assert_output --partial 'list of the files'
    run -0 esdb-read -S ./kept/store tree -o data
    assert_line --partial ' write cmd/a "quoted" back\slash  tab'
    assert_line --partial ' write cmd/not  UTF-8, é is'
}

@test "the demo works for an unprivileged user, in a path with a space, without a terminal" {
    package_log >dpkg.log
    open_to_others
    as_nobody test -x "$BUILD_DIR/bin/esdb-append" || skip 'another user cannot reach the build directory'
    as_nobody test -w tmp || skip 'another user cannot reach the test directory'
    mkdir 'a copy' && source_tree 'a copy'
    chmod -R go+rX 'a copy'
    HOME=/nonexistent run as_nobody env TERM= 'a copy/scripts/demo.sh' </dev/null
    assert_demo
}

@test "the demo fits an 80-column terminal, and gets no hint there" {
    command -v script >/dev/null || skip 'needs script'
    package_log | sed 's/ lib/ lib-with-a-name-as-long-as-those-of-the-longest-packages-/' >dpkg.log
    NO_COLOR=1 run script -qec "stty cols 80; '$REPO/scripts/demo.sh'" /dev/null </dev/null
    assert_demo
    run -0 awk '{ sub(/\r$/, "") } length > 80' <<<"$output"
    assert_output ''
}

@test "a failing step or a wrong answer fails the demo, which still cleans up" {
    package_log >dpkg.log
    build_without esdb-snapshot
    printf '#!/bin/sh\nexit 5\n' >partial/bin/esdb-snapshot
    chmod +x partial/bin/esdb-snapshot
    run -1 "$REPO/scripts/demo.sh"
    assert_output --partial 'demo: failed at: 5. Script'
    printf '#!/bin/sh\necho {}\n' >partial/bin/esdb-snapshot
    run -1 "$REPO/scripts/demo.sh"
    assert_output --partial $'demo: the answer should have been:\n{"count":5,'
    run ls -A tmp
    assert_output ''
}

@test "the demo refuses a directory that is not empty" {
    package_log >dpkg.log
    mkdir kept && touch kept/mine
    DEMO_DIR=kept run "$REPO/scripts/demo.sh"
    assert_failure 1
    assert_output "demo: $PWD/kept is not empty"
    assert_file_exist kept/mine
}

assert_no_node_runs() {
    local pid
    for pid in $(pgrep -x esdb-raftd); do
        [[ $(readlink "/proc/$pid/cwd") != "$PWD"/* ]] || fail "node $pid still runs"
    done
}

@test "the demo ends with a cluster that loses its leader, and leaves nothing running" {
    needs_built esdb-raftd
    package_log >dpkg.log
    DEMO_DIR=kept run "$REPO/scripts/demo.sh"
    assert_demo
    assert_line --partial 'The two remaining nodes have the same events'
    assert_equal "$(for node in a b c; do esdb-read -S kept/$node order-1 -t OrderPaid --count; done | sort | xargs)" '0 1 1'
    assert_no_node_runs
}

@test "a failure in the cluster stops its nodes too" {
    needs_built esdb-raftd
    mkdir -p broken/bin
    ln -s "$BUILD_DIR"/bin/* broken/bin/
    ln -sf /bin/false broken/bin/esdb-append
    BUILD=$PWD/broken run -1 "$REPO/scripts/demo.sh" cluster
    assert_output --partial 'demo: failed at: A cluster'
    assert_no_node_runs
}
