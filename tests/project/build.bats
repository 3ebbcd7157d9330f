#!/usr/bin/env bats
# What the build makes and installs.
load ../lib/load

# The variables that make exports to the tests would otherwise reach the inner make.
setup() {
    esdb_setup
    unset BUILD VERSION SOVERSION MAKELEVEL TOOLS LIBEXECS
    # What was set on the outer command line holds for the inner make too, or it would build everything again.
    case ${MAKEFLAGS:-} in
    *' -- '*) MAKEFLAGS=" -- ${MAKEFLAGS#* -- }" ;;
    *) unset MAKEFLAGS ;;
    esac
}

@test "libesdb.so exports esdb_ functions and nothing else" {
    run nm -D --defined-only --format=posix "$BUILD_DIR/libesdb.so"
    assert_success
    assert_output --regexp '(^|[^a-z_])esdb_[a-z_]+'
    run grep -v -E '^(esdb_[a-z0-9_]+@@ESDB_0|ESDB_0) |^_*(asan|ubsan|sanitizer|odr|init|fini|edata|bss_start|end)|^$' <<<"$output"
    assert_output ''
}

@test "every function of esdb.h is in libesdb.so" {
    gcc -E -P -I"$REPO" "$REPO/libcore/esdb.h" | tr '\n' ' ' | tr ';' '\n' |
        grep -v -E '^ *(typedef|enum|struct [a-z_]+ *\{)' | grep -o 'esdb_[a-z0-9_]* *(' | tr -d ' (' | sort -u >declared
    nm -D --defined-only --format=posix "$BUILD_DIR/libesdb.so" | sed -n 's/^\(esdb_[a-z0-9_]*\)@.*/\1/p' | sort -u >defined
    run diff declared defined
    assert_output ''
}

@test "the shared library has a versioned name" {
    run readelf -d "$BUILD_DIR/libesdb.so"
    assert_output --partial 'Library soname: [libesdb.so.0]'
}

@test "tools need no shared libraries, and daemons only their own" {
    skip_if_variant
    echo 'int main(void) { return 0; }' | gcc -static -x c - -lyaml -lzstd -llz4 -lsodium -lz -lxxhash || skip 'needs static libraries'
    for tool in "$BUILD_DIR"/bin/*; do
        run readelf -d "$tool"
        case ${tool##*/} in
        esdb-raftd) needed='c|m|dl|pthread' ;; # to resolve host names
        esdb-httpd) needed='c|m|dl|pthread|microhttpd' ;;
        *) needed='' ;;
        esac
        [ -z "$needed" ] || output=$(grep '(NEEDED)' <<<"$output" | grep -v -E "\[lib($needed)\.so\.[0-9]+\]|\[ld-linux" || true)
        refute_output --partial '(NEEDED)'
    done
}

@test "esdb.h compiles alone as strict C11" {
    printf '#include <esdb.h>\nint main(void) { return 0; }\n' >alone.c
    gcc -std=c11 -pedantic-errors -Wall -Wextra -Werror -I"$REPO/libcore" -fsyntax-only alone.c
}

@test "esdb.h compiles alone as C++" {
    command -v g++ >/dev/null || skip 'needs g++'
    printf '#include <esdb.h>\nint main() { return 0; }\n' >alone.c
    g++ -x c++ -Wall -Wextra -Werror -I"$REPO/libcore" -fsyntax-only alone.c
}

@test "today's esdb.h keeps every structure, number and function of the last release" {
    python3 "$REPO/tests/lib/interface.py" "$REPO/tests/compat/2.0.0/esdb.h" >released
    python3 "$REPO/tests/lib/interface.py" "$REPO/libcore/esdb.h" >today
    [ "$(lines_of released)" -gt 500 ]
    run grep -v -x -F -f today released
    assert_output ''
}

