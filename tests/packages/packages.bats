#!/usr/bin/env bats
# The source archive, the image of the tools, the files of a release, and the Debian packages' maintainer scripts.
# What takes longer is left to "make check-packages" and "make fresh-machine".
load ../lib/load
load ../lib/package

# blob DIGEST: the path of a blob of the unpacked image, whose contents must have that digest.
blob() {
    [ "sha256:$(sha256sum <"layout/blobs/${1/://}" | cut -c 1-64)" = "$1" ] && echo "layout/blobs/${1/://}"
}

# maintainer SCRIPT ARGUMENT...: runs it as dpkg does, on the directory root, where systemd seems to be running. The commands
# that would change the system are only printed.
maintainer() {
    local command
    mkdir -p root/run/systemd/system fake
    for command in systemctl deb-systemd-invoke systemd-sysusers install; do
        printf '#!/bin/sh\necho %s "$@"\n' "$command" >"fake/$command"
    done
    chmod +x fake/*
    sed "s/@UNITS@/'esdb-raftd@*.service'/" "$REPO/packaging/debian/$1" >script
    PATH=$PWD/fake:$PATH DPKG_ROOT=root DPKG_MAINTSCRIPT_PACKAGE=${package:-esdb-raftd} sh script "${@:2}"
}

@test "make dist packs the sources, and the unpacked archive packs itself again without git" {
    skip_if_variant
    package dist first
    tar -x -p -f first/esdb-*.tar.gz
    source=$(echo "$PWD"/esdb-*)
    assert_equal "esdb ${source##*/esdb-}" "$(esdb --version)"
    assert_file_executable "$source/scripts/install"
    assert_not_exist "$source/build"
    if [ -e "$REPO/.git" ]; then
        run diff <(git -C "$REPO" ls-files -z | tr '\0' '\n' | sort) <(find "$source" ! -type d -printf '%P\n' | sort)
        assert_output ''
    fi

    mkdir "$source/build"
    touch "$source/build/object.o"
    package dist second
    cmp first/* second/*
}

@test "make image is reproducible, and holds every static tool" {
    needs_built esdb-raftd esdb-httpd esdb.so
    skip_if_variant
    local manifest config layer tool
    package image first
    (umask 077 && TZ=Asia/Tokyo package image second)
    cmp first/* second/*

    mkdir layout root
    tar -x -C layout -f first/*.oci.tar
    manifest=$(blob "$(jq -r '.manifests[0].digest' layout/index.json)")
    config=$(blob "$(jq -r .config.digest "$manifest")")
    layer=$(blob "$(jq -r '.layers[0].digest' "$manifest")")
    assert_equal "$(jq '.layers[0].size' "$manifest")" "$(stat -c %s "$layer")"
    assert_equal "$(jq -r '.rootfs.diff_ids[0]' "$config")" "sha256:$(zcat "$layer" | sha256sum | cut -c 1-64)"
    assert_equal "$(jq -r '.[0].Layers[0]' layout/manifest.json)" "${layer#layout/}"

    tar -x -p -C root -f "$layer"
    assert_file_executable "root$(jq -r '.config.Entrypoint[0]' "$config")"
    assert_file_exist root/usr/lib/locale/C.utf8/LC_CTYPE
    assert_equal "$(stat -c %a "root$(jq -r .config.WorkingDir "$config")")" 1777
    for tool in "$BUILD_DIR"/bin/*; do
        readelf -d "$tool" | grep -q NEEDED || assert_equal "$("root/usr/bin/${tool##*/}" --version)" "$("$tool" --version)"
    done
    PATH=/nonexistent root/usr/bin/esdb init shop
    PATH=/nonexistent root/usr/bin/esdb append -q -S shop -t Placed -d total=12 order-1
    assert_equal "$(esdb-read -S shop order-1 --output data)" '{"total":12}'
}

@test "make release leaves exactly the files of a release in its folder, with their checksums" {
    needs_built esdb-raftd esdb-httpd esdb.so
    skip_if_variant
    command -v dpkg-shlibdeps >/dev/null || skip 'needs dpkg-dev'
    local version
    version=$(esdb --version)
    version=${version#esdb }
    mkdir -p "out/release-$version"
    touch "out/release-$version/outdated.deb"
    DPKG_DEB_COMPRESSOR_TYPE=none package release out
    assert_equal "$(ls -A out)" "release-$version"
    cd "out/release-$version"
    sha256sum --check --strict SHA256SUMS
    assert_equal "$(cut -d ' ' -f 3 SHA256SUMS | sort)" "$(find . -type f ! -name SHA256SUMS -printf '%P\n' | sort)"
    assert_equal "$(find . -name '*.deb' | wc -l)" "$(grep -c '^Package:' "$REPO/packaging/debian/control")"
    ls "esdb-$version.tar.gz" "esdb-$version"-linux-*.tar.gz "libesdb-$version"-*.whl esdb{,-full}-"$version"-*.oci.tar
}

@test "installing the tools creates the user and the directory for stores, once" {
    package=esdb run maintainer postinst configure
    assert_output 'systemd-sysusers --root=root esdb.conf
install -d -m 750 -o esdb -g esdb root/var/lib/esdb
systemctl --system daemon-reload'
    mkdir -p root/var/lib/esdb
    package=esdb run maintainer postinst configure 0.1.0-1
    assert_success
    refute_output --partial install
}

@test "an upgrade stops, starts and enables no unit" {
    mkdir -p root/etc/systemd/system/multi-user.target.wants
    ln -s unit root/etc/systemd/system/multi-user.target.wants/esdb-raftd@orders.service
    {
        maintainer prerm upgrade 0.3.0-1
        maintainer postrm upgrade 0.3.0-1
        maintainer postinst configure 0.2.0-1
    } >commands
    assert_equal "$(sort -u commands)" 'systemctl --system daemon-reload'
    assert_equal "$(find root -type l | wc -l)" 1
}

@test "removal stops the package's units; purging disables them, and keeps stores, keys and drop-ins" {
    local units=root/etc/systemd/system
    mkdir -p $units/{multi-user.target.wants,esdb-raftd@orders.service.d} root/{etc/esdb,var/lib/esdb/orders}
    touch $units/esdb-raftd@orders.service.d/override.conf root/etc/esdb/orders.key root/var/lib/esdb/orders/store.yaml
    ln -s unit $units/multi-user.target.wants/esdb-raftd@orders.service
    ln -s unit $units/multi-user.target.wants/esdb-httpd@orders.service
    find root ! -type d | sort >before

    run maintainer prerm remove
    assert_output 'deb-systemd-invoke stop esdb-raftd@*.service'
    maintainer postrm remove
    find root ! -type d | sort | cmp - before
    maintainer postrm purge
    run comm -3 before <(find root ! -type d | sort)
    assert_output "$units/multi-user.target.wants/esdb-raftd@orders.service"
}

@test "a 32-bit target is refused before anything is built" {
    run env -u MAKEFLAGS make -n -C "$REPO" CROSS=arm-linux-gnueabihf
    assert_failure 2
    assert_output --partial 'esdb is 64-bit only'
}

@test "code with vector instructions of x86-64 also compiles without them" {
    local file files
    mapfile -t files < <(grep -r -l --include='*.c' __SSE2__ "$REPO"/{format,libcore,cmd})
    [ ${#files[@]} -gt 0 ]
    for file in "${files[@]}"; do
        gcc -std=c23 -D_GNU_SOURCE -U__SSE2__ -I"$REPO" -Wall -Wextra -Werror -c -o /dev/null "$file"
    done
}
