#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # commands for the inner shell; variables of lib/cluster
# The archive of "make portable", in a root directory that holds only the unpacked archive, a static shell, /dev, /proc
# and /tmp. The archive is in a path with a space, and all commands run as an ordinary user.
load ../lib/load
load ../lib/cluster
load ../lib/http
load ../lib/package
load ../lib/pages

TOP='/my programs'
inside=$BATS_TEST_DIRNAME/in-bare-root

setup() {
    esdb_setup
}

teardown() {
    local node
    for node in "${!node_pid[@]}"; do kill_node "$node"; done
    stop_server
}

# Makes the root directory, and goes to its /tmp. From then on, the name of a tool runs the archive's tool in there.
enter_bare_root() {
    local tool
    skip_if_variant
    needs_built esdb-raftd esdb-httpd esdb.so
    command -v bash-static >/dev/null || skip 'needs bash-static'
    unshare --mount true || skip 'needs a mount namespace'
    export SOURCE_DATE_EPOCH=1700000000 # git does not tell root the time of a commit in the checkout of another user
    [ -d "$BATS_FILE_TMPDIR/out" ] || (cd "$BATS_FILE_TMPDIR" && package portable out)

    umask 022
    export BARE_ROOT=$PWD/root BARE_PATH=$TOP/bin
    mkdir -p root/{bin,dev,proc} "root$TOP" entries
    mkdir -m 1777 root/tmp
    cp "$(command -v bash-static)" root/bin/sh
    tar -x -z -f "$BATS_FILE_TMPDIR"/out/*.tar.gz -C "root$TOP" --strip-components 1
    for tool in "$BUILD_DIR"/bin/*; do
        printf '#!/bin/bash\nexec %q %s "$@"\n' "$inside" "${tool##*/}" >"entries/${tool##*/}"
    done
    chmod +x entries/*
    PATH=$PWD/entries:$PATH
    cd root/tmp || return 1
}

make_shop() {
    esdb-init shop
    printf '{"event_type":"Placed","data":{"item":"%s"}}\n' tea coffee toffee | esdb-append -q -S shop order-1
}

@test "the portable archive has every tool, with manual pages, completions and licences" {
    needs_root
    enter_bare_root
    run -0 "$inside" /bin/sh -c 'echo "$EUID" /* /bin/*'
    assert_output "65534 /bin /dev $TOP /proc /tmp /bin/sh"
    for tool in "$BUILD_DIR"/bin/*; do
        run -0 "${tool##*/}" --version
        assert_output "$("$tool" --version)"
    done
    for file in man/man1/esdb-read.1 man/man8/esdb-raftd.8 bash-completion/completions/esdb-read zsh/site-functions/_esdb \
        fish/vendor_completions.d/esdb.fish licenses/{esdb,libc6,libjq1,libraft-dev,common-licenses/LGPL-2.1}; do
        assert_file_exist "$BARE_ROOT$TOP/share/$file"
    done
    assert_file_executable "$BARE_ROOT$TOP/share/esdb/recipes/from-journal"
    assert_file_contains "$BARE_ROOT$TOP/share/doc/esdb/libraries.txt" '^glibc 2\.'
}

@test "the portable archive runs the example of the README" {
    needs_root
    enter_bare_root
    split_blocks README.md
    # The example starts echo as a program, and here only the shell has one.
    printf '#!/bin/sh\necho "$@"\n' >./echo
    chmod +x ./echo
    cat 0?.sh >examples.sh
    BARE_PATH=$BARE_PATH:/tmp run -0 "$inside" /bin/sh -e examples.sh
    assert_output "$(cat 0?.out)"
}

@test "the portable archive ignores case and matches characters without an installed locale" {
    needs_root
    enter_bare_root
    esdb-init shop
    esdb-append -q -S shop -t Noted -d note=ÄRGER büro
    run -0 esdb-read -S shop --regex '^b.ro$' --grep ärger -i --count
    assert_output 1
    rm -r "$BARE_ROOT$TOP/share/esdb/locale"
    run -0 esdb-read -S shop --regex '^b.ro$' --count
    assert_output --partial 'the locale C.UTF-8 is missing'
}

@test "the portable archive converts text with its own modules for iconv" {
    needs_root
    enter_bare_root
    esdb-init shop
    echo 日本 | iconv -f UTF-8 -t UTF-16 | esdb-append -q -S shop --lines -t T s
    echo 日本 | iconv -f UTF-8 -t EUC-JP | esdb-append -q -S shop --lines -t T --encoding euc-jp s
    run -0 esdb-read -S shop s --output data
    assert_output $'日本\n日本'
}

@test "the portable archive runs a jq program with a regular expression, also through symbolic links" {
    needs_root
    enter_bare_root
    make_shop
    ln -s "$TOP/bin/esdb-read" show
    for tool in esdb-read ./show; do
        run -0 "$inside" "$tool" -S shop order-1 -R --jq '.data.item | gsub("f+e+$"; "p")'
        assert_output $'tea\ncop\ntop'
    done
    ln -s "$TOP/bin/esdb-httpd" serve
    ln -s "$TOP/bin/esdb" any
    run -0 "$inside" /bin/sh -ec './serve --version; ./any raftd --version'
    assert_output --regexp '^esdb-httpd .*esdb-raftd '
}

@test "the portable archive writes and reads an archive of events" {
    needs_root
    enter_bare_root
    make_shop
    esdb-scavenge -S shop --archive --keep 1 --no-require-snapshot order-1
    run -0 esdb-read -S shop order-1 --no-archive --count
    assert_output 1
    run -0 esdb-read -S shop order-1 --with-archive -R --jq .data.item
    assert_output $'tea\ncoffee\ntoffee'
}

@test "the portable archive reads over HTTP" {
    needs_root
    enter_bare_root
    make_shop
    start_server -S shop
    assert_equal "$(<"/proc/$SERVER/comm")" esdb-httpd
    run -0 esdb-read -S "$URL" order-1 -R --jq '.data.item | gsub("f+e+$"; "p")'
    assert_output $'tea\ncop\ntop'
}

@test "the portable archive runs three nodes on loopback" {
    needs_root
    enter_bare_root
    cluster_start a b c
    esdb-append -q -S b -t Placed -d total=12 order-1
    wait_for 60 caught_up
    for node in a b c; do
        run -0 esdb-read -S "$node" order-1 --output data
        assert_output '{"total":12}'
    done
}
