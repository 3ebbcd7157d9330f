#!/usr/bin/env bats
# The libraft dependency: scripts/backports derives its apt source from existing entries, scripts/fetch-raft gets it from
# there, and scripts/deps installs what it can.
load ../lib/load

backports() {
    run "$REPO/scripts/backports" "$@"
}

@test "backports: a one-line entry keeps its options, and its mirror" {
    cat >sources.list <<'END'
# deb http://commented.example/debian bookworm main
deb cdrom:[Debian 12]/ bookworm contrib
deb [arch=amd64 signed-by=/usr/share/keyrings/other.gpg] http://packages.example/other bookworm main
deb-src http://mirror.example/debian bookworm main
deb [ arch=amd64 signed-by=/usr/share/keyrings/d.gpg ]  http://mirror.example/debian	bookworm main contrib # ours
deb http://mirror.example/debian bookworm-updates main
deb http://mirror.example/debian-security bookworm-security main
END
    backports bookworm sources.list
    assert_success
    assert_output '#list
deb [ arch=amd64 signed-by=/usr/share/keyrings/d.gpg ] http://mirror.example/debian bookworm-backports main'
}

@test "backports: a stanza keeps its mirror and its key, even an inline one" {
    cat >debian.sources <<'END'
# a comment
Types: deb deb-src
# http://snapshot.example/
URIs: http://mirror.example/debian
Suites: bookworm
 bookworm-updates
Components: main non-free-firmware
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 mQINBF
Enabled: yes

Types: deb
URIs: http://mirror.example/security
Suites: bookworm-security
Components: main
END
    backports bookworm debian.sources
    assert_success
    assert_output '#sources
Types: deb
URIs: http://mirror.example/debian
Suites: bookworm-backports
Components: main
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 mQINBF'
}

@test "backports: disabled and source-only entries are ignored" {
    printf 'Types: deb-src\nURIs: http://a.example/debian\nSuites: bookworm\nComponents: main\n\n' >a.sources
    printf 'Enabled: no\nTypes: deb\nURIs: http://b.example/debian\nSuites: bookworm\nComponents: main\n' >>a.sources
    backports bookworm a.sources
    assert_failure 1
    assert_output ''
}

@test "backports: nothing to do if they are already configured" {
    printf 'deb http://mirror.example/debian bookworm main\n' >a.list
    printf 'Types: deb\nURIs: http://mirror.example/debian\nSuites: bookworm bookworm-backports\nComponents: main\n' >b.sources
    backports bookworm a.list b.sources
    assert_failure 3
    assert_output ''
}

@test "backports: nothing is derived from another release's entries" {
    printf 'deb http://mirror.example/debian bookworm main\n' >a.list
    backports trixie a.list
    assert_failure 1
    backports trixie no-such-file.list
    assert_failure 1
}

# fake_debian RAFT-VERSION [STATUS]: a machine without the optional libraries. Its apt offers that libraft, and apt-get
# only notes its arguments in the file asked, and exits with STATUS.
fake_debian() {
    mkdir fake
    ln -s /bin/false fake/cc
    ln -s /bin/false fake/pkg-config
    ln -s /bin/false fake/dpkg-query
    ln -s /usr/bin/env fake/sudo
    printf '#!/bin/sh\necho "$2 | %s | http://mirror.example/debian stable/main amd64 Packages"\n' "$1" >fake/apt-cache
    printf '#!/bin/sh\necho "$*" >>"%s/asked"\nexit %s\n' "$PWD" "${2:-0}" >fake/apt-get
    chmod +x fake/apt-*
    command -v dpkg >/dev/null || skip 'needs dpkg'
    export PATH=$PWD/fake:$PATH CC=cc
    unset MAKELEVEL MAKEFLAGS
}

@test "the demo installs the optional libraries that apt offers, and adds no source for libraft" {
    fake_debian 0.15.0-1
    run -0 make -n -C "$REPO" demo SUBMAKE=true CC=gcc
    assert_equal "$(grep scripts/deps <<<"$output")" $'scripts/deps base\nscripts/deps --if-available optional'
    run -0 "$REPO/scripts/deps" --if-available optional
    refute_output --partial backports
    assert_equal "$(sed 's/.* --no-install-recommends //' asked)" 'libuv1-dev libmicrohttpd-dev libsqlite3-dev'
}

@test "an optional library that cannot be installed stops only make deps-build" {
    fake_debian 0.22.1-1 100
    run -0 "$REPO/scripts/deps" --if-available optional
    assert_line --regexp 'could not install: +libraft-dev/stable libuv1-dev libmicrohttpd-dev libsqlite3-dev'
    run -2 make -C "$REPO" deps-build
    assert_line --regexp 'could not install: .* libraft-dev/stable libuv1-dev libmicrohttpd-dev libsqlite3-dev'
}

@test "beside a libraft that is too old, make deps-build installs the rest" {
    fake_debian 0.22.0-1
    APT_ROOT=$PWD/none run -0 make -C "$REPO" deps-build
    assert_line --partial 'apt offers no libraft 0.22.1 or newer'
    run -0 tail -n 1 asked
    assert_output --regexp ' install .* libyaml-dev .* libmicrohttpd-dev'
    refute_output --partial libraft
}

