#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # commands expand their own variables; run sets stderr
# Commands of esdb-tail --exec that would do something else than they seem to: values that become code, and an inherited input.
load ../lib/load
load ../lib/http

# deliver STREAM COMMAND…: runs the command for one event of that stream.
deliver() {
    esdb-append -q -t Placed --no-data -- "$1"
    run_split esdb-tail --all -n 1 --until-end --exec -- "${@:2}"
}

# is_refused STREAM COMMAND…
is_refused() {
    deliver "$@"
    assert_failure 123
    [[ $stderr == *'failed after 1 attempt: '*' would interpret the value of {stream_id} as code; use the environment variable ESDB_STREAM_ID'* ]]
    assert_output ''
}

# arrives STREAM COMMAND…: the command prints the name.
arrives() {
    deliver "$@"
    assert_success
    assert_equal "$output$stderr" "$1"
}

# Programs of these names only print their last argument, so that nothing connects anywhere or changes its user.
stand_ins() {
    local name
    mkdir bin
    for name; do
        printf '#!/bin/sh\nfor last; do :; done\nprintf "%%s\\n" "$last"\n' >"bin/$name"
        chmod +x "bin/$name"
    done
    PATH=$PWD/bin:$PATH
}

@test "a value that a shell would interpret never reaches its script" {
    local name
    for name in 'a$(touch ran)' 'a`touch ran`' 'a;touch ran' 'a|touch ran' 'a&touch ran' 'a>ran' 'a b' 'a*' '~' '#a' 'a\b'; do
        is_refused "$name" sh -c 'echo {stream_id}'
    done
    is_refused 'a$(touch ran)' sh -c 'echo "{stream_id}"'
    is_refused 'a";touch ran;"' sh -c 'echo "{stream_id}"'
    is_refused "a';touch ran;'" sh -c "echo '{stream_id}'"
    for name in "echo \"'\"{stream_id}" "echo \\'{stream_id}" $'# it\'s\necho {stream_id}' 'echo "$(echo {stream_id})"' \
        'eval "echo {stream_id}"' 'echo "echo {stream_id}" | sh' 'sh -c "echo {stream_id}"'; do
        is_refused 'a;touch ran' sh -c "$name"
    done
    is_refused 'a$(touch ran)' sh -c $'cat <<E\n\'{stream_id}\'\nE'
    assert_file_not_exists ran
}

@test "scripts are found behind options and other commands, and in other languages" {
    local words
    stand_ins zsh sudo ssh su python3.11 perl node awk sed psql with-lock
    for words in 'bash -ec' 'bash -ce' '/bin/sh -c --' 'bash --norc -euo pipefail -c' 'bash -c -o pipefail' 'zsh -c' \
        'env A=1 timeout 60 nice -n 1 sh -c' 'sudo -u bob sh -c' 'sudo -i' 'with-lock sh -c' 'ssh -p 22 host' 'su bob -c' 'env -S' \
        'python3.11 -W ignore -uc' 'perl -Mfeature=say -ne' 'node --eval' 'awk -vname=1 -F ,' 'sed -n -e p -e' 'psql db -c'; do
        # shellcheck disable=SC2086 # several words
        is_refused 'a;b' $words 'echo {stream_id}'
    done
    is_refused 'a;b' su '--command=echo {stream_id}'
    is_refused 'a;b' ssh host sh -c "'echo {stream_id}'"
    is_refused -oa=b ssh '{stream_id}'
    is_refused id/e sed 's/a/{stream_id}/'
    is_refused 'a")' python3.11 -c 'print("{stream_id}")'
}

