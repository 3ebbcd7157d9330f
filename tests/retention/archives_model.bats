#!/usr/bin/env bats
# A few seeds of archives_model.py.
load ../lib/load

@test "through every interface, an answer is that of a store without archives, or a refusal" {
    needs_built esdb-httpd
    needs_built esdb.so
    run "$REPO/tests/python/bin/python3" "$BATS_TEST_DIRNAME/archives_model.py" --tools "$BUILD_DIR/bin" --seeds 4 3>&-
    assert_success
    assert_output --regexp '^4 seeds pass, 0 fail; [0-9]{3} answers through 13 interfaces$'
}
