#!/usr/bin/env bats
# scripts/check, on a small suite of its own: which tests it runs, what it says about a failure, and what it notices.
load ../lib/load

setup() {
    esdb_setup
    mkdir -p tests/lists tests/some tests/unit/base
    ln -s "$REPO/scripts" scripts
    ln -s "$REPO/tests/lib" tests/lib
    touch Makefile tests/lists/seeds tests/unit/base/test_none.c
    echo '# none' >tests/lists/durations
    echo tests/some/listed.bats >tests/lists/basic
}

# add_test FILE NAME COMMAND [TAG]
add_test() {
    [ -e "tests/some/$1" ] || echo 'load ../lib/load' >"tests/some/$1"
    printf '%s\n' "${4:+# bats test_tags=$4}" "@test \"$2\" {" "$3" '}' >>"tests/some/$1"
}

# check SETTING...: runs that suite, without the settings of the run that this test is part of.
check() {
    env -i PATH="${PATH//$BATS_LIBEXEC:/}" TMPDIR="$PWD" UNIT=0 "$@" scripts/check
}

@test "the basic tests and the rest are all tests, each once, and a listed seed runs its file again" {
    add_test listed.bats a "echo a \$SEED >>'$PWD/ran'"
    add_test other.bats b "echo b \$SEED >>'$PWD/ran'" quick
    add_test other.bats c "echo c \$SEED >>'$PWD/ran'"
    echo '77 tests/some/listed.bats # a reason' >tests/lists/seeds
    run -0 check PART=basic
    assert_line --regexp '^\[  2/2\] '
    assert_equal "$(sort ran | xargs)" 'a 1 b 1'
    run -0 check PART=rest
    assert_equal "$(sort ran | xargs)" 'a 1 a 77 b 1 c 1'
    rm ran
    run -0 check PART=all
    assert_equal "$(sort ran | xargs)" 'a 1 a 77 b 1 c 1'
    assert_equal "${lines[-1]}" '4 passed, 0 failed'
}

@test "make check has all unit tests, whole" {
    cd "$REPO"
    run -0 env -i PATH="$PATH" PART=basic scripts/check --list
    assert_equal "$(sed -n 's/\.c 1 all$/.c/p' <<<"$output" | sort)" "$(printf '%s\n' tests/unit/*/test_*.c | sort)"
}

@test "tests of a part that the build left out are skipped, and counted" {
    add_test listed.bats a true
    add_test listed.bats b 'needs_built esdb-raftd; false'
    mkdir tests/unit/cluster
    mv tests/unit/base/test_none.c tests/unit/cluster/
    run -0 check UNIT=1
    assert_line 'skipped for lack of esdb-raftd: 2'
    assert_line --partial 'needs libraft 0.22'
    assert_equal "${lines[-2]}" '2 skipped'
    assert_equal "${lines[-1]}" '1 passed, 0 failed'
}

@test "a failure prints what the test saw, and the command that repeats it" {
    add_test listed.bats a 'run -0 sh -c "expr 6000 + 54; false"'
    run -1 check SEED=5
    assert_output --partial 6054
    assert_line '    make check TESTS=tests/some/listed.bats SEED=5'
    assert_equal "${lines[-1]}" '0 passed, 1 failed'
}

@test "a fault after a program's output fails a sanitized test that only compares the output" {
    cat >faulty.c <<'END'
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
int main(int argc, char **argv) {
    volatile char *bytes = malloc(1);
    puts("right");
    fflush(stdout);
    free((void *)bytes);
    assert(argv[1][0] != 'a');
    if (argv[1][0] == 'f')
        return *bytes;
    return argv[1][0] == 'o' ? argc + 2147483647 : 0;
}
END
    "${CC:-cc}" -fsanitize=address,undefined -fno-sanitize-recover=all -o faulty faulty.c || skip 'the compiler has no sanitizers'
    ./faulty none || skip 'sanitized programs cannot run here'
    for fault in none freed overflow assertion; do
        add_test listed.bats "$fault" "assert_equal \"\$('$PWD/faulty' $fault 2>/dev/null | cat)\" right"
    done
    run -1 check SANITIZE=address,undefined
    assert_output --partial heap-use-after-free
    assert_equal "$(grep -o 'found a fault (test-[0-9]' <<<"$output" | tr -dc 0-9)" 234
}
