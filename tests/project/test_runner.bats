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

# isolated [SETTING...] COMMAND...: runs the command without the settings of the run that this test is part of.
isolated() {
    env -i PATH="${PATH//$BATS_LIBEXEC:/}" TMPDIR="$PWD" UNIT=0 "$@"
}

# check SETTING...: runs that suite.
check() {
    isolated "$@" scripts/check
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

@test "FILTER must match a test in one of the files" {
    add_test listed.bats mean true
    add_test other.bats sum false
    run -0 check FILTER='^m.an|none'
    assert_equal "${lines[-1]}" '1 passed, 0 failed'
    run -1 check FILTER=maen
    assert_line 'check: no tests found that match FILTER=maen'
    assert_equal "${lines[-1]}" '0 passed, 1 failed'
}

@test "make test takes the exact name of a test as FILTER, whatever characters it has" {
    add_test listed.bats "-n (a user's) \\\$all, \\\"b\\\" \\\\ *" true
    add_test listed.bats 'an open [' true
    add_test listed.bats other false
    for name in "-n (a user's) \$all, \"b\" \\ *" 'an open ['; do
        run -0 isolated make -f "$REPO/Makefile" -o check-build test FILTER="$name"
        assert_equal "${lines[-1]}" '1 passed, 0 failed'
    done
}

@test "TESTS takes folders, runs each file once, and refuses a folder without tests" {
    add_test listed.bats a true
    add_test other.bats b true
    run -0 isolated UNIT=1 TESTS='./tests/some/ tests/some/other.bats' scripts/check --list
    assert_output $'tests/some/listed.bats 1 all\ntests/some/other.bats 1 all'
    run -0 isolated UNIT=1 TESTS=tests/unit scripts/check --list
    assert_output 'tests/unit/base/test_none.c 1 all'
    run -2 check TESTS='tests/some tests/lists'
    assert_output 'check: tests/lists is neither a test file nor a folder of them'
}

@test "an argument, a file that is no test, and a subfolder as the working directory are refused before any test runs" {
    add_test listed.bats a "touch '$PWD/ran'"
    touch tool.c
    for argument in tests/some/listed.bats TESTS=tests/some; do
        run -2 isolated scripts/check "$argument"
        assert_output --partial 'TESTS=FILE scripts/check'
    done
    run -0 isolated scripts/check --help
    assert_line --regexp '^  FILTER '
    for file in Makefile tool.c; do
        run -2 check TESTS="tests/some $file"
        assert_output "check: $file is neither a test file nor a folder of them"
    done
    run -2 check TESTS='tests/some tests/unit/base/test_none.c' FILTER=a
    assert_output 'check: FILTER selects only bats tests; leave it out to run tests/unit/base/test_none.c'
    run -2 isolated env -C tests/some ../../scripts/check --list
    assert_output 'check: run this command from the top of the source tree'
    assert [ ! -e ran ]
}

@test "the caller's umask does not reach the tests" {
    add_test listed.bats a 'touch file; assert_equal "$(stat -c %a . file | xargs)" "755 644"'
    umask 077
    run -0 check
}

@test "Ctrl-C ends the running test and its processes after its teardown, and no other test begins" {
    mkfifo never
    add_test listed.bats a "cat '$PWD/never' &>/dev/null 3>&- 4>&- &
        sh -c 'echo \$0 >>\"$PWD/background\"; exec cat \"$PWD/never\"' \$!"
    add_test listed.bats b "touch '$PWD/second'"
    echo "teardown() { touch '$PWD/torn-down'; }" >>tests/some/listed.bats
    # cat ends when the last process of the runner has ended.
    isolated REPEAT=2 CHECK_TIMEOUT=200 setsid env --default-signal=INT sh -c 'echo $$ >group; exec scripts/check' 3>&- | cat 3>&- &
    wait_for 60 test -s background
    kill -INT -- "-$(cat group)"
    wait_for 60 has_ended $!
    assert_equal "$(lines_of background)" 1
    wait_for 60 has_ended "$(cat background)"
    assert_file_exist torn-down
    assert_not_exist second
}

@test "a file that hangs is stopped, and fails" {
    add_test listed.bats a 'tail -f /dev/null'
    run -1 check CHECK_TIMEOUT=1
    assert_line '    make check TESTS=tests/some/listed.bats SEED=1'
}

@test "under-load has the status of its command, and its busy processes end with it" {
    run -7 scripts/under-load sh -c 'pgrep -P $PPID; exit 7'
    assert_equal "${#lines[@]}" $((2 * $(nproc) + 1))
    for process in "${lines[@]}"; do wait_for 60 has_ended "$process"; done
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
    "${CC:-gcc}" -fsanitize=address,undefined -fno-sanitize-recover=all -o faulty faulty.c || skip 'the compiler has no sanitizers'
    ./faulty none || skip 'sanitized programs cannot run here'
    for fault in none freed overflow assertion; do
        add_test listed.bats "$fault" "assert_equal \"\$('$PWD/faulty' $fault 2>/dev/null | cat)\" right"
    done
    run -1 check SANITIZE=address,undefined
    assert_output --partial heap-use-after-free
    assert_equal "$(grep -o 'found a fault (test-[0-9]' <<<"$output" | tr -dc 0-9)" 234
}
