#!/usr/bin/env bats
# shellcheck disable=SC2016 # the dollar signs are those of a unit and of a script
# What the instance of a systemd unit stands for, and what the units run.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    command -v systemd-analyze >/dev/null || skip 'needs systemd-analyze'
    mkdir srv
    esdb-init srv/named >/dev/null
    echo "stores: {my-shop: $PWD/srv/named}" >config.yaml
    export ESDB_CONFIG=$PWD/config.yaml
}

# passed KIND INSTANCE FIELD: what systemd makes of the unit, a line for each value.
passed() {
    sed "s|@PREFIX@/bin|$BUILD_DIR/bin|" "$REPO/packaging/systemd/esdb-$1@.service" >"esdb-$1@.service"
    SYSTEMD_UNIT_PATH=$PWD: SYSTEMD_LOG_LEVEL=debug systemd-analyze verify --man=no "esdb-$1@$2.service" 2>/dev/null |
        sed -n "s/^\s*$3: //p"
}

# finds INSTANCE DIRECTORY [VARIABLE...]: in the environment of each unit, and with those of a drop-in, tools use that store.
finds() {
    local kind variables
    for kind in backup doctor link proof scavenge; do
        mapfile -t variables < <(passed "$kind" "$1" Environment)
        run -0 env "${variables[@]}" "${@:3}" esdb-stat --json
        assert_equal "$(jq -r .store_id <<<"$output")" "$(esdb-stat --json -S "$2" | jq -r .store_id)"
    done
}

# bats test_tags=quick
@test "an instance with a hyphen is the store of that name" {
    needs_built esdb-raftd esdb-httpd
    mkdir -p my/shop # not a store
    finds my-shop srv/named
    assert_regex "$(passed httpd my-shop 'Command Line')" ' -S my-shop '
    assert_regex "$(passed raftd my-shop 'Command Line')" ' /etc/esdb/my-shop.yaml '
}

@test "an escaped instance is the name or path that it stands for" {
    finds 'my\x2dshop' srv/named
    finds srv-named srv/named
    finds "$(systemd-escape "$PWD/srv/named")" srv/named
}

@test "a drop-in that names a store overrides the instance" {
    esdb-init srv-named >/dev/null
    finds 'my\x2dshop' srv-named ESDB_STORE=srv-named
}

@test "an instance with a hyphen is the subscription of that name, unless one with a slash exists" {
    local kind store variables name
    new_store
    events 1 s | esdb-append -q
    start_server
    # runs INSTANCE: prints the subscription that the unit's command gets.
    runs() {
        mapfile -t variables < <(passed "$kind" "$1" Environment)
        name=$(passed "$kind" "$1" 'Command Line' | sed 's/.* --name \([^ ]*\) .*/\1/')
        env "${variables[@]}" esdb-tail -S "$store" --name "$name" --once s --exec -- printenv ESDB_SUBSCRIPTION
    }
    for kind in tail tail-once; do
        for store in "$ESDB_STORE" "$URL"; do
            assert_equal "$(runs send-mail)" send-mail
            assert_silent runs send-mail
            assert_silent runs 'send\x2dmail'
            esdb-sub create send/mail s
            assert_equal "$(runs send-mail)" send/mail
            esdb-sub remove send/mail
            esdb-sub remove send-mail
        done
    done
}

# reads_settings KIND INSTANCE: prints the files of settings that the unit finds. systemd takes their names for patterns.
reads_settings() {
    local pattern
    passed "$1" "$2" EnvironmentFile >patterns
    while read -r pattern; do compgen -G "${pattern#-/etc/esdb/}" || true; done <patterns
}

@test "a unit with an escaped instance reads the file of settings that the manual names" {
    touch tail-send-mail.env tail-sendx2dmail.env doctor-srv-myx2dshop.env
    assert_equal "$(reads_settings tail 'send\x2dmail' | xargs)" 'tail-send-mail.env tail-sendx2dmail.env'
    assert_equal "$(reads_settings tail-once 'send\x2dmail' | xargs)" 'tail-send-mail.env tail-sendx2dmail.env'
    assert_equal "$(reads_settings tail send-mail)" tail-send-mail.env
    assert_equal "$(reads_settings doctor 'srv-my\x2dshop')" doctor-srv-myx2dshop.env
}

@test "a unit whose tool ends its own children sends SIGTERM to the tool alone" {
    needs_built esdb-httpd
    for kind in tail tail-once link httpd; do
        assert_equal "$kind: $(passed $kind x KillMode | head -n 1)" "$kind: mixed"
    done
}

@test "a program that a unit runs is a tool, or its package depends on it" {
    needs_built esdb-raftd esdb-httpd
    local unit program package
    for unit in "$REPO"/packaging/systemd/*.service; do
        package=$(grep -Eo 'esdb-(httpd|raftd)@' <<<"${unit##*/}" || echo esdb)
        while read -r program; do
            [[ $program != @PREFIX@/bin/* ]] || { [ -x "$BUILD_DIR/bin/${program##*/}" ] && continue; }
            [ "$program" != -+/bin/sh ] || continue
            assert_equal "$program" /bin/kill
            sed -n "/^Package: ${package%@}\$/,/^\$/p" "$REPO/packaging/debian/control" | grep -q '^Depends:.* procps'
        done < <(sed -En 's/^Exec[A-Za-z]*="?([^ "]*).*/\1/p' "$unit")
    done
}