@test "a program compiled with the last release's esdb.h runs with today's library" {
    skip_if_variant
    cat >program.c <<'END'
#include <stdio.h>
#include <string.h>
#define TEXT(s) ((struct esdb_text){s, sizeof(s) - 1})
int main(void) {
    struct esdb_error err = {0};
    struct esdb_new_event new_event = {.stream_id = TEXT("a"), .event_type = TEXT("Old"), .data = TEXT("{\"n\":1}")};
    struct esdb_receipt receipt;
    struct esdb_query query;
    struct esdb_event event;
    struct esdb_stat stat;
    struct esdb_settings settings = {0};
    esdb_batch *batch;
    esdb_cursor *cursor;
    esdb *db;
    int rc = esdb_create("old", &settings, &err);
    if (rc == 0 && (rc = esdb_open("old", ESDB_APPEND, &db, &err)) == 0 && (rc = esdb_batch_open(&batch)) == 0)
        rc = esdb_batch_add(batch, &new_event, &err);
    if (rc == 0)
        rc = esdb_append(db, batch, 0, &receipt, &err);
    esdb_query_init(&query);
    query.streams = &new_event.stream_id;
    query.stream_count = 1;
    if (rc == 0 && (rc = esdb_cursor_open(db, &query, &cursor, &err)) == 0)
        rc = esdb_cursor_next(cursor, &event, &err);
    if (rc == 0 && (rc = esdb_stat(db, &stat, &err)) == 0)
        printf("%.*s %llu\n", (int)event.data.len, event.data.at, (unsigned long long)stat.end_position);
    fprintf(stderr, "%s", err.text);
    return rc != 0;
}
END
    gcc -include "$REPO/tests/compat/2.0.0/esdb.h" program.c -o program "$BUILD_DIR/libesdb.so"
    LD_LIBRARY_PATH=$BUILD_DIR run -0 ./program
    assert_output '{"n":1} 1'
}

@test "an unsafe string function is a compile error" {
    for call in 'strcpy(b, a)' 'strcat(b, a)' 'sprintf(b, "%s", a)' 'atoi(a)' 'strtok(b, a)'; do
        printf 'int f(char *b, const char *a);\nint f(char *b, const char *a) { return (int)(long)%s; }\n' "$call" >bad.c
        run gcc -std=c23 -D_GNU_SOURCE -include "$REPO/format/banned.h" -fsyntax-only bad.c
        assert_failure
        assert_output --partial 'poisoned'
    done
}

@test "a second make has nothing to do" {
    skip_if_variant
    run make -C "$REPO" all
    assert_success
    refute_output --regexp '(CC|LD|AR) '
}

@test "the code of a deleted source file leaves the libraries" {
    skip_if_variant
    mkdir -p format libcore/base cmd/common
    cp -R "$REPO"/{Makefile,scripts} .
    cp "$REPO/format/banned.h" format
    echo '{ global: *; };' >libcore/esdb.map
    for name in kept deleted; do
        echo "int es_$name = 1;" | tee libcore/base/$name.c >cmd/common/$name.c
    done
    libraries=(build/lib{esdb.a,esdb.so,cmd.a,evaluator.a})
    make "${libraries[@]}"
    rm {libcore/base,cmd/common}/deleted.c
    run -0 make "${libraries[@]}"
    refute_line --regexp '^  CC '
    run -0 nm -A "${libraries[@]}"
    assert_output --partial es_kept
    refute_output --partial es_deleted
}