@test "one package that apt cannot install does not keep out the others" {
    fake_debian 0.22.1-1
    sed -i '1a case "$*" in *libuv1-dev*) exit 100 ;; esac' fake/apt-get
    run -1 "$REPO/scripts/deps" optional
    assert_line 'deps: apt-get could not install: libuv1-dev'
    assert_equal "$(sed -n 's/.* --no-install-recommends //p' asked | xargs)" 'libraft-dev/stable libmicrohttpd-dev libsqlite3-dev'
}

# debian_12 OPTIONS: a system without libraft. Its mirror is a directory with unsigned backports, and its source has these options.
debian_12() {
    local architecture lists
    command -v apt-get >/dev/null || skip 'needs apt'
    architecture=$(dpkg --print-architecture)
    lists=mirror/dists/bookworm-backports/main/binary-$architecture
    mkdir -p "$lists" system/etc/apt package/{DEBIAN,usr/include,usr/lib/any/pkgconfig}
    chmod 755 package/DEBIAN
    echo '#define RAFT_VERSION_NUMBER 2201' >package/usr/include/raft.h
    ar rc package/usr/lib/any/libraft.a
    mkdir installed
    touch installed/{raft,uv}.h
    ar rc installed/libuv.a
    printf 'Name: raft\nDescription: new\nVersion: 0.22.1\n' >package/usr/lib/any/pkgconfig/raft.pc
    printf 'Package: libraft-dev\nVersion: 0.22.1\nArchitecture: %s\nMaintainer: none\nDescription: none\n' "$architecture" |
        tee package/DEBIAN/control >"$lists/Packages"
    dpkg-deb --build package mirror/raft.deb
    printf 'Filename: raft.deb\nSize: %s\nSHA256: %.64s\n' "$(wc -c <mirror/raft.deb)" "$(sha256sum <mirror/raft.deb)" >>"$lists/Packages"
    printf 'Suite: bookworm-backports\nDate: %s\nSHA256:\n %.64s %s %s\n' "$(date -R -u)" "$(sha256sum <"$lists/Packages")" \
        "$(wc -c <"$lists/Packages")" "main/${lists##*/}/Packages" >mirror/dists/bookworm-backports/Release
    echo VERSION_CODENAME=bookworm >system/etc/os-release
    echo "deb [arch=$architecture $1] copy:$PWD/mirror bookworm main" >system/etc/apt/sources.list
    open_to_others
    export APT_ROOT=$PWD/system PKG_CONFIG_LIBDIR=/nonexistent C_INCLUDE_PATH=$PWD/installed LIBRARY_PATH=$PWD/installed
    unset MAKELEVEL MAKEFLAGS
}

fetch_raft() { "$REPO/scripts/fetch-raft" build/raft; }

@test "libraft is fetched from the backports once, without a change to apt's sources, and the build takes it" {
    debian_12 trusted=yes
    cp -a system before
    run -0 fetch_raft
    assert_equal "$(find build -type f | sort | xargs)" 'build/raft/include/raft.h build/raft/libraft.a build/raft/raft.pc'
    diff -r before system
    assert_empty_stdout fetch_raft
    make -C "$REPO" raft-version RAFT_DIR="$PWD/build/raft"
    run -2 make -C "$REPO" raft-version RAFT_DIR=none
}

@test "libraft is also fetched from backports that are among the sources" {
    debian_12 trusted=yes
    sed -i 's/ bookworm / bookworm-backports /' system/etc/apt/sources.list
    run -0 fetch_raft
    assert_file_exist build/raft/libraft.a
}

@test "backports that cannot be verified or reached are no error, and the message about esdb-raftd names the cause" {
    debian_12 ''
    run -0 fetch_raft
    assert_file_contains build/raft.log 'is not signed'
    rm -r mirror
    run -0 fetch_raft
    assert_equal "$(ls build)" raft.log
    run -0 "$REPO/scripts/left-out" esdb-raftd
    assert_output --partial 'build/raft.log says why'
}

# After debian_12: the real apt keeps its state in that system, and notes installations in the file asked instead of making them.
confine_apt() {
    mkdir -p fake system/var/{lib/apt/lists,cache/apt/archives}/partial system/etc/apt/{apt.conf,preferences,sources.list}.d
    printf 'Dir "%s/system";\nDir::State::status "/dev/null";\n' "$PWD" >apt.conf
    printf '#!/bin/sh\ncase "$*" in *" install "*) echo "$*" >>"%s/asked" ;; *) exec %s "$@" ;; esac\n' \
        "$PWD" "$(command -v apt-get)" >fake/apt-get
    chmod +x fake/apt-get
    ln -s /usr/bin/env fake/sudo
    export APT_CONFIG=$PWD/apt.conf PATH=$PWD/fake:$PATH
}

@test "installing libraft leaves apt's sources as they were, whether the backports exist or not" {
    debian_12 trusted=yes
    confine_apt
    cp -a system/etc before
    echo '#error missing' >installed/microhttpd.h
    mv mirror retired
    run -0 "$REPO/scripts/deps" optional
    assert_line --partial 'apt offers no libraft'
    assert_file_contains asked 'recommends libmicrohttpd-dev'
    mv retired mirror
    run -0 "$REPO/scripts/deps" optional
    assert_file_contains asked 'sourceparts=.* libraft-dev/bookworm-backports libmicrohttpd-dev'
    diff -r before system/etc
}

@test "a plain make downloads nothing" {
    run -0 env -u MAKEFLAGS make -n -C "$REPO" all install
    refute_output --regexp 'scripts/(deps|fetch-raft)'
}
