# shellcheck shell=bash disable=SC2154 # set-up.bash sets units
# The checks of the guest's last boot: mail from the manual's units, and an HTTP server that fails.

# has_mail SUBJECT: the mail server has delivered it. Its next run of the queue is far away, so this shows that the first attempt was not cut off.
has_mail() {
    grep -q -r "^Subject: $1" /var/mail
}

place_order() {
    runuser -u mailer -- esdb-append -q -S /srv/events/shop --create -t OrderPlaced --no-data "$1"
}

# The instance has an escaped name, and only its file of settings names the right store.
the_subscription_of_the_manual_sends_mail() {
    local unit
    useradd --system mailer
    install -d -o mailer /srv/events/shop
    install /dev/stdin /usr/local/bin/send-mail <<'END'
#!/bin/sh
jq -r .stream_id | { read -r order && printf 'Subject: Received %s\n\nThank you.\n' "$order" | /usr/sbin/sendmail -odf root; }
END
    echo ESDB_STORE=/srv/events/shop >/etc/esdb/tail-send-mail.env
    for unit in 'esdb-tail@send\x2dmail' 'esdb-tail-once@send\x2dmail'; do
        from_manual subscriptions.md 'systemctl edit esdb-tail@mailer' | drop_in "$unit" override
        from_manual installing.md /mail.conf | drop_in "$unit" mail
    done
    systemctl daemon-reload

    place_order order-1
    systemctl start 'esdb-tail-once@send\x2dmail'
    eventually has_mail 'Received order-1'
    place_order order-2
    systemctl start 'esdb-tail@send\x2dmail'
    eventually has_mail 'Received order-2'
    systemctl stop 'esdb-tail@send\x2dmail'
}

journal_has() {
    journalctl -q -u "$1" --grep "$2"
}

a_subscription_without_its_command_fails() {
    from_manual subscriptions.md 'systemctl edit esdb-tail@mailer' | sed 's|"||g; s|STORE=/srv/events|&/shop|' | drop_in esdb-tail-once@slip override
    systemctl daemon-reload
    if systemctl start esdb-tail-once@slip; then false; fi
    eventually journal_has esdb-tail-once@slip 'slip has no command'
    systemctl reset-failed esdb-tail-once@slip
}

set_up_server() {
    from_manual installing.md /notify@.service >"$units/notify@.service"
    mkdir /var/lib/esdb/small
    mount -t tmpfs -o nr_inodes=2,uid=esdb small /var/lib/esdb/small
    drop_in esdb-httpd@logs test <<'END'
[Unit]
RequiresMountsFor=/srv/events
OnFailure=notify@%n.service
[Service]
ReadWritePaths=/srv/events
Environment="OPTIONS=--access-log /var/lib/esdb/small/access.log"
ExecStartPre=+/bin/sh -c 'echo >>/run/starts'
END
    systemctl daemon-reload
    systemctl start esdb-httpd@logs.socket
}

# Connects at once, and then writes the first line of the answer to the file "answer" in the background.
begin_request() {
    local client
    exec {client}<>/dev/tcp/127.0.0.1/7480
    printf 'GET /health HTTP/1.0\r\n\r\n' >&"$client"
    head -n 1 <&"$client" >answer &
}

is_answered() {
    grep -q '^HTTP/1\.. 200 ' answer
}

has_state() {
    [ "$(systemctl show --property ActiveState --value "$1")" = "$2" ]
}

has_started() {
    [ "$(wc -l <starts)" -ge "$1" ]
}

a_server_with_a_misspelt_key_stays_down() {
    echo 'httpd: {acess_log: x}' >>/etc/esdb/config.yaml
    begin_request
    eventually has_state esdb-httpd@logs.socket inactive
    eventually has_state esdb-httpd@logs.service failed
    if (: <>/dev/tcp/127.0.0.1/7480); then false; fi
    [ "$(wc -l <starts)" = 1 ]
}

a_failure_is_mailed_once() {
    eventually has_mail 'esdb-httpd@logs.service has failed'
    [ "$(cat /var/mail/* | grep -c '^Subject: esdb-httpd@logs.service has failed')" = 1 ]
}

the_server_starts_once_the_key_is_mended() {
    sed -i /acess_log/d /etc/esdb/config.yaml
    systemctl start esdb-httpd@logs
    begin_request
    eventually is_answered
}

a_client_waits_during_a_restart() {
    local server
    server=$(systemctl show --property MainPID --value esdb-httpd@logs)
    kill -STOP "$server"
    eventually grep -q '^State:.*stopped' "/proc/$server/status"
    begin_request
    kill -KILL "$server"
    eventually is_answered
}

# The server cannot create its access log. It starts more often than the socket's limit allows in a burst.
with_a_client_waiting_the_server_outlasts_a_full_disk() {
    local count
    systemctl stop esdb-httpd@logs.service
    mv /var/lib/esdb/small/{access.log,filler}
    : >starts
    begin_request
    for count in 5 10 15 20 25; do eventually has_started $count; done
    journal_has esdb-httpd@logs 'No space left on device'
    rm /var/lib/esdb/small/filler
    eventually is_answered
}

# This replaces Exim, so it comes last.
the_subscription_of_the_manual_sends_mail_through_postfix() {
    local unit='esdb-tail-once@send\x2dmail' path
    echo 'postfix postfix/main_mailer_type select Local only' | debconf-set-selections
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /var/cache/apt/archives/*.deb
    systemctl start postfix
    # shellcheck disable=SC2016 # Markdown
    path=$(sed -n 's/.*For Postfix, the path is `\([^`]*\)`.*/\1/p' /host/installing.md)
    from_manual installing.md /mail.conf | sed "s|^ReadWritePaths=.*|ReadWritePaths=${path:?}|" | drop_in "$unit" mail
    systemctl daemon-reload

    place_order order-3
    systemctl start "$unit"
    eventually has_mail 'Received order-3'
    grep -q -r '(Postfix' /var/mail
}
