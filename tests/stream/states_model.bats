#!/usr/bin/env bats
# A few seeds of states_model.py.
load ../lib/load

@test "a saved state that is the only copy is right after every step, unless that step has named it" {
    run "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/states_model.py" --tools "$BUILD_DIR/bin" --seeds 3 3>&-
    assert_success
    assert_output '3 seeds pass, 0 fail'
}

# passes_through SCENARIO SEED...: after a change to the model's steps, --scenarios finds other seeds.
passes_through() {
    local seed
    for seed in "${@:2}"; do
        run -0 "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/states_model.py" --tools "$BUILD_DIR/bin" --seed "$seed" --scenarios 3>&-
        assert_output --partial "$1"
    done
}

@test "a restore names the states that it strands" {
    passes_through restore-strands-snapshot 6000 6016 6035
}

@test "an undeletion names a projection that cannot go on" {
    passes_through undeletion-stops-projection 6018
}

@test "a projection goes on past the placeholder that a restore writes for an empty stream" {
    passes_through projection-passes-placeholder 6008
}