@test "values that stay text arrive" {
    stand_ins python3 awk notify sudo
    for name in order-1 'a_b.c:d/e@f+g,h%i=j#k' größe; do
        arrives "$name" sh -c 'echo {stream_id}'
    done
    arrives 'a (b); c' sh -c 'echo "{stream_id}" | sed s/x/y/'
    arrives 'a $b "c"' sh -c "echo '{stream_id}'"
    name='a$(touch ran) "b'
    arrives "$name" echo '{stream_id}'
    arrives "$name" sh -c 'echo "$1"' - '{stream_id}'
    arrives "$name" sh -c 'echo "$ESDB_STREAM_ID"; : {{stream_id} {position}'
    arrives "$name" python3 -u handler.py -c '{stream_id}'
    arrives "$name" awk -f program '{stream_id}'
    arrives "$name" notify watch '{stream_id}'
    arrives "$name" sudo -u bob notify -s '{stream_id}'
}

@test "a placeholder does not join a variable or an escape before it" {
    local script
    for script in 'echo "${stream_id}"' 'echo ${version}' 'echo "$v{position}"' 'eval "echo \${stream_id}"'; do
        deliver '(touch ran)' sh -c "$script"
        assert_failure 2
        [[ $stderr == *'write {{ for a literal {'* ]]
    done
    assert_file_not_exists ran
    stand_ins python3
    is_refused order sh -c 'echo "$prefix{stream_id}"'
    is_refused new python3 -c 'print("\{stream_id}")'
    arrives /a sh -c 'echo "$unset{stream_id}"'
    arrives a sh -c 'stream_id=$ESDB_STREAM_ID; echo "${{stream_id}"'
    arrives a sh -c ": \\\${stream_id} \$\${version} '\${position}'; echo \$1{stream_id}"
}

@test "a quoted value arrives behind substitutions, comments and programs that do not interpret it" {
    local script name='R&D; team'
    echo 'echo "$1"' >h.sh
    for script in 'echo "$(printf "" | cat)${x:-}`true`{stream_id}"' $'# it\'s for bash\necho "{stream_id}"' 'sh -u h.sh "{stream_id}"' \
        'echo "node {stream_id}" >log; cut -c6- log' 'x=$(echo "{stream_id}"); echo "$x"' 'sed d; : $((1 + 2)); echo "{stream_id}"' \
        'jq .a >log; echo $x "{stream_id}"' 'echo "$(esdb-read "{stream_id}" -n 1 -R --jq .stream_id)"' \
        "jq -r --arg s \"{stream_id}\" '\$s'" 'jq -r "\"{stream_id}\""' 'jq -r .stream_id >"{stream_id}"; cat "{stream_id}"'; do
        arrives "$name" sh -c "$script"
    done
    stand_ins notify
    arrives "$name" notify --via ssh '{stream_id}'
    is_refused "$name" notify -e ssh host '{stream_id}'
    for script in 'echo "{stream_id}" >x.sh; sh x.sh' 'echo "{stream_id}" | sh /dev/stdin' 'echo "$(: ")"; echo {stream_id})"' \
        'eval "$(echo "{stream_id}")"' 'echo "$(case a in a) echo {stream_id};; esac)"' 'sed 2>log "s/a/{stream_id}/"'; do
        is_refused "$name" sh -c "$script"
    done
}

