#!/usr/bin/env bats
# Manual pages and completions match the tools: option lists, exit statuses, and runnable examples.
load ../lib/load
load ../lib/pages

@test "examples of esdb(1) run" { run_examples esdb.1; }
@test "examples of esdb-init(1) run" { run_examples esdb-init.1; }
@test "examples of esdb-append(1) run" { run_examples esdb-append.1; }
@test "examples of esdb-read(1) run" { run_examples esdb-read.1; }
@test "examples of esdb-tail(1) run" { run_examples esdb-tail.1; }
@test "examples of esdb-sub(1) run" { run_examples esdb-sub.1; }
@test "examples of esdb-stream(1) run" { run_examples esdb-stream.1; }
@test "examples of esdb-trace(1) run" { run_examples esdb-trace.1; }
@test "examples of esdb-snapshot(1) run" { run_examples esdb-snapshot.1; }
@test "examples of esdb-fold(1) run" { run_examples esdb-fold.1; }
@test "examples of esdb-scavenge(1) run" { run_examples esdb-scavenge.1; }
@test "examples of esdb-archive(1) run" { run_examples esdb-archive.1; }
@test "examples of esdb-stat(1) run" { run_examples esdb-stat.1; }
@test "examples of esdb-doctor(1) run" { run_examples esdb-doctor.1; }
@test "examples of esdb-verify(1) run" { run_examples esdb-verify.1; }
@test "examples of esdb-backup(1) run" { run_examples esdb-backup.1; }
@test "examples of esdb-diff(1) run" { run_examples esdb-diff.1; }
@test "examples of esdb-proof(1) run" { run_examples esdb-proof.1; }
@test "examples of esdb-dump(1) run" { run_examples esdb-dump.1; }
@test "examples of esdb-bench(1) run" { run_examples esdb-bench.1; }
@test "examples of esdb(7) run" { run_examples esdb.7; }
@test "examples of esdb-import(7) run" { run_examples esdb-import.7; }
@test "examples of esdb-select(7) run" { run_examples esdb-select.7; }
@test "examples of esdb-state(7) run" { run_examples esdb-state.7; }
@test "examples of esdb-warnings(7) run" { run_examples esdb-warnings.7; }

@test "the program in libesdb(3) compiles and prints what it appended" {
    skip_if_variant
    sed -n '/^\.Sh EXAMPLES/,/^\.Ed/p' "$REPO/man/libesdb.3" | sed '/^\./d; /^Append an event/d; s/\\e/\\/g' >program.c
    gcc -std=c11 -Wall -Wextra -Werror -I"$REPO/libcore" program.c -o program "$BUILD_DIR/libesdb.a" -lyaml -lzstd -llz4 \
        -pthread
    run ./program
    assert_success
    assert_output '{"total":12}'
    run ./program # the store is there already
    assert_failure
    assert_output --partial 'orders: '
}

@test "every tool has a page, and every page lists exit statuses and examples" {
    for tool in "$BUILD_DIR"/bin/*; do
        page=$REPO/man/$(basename "$tool").1
        [ -e "$page" ] || page=${page%.1}.8
        assert_file_exist "$page"
        for section in 'EXIT STATUS' EXAMPLES 'SEE ALSO'; do
            assert_file_contains "$page" "^\\.Sh $section\$"
        done
    done
}

@test "pages are clean mdoc" {
    command -v mandoc >/dev/null || skip 'needs mandoc'
    run bash -c "mandoc -T lint -W warning '$REPO'/man/*.[1-8] | grep -v 'referenced manual not found'"
    assert_output ''
}

@test "options and exit statuses are the same in help, pages and completions" {
    run "$REPO/scripts/check-options"
    assert_success
    assert_output ''
}

@test "an option or status missing from a page is detected" {
    mkdir -p copy/cmd
    cp -R "$REPO/scripts" "$REPO/man" "$REPO/completions" copy/
    sed 's/cmd_has("any")/cmd_has("none")/' "$REPO/cmd/esdb-read.c" >copy/cmd/esdb-read.c
    sed -i '/^\.It Fl -literal$/d; s/^\.It 4$/.It 9/' copy/man/esdb-read.1
    run env BUILD="$BUILD_DIR" copy/scripts/check-options esdb-read
    assert_failure 1
    assert_line 'man/esdb-read.1: --literal is missing'
    assert_line 'cmd/esdb-read.c: asks for --none, which the tool does not have'
    assert_line 'man/esdb-read.1: exit status: 4 is missing'
    assert_line 'man/esdb-read.1: exit status: 9 is not an option or status of the tool'
}

@test "the options for which a page refers to esdb-read(1) are checked too" {
    mkdir -p copy/cmd
    cp -R "$REPO/scripts" "$REPO/man" "$REPO/completions" copy/
    cp "$REPO/cmd/esdb-archive.c" copy/cmd
    sed -i 's/ -literal ,/ -upcast , -unheard-of ,/' copy/man/esdb-archive.1
    run -1 env BUILD="$BUILD_DIR" copy/scripts/check-options esdb-archive
    assert_line 'man/esdb-archive.1: --literal is missing'
    assert_line 'man/esdb-archive.1: --upcast is not an option or status of the tool'
    assert_line 'man/esdb-archive.1: --unheard-of is not an option or status of the tool'
}

@test "a summary of a shared option that differs from esdb-select(7) is detected" {
    mkdir -p copy/cmd
    cp -R "$REPO/scripts" "$REPO/man" "$REPO/completions" copy/
    cp "$REPO/cmd/esdb-read.c" copy/cmd
    sed -i '/^\.It Fl t , Fl -type /{n;s/.*/Something else./}' copy/man/esdb-read.1
    run -1 env BUILD="$BUILD_DIR" copy/scripts/check-options esdb-read
    assert_output 'man/esdb-read.1: the summary of --type is not that of esdb-select(7)'
}

# Families of which the page names only the first letters, as .Li esdb_trace_, are left to the header.
@test "libesdb(3) names every header, and only functions that they declare" {
    (cd "$REPO/libcore" && printf '%s\n' esdb/*.h) >headers
    sed -n 's/^\.It Pa \(esdb\/.*\)/\1/p' "$REPO/man/libesdb.3" >named
    run diff headers named
    assert_output ''
    cat "$REPO"/libcore/esdb.h "$REPO"/libcore/esdb/*.h | grep -o '\besdb_[a-z_]*(' | tr -d '(' | sort -u >declared
    sed -n 's/^\.Fn \(esdb_[a-z_]*\).*/\1/p' "$REPO/man/libesdb.3" | sort -u >page
    [ "$(lines_of page)" -gt 30 ]
    run comm -13 declared page
    assert_output ''
}
