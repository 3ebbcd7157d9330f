#!/usr/bin/env bats
# esdb-sub: what is known of durable subscriptions, and changing them.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

teardown() {
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

checkpoint() { esdb-sub info "$1" | jq .checkpoint; }

# made NAME ARGUMENT...: a subscription that has processed everything.
made() { esdb-tail --name "$@" --once >/dev/null; }

# bats test_tags=quick
@test "list, info, lag, exists" {
    events 4 s | esdb-append -q
    made b s --type Odd
    made a 't*'
    events 4 s 4 | esdb-append -q
    run jq -c '[.name, .checkpoint >= 4, .held, .selector]' <(esdb-sub list)
    assert_output '["a",true,false,{"streams":["t*"]}]
["b",true,false,{"streams":["s"],"types":["Odd"]}]'
    run jq -c '[.name, .lag, .delivered, .parked, .dropped, .head > .checkpoint]' <(esdb-sub info a b)
    assert_output '["a",0,0,0,0,true]
["b",2,2,0,0,true]'
    run jq -c '[.name, .lag]' <(esdb-sub lag)
    assert_output '["a",0]
["b",2]'
    esdb-sub exists a b
    run esdb-sub exists a nix
    assert_failure 4
    assert_output ''
}

@test "info names the holder while it lives" {
    events 1 s | esdb-append -q
    esdb-tail --name a s >out &
    local tail=$!
    wait_for 30 test -s out
    assert_equal "$(esdb-sub info a | jq -c '[.held, .holder.pid, .holder.host]')" "[true,$tail,\"$(uname -n)\"]"
    kill -9 "$tail"
    wait "$tail" || true
    assert_equal "$(esdb-sub info a | jq .held)" false
}

@test "what does not exist is never ok" {
    local bad
    for bad in 'info nix' 'lag nix' 'ack nix 0' 'seek nix start' 'exists nix' 'remove nix' 'parked list nix' \
        'parked retry nix 1' 'parked drop nix --every' 'check nix'; do
        # shellcheck disable=SC2086 # words
        run esdb-sub $bad
        assert_equal "$bad: $status" "$bad: 4"
    done
    esdb-tail --name a s --once
    run esdb-sub ack a 99
    assert_failure 4
    run esdb-sub parked retry a 1
    assert_failure 4
    assert_equal "$(esdb-stream list --system --count)" 1
}

@test "ack never goes back, only seek does" {
    events 10 s | esdb-append -q
    made a s
    esdb-sub seek a start
    esdb-sub ack a 4
    assert_equal "$(checkpoint a)" 5
    esdb-sub ack a 4
    run_split esdb-sub ack a 3
    assert_message 3 'esdb-sub: a: already at 5; use seek to move it back'
    esdb-sub seek a pos:2
    assert_equal "$(checkpoint a)" 2
    assert_equal "$(esdb-tail --name a --once | lines_of)" 8
    esdb-sub seek a end
    assert_empty_stdout esdb-tail --name a --once
    esdb-sub seek a '1h ago'
    assert_equal "$(esdb-tail --name a --once | lines_of)" 10
}

@test "ack while a process holds it" {
    events 10 s | esdb-append -q
    made a s
    esdb-sub seek a start
    mkfifo pipe
    esdb-tail --name a --ack-every 1min >pipe &
    local tail=$!
    exec 5<pipe
    for _ in {1..10}; do read -r -t 60 <&5; done
    esdb-sub ack a 5
    assert_equal "$(checkpoint a)" 6
    events 1 s 10 | esdb-append -q
    read -r -t 60 <&5
    kill "$tail"
    wait "$tail"
    exec 5<&-
    [ "$(checkpoint a)" -gt 10 ]
}

@test "seek and remove of one that is held: 6, or --force, and the holder ends" {
    events 3 s | esdb-append -q
    esdb-tail --name a s --ack-every 10ms >out 2>errors &
    local tail=$!
    wait_for 30 test -s out
    run_split esdb-sub seek a start
    assert_message 6 "esdb-sub: a: held by process $tail on $(uname -n)"
    run esdb-sub remove a
    assert_failure 6
    wait_for 60 eval '[ "$(checkpoint a)" -ge 3 ]'
    esdb-sub seek --force a start
    local status=0
    wait "$tail" || status=$?
    assert_equal "$status" 6
    assert_equal "$(cat errors)" 'esdb-tail: a: was moved to position 0 by another process; restart'
    assert_equal "$(checkpoint a)" 0
    esdb-tail --name a >again 2>errors &
    tail=$!
    wait_for 30 test -s again
    esdb-sub remove --force a
    status=0
    wait "$tail" || status=$?
    assert_equal "$status" 4
    run esdb-sub exists a
    assert_failure 4
}

@test "a removed name can be used again" {
    events 3 s | esdb-append -q
    made a s
    esdb-sub remove a
    run esdb-sub remove a
    assert_failure 4
    assert_empty_stdout esdb-sub list
    assert_equal "$(esdb-tail --name a 's' --type Odd --once | lines_of)" 1
}

@test "one that was removed and made again while its holder slept is not the holder's any more" {
    events 3 s | esdb-append -q
    esdb-tail --name a s --ack-every 10ms >out 2>errors &
    local tail=$! status=0
    wait_for 30 eval '[ "$(checkpoint a)" -ge 3 ]'
    wait_for 60 is_idle "$tail" # or it may be stopped with the append lock
    freeze "$tail"
    esdb-sub remove --force a
    run esdb-tail --name a --all --once # makes it; the lock is the sleeper's
    assert_failure 6
    assert_equal "$(esdb-sub info a | jq -c '[.checkpoint, .selector]')" '[0,{"all":true}]'
    kill -CONT "$tail"
    events 1 s 3 | esdb-append -q
    wait "$tail" || status=$?
    assert_equal "$status $(cat errors)" '6 esdb-tail: a: was replaced or changed by another process; restart'
    assert_equal "$(esdb-tail --name a --once | lines_of)" 4
}

@test "lag --max, check --nagios" {
    events 4 s | esdb-append -q
    made a s
    run esdb-sub lag --max 0
    assert_success
    run_split esdb-sub check --warn 2
    assert_success
    assert_equal "$stderr" 'esdb-sub: warning: --warn has no effect without --nagios [ignored-option]'
    run_split esdb-sub check --nagios --warn 2 --max 3
    assert_success
    assert_output 'ESDB OK - 1 subscriptions, greatest lag 0, 0 parked | lag=0;2;3 parked=0'
    events 3 s 4 | esdb-append -q
    run esdb-sub lag a --max 2
    assert_failure 9
    run esdb-sub check --nagios --warn 2 --max 3
    assert_failure 1
    assert_output 'ESDB WARNING - 1 subscriptions, greatest lag 3 (a), 0 parked | lag=3;2;3 parked=0'
    run esdb-sub check --nagios --max 2
    assert_failure 2
    run esdb-sub check --nagios --warn 3 --max 5 # more than
    assert_success
    run_split esdb-sub check --nagios nix
    assert_equal "$status ${lines[0]}" '3 esdb-sub: nix: no such subscription' # Nagios shows standard output only
    run_split env ESDB_STORE=nowhere esdb-sub check --nagios
    assert_equal "$status ${lines[0]}" '3 esdb-sub: nowhere: no such store (create it with esdb-init); on a cluster node, check its mount and daemon instead'
}

@test "system events do not count as lag" {
    events 2 s | esdb-append -q
    made a --all
    made b --all
    esdb-stream truncate --before 1 s
    assert_equal "$(esdb-sub lag | jq .lag | paste -sd' ')" '0 0'
}

@test "subscriptions that are in sealed segments are found" {
    new_store small --segment-size 64K
    local i
    for i in 1 2 3 4 5; do
        made "n$i" s
        events 400 s | esdb-append -q
    done
    esdb-sub remove n2
    assert_equal "$(esdb-sub list | jq -r .name | paste -sd' ')" 'n1 n3 n4 n5'
    assert_equal "$(esdb-sub lag | jq .lag | paste -sd' ')" '2000 1200 800 400'
}

@test "the lag of many at once is that of each alone" {
    local i
    seq 2000 | awk '{ printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T%d\",\"data\":{\"n\":%d}}\n", $1 % 40, $1 % 5, $1 }' | esdb-append -q
    for i in 1 2 3 4 5 6; do
        made "all$i" --all
        made "type$i" --all --type T1
        made "match$i" --all --match '{"data":{"n":{"$gt":1000}}}'
        esdb-sub seek "all$i" "pos:$((i * 340))"
        esdb-sub seek "type$i" "pos:$((i * 333 % 2000))"
        esdb-sub seek "match$i" "pos:$((i * 7))"
    done
    esdb-tail --name g --group --all --once >/dev/null
    esdb-tail --name p --partition 1/2 --all --once >/dev/null
    made none --all --type Odd
    made end s-1
    esdb-sub lag >all
    assert_equal "$(lines_of all)" 22
    for i in $(jq -r .name all); do esdb-sub lag "$i"; done >each
    assert_equal "$(jq -c 'del(.lag_seconds)' each)" "$(jq -c 'del(.lag_seconds)' all)"
    assert_equal "$(jq -r 'select(.name | test("all[25]|type6|match1$")) | .lag' all | paste -sd' ')" '1320 300 1000 0'
    # one name given twice, and one that is none
    run --separate-stderr esdb-sub lag all2 nix all2
    assert_failure 4
    assert_equal "$(jq -c '[.name, .lag]' <<<"$output" | paste -sd' ')" '["all2",1320] ["all2",1320]'
}

@test "the lag after damage is reported, that before it is an error, also when they are counted together" {
    events 300 s | esdb-append -q
    made low s
    made high s
    esdb-sub seek low start
    esdb-sub seek high pos:200
    local offset
    offset=$(grep -abo '"n":100}' "$ESDB_STORE/log/"*.log | head -n 1 | cut -d: -f1) || true
    [ -n "$offset" ] || skip 'the data is not there as it is'
    printf 'X' | dd of="$(ls "$ESDB_STORE"/log/*.log)" bs=1 seek="$offset" conv=notrunc status=none
    run --separate-stderr esdb-sub lag
    assert_failure 5
    local alone
    alone=$(esdb-sub lag high 2>/dev/null | jq .lag) || true
    assert_equal "$(jq -c 'select(.name == "high") | .lag' <<<"$output")" "$alone"
}

@test "the lag of a thousand is counted in one pass; an idle follower uses no processor time" {
    skip_if_variant
    events 1000 s | esdb-append -q
    made first s
    esdb-read '$sub:first' -n 1 | jq -c 'range(1000) as $i | {stream_id: "$sub:n\($i)", event_type, data}' |
        esdb-append --preserve --system -q
    assert_equal "$(esdb-sub list | lines_of)" 1001
    ESDB_TRACE=$PWD/trace.jsonl esdb-sub lag >/dev/null
    local examined
    examined=$(jq -s 'map(.examined // 0) | add' trace.jsonl)
    assert [ "$examined" -ge 1 ]
    assert [ "$examined" -le 10000 ] # a million when each reads the log for itself
    esdb-tail --name first >/dev/null &
    local tail=$!
    wait_for 60 is_idle "$tail"
    outlast 0.5 "$tail"
    local before after
    before=$(awk '{print $14 + $15}' "/proc/$tail/stat")
    outlast 2 "$tail"
    after=$(awk '{print $14 + $15}' "/proc/$tail/stat")
    [ $((after - before)) -le 1 ]
}

@test "--json on every action that prints: one object per line" {
    events 3 s | esdb-append -q
    esdb-tail --name a s --once --retries 0 --exec -- false 2>/dev/null || true
    local action
    for action in list 'info a' 'lag a' 'check a' 'parked list a' 'parked show a 0'; do
        # shellcheck disable=SC2086 # words
        run --separate-stderr esdb-sub $action --json
        assert_success
        assert_equal "$action: $(jq -r type <<<"$output" | sort -u)" "$action: object"
        assert_equal "$action: $(wc -l <<<"$output")" "$action: $(jq -c . <<<"$output" | wc -l)"
    done
}

@test "--json on every action that is silent otherwise: what was done" {
    events 3 s | esdb-append -q
    esdb-tail --name a s --once --retries 0 --exec -- false 2>/dev/null || true
    local action
    for action in 'parked retry a 0' 'parked drop a 1' 'seek a start' 'ack a 1' 'exists a' 'remove a'; do
        # shellcheck disable=SC2086 # words
        run --separate-stderr esdb-sub $action --json
        assert_success
        printf '%s\n' "$output" >>said
    done
    run -4 esdb-sub exists a --json
    printf '%s\n' "$output" >>said
    run cat said
    assert_output - <<'END'
{"name":"a","done":"retry","position":0}
{"name":"a","done":"drop","position":1}
{"name":"a","done":"seek","checkpoint":0}
{"name":"a","done":"ack","checkpoint":2}
{"name":"a","exists":true}
{"name":"a","done":"remove"}
{"name":"a","exists":false}
END
    esdb-tail --name a s --once >/dev/null
    run esdb-sub seek a 1
    assert_success
    refute_output
}

@test "usage errors" {
    local bad
    for bad in '' 'nix' 'ack a' 'ack a b' 'seek a' 'seek a nowhere' 'list a' 'info' 'parked' 'parked list' \
        'parked eat a' 'parked retry a' 'parked drop a 1 --every' 'list --force' 'lag --nagios' \
        'check --warn 5 --max 1'; do
        # shellcheck disable=SC2086 # words
        run esdb-sub $bad
        assert_equal "$bad: $status" "$bad: 2"
    done
}

@test "the units for systemd are installed, and systemd finds nothing wrong" {
    skip_if_variant
    command -v systemd-analyze >/dev/null || skip 'needs systemd-analyze'
    local prefix="$PWD/a folder" units='a folder/lib/systemd/system'
    make -s -C "$REPO" install DESTDIR= PREFIX="$prefix" LIBDIR="$prefix/lib" LIBEXECDIR="$prefix/libexec/esdb" >/dev/null
    run grep -c "^ExecStart=\"$prefix/bin/esdb-" "$units/esdb-tail@.service" "$units/esdb-tail-once@.service" "$units/esdb-sub-check.service"
    assert_success
    run grep -L '^User=esdb$' "$units"/*.service # none runs as root
    assert_output ''
    grep -q '^u esdb ' 'a folder/lib/sysusers.d/esdb.conf'
    cp "$units/esdb-tail@.service" "$units/esdb-tail@mailer.service"
    cp "$units/esdb-tail-once@.service" "$units/esdb-tail-once@mailer.service"
    cp "$units/esdb-tail-once@.timer" "$units/esdb-tail-once@mailer.timer"
    run systemd-analyze verify --man=no "$units/esdb-tail@mailer.service" "$units/esdb-sub-check.timer" \
        "$units/esdb-tail-once@mailer.service" "$units/esdb-tail-once@mailer.timer"
    assert_success
    refute_output --partial "$units"
    for unit in esdb-scavenge esdb-backup; do
        cp "$units/$unit@.service" "$units/$unit@shop.service"
        cp "$units/$unit@.timer" "$units/$unit@shop.timer"
        run systemd-analyze verify --man=no "$units/$unit@shop.service" "$units/$unit@shop.timer"
        assert_success
        refute_output --partial "$units"
    done
}

@test "the recipes of docs/building/subscriptions.md: the lines for cron run, systemd finds nothing wrong with its units" {
    skip_if_variant
    local line count=0
    events 2 order-1 | esdb-append -q
    esdb-tail --name mailer 'order-*' -t OrderPlaced --from start --once --exec -- true
    sed -n 's/^[0-9*][0-9/*]* [0-9*]* *\* *\* *\*  *\(esdb-.*\)/\1/p' "$REPO/docs/building/subscriptions.md" |
        sed "s|/srv/events|$ESDB_STORE|; s|/usr/local/bin/send-mail|true|" >lines
    while read -r line; do
        run sh -c "$line"
        # grep -v lets nothing through while all is well
        [[ $line == *'grep -v'* && $status -eq 1 && $output == '' ]] || assert_success
        count=$((count + 1))
    done <lines
    assert_equal "$count" 2
    command -v systemd-analyze >/dev/null || skip 'needs systemd-analyze'
    mkdir -p units/esdb-tail@mailer.service.d
    awk '/^```ini/ { n++; next } /^```/ { f = ""; next } /systemctl edit esdb-tail@mailer/ { f = "units/esdb-tail@mailer.service.d/a.conf" }
        /\/mailer.service/ { f = "units/mailer.service" } f { print >f }' "$REPO/docs/building/subscriptions.md"
    ln -s "$BUILD_DIR/bin" bin
    sed "s|@PREFIX@|$PWD|" "$REPO/packaging/systemd/esdb-tail@.service" >units/esdb-tail@mailer.service
    sed -i "s|/usr/local/bin/send-mail|/bin/true|; s|/usr/local/bin|$PWD/bin|" units/*.service units/*/a.conf
    printf '[Timer]\nOnCalendar=*:0/5\n' >units/mailer.timer
    run systemd-analyze verify --man=no "$PWD/units/esdb-tail@mailer.service" "$PWD/units/mailer.service" "$PWD/units/mailer.timer"
    assert_success
    refute_output --partial "$PWD/units"
}

@test "check --nagios: a usage error is UNKNOWN, and a name cannot start performance data" {
    local bad
    for bad in '--warn 5 --max 1' '--warn x' '--nix' '--force'; do
        # shellcheck disable=SC2086 # words
        run_split esdb-sub check --nagios $bad
        assert_equal "$bad: $status ${stderr}" "$bad: 3 "
        assert_output --partial 'esdb-sub: '
    done
    events 1 s | esdb-append -q
    made 'x|lag=0;1;1 ESDB OK' s
    events 2 s 1 | esdb-append -q
    run esdb-sub check --nagios --max 0
    assert_failure 2
    assert_output 'ESDB CRITICAL - 1 subscriptions, greatest lag 2 (x\x7clag=0;1;1 ESDB OK), 0 parked | lag=2;;0 parked=0'
    run esdb-sub check --nagios 'a|b'
    assert_failure 3
    assert_output 'esdb-sub: a\x7cb: no such subscription
ESDB UNKNOWN - 0 subscriptions, greatest lag 0, 0 parked | lag=0;; parked=0'
}

@test "create records a selector and a start, and delivers nothing" {
    events 2 new | esdb-append -q
    end=$(($(esdb-read -a --system -r -n 1 --jq .position) + 1))
    run esdb-sub create late 'ne*' -t Odd --from end --json
    assert_output "{\"name\":\"late\",\"done\":\"create\",\"checkpoint\":$end}"
    run esdb-sub create early new
    assert_success
    assert_output ''
    events 2 new 2 | esdb-append -q
    assert_equal "$(esdb-tail --name late 'ne*' -t Odd --once --jq .data.n)" 3
    assert_equal "$(esdb-tail --name early --once --jq .data.n | paste -sd' ')" '0 1 2 3'
    run_split esdb-sub create early other
    assert_message 3 'esdb-sub: early: subscription already exists'
}

@test "create makes groups and partitions as esdb-tail does" {
    for stream in new-1 new-2 new-3 new-4; do events 1 $stream; done | esdb-append -q
    esdb-sub create shared 'new-*' --group
    esdb-sub create halves 'new-*' --partition 1/2
    assert_equal "$(esdb-tail --name shared 'new-*' --group --once | lines_of)" 4
    assert_equal "$(for k in 1 2; do esdb-tail --name halves 'new-*' --partition $k/2 --once; done | lines_of)" 4
}

@test "create rejects invalid requests and records nothing" {
    for arguments in 'create x' 'create x s --select .[' 'create x s --group --partition 1/2' 'create x s --partition 1/65' \
        'create x s --force' 'list --all' 'list -t A' 'list --from end' 'list --partition 1/2'; do
        read -ra words <<<"$arguments"
        run esdb-sub "${words[@]}"
        assert_failure 2
    done
    run esdb-sub create x s --from 1000000
    assert_failure 4
    run esdb-sub exists x
    assert_failure 4
}

@test "--if-free exits 0 without a message while another process holds the subscription" {
    events 1 new | esdb-append -q
    esdb-tail --name cron new --ack-every 1 >first 3>&- &
    holder=$!
    wait_for 60 test -s first
    run_split esdb-tail --name cron --once --if-free
    run_status=$status
    esdb-tail --name cron other --once --if-free 2>refused || echo "status $?" >>refused
    kill "$holder"
    wait "$holder"
    assert_equal "$run_status:$output:$stderr" '0::'
    assert_equal "$(tail -n 1 refused)" 'status 2'
    events 1 new 1 | esdb-append -q
    assert_equal "$(esdb-tail --name cron --once --if-free --jq .data.n)" 1
}

@test "a mistyped command creates no subscription" {
    run -127 esdb-tail --name typo --all --once --exec -- 'echo x | cat'
    assert_output --partial "use -- sh -c 'COMMAND'"
    run -2 esdb-tail --name typo --all --once --exec -- echo '{data}'
    run -4 esdb-sub exists typo
}

@test "at a terminal, failed attempts are reported" {
    events 1 new | esdb-append -q
    run script -qec 'esdb-tail --name a new --once --exec --retries 1 --backoff 1ms -- false' /dev/null </dev/null
    assert_output --partial '(new): attempt 1 of 2 failed: exit status 1'
}

@test "a new subscription does not inherit the parked events of a removed one" {
    events 2 new | esdb-append -q
    run -123 esdb-tail --name again new --once --exec --retries 0 -- false
    esdb-sub remove again
    esdb-sub create again new
    run -4 esdb-sub parked list again --exit-status
}

@test "a filter that is not UTF-8 is refused, not recorded as another one" {
    local bad=$'a\xffb' filter
    for filter in "--type=$bad" "--id=$bad" "--tag=$bad" "--where=k=$bad" "--where=$bad=v" "--select=\"$bad\""; do
        run_split esdb-sub create bad --all "$filter"
        assert_equal "$status $stderr" '2 esdb-sub: cannot record the filters: invalid UTF-8'
    done
    run_split esdb-sub create bad "$bad"
    assert_equal "$status $stderr" '2 esdb-sub: cannot record the filters: invalid UTF-8'
}
