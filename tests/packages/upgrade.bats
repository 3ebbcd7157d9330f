#!/usr/bin/env bats
# "make install" on a system that was set up for 0.1, whose systemd units ran as root.
load ../lib/load

released=$REPO/tests/compat/units-0.1.0.txt
units=root/usr/local/lib/systemd/system

setup() {
    esdb_setup
    skip_if_variant
}

# installer install|uninstall: as make runs it, but without the programs.
installer() {
    local root=$PWD/root version
    version=$(esdb --version)
    (cd "$REPO" && BUILD=$BUILD_DIR VERSION=${version#esdb } SOVERSION=0 TOOLS='' LIBEXECS='' DESTDIR=$root PREFIX=/usr/local \
        LIBDIR=/usr/local/lib LIBEXECDIR=/usr/local/libexec/esdb scripts/install "$1")
}

# What an administrator of any version does, and what systemd-sysusers does.
add_drop_in() {
    mkdir -p root/etc/systemd/system/esdb-tail@mailer.service.d
}

add_user() {
    echo "esdb:x:999:999:$(cut -s -d '"' -f 2 "$REPO/packaging/systemd/esdb.sysusers"):/:/usr/sbin/nologin" >root/etc/passwd
}

# The released units have all their directives, and only such new ones as restrict nothing that they need.
assert_as_released() {
    local unit
    cut -d ' ' -f 1 "$released" | uniq | while read -r unit; do
        sed -n "/^Description=/d; s|/usr/local|@PREFIX@|; s/ \$ESDB_CHECK$//; s/ 123 124 126 127$//; s/Burst=400$/Burst=20/; s/^[A-Z]/$unit &/p" "$units/$unit"
    done | sed '/ Wants=/s/ esdb-daemons.target$//' |
        grep -v -e ' Environment=ESDB_STAY_STOPPED=1$' -e ' After=esdb-daemons.target$' -e ' Before=esdb-daemons.target$' \
        -e ' ExecReload=' -e ' KillMode=mixed$' -e ' LimitCORE=0$' -e ' ReadWritePaths=-/var/lib/esdb$' \
        -e ' EnvironmentFile=-/etc/esdb/tail-%I.env$' >directives
    run diff "$released" directives
    assert_success
    assert_file_contains "$units/esdb-httpd@.service" '^User=esdb$'
}

@test "installing over the units of 0.1 keeps their directives, in later upgrades too" {
    needs_built esdb-raftd esdb-httpd
    mkdir -p $units
    awk -v units=$units '{ file = units "/" $1; sub(/^[^ ]* /, ""); print >file }' "$released"
    run installer install
    assert_output --partial 'run as root unless a drop-in sets User='
    assert_as_released
    add_user
    installer install
    assert_as_released
    installer uninstall
    installer install
    assert_as_released
}

@test "settings for the units of 0.1 keep working if it was uninstalled first" {
    needs_built esdb-raftd esdb-httpd
    add_drop_in
    installer install
    assert_as_released
}

@test "a new installation runs no unit as root, also once it is configured and installed again" {
    installer install
    add_user
    add_drop_in
    installer install
    installer uninstall
    run installer install
    refute_output --partial 'as root'
    assert_equal "$(grep -l '^User=esdb$' $units/*.service)" "$(ls $units/*.service)"
}