@test "a value does not become code in a later command" {
    local script
    for script in 'c="echo {stream_id}"; eval "$c"' 'f() { eval "$1"; }; f "echo {stream_id}"' 'set -- "{stream_id}"; eval "$1"' \
        'echo "echo {stream_id}" >f; . ./f' 'c=sh; "$c" -c "echo {stream_id}"' 'sh -c "eval \$1" - "{stream_id}"' \
        'bash <<<"echo {stream_id}"' 'export c="{stream_id}"; sh -c "$c"' $'$BASH <<E\necho {stream_id}\nE' \
        $'cat <<E | "$BASH"\necho {stream_id}\nE'; do
        is_refused 'a;touch ran' bash -c "$script"
    done
    assert_file_not_exists ran
    stand_ins sqlite3 python3
    for script in "echo \"select '{stream_id}';\" | sqlite3 db" "echo \"select '{stream_id}';\" | sqlite3 'my db'" \
        "printf \"select '%s';\" \"{stream_id}\" | sqlite3 db" "v=\"{stream_id}\"; sqlite3 db \"select '\$v'\"" \
        $'cat <<E | sqlite3 db\nselect \'{stream_id}\';\nE' "sqlite3 db \"select '{stream_id}'\""; do
        is_refused "x';drop table t;--" sh -c "$script"
    done
    is_refused '1 or 1' sh -c 'echo "delete from t where n={stream_id}" | sqlite3 db'
    is_refused 'a b' sh -c "sqlite3 db \".shell rm '{stream_id}'\""
    is_refused '-cprint(1)' sh -c 'python3 "{stream_id}"'
    is_refused 'a;b' sh -c 'python3 -c "import os, sys; os.system(sys.argv[1])" "{stream_id}"'
    is_refused 'touch ran|' sh -c 'perl -ne print "{stream_id}"'
    is_refused 100%d sh -c 'printf "{stream_id}\n"'
    is_refused 'a\nb' sh -c 'echo "{stream_id}"'
    is_refused $'a\\' sh -c 'printf %s "{stream_id}"'
    is_refused END sh -c $'cat <<END\n{stream_id}\ntouch ran\nEND'
    for script in $'cat <<END | sh\necho {stream_id}\nEND' $'cat <<END\n$(echo {stream_id})\nEND' $'cat <<END\nEND\necho {stream_id}'; do
        is_refused 'a b' sh -c "$script"
    done
}

@test "spaces and backslashes arrive where no program interprets them" {
    local script
    stand_ins sqlite3 python3
    echo 'echo "$1"' >h
    for script in $'cat <<END\n{stream_id}\nEND' $'cat <<-\'END\' | cat\n\t{stream_id}\n\tEND' 'bash h "{stream_id}"' \
        'python3 -c "import sys; print(sys.argv[1])" "{stream_id}"' 'echo "{stream_id}"; /bin/sh -c true' \
        'eval "$(true)"; echo "{stream_id}" | cat' 'echo "{stream_id}" >log; sqlite3 db "select 1" >out; cat log'; do
        arrives 'a b' sh -c "$script"
    done
    for script in "sqlite3 db \"select '{stream_id}'\"" "echo \"select '{stream_id}';\" | sqlite3 db" \
        "printf \"select '%s';\" \"{stream_id}\" | sqlite3 db" $'sqlite3 db <<END\nselect \'{stream_id}\';\nEND'; do
        deliver 'a b' sh -c "$script"
        assert_success
    done
    arrives 'App\Seat' sh -c 'echo "{stream_id}"'
    arrives 'app\new 5%' sh -c 'printf "%s\n" "{stream_id}"'
}

@test "strings of other languages take what they do not interpret" {
    stand_ins sqlite3 python3 perl
    deliver 'R&D team' sqlite3 :memory: "select '{stream_id}'"
    assert_output "select 'R&D team'"
    is_refused "a'b" sqlite3 :memory: "select '{stream_id}'"
    is_refused 'a;b' sqlite3 :memory: ".shell echo '{stream_id}'"
    is_refused 'a;b' python3 -c 'import os; os.system("echo {stream_id}")'
    is_refused ann@example.com perl -e 'print "{stream_id}"'
    deliver ann@example.com perl -e "print '{stream_id}'"
    assert_output "print 'ann@example.com'"
    is_refused 'x" | .paid="yes' jq --arg a b '.s="{stream_id}"'
    is_refused 'x" | .paid="yes' sh -c "jq '.s=\"{stream_id}\"'"
    is_refused 'x" or "' esdb-read --all --select '.stream_id == "{stream_id}"'
    arrives "it's \$a (b)" jq -r '"\(.data | values){stream_id}", "{stream_id}"'
    arrives 'a"b' jq -r --arg s '{stream_id}' '$s'
}

