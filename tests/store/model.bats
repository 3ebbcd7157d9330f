#!/usr/bin/env bats
# Where features meet: random histories of stores, and answers to random combinations of options that equal those of a model
# (tests/lib/model_check.py). Any seed may be tried by hand: SEED=17 STORES=20 make check TESTS=tests/store/model.bats.
load ../lib/load

check() {
    local limit=300
    [ -z "${TINY_SIZES:-}" ] || limit=1800 # tiny sizes make each read much slower
    run timeout "$limit" python3 -B "$REPO/tests/lib/model_check.py" "$@"
    # shellcheck disable=SC2154 # set by run
    echo "$output"
}

@test "answers about random histories of a store equal those of a model" {
    check --stores "${STORES:-12}" "$SEED"
    assert_success
    assert_line --partial 'all answers are right'
}

@test "a wrong answer is reported with the shortest script that gives it" {
    mkdir tools
    # esdb-read that takes --to for the first position that is not wanted
    cat >tools/esdb-read <<'END'
#!/bin/bash
for a; do
    case $a in --to=0) ;; --to=*) a=--to=$((${a#--to=} - 1)) ;; esac
    arguments+=("$a")
done
PATH=${PATH#*:} exec esdb-read "${arguments[@]}"
END
    chmod +x tools/esdb-read
    PATH=$PWD/tools:$PATH check 1
    assert_failure 1
    assert_line --partial 'wrong answer, seed '
    [ "$(grep -c '^printf ' <<<"$output")" -le 2 ] # a few steps are enough to show it
}