# value UNIT DIRECTIVE DEFAULT
value() {
    sed -n "s/^$2=//p" "$1" | grep . || echo "$3"
}

seconds() {
    echo $(($(systemd-analyze timespan "$1" | awk 'NR == 2 { print $2 }') / 1000000))
}

@test "a service that fails on a full disk is restarted, and never reaches its limit of starts" {
    local unit starts count=0
    # shellcheck disable=SC2013 # the names have no spaces
    for unit in $(grep -l '^Restart=on-failure' "$REPO"/packaging/systemd/*.service | sed 's|.*/||'); do
        cp "$REPO/packaging/systemd/$unit" .
        starts=$(($(seconds "$(value "$unit" StartLimitIntervalSec 10s)") / $(seconds "$(value "$unit" RestartSec none)") + 1))
        [ "$starts" -lt "$(value "$unit" StartLimitBurst 5)" ] || fail "$unit gives up"
        refute_regex " $(value "$unit" RestartPreventExitStatus '') " ' (1|6|10) '
        count=$((count + 1))
    done
    assert_equal "$count" 6
}

@test "the doctor's unit has the hardening of the others, but for their read-only mounts" {
    hardening() { sed -n '/^Nice=/,$p' "$REPO/packaging/systemd/esdb-$1@.service" | grep '^[A-Z]'; }
    assert_equal "$(hardening doctor)" "$(hardening backup | sed '/^ReadWritePaths=/d; /^ProtectHome=/d; s/=strict$/=full/')"
}

# Puts the units, and the files that the manual shows, into the directory units.
units_by_the_manual() {
    local unit
    mkdir -p units/esdb-{backup@orders,raftd@orders,tail@mailer,}.service.d
    for unit in "$REPO"/packaging/systemd/esdb-*; do
        sed "s|@PREFIX@/bin|$BUILD_DIR/bin|" "$unit" >"units/${unit##*/}"
    done
    awk '/^```/ { f = "" } sub(/^# \/etc\/systemd\/system/, "units") { f = $0; next } f { print >f }' "$REPO/docs/operating/installing.md"
}

@test "every service is ordered by the daemons' target, and the manual's drop-in makes it wait for the clock" {
    needs_built esdb-raftd esdb-httpd
    local services service
    units_by_the_manual
    mapfile -t services < <(find units -name 'esdb-*.service' -printf '%f\n' | sed 's/@/@orders/')
    SYSTEMD_UNIT_PATH=$PWD/units: SYSTEMD_LOG_LEVEL=debug systemd-analyze verify --man=no esdb-daemons.target "${services[@]}" >dump 2>log
    awk '$2 == "Unit" { unit = $3 } { print unit, $1, $2 }' dump >settings
    for service in "${services[@]}"; do
        if [[ $service =~ raftd|httpd ]]; then
            assert_file_contains settings "^$service: Before: esdb-daemons.target"
            assert_file_contains settings "^$service: Wants: esdb-daemons.target" # an inactive target orders nothing
        else
            assert_file_contains settings "^$service: After: esdb-daemons.target"
        fi
        assert_file_contains settings "^$service: After: time-sync.target"
    done
    assert_file_contains settings '^esdb-raftd@orders.service: RequiresMountsFor: /srv/events'
}

@test "systemd accepts the doctor's unit and timer, and the manual's drop-in" {
    units_by_the_manual
    assert_file_contains units/esdb-backup@orders.service.d/override.conf '^RequiresMountsFor='
    SYSTEMD_UNIT_PATH=$PWD/units: run -0 systemd-analyze verify --man=no esdb-{doctor,backup}@orders.{service,timer} notify@x.service
    refute_output --regexp 'esdb|notify@'
}

@test "under the filter of RestrictSUIDSGID=, the doctor accepts archives behind the owner's link" {
    restricted() { python3 "$REPO/tests/lib/without_setgid.py" "$@"; }
    restricted true || skip 'needs systemd'
    export ESDB_STORE=$PWD/srv/named
    mkdir elsewhere
    ln -s "$PWD/elsewhere" srv/named/archive
    events 5 a | esdb-append -q
    restricted esdb-scavenge -q --keep 1 --no-require-snapshot --archive a
    restricted esdb-backup -q --copy backup
    assert_empty_stdout restricted esdb-doctor -q --deep --backup backup
    assert_equal "$(restricted esdb-read a --with-archive --count)" 5
}

@test "a server that needs an operator takes its socket along, and one that is restarted does not" {
    local status command
    command=$(sed -n "s/^ExecStopPost=-+//p" "$REPO/packaging/systemd/esdb-httpd@.service" | sed 's/\$\$/$/g; s/%i/shop/')
    printf '#!/bin/sh\necho "$*"\n' | install -D /dev/stdin bin/systemctl
    assert_equal "$(sed -n 's/^RestartPreventExitStatus=//p' "$REPO/packaging/systemd/esdb-httpd@.service")" '2 5 7'
    for status in 2 5 7; do
        assert_regex "$(EXIT_STATUS=$status PATH=$PWD/bin:$PATH sh -c "$command")" '^stop --no-block .* esdb-httpd@shop.socket$'
    done
    for status in 0 1 6 KILL ''; do
        assert_equal "$(EXIT_STATUS=$status PATH=$PWD/bin:$PATH sh -c "$command")" ''
    done
}