@test "make install puts tools, libraries, header, pkg-config file and pages where they belong; uninstall removes them" {
    skip_if_variant
    root="$PWD/a root"
    run make -C "$REPO" install DESTDIR="$root" PREFIX=/usr
    assert_success
    for tool in "$BUILD_DIR"/bin/*; do
        assert_file_executable "$root/usr/bin/$(basename "$tool")"
    done
    for helper in "$BUILD_DIR"/libexec/esdb/*; do
        assert_file_executable "$root/usr/libexec/esdb/$(basename "$helper")"
    done
    for recipe in "$REPO"/recipes/*; do
        assert_file_executable "$root/usr/share/esdb/recipes/${recipe##*/}"
    done
    assert_file_exist "$root/usr/include/esdb.h"
    assert_file_exist "$root/usr/include/esdb/archives.h"
    assert_file_exist "$root/usr/lib/libesdb.a"
    assert_file_exist "$root/usr/lib/libesdb.so.0"
    assert_file_contains "$root/usr/lib/pkgconfig/esdb.pc" '^prefix=/usr$'
    for page in "$REPO"/man/*.[1-8]; do
        [ ! -e "$page" ] || assert_file_exist "$root/usr/share/man/man${page##*.}/$(basename "$page")"
    done

    run -0 "$(realpath "$root/usr/bin/esdb-read")" --version
    assert_output --partial esdb-read
    run -0 find "$root/usr/bin" -type l
    assert_output ''
    run readelf -S "$root"/usr/bin/* "$root/usr/lib/libesdb.so" "$root/usr/lib/libesdb.a"
    refute_output --partial .debug_info

    make -C "$REPO" install-debug DESTDIR="$root" PREFIX=/usr >/dev/null
    id=$(readelf -n "$root/usr/bin/esdb" | sed -n 's/.*Build ID: //p')
    assert_file_exist "$root/usr/lib/debug/.build-id/${id:0:2}/${id:2}.debug"

    run make -C "$REPO" uninstall DESTDIR="$root" PREFIX=/usr
    assert_success
    run find "$root" ! -type d
    assert_equal "$(sort <<<"$output")" "$root/etc/esdb/check.env"$'\n'"$root/etc/esdb/config.yaml" # configuration stays

    echo mine >"$root/etc/esdb/check.env"
    make -C "$REPO" install DESTDIR="$root" PREFIX=/usr >/dev/null
    assert_equal "$(cat "$root/etc/esdb/check.env")" mine
}

@test "make install STRIP=true installs the programs and libraries as they were built" {
    skip_if_variant
    make -C "$REPO" install PREFIX="$PWD/prefix" STRIP=true
    cmp "$BUILD_DIR/bin/esdb" prefix/bin/esdb
    cmp "$BUILD_DIR/libesdb.so" prefix/lib/libesdb.so
}

@test "make install that a make of esdb runs goes where its own PREFIX says" {
    skip_if_variant
    printf 'include Makefile\ninner:\n\t@$(MAKE) install PREFIX="%s"\n' "$PWD/inner" >makefile
    run make -C "$REPO" -f "$PWD/makefile" inner PREFIX="$PWD/outer"
    assert_success
    assert_file_exist inner/lib/libesdb.a
    assert_not_exist outer
}

@test "a C program builds against the installed library through pkg-config, shared and static" {
    skip_if_variant
    prefix=$PWD/inst
    make -C "$REPO" install PREFIX="$prefix" DESTDIR= >/dev/null
    printf '#include <esdb.h>\n#include <stdio.h>\nint main(void) { puts(esdb_strerror(0)); return 0; }\n' >program.c
    export PKG_CONFIG_PATH=$prefix/lib/pkgconfig
    # shellcheck disable=SC2046 # pkg-config prints a list
    gcc program.c -o shared $(pkg-config --cflags --libs esdb)
    LD_LIBRARY_PATH=$prefix/lib ./shared
    # shellcheck disable=SC2046
    gcc -static program.c -o static $(pkg-config --static --cflags --libs esdb)
    ./static
}

# install_with_schema LIBDIR: installs in "a prefix", and makes a store whose one event is upgraded by a program for libjq.
# The installed helper notes that it was started, because this machine may have another one in /usr/local.
install_with_schema() {
    local helper="$PWD/a prefix/libexec/esdb/esdb-jq"
    make -C "$REPO" install PREFIX="$PWD/a prefix" LIBDIR="$PWD/a prefix/$1" >/dev/null
    mv "$helper" "$helper.real"
    printf '#!/bin/sh\n: >"%s/started"\nexec "$0.real"\n' "$PWD" >"$helper"
    chmod +x "$helper"
    new_store
    esdb-append -q -t Named -d name=abba s
    esdb-schema register -q Named --version 2 --step-jq '1=.data.name |= gsub("b+"; "h")'
    unset ESDB_LIBEXEC
}

@test "Python runs jq programs with the helper of any PREFIX, even after it has changed its directory" {
    skip_if_variant
    install_with_schema lib
    ESDB_LIBRARY='a prefix/lib/libesdb.so.0' PYTHONPATH=$REPO/bindings/python run -0 /usr/bin/python3 -B -c '
import os, libesdb
os.chdir("/")
with libesdb.Store(os.environ["ESDB_STORE"]) as store:
    print(*[event.data["name"] for event in store.read(libesdb.Query("s", upcast=True))])'
    assert_output aha
    assert_file_exist started
}

@test "SQLite runs jq programs with the helper of a PREFIX with a multiarch LIBDIR, and in the build directory" {
    skip_if_variant
    needs_built esdb.so
    install_with_schema lib/x86_64-linux-gnu
    for folder in 'a prefix/lib/x86_64-linux-gnu' "$BUILD_DIR"; do
        run -0 sqlite3 -batch -init /dev/null :memory: ".load '$folder/esdb'" \
            "SELECT data FROM esdb_events('store', NULL, NULL, 'upcast')"
        assert_output '{"name":"aha"}'
    done
    assert_file_exist started
}

@test "a checkout in a path with a space builds" {
    skip_if_variant
    mkdir -p 'a copy/build'
    (cd "$REPO" && cp -a Makefile format libcore serve cmd scripts packaging "$BATS_TEST_TMPDIR/a copy/")
    # What was compiled already serves there too, save one of each folder: every rule is used, and the test is short.
    cp -a "$BUILD_DIR/obj" "$BUILD_DIR/flags" 'a copy/build/'
    rm 'a copy/build/obj/format/text/utf8.o' 'a copy/build/obj/libcore/base/error.o'
    run make -C 'a copy' lib
    assert_success
    assert_line --regexp 'CC .*format/text/utf8.o'
    assert_file_exist 'a copy/build/libesdb.a'
    assert_file_exist 'a copy/build/libesdb.so'
}

# Makes the optional libraries unusable: libraft is too old, and the other two headers do not compile.
hide_optional_libraries() {
    mkdir hidden
    echo '#define RAFT_VERSION_NUMBER 2200' >hidden/raft.h
    echo '#error missing' | tee hidden/microhttpd.h >hidden/sqlite3ext.h
    export C_INCLUDE_PATH=$PWD/hidden
}

@test "without the optional libraries, make install does the rest and says what it left out, and make complete fails" {
    skip_if_variant
    mkdir -p copy/build
    cp -a "$REPO"/{Makefile,format,libcore,serve,replicate,bindings,cmd,scripts,packaging,man,completions,recipes} copy/
    cp -a "$BUILD_DIR"/{obj,flags,bin,lib*} copy/build/
    rm -rf copy/build/obj/{replicate,bindings,serve/http}
    hide_optional_libraries

    run -0 make -C copy install PREFIX="$PWD/prefix"
    refute_line --regexp '^  CC '
    assert_line --regexp '^  esdb-raftd, .* needs libraft 0.22'
    assert_line --regexp '^  esdb-httpd, .* needs libmicrohttpd'
    assert_line --regexp "^  esdb.so, .* needs SQLite's headers"
    assert_output --partial "install these libraries and run make again"
    run -0 find prefix/bin prefix/lib -name '*raftd*' -o -name '*httpd*' -o -name '*sqlite*' -o -name esdb.so
    assert_output ''
    prefix/bin/esdb init shop
    run_split env PATH=/nonexistent prefix/bin/esdb raftd
    assert_message 2 'esdb: esdb-raftd is not installed: it is neither beside esdb nor in $PATH'

    run -2 make -C copy complete
    assert_line --partial 'This target needs all of esdb'
}

@test "installing dependencies says nothing and asks for nothing when all are there" {
    run scripts_deps base test
    assert_success
    assert_output ''
}

scripts_deps() {
    (cd "$REPO" && unshare -n true 2>/dev/null && unshare -n scripts/deps "$@" || scripts/deps "$@")
}

@test "without apt, missing dependencies are listed" {
    mkdir bin
    for tool in sh cat grep ls sed id printf tr; do ln -s "$(command -v $tool)" "bin/$tool"; done
    run env PATH="$PWD/bin" sh "$REPO/scripts/deps" build
    assert_failure 1
    assert_output --partial 'libyaml-dev'
    assert_output --partial 'no apt-get'
}
