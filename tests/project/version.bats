#!/usr/bin/env bats
# The version is set in libcore/esdb.h. The files that cannot take it from there must agree with it.
load ../lib/load

# bats test_tags=quick
@test "the Python package, the names of images and packages, and the changelog have the version of the tools" {
    version=$(esdb --version)
    version=${version#esdb }
    cd "$REPO"
    assert_equal "$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' bindings/python/libesdb/__init__.py)" "$version"
    assert_equal "$(grep -m 1 '^## [0-9]' CHANGELOG.md)" "## $version"
    run -0 grep -r -o -E 'esdb(-full)?[-:_][0-9]+\.[0-9]+\.[0-9]+' README.md docs man packaging
    assert_equal "$(grep -v "[-:_]$version\$" <<<"$output")" ''
}

@test "the library's name leads to this version, although that of an earlier installation is still there" {
    skip_if_variant
    file=$(readlink "$BUILD_DIR/libesdb.so.0")
    cp "$BUILD_DIR/$file" .
    cp "$file" libesdb.so.0.4.0
    PATH=$PATH:/sbin ldconfig -n .
    assert_equal "$(readlink libesdb.so.0)" "$file"
}
