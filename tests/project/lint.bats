#!/usr/bin/env bats
# scripts/lint does not succeed without having checked what it was asked to.
load ../lib/load

@test "lint refuses a file or an unknown check, also beside a valid argument" {
    ln -s "$REPO/scripts" .
    touch some.c
    for valid in '' tags --fast --fix-format; do
        for word in some.c locael; do
            run -2 "$REPO/scripts/lint" $valid $word
            assert_line --regexp '^The checks are: .* locales '
        done
    done
}

@test "a check of lint fails without its tool, and names it" {
    mkdir bin man
    ln -s "$REPO/scripts" .
    touch some.{c,sh,py,js} man/some.1
    for tool in bash dirname find tr grep xargs awk wc; do ln -s "$(command -v $tool)" bin/; done
    for pair in layout:clang-format shell:shellcheck manual:mandoc python:pyflakes3 javascript:node analysis:cppcheck types:mypy; do
        run -1 env PATH="$PWD/bin" "$REPO/scripts/lint" "${pair%:*}"
        assert_line --regexp "${pair#*:}.*(missing|not found|No such file)"
    done
}

@test "lint refuses to run in a subfolder, where it would find no files" {
    cd "$REPO/man"
    run -2 ../scripts/lint manual
    assert_output 'lint: run this command from the top of the source tree'
}
