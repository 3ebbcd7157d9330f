# package.bash: runs the targets that make packages.

# package TARGET DIRECTORY: without the variables that make exports to the tests, but with those of its command line.
package() {
    local flags=
    [[ ${MAKEFLAGS:-} != *' -- '* ]] || flags=" -- ${MAKEFLAGS#* -- }"
    env -u BUILD -u VERSION -u SOVERSION -u MAKELEVEL -u TOOLS -u LIBEXECS MAKEFLAGS="$flags" \
        make -s -C "${source:-$REPO}" -o deps-build "$1" OUT="$PWD/$2" >/dev/null
}