@test "a word that runs nothing is no reason to refuse a value" {
    local script name='auth0|New York'
    stand_ins sqlite3 python3 notify
    echo 'echo "$1"' >h.sh
    export HANDLER=h.sh
    for script in 'bash "$PWD/h.sh" "{stream_id}"' 'sh -eu $PWD/h.sh "{stream_id}" 2>&1' 'bash "$HANDLER" "{stream_id}"' \
        'sh h.sh "{stream_id}" || sh h.sh failed' 'notify "{stream_id}" 2>&1; rc=$?; exit $rc' 'notify --tag node "{stream_id}" | cat' \
        'notify "the node is down" --via=ssh http://host/node "{stream_id}" | cat' 'notify "{stream_id}" >node; cat ./no*' \
        'python3 -m notify "{stream_id}" | cat' 'python3 -c "print(1)" "{stream_id}" | cat' $'cat <<END\n{stream_id}\nEND'; do
        arrives "$name" sh -c "$script"
    done
    for script in "select '{stream_id}' as payload, executed_at" "insert into system_log(query) values('a' || '{stream_id}')" \
        "update node set credit = 'self' where id = '{stream_id}' -- why"; do
        deliver "$name" sqlite3 db "$script"
        assert_output "${script/'{stream_id}'/$name}"
        deliver "$name" sh -c "sqlite3 \$HANDLER \"$script\""
        assert_success
    done
    for script in 'echo "{stream_id}" >x.sh; sh "$PWD/x.sh"' 'f=x.sh; echo "{stream_id}" >$f; sh "$f" "{stream_id}"' \
        'echo "{stream_id}" | sh "$HANDLER"' 'sh "$option" "echo {stream_id}"' 'echo "{stream_id}" | "$PWD/sh"' \
        'notify "echo {stream_id} | sh && true"' 'echo "{stream_id}" | notify --shell=sh' \
        'python3 -m timeit "{stream_id}"' 'echo "{stream_id}" | python3 -c "import os; os.system(input())"' \
        $'cat >x <<END\necho {stream_id}\nEND\n./x'; do
        is_refused "$name" sh -c "$script"
    done
    is_refused "$name" python3 -c 'import os; os.execlp("x", "{stream_id}")'
}

@test "with --strict, a script gets only plain characters" {
    for name in 'New York' größe-1; do esdb-append -q -t A --no-data "$name"; done
    run_split esdb-tail --all --strict --until-end --exec -- sh -c 'echo "{stream_id}"'
    assert_equal "$status $output" '123 größe-1'
    assert_regex "$stderr" 'with --strict, a script of sh gets only plain characters'
    run -0 esdb-tail --all --strict --until-end --exec -- sh -c 'echo "$1"' - '{stream_id}'
    assert_output $'New York\ngröße-1'
}

@test "a subscription parks such an event, whichever field has the value, also at an address" {
    esdb-append -q -t 'a;b' --no-data s
    esdb-append -q -t A --event-id 'a;b' --no-data s
    esdb-append -q -t A -m 'correlation_id=a;b' --no-data s
    esdb-append -q -t A --no-data s
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run_split esdb-tail -S "$store" --name n s --once --exec -- sh -c 'echo {position}; : {event_type} {event_id} {correlation_id}'
        assert_failure 123
        assert_output 3
        assert_equal "$(esdb-sub parked list n | jq -r .reason | grep -o '{.*}' | xargs)" '{event_type} {event_id} {correlation_id}'
        esdb-sub remove n
    done
    run -2 esdb-tail --name 'a;b' s --once --exec --batch 2 -- sh -c 'echo {subscription}'
    assert_output --partial 'use the environment variable ESDB_SUBSCRIPTION'
}

@test "esdb-append -t TYPE STREAM does not copy the event that it inherits" {
    esdb-append -q -t Paid order-1 -d total=12
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -123 esdb-tail -S "$store" order-1 --until-end --retries 0 --exec -- esdb-append -S "$store" -t Shipped '{stream_id}'
        assert_output --partial 'would be copied with its type Paid; for a new event, add --no-data'
    done
    run -123 esdb-tail order-1 --until-end --retries 0 --json --exec -- sh -c 'true && esdb-append -t Shipped order-1'
    assert_equal "$(esdb-read order-1 --count)" 1
    run -0 esdb-tail order-1 --until-end --exec --batch 2 -- esdb-append -q -S copy --create -t Shipped
    assert_output --partial 'warning: -t Shipped has no effect'
}

