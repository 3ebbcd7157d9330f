#!/usr/bin/env bats
# Every list is a table at a terminal, and JSON with --json.
load ../lib/load

at_terminal() {
    NO_COLOR=1 PAGER=cat script -qec "stty cols 80; $1" /dev/null </dev/null | tr -d '\r'
}

@test "no list is JSON at a terminal, unless that is asked for" {
    new_store
    esdb-append -q -t Placed -d total=none -m correlation_id=request order-1
    esdb-append -q -t Paid --no-data order-1
    printf '%s\n' 'echo first >&2; printf "no \033[31mpaper\n" >&2; exit 3' >handler
    run -123 esdb-tail --name mailer order-1 -t Placed --once --retries 0 --exec -- sh handler
    esdb-sub create a order-1
    esdb-link create cents order-1 -t Placed --jq 'error("not \"a\" number")'
    run esdb-link run --once
    esdb-stream set --max-age 36h 'order-*'
    esdb-stream set --max-count 5 'tmp-*'
    esdb-schema register -q Placed --version 1 --description 'An order'
    echo '{}' | esdb-snapshot save -q --version 1 order-1
    esdb-append -q -t Old --no-data old
    esdb-scavenge -q --archive --before-version 1 --no-require-snapshot old
    while IFS='|' read -r command row; do
        run at_terminal "$command"
        assert_line --regexp "$row"
        refute_line --regexp '^\{'
        run at_terminal "$command --json"
        assert_line --index 0 --regexp '^\{"'
    done <<'END'
esdb-sub parked list mailer|^ +0  order-1  Placed +1  exit status 3: no \\x1b\[31mpaper$
esdb-sub list|^ +0 +2 +0  a       -$
esdb-sub lag|^ +2 +[0-9]+ +0  a$
esdb-link list| cents$
esdb-link info --skipped cents|^ +0  order-1  Placed  .*not "a" number
esdb-stream list| order-1$
esdb-stream set|^ +36h +-  order-\*$
esdb-schema list|^Placed +1 .* An order
esdb-snapshot list order-1|^ +1 .* json
esdb-trace correlated request| order-1 +0  Placed
esdb-archive list|^old/0-0.archive$
esdb-archive read old| old +0  Old
END
    esdb-sub parked retry mailer --every
    run at_terminal 'esdb-sub parked list mailer'
    assert_line --partial '(to be retried) exit status 3'
}
