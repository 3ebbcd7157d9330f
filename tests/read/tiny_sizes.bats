#!/usr/bin/env bats
# The switch for tiny internal sizes, which "make soak" uses: see libcore/os/tiny_sizes.h.
load ../lib/load

# bats test_tags=quick
@test "the ordinary programs and libraries have no switch for tiny sizes" {
    skip_if_variant
    run -1 grep -l -F TINY_SIZES "$BUILD_DIR"/bin/* "$BUILD_DIR"/libexec/esdb/* "$BUILD_DIR"/libesdb.{a,so}
}

# bats test_tags=quick
@test "under sanitizers, tiny sizes change how a small store is read, but not the answer" {
    [[ $BUILD_DIR == *-san-@(address|thread)* ]] || skip 'needs a build with sanitizers'
    export ESDB_STORE=store
    esdb-init
    seq 30 | esdb-append -q --lines -t Line log
    esdb-append -q -t Placed --no-data order-1
    seq 30 | esdb-append -q --lines -t Line log
    TINY_SIZES='' esdb-read 'order-*' --explain=json >usual 2>usual.how
    TINY_SIZES=0xffffffff esdb-read 'order-*' --explain=json >tiny 2>tiny.how
    assert_equal "$(jq -c '[.events, .events_read]' usual.how)" '[1,61]'
    assert_equal "$(jq -c '[.events, .events_read]' tiny.how)" '[1,1]'
    cmp usual tiny
}
