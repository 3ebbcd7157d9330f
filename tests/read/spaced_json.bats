#!/usr/bin/env bats
# JSON is stored without the spaces between its tokens, but --grep and --exclude find it as it was logged.
load ../lib/load

setup() {
    esdb_setup
    new_store
    cat >log <<'END'
{"level": "error", "n": 50, "tags": ["a", "b"], "msg": "disk full, again: stop"}
{"level": "info", "n": 5, "tags": [], "msg": "J\u00f6rg said \"no\", twice\n", "user": { "id": 7 }}
{"level" : "warn", "n" : 6, "msg" : "diskfull,again:stop"}
END
    esdb-append -q --json -t Line app <log
}

# finds VERSIONS ARGUMENT...
finds() {
    run -0 esdb-read --strict --jq .version "${@:2}"
    assert_equal "${*:2}: ${lines[*]}" "${*:2}: $1"
}

@test "a piece of a JSON line finds what grep finds in the file" {
    local text
    while read -r text; do
        finds "$(grep -nF -e "$text" log | awk -F: '{ print $1 - 1 }' | xargs)" app --grep "$text"
        finds "$(grep -vnF -e "$text" log | awk -F: '{ print $1 - 1 }' | xargs)" app --exclude "$text"
    done < <(printf '%s\n' '"level": "error"' 'level": "err' '"n": 5,' '50, "tags": [' '"a", "b"' '"level" : "warn"' \
        '"msg": "disk full, again' '{ "id": 7 }' '"level": "debug"' 'full, again' && cat log)
    finds '0 2' app -i --grep '"LEVEL": "Error"' --grep diskfull
    finds 1 app -i --grep '"msg": "JÖRG'
}

@test "in a string and in a line of text, the spaces count" {
    printf '%s\n' 'got {"level": "error"}' 'got {"level":"error"}' | esdb-append -q --lines -t Line text
    finds 0 text --grep '"level": "error"'
    finds 1 text --grep '"level":"error"'
    finds 1 text -i --exclude '"LEVEL": "error"'
    esdb-append -q -t Line -d 'log={"level": "error"}' -d 'path="dir": C:\temp' nested
    finds 0 nested --grep '"level": "error"'
    finds 0 nested --grep '"dir": C:\temp'
    finds 1 app --grep 'said "no", twice'
    finds '' app --grep '"n": 5 '
}

@test "archives are searched for JSON as it was logged" {
    esdb-scavenge -q --no-require-snapshot --before-version 2 --archive app
    finds 0 app --grep '"level": "error"'
}
