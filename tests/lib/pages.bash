# shellcheck disable=SC2154 # status and output are set by run
# pages.bash: runs the examples of the documentation (run_page) and of the manual pages (run_examples).

# A block of commands to be run stands behind the line "<!-- tested -->"; a block of text directly behind it is what it
# prints, stdout and stderr, where … stands for anything within a line. Written as NN.sh and NN.out, in order. One behind
# "<!-- tested with node -->" is run where there is such a command. Otherwise that command is added to the file "lacking".
split_blocks() {
    awk '
        /^<!-- tested -->$/ { armed = 1; next }
        /^<!-- tested with / { armed = system("command -v " $4 " >/dev/null || { echo " $4 " >>lacking; false; }") == 0; next }
        /^```/ && inside { close(file); was = inside; inside = ""; next }
        /^```sh$/ && armed { file = sprintf("%02d.sh", ++n); inside = "sh"; printf "" >file; armed = 0; next }
        /^```text$/ && was == "sh" { file = sprintf("%02d.out", n); inside = "out"; was = ""; next }
        /^```/ { file = "/dev/null"; inside = "other"; was = ""; next }
        inside { print >file; next }
        { was = "" }
    ' "$REPO/$1"
}

# matches EXPECTED ACTUAL: two files, line by line.
# shellcheck disable=SC2034 # actual is used in eval
matches() {
    local expected actual pattern rest
    [ "$(lines_of "$1")" -eq "$(lines_of "$2")" ] || return 1
    while IFS= read -r expected <&3 && IFS= read -r actual <&4; do
        pattern='' rest=$expected
        while [[ $rest == *…* ]]; do
            pattern+=$(printf %q "${rest%%…*}")'*'
            rest=${rest#*…}
        done
        pattern+=$(printf %q "$rest")
        eval "case \$actual in $pattern) ;; *) return 1 ;; esac"
    done 3<"$1" 4<"$2"
}

# needs_daemons_of COMMANDS: skips the test if they use a daemon that the build left out.
needs_daemons_of() {
    [[ $1 != *esdb?raftd* ]] || needs_built esdb-raftd
    [[ $1 != *esdb?httpd* ]] || needs_built esdb-httpd
}

# Runs the tested blocks of a page in a directory of its own. Process starts are most of the
# cost: the blocks of a page share one shell, as somebody at a keyboard would give them; it stops at the first that fails.
run_blocks() {
    mkdir blocks work
    (cd blocks && split_blocks "$1")
    assert_exists blocks/01.sh
    [ ! -e blocks/lacking ] || sed "s|.*|# skipped: an example in $1, for lack of &|" blocks/lacking >&3
    needs_daemons_of "$(cat blocks/*.sh)"
    cat >session <<'SESSION'
set -m
set -o pipefail
cd work
for block in ../blocks/*.sh; do
    . "$block" >"${block%.sh}.actual" 2>&1 3>&- 4>&-
    echo "$? ${block##*/}"
done >../statuses
# What runs on, tail -F, is a job with a process group of its own. Killed, it has no last word in the output.
# Bash may still list a job that has ended.
for pid in $(jobs -p); do kill -KILL -- "-$pid" || true; done
SESSION
    setsid timeout 900 bash session </dev/null >/dev/null 2>&1 3>&- || fail "$1: the session did not end"
}

# Runs them, and compares what they print. That includes the hints that a reader would get at a terminal.
run_page() {
    local block
    as_if_watched run_blocks "$1"
    for block in blocks/*.sh; do
        run grep " ${block##*/}" statuses
        [ "${output%% *}" = 0 ] || [ "${output%% *}" = 141 ] ||
            fail "$(printf '%s: status %s of:\n' "$1" "$output"; cat "$block" "${block%.sh}.actual")"
        [ -e "${block%.sh}.out" ] || : >"${block%.sh}.out"
        matches "${block%.sh}.out" "${block%.sh}.actual" ||
            fail "$(echo "$1:"; cat "$block"; diff "${block%.sh}.out" "${block%.sh}.actual")"
    done
}

# as_if_watched COMMAND...: the tools give the hints and warnings that they give at a terminal.
as_if_watched() {
    ESDB_CLIENT_WATCHED=1 "$@"
}

# A store "shop" and the files that examples name.
fixture() {
    printf '%s\n' '{"event_type":"OrderPlaced","data":{"total":12}}' '{"event_type":"OrderPaid"}' >orders.jsonl
    esdb-init shop
    esdb-append -q -S shop orders-1 <orders.jsonl
    esdb-append -q -S shop orders-2 <orders.jsonl
    printf '%s\n' '{"stream_id":"order-1","event_type":"Sent"}' '{"stream_id":"stock","event_type":"Taken"}' >events.jsonl
    sed -n '/^\.Bd/,/^\.Ed/{/^\./!p}' "$REPO/man/esdb-trace.1" >request.jsonl
    printf 'one\ntwo\n' >app.log
    printf '\211PNG\r\n\032\n\0\001' >page.png
}

# The commands of the examples in a page, a line each.
examples() {
    sed -n 's/^\.Dl \$ //p' "$REPO/man/$1" | sed 's/\\e/\\/g; s/\\&//g'
}

# Adds what the examples of followers wait for, and succeeds once one has printed or appended something.
has_followed() {
    esdb-append -q -S shop orders-1 <orders.jsonl
    echo more >>app.log
    [ -s followed ] || [ "$(esdb-read -S shop log --count 2>/dev/null)" -gt "$1" ] 2>/dev/null
}

# run_follower COMMAND: like run, for an example that never ends. It is killed once it has shown that it follows.
run_follower() {
    local lines_before follower
    lines_before=$(esdb-read -S shop log --count 2>/dev/null) || lines_before=0
    as_if_watched setsid bash -c "echo \$\$ >follower; $1" </dev/null >followed 2>messages 3>&- &
    wait_for 60 test -s follower
    follower=$(<follower)
    status=0
    wait_for 60 has_followed "$lines_before" && ! has_ended "$follower" || status=1
    kill -KILL -- "-$follower" || true
    wait $! 2>/dev/null || true
    output=$(<messages)
    rm follower followed messages
}

# Runs them in one folder, in order: each must succeed.
run_examples() {
    local command count=0
    needs_daemons_of "$(examples "$1")"
    fixture
    while IFS= read -r command <&3; do
        if [[ $command =~ tail\ -F|esdb-tail && ! $command =~ --until-end|--once|--dry-run ]]; then
            run_follower "$command"
        else
            run as_if_watched timeout 60 bash -c "set -o pipefail; $command" </dev/null
        fi
        [ "$status" -eq 0 ] || fail "$1: $command: status $status: $output"
        [[ $output != *": warning: "* && $output != *": hint: "* ]] || fail "$1: $command: $output"
        count=$((count + 1))
    done 3< <(examples "$1")
    [ "$count" -gt 0 ] || fail "$1 has no examples"
}
