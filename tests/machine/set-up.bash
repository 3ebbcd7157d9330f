# shellcheck shell=bash
# Sets up the guest as installing.md says. The node "orders" and the plain store "logs" share a volume, and are backed up over NFS.

services=(esdb-raftd@orders esdb-tail@mailer esdb-backup-follow@orders esdb-append@app)
periodic_jobs=(esdb-scavenge@orders esdb-scavenge@logs esdb-backup@logs esdb-journal)
units=/etc/systemd/system

as_esdb() {
    setpriv --reuid esdb --regid esdb --clear-groups "$@"
}

# from_manual PAGE TEXT: prints the block of code that has a comment with this text.
from_manual() {
    awk -v text="$2" '/^```/ { if (found) exit; block = ""; next } { block = block $0 "\n" } /^# / && index($0, text) { found = 1 }
        END { printf "%s", block; exit !found }' "/host/$1"
}

# drop_in SERVICE NAME: reads its text from standard input.
drop_in() {
    install -D -m 644 /dev/stdin "$units/$1.service.d/$2.conf"
}

set_up_disks() {
    mkdir -p /srv/events /mnt/backups
    install -d -o esdb -g esdb /srv/export
    echo '/srv/export localhost(rw,no_subtree_check,fsid=0)' >/etc/exports
    # By default, the server would refuse to open files for 90 seconds after each cut.
    printf '[nfsd]\nvers3=n\ngrace-time=10\nlease-time=10\n' >>/etc/nfs.conf
    echo 'options lockd nlm_grace_period=10' >/etc/modprobe.d/lockd.conf
    cat >>/etc/fstab <<'END'
LABEL=events /srv/events ext4 nofail,x-systemd.device-timeout=10min 0 0
localhost:/ /mnt/backups nfs4 nofail,x-systemd.requires=nfs-server.service 0 0
END
    mount /srv/events
    chown esdb: /srv/events
}

set_up_stores() {
    local daemon store
    echo 'stores: {orders: /srv/events/orders, logs: /srv/events/logs}' >/etc/esdb/config.yaml
    as_esdb esdb-init --segment-size 1M /srv/events/logs
    esdb-raftd --keygen /etc/esdb/orders.key
    chown esdb: /etc/esdb/orders.key
    cat >/etc/esdb/orders.yaml <<END
node: a
store: /srv/events/orders
store_id: $(</proc/sys/kernel/random/uuid)
key_file: /etc/esdb/orders.key
listen: 127.0.0.1:7411
END
    setpriv --reuid esdb --regid esdb --clear-groups esdb-raftd -c /etc/esdb/orders.yaml --bootstrap &
    daemon=$!
    as_esdb esdb-cluster wait --healthy --timeout 5min -S orders
    for store in orders logs; do as_esdb esdb-stream set -S $store --max-count 1 expiring; done
    kill $daemon
    wait $daemon
}

set_up_subscription() {
    install -m 666 /dev/null /host/deliveries
    install /dev/stdin /usr/local/bin/deliver <<'END'
#!/bin/sh
echo "$1" >>/host/deliveries
[ ! -e /run/deliver-slowly ] || sleep 5 # sleep: a daemon that is stopped at the same time ends first
END
    printf 'ESDB_STORE=orders\nESDB_TAIL=placed --exec -- /usr/local/bin/deliver {version}\n' >/etc/esdb/tail-mailer.env
    printf '[Unit]\nRequiresMountsFor=/host\n[Service]\nReadWritePaths=/host\n' | drop_in esdb-tail@mailer deliveries
}

set_up_imports() {
    echo 'the first line' >/var/log/app.log
    printf 'ESDB_STORE=logs\nESDB_FILES=/var/log/app.log*\nESDB_APPEND_OPTIONS=--lines -t Line app\n' >/etc/esdb/append-app.env
    cat >$units/esdb-journal.service <<'END'
[Service]
Type=oneshot
User=esdb
SupplementaryGroups=systemd-journal
Environment=ESDB_STORE=logs
ExecStart=/usr/share/esdb/recipes/from-journal
END
}

set_up_backups() {
    local name
    echo ESDB_BACKUP=/mnt/backups/logs >/etc/esdb/backup-logs.env
    echo ESDB_BACKUP=/mnt/backups/orders >/etc/esdb/backup-follow-orders.env
    for name in esdb-backup@logs esdb-backup-follow@orders; do
        printf '[Unit]\nRequiresMountsFor=/mnt/backups\n[Service]\nReadWritePaths=/mnt/backups\n' | drop_in $name share
    done
    for name in orders logs; do echo "ESDB_DOCTOR_OPTIONS=--deep --backup /mnt/backups/$name" >/etc/esdb/doctor-$name.env; done
}

set_up() {
    local service
    DEBIAN_FRONTEND=noninteractive apt-get install -y /host/*.deb
    set_up_disks
    set_up_stores
    set_up_subscription
    set_up_imports
    set_up_backups
    from_manual installing.md /clock.conf | drop_in esdb- clock
    for service in "${services[@]}" "${periodic_jobs[@]}"; do from_manual installing.md /disk.conf | drop_in "$service" disk; done
    # The jobs run at each boot, as they do when their timers have missed a run. Later they run far more often than systemd allows.
    for service in "${periodic_jobs[@]}"; do printf '[Unit]\nStartLimitIntervalSec=0\n' | drop_in "$service" often; done
    systemctl add-wants --no-reload multi-user.target "${periodic_jobs[@]}"
    systemctl enable "${services[@]}"
    systemctl restart nfs-server
    systemctl start "${services[@]}" "${periodic_jobs[@]}"
}
