#!/usr/bin/env bats
# A few seeds of states_model.py.
load ../lib/load

@test "a saved state that is the only copy is right after every step, unless that step has named it" {
    run "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/states_model.py" --tools "$BUILD_DIR/bin" --seeds 3 3>&-
    assert_success
    assert_output '3 seeds pass, 0 fail'
}

@test "a restore names the states that it strands, also if the backup has no usable one" {
    for seed in 3001 3018 3100; do
        "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/states_model.py" --tools "$BUILD_DIR/bin" --seed "$seed" 3>&-
    done
}

@test "an undeletion names a projection that started over after its archives had expired" {
    "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/states_model.py" --tools "$BUILD_DIR/bin" --seed 6 3>&-
}

@test "a projection goes on past the placeholder that a restore writes for an empty stream" {
    "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/states_model.py" --tools "$BUILD_DIR/bin" --seed 23 3>&-
}
