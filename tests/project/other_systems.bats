#!/usr/bin/env bats
# The build on systems that differ from Debian: other libraries, other flags, and systems that esdb does not support.
load ../lib/load

setup() {
    esdb_setup
    unset MAKELEVEL MAKEFLAGS SANITIZE COVERAGE STATIC CPPFLAGS CFLAGS LDFLAGS
    mkdir prefix
    new=$PWD/new
}

# plan ARGUMENT…: prints the commands of a first build in $new.
plan() {
    make -n -C "$REPO" BUILD="$new" RAFT_DIR=none "$@"
}

# add_library NAME [PACKAGE]: puts an empty shared library into prefix/. With PACKAGE, pkg-config knows it by that name.
add_library() {
    gcc -shared -x c /dev/null -o "prefix/lib$1.so"
    [ $# -eq 2 ] || return 0
    printf 'Name: %s\nDescription: none\nVersion: 1\nCflags: -I%s\nLibs: -L%s -l%s\n' "$2" "$PWD/prefix" "$PWD/prefix" "$1" >"prefix/$2.pc"
    export PKG_CONFIG_PATH=$PWD/prefix
}

# add_optional_libraries RAFT MICROHTTPD SQLITE: with these version numbers.
add_optional_libraries() {
    for name in raft uv microhttpd; do add_library $name; done
    touch prefix/uv.h
    echo "#define RAFT_VERSION_NUMBER $1" >prefix/raft.h
    echo "#define MHD_VERSION $2" >prefix/microhttpd.h
    echo "#define SQLITE_VERSION_NUMBER $3" >prefix/sqlite3ext.h
    flags=(CPPFLAGS="-I$PWD/prefix" LDFLAGS="-L$PWD/prefix")
}

@test "optional libraries that are too old leave their parts out, and asking for the daemon says why" {
    add_optional_libraries 2200 0x00097200 3037002
    plan "${flags[@]}" >commands
    assert_file_contains commands '^scripts/left-out esdb-raftd esdb-httpd esdb.so$'
    run -1 grep -E 'replicate/|serve/http/|bindings/' commands
    run -2 make -C "$REPO" BUILD="$new" "${flags[@]}" "$new/libreplicate.a"
    assert_output --partial 'needs libraft 0.22.1 or newer'
}

@test "CPPFLAGS and LDFLAGS are enough to find the optional libraries" {
    add_optional_libraries 2201 0x00097500 3040000
    PKG_CONFIG_LIBDIR=/nonexistent plan "${flags[@]}" >commands
    assert_file_contains commands '^scripts/left-out *$'
    assert_file_contains commands ' -lraft  *-luv '
}

@test "STATIC=0 needs no archive of the system" {
    plan STATIC=0 all unit helpers >commands
    grep -o -E '[^ ]*lib[a-z0-9_]*\.a\>|-static[^ ]*' commands >archives
    run -1 grep -v -F "$new/" archives
}

@test "a library is taken from where pkg-config says, and is linked dynamically if it has no archive there" {
    add_library yaml yaml-0.1
    plan "$new/bin/esdb" >commands
    assert_file_contains commands " -I$PWD/prefix .* -c "
    assert_file_contains commands " -pie .* -L$PWD/prefix -lyaml "
    ar rc prefix/libyaml.a
    plan "$new/bin/esdb" >commands
    assert_file_contains commands " $PWD/prefix/libyaml.a "
}

@test "a packager's _FORTIFY_SOURCE is kept" {
    run -0 plan "$new/obj/cmd/esdb.o"
    assert_output --partial -D_FORTIFY_SOURCE=3
    for setting in CPPFLAGS=-D_FORTIFY_SOURCE=2 CFLAGS=-Wp,-D_FORTIFY_SOURCE=2; do
        run -0 plan "$setting" "$new/obj/cmd/esdb.o"
        assert_equal "$(grep -o -e '-._FORTIFY_SOURCE[=0-9]*' <<<"$output" | sort -u)" -D_FORTIFY_SOURCE=2
    done
}

@test "on another system, or with another or an older C library, make says at once what esdb needs" {
    printf '#!/bin/sh\necho Darwin\n' >prefix/uname
    chmod +x prefix/uname
    PATH=$PWD/prefix:$PATH run -2 plan
    assert_output --regexp 'esdb needs Linux .* but this system is Darwin'
    touch prefix/errno.h
    run -2 plan CPPFLAGS="-I$PWD/prefix"
    assert_output --regexp 'glibc 2.34 or newer.* another C library'
    echo '#define __GLIBC_MINOR__ 33' >prefix/errno.h
    run -2 plan CPPFLAGS="-I$PWD/prefix"
    assert_output --partial 'uses glibc 2.33'
}

# add_compiler WORDS: prefix/cc prints these for the major versions of clang and GCC, and is gcc otherwise.
add_compiler() {
    printf '#!/bin/sh\n[ "$*" = "-E -P -x c -" ] || exec gcc "$@"\necho %s\n' "$1" >prefix/cc
    chmod +x prefix/cc
}

@test "an older or missing compiler stops make at once, with one sentence that says where to get GCC 16" {
    local pair
    for pair in '__clang_major__ 15:GCC 15' '21 4:clang 21' ':not installed'; do
        add_compiler "${pair%:*}"
        for goal in all demo check install; do
            run -2 plan --no-print-directory CC="$PWD/prefix/cc" "$goal"
            assert_output --regexp "^Makefile:[0-9]+: \*\*\* esdb needs GCC 16 or newer, but $PWD/prefix/cc is ${pair#*:}; .*install-gcc.*Stop\.\$"
            assert_equal "${#lines[@]}" 1
        done
        run -0 plan CC="$PWD/prefix/cc" help clean uninstall
    done
    for words in '__clang_major__ 16' '__clang_major__ 17' '22 4'; do
        add_compiler "$words"
        run -0 plan CC="$PWD/prefix/cc" "$new/obj/cmd/esdb.o"
        assert_output --partial -std=c23
    done
}

@test "install-gcc changes nothing without a prefix, without micromamba, or where a gcc exists" {
    run -2 "$REPO/scripts/install-gcc"
    run -1 env PATH=/nonexistent "$REPO/scripts/install-gcc" "$PWD/prefix"
    assert_output --partial 'micromamba is not in PATH'
    mkdir prefix/bin
    ln -s /bin/false prefix/bin/micromamba
    echo mine >prefix/bin/gcc
    PATH=$PWD/prefix/bin:$PATH run -1 "$REPO/scripts/install-gcc" "$PWD/prefix"
    assert_output --partial 'exists already'
    assert_equal "$(cat prefix/bin/gcc)" mine
}

@test "without a compiler or the C library's headers, make can still install packages" {
    for setting in CC=/nonexistent CPPFLAGS=-nostdinc; do
        run -0 plan "$setting" deps-build
        assert_line 'scripts/deps build'
    done
}

@test "lint finds a function that glibc 2.34 lacks" {
    mkdir -p new/obj
    ln -sf "$REPO/scripts" .
    echo 'int arc4random(void), _Fork(void); int main(void) { return arc4random() + _Fork(); }' | gcc -x c -c - -o new/obj/newer.o
    gcc new/obj/newer.o || skip 'needs glibc 2.36'
    BUILD=new run -1 "$REPO/scripts/lint" glibc
    assert_line 'newer.c uses arc4random, which needs glibc 2.36'
    refute_output --partial _Fork
}