@test "esdb-append -t TYPE STREAM does not copy the event that reaches it in another way" {
    esdb-append -q -t Paid order-1 -d total=12
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -123 esdb-tail order-1 --until-end --retries 0 --exec -- \
            sh -c 'jq -c .data.sent=true | esdb-append -S "$0" -t Shipped order-1' "$store"
        assert_output --partial 'event_type is that of the event that esdb-tail delivered'
    done
    for option in --jq=. --output=cloudevents; do
        run -123 esdb-tail order-1 --until-end --retries 0 "$option" --exec -- esdb-append -t Shipped order-1
        assert_output --partial 'the event that esdb-tail delivered'
    done
    assert_equal "$(esdb-read order-1 --count)" 1
    run -0 esdb-tail order-1 --until-end --jq 'del(.event_id)' --exec -- esdb-append -q -S copy --create -t Shipped order-1
    assert_output --partial 'warning: -t has no effect'
}

@test "esdb-append -t TYPE warns if the events of a batch reach it through a pipe" {
    esdb-append -q -t Paid order-1 -d total=12
    esdb-init copy
    run -0 esdb-tail order-1 --until-end --exec --batch 2 -- sh -c 'jq -c .data.sent=true | esdb-append -q -S copy -t Shipped'
    assert_output --partial 'warning: -t has no effect'
    for program in 'del(.event_type, .event_id)' '{{stream_id, event_type: "Own"}'; do
        run -0 esdb-tail order-1 --until-end --exec --batch 2 -- sh -c "jq -c '$program' | esdb-append -q -S copy -t Shipped"
        assert_output ''
    done
}

@test "a command can forward, pipe or reshape its event for esdb-append" {
    esdb-append -q -t Paid order-1 -d total=12
    esdb-init copy
    forward() {
        run -0 esdb-tail order-1 --until-end --retries 0 "$@"
        assert_output ''
    }
    forward --exec -- esdb-append -q -S copy
    forward --exec -- esdb-append -q -S copy -t '{event_type}' '{stream_id}'
    forward --exec -- sh -c 'jq -c {{data} | esdb-append -q -S copy -t Piped order-1'
    forward --jq '{data}' --exec -- esdb-append -q -S copy -t Shaped order-1
    forward --exec -- sh -c 'jq -c .data.n=1 | esdb-append -q -S copy order-1'
    forward --exec -- esdb-append -q -S copy -t Mapped --map data=.data order-1
    forward --exec -- esdb-append -q -S copy -t Line --lines order-1
    forward --exec -- esdb-append -q -S copy -t New --no-data order-1
    assert_equal "$(esdb-read -S copy order-1 | jq -r .event_type | xargs)" 'Paid Paid Piped Shaped Paid Mapped Line New'
}

@test "a correlation id that cannot be passed on is reported once" {
    for _ in 1 2; do esdb-append -q -t A -m "correlation_id=$(printf 'x%.0s' {1..1100})" --no-data s; done
    run -0 esdb-tail s --until-end --exec -- true
    assert_output --regexp "^esdb-tail: warning: position 0: the correlation id is longer than 1 KiB[^:]*$"
}

@test "a path in braces stays text, with a warning if the event has that field" {
    local text
    esdb-append -q -t Paid -d who=ann braces
    for text in '{.data.who}' '{data.who}' '{.stream_id}'; do
        run -0 esdb-tail braces -n 1 --once --exec -- echo "$text"
        assert_line "$text"
        assert_output --partial "warning: $text is passed on as text"
    done
    run -9 esdb-tail braces --name careful --strict --once --exec -- true '{data.who}'
    run -0 esdb-tail braces --name careful --strict --once --exec -- echo '{.metadata.name}' '{{data.who}' --map '{.data.who}'
    assert_output '{.metadata.name} {data.who} --map {.data.who}'
    run -2 esdb-tail braces -n 1 --once --exec -- echo '{type}'
    assert_output --partial 'use {event_type}'
}
