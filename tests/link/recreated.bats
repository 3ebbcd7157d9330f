#!/usr/bin/env bats
# shellcheck disable=SC2016 # $link: is part of a stream's name
# A link that is created again names the readers that it affects, and its advice works.
load ../lib/load
load ../lib/http
load ../lib/affected
load link

TENFOLD='{data: {n: (.data.n * 10)}}'

delivered() { esdb-tail --name="$1" --once --output data "${@:2}" | jq .n | xargs; }
total() { esdb-fold --strict --name total --link l --sum .data.n "$@"; }

# The link l has copied the numbers 1 and 2, and the projection has added them up.
copy_and_fold() {
    add 2 s 1
    esdb-link create l s --jq .
    esdb-link run --once
    total
}

@test "those that have read copies are named, and the advice spares each the repeats" {
    copy_and_fold
    delivered "-it's" --link l
    delivered group --link l --group
    delivered other-type --link l -t Other
    delivered sources --all
    delivered later --link l --from end
    esdb-sub create unread --link l
    esdb-link create next '$link:l' --jq .
    esdb-link create view '$link:l'
    esdb-link run --once
    esdb-link delete --with-stream l
    affects "subscription -it's,subscription group,projection total,link next" esdb-link create l s --jq "$TENFOLD"
    esdb-link run --once
    run_advice "subscription -it's"
    run_advice 'subscription group'
    run_advice 'link next'
    esdb-link create next '$link:l' --jq .
    advises 'projection total' 'the same options and, once, --change'
    assert_equal "$(total --change)" 30
    add 1 s 3
    esdb-link run --once l
    esdb-link run --once next
    assert_equal "$(delivered "-it's"), $(delivered group), $(total), $(copies next)" '30, 30, 60, 10 20 30'
}

@test "the same definition repeats the sources too, after a scavenge or a link that never ran" {
    copy_and_fold
    esdb-link delete --with-stream l
    affects 'projection total' esdb-link create l s --jq .
    esdb-link delete --with-stream l
    affects 'projection total' esdb-link create l s --jq .
    esdb-link delete --with-stream l
    add 1 gone
    esdb-scavenge -q --erase "$(esdb-read gone | jq -r .event_id)" # compacts the log
    affects 'projection total' esdb-link create l s --jq .
}

@test "a link that begins after the earlier sources names nobody" {
    copy_and_fold
    for from in pos:2 end; do
        esdb-link delete --with-stream l
        affects '' esdb-link create l s --jq . --from "$from"
    done
}

@test "sources that neither link copies are named, to its readers too, and the advice copies them" {
    copy_and_fold
    delivered mailer --link l
    add 1 s 3
    esdb-link delete --with-stream l
    esdb-link create --strict l s --jq . --from end 2>warnings
    advises 'had not copied its sources' "--from pos:$(esdb-read s | jq .position | tail -n 1) "
    run -9 esdb-tail --strict --name mailer --once
    assert_output --partial 'misses events that were never copied'
    run_advice 'had not copied its sources'
    affects '' esdb-link create l s --jq . --from "$(grep -o 'pos:[0-9]*' warnings)"
    esdb-link run --once
    assert_equal "$(delivered mailer --strict), $(total)" '3, 6'
}

@test "a gap stops a strict projection, and a strict subscription even if the earlier link has made no copy" {
    esdb-link create never s --jq .
    delivered mailer --link never
    esdb-link stop never
    copy_and_fold
    add 1 s 3
    for link in l never; do
        esdb-link delete --with-stream "$link"
        esdb-link create "$link" s --jq . --from end
    done
    add 1 s 4
    esdb-link run --once
    run -9 total
    assert_output --partial 'misses events that the earlier link had not copied'
    run -9 esdb-tail --strict --name mailer --once
    assert_equal "$(delivered mailer --strict --no-warn saved-state)" 4
    assert_silent esdb-tail --strict --name mailer --once
}

@test "those that had not read all copies are named and warned, and those that had are not" {
    copy_and_fold
    delivered behind --link l
    delivered early --link l
    delivered group --link l --group
    delivered other-type --link l -t Other
    add 1 s 3
    esdb-link run --once
    delivered caught-up --link l
    delivered group --group
    esdb-link delete --with-stream l
    run -0 esdb-tail --name early --once
    assert_output --partial 'whose copies were deleted'
    assert_silent esdb-tail --strict --name early --once
    affects 'subscription behind,projection total' esdb-link create l s --jq . --from end
    run -9 esdb-tail --strict --name behind --once
    assert_output --partial 'whose copies were deleted'
    run -9 total
    assert_silent esdb-tail --strict --name caught-up --once
    assert_silent esdb-tail --strict --name group --group --once
    assert_silent esdb-tail --strict --name other-type --once
    run_advice 'subscription behind'
    esdb-link create l s --jq . --from "$(grep -om1 'pos:[0-9]*' warnings)"
    esdb-link run --once
    assert_equal "$(delivered behind --strict), $(total)" '3, 6'
}

@test "readers that had caught up go on in silence, while running and after a scavenge too" {
    copy_and_fold
    delivered mailer --link l
    esdb-tail --strict --name running '$link:l' --ack-every 1000 >out 2>err 3>&- &
    CLIENTS+=($!)
    wait_for 30 grep -q '"n":2' out
    esdb-link delete --with-stream l
    add 1 gone
    esdb-scavenge -q --erase "$(esdb-read gone | jq -r .event_id)" # compacts the log
    affects '' esdb-link create l s --jq . --from end
    add 1 s 3
    esdb-link run --once
    wait_for 30 grep -q '"n":3' out
    assert_equal "$(delivered mailer --strict), $(total), $(cat err)" '3, 6, '
}

@test "a projection is rebuilt from a link that copies all its sources again" {
    copy_and_fold
    esdb-link delete --with-stream l
    esdb-link create l s --jq "$TENFOLD"
    assert_equal "$(total)" 3
    esdb-link run --once
    assert_equal "$(total), $(total)" '30, 30'
}

@test "a projection keeps its state if a new link repeats only some of its sources" {
    copy_and_fold
    esdb-stream truncate s --before 1
    esdb-link delete --with-stream l
    run -9 esdb-link create l s --jq .
    esdb-link run --once
    for _ in 1 2; do
        run -9 esdb-fold --name total --sum .data.n
        assert_output --regexp 'may count its sources twice.*--change'
    done
    assert_equal "$(esdb-read '$fold:total' --count), $(total --change), $(total)" '1, 2, 2'
}

@test "a running subscription is named before it has saved its checkpoint" {
    copy_and_fold
    esdb-tail --name running '$link:l' --ack-every 1000 >out 3>&- &
    CLIENTS+=($!)
    wait_for 30 test -s out
    esdb-link delete --with-stream l
    affects 'subscription running,projection total' esdb-link create l s --jq .
}

@test "those that keep the earlier selection are named, and the advice gives them the new one" {
    add 4 s 1
    esdb-link create l s -t Odd
    esdb-sub create mailer --link l
    esdb-sub create unrelated s
    total
    esdb-link create next --link l --jq .
    esdb-link delete l
    affects '' esdb-link create l s -t Odd
    esdb-link delete l
    affects 'subscription mailer,projection total,link next' esdb-link create l s -t Even
    advises 'subscription mailer' 'with --link=l and --change'
    run_advice 'link next'
    esdb-link create next --link=l --jq .
    esdb-link run --once
    assert_equal "$(delivered mailer --link=l --change), $(total --change), $(copies next)" '2 4, 6, 2 4'
}

@test "a reader that has narrowed the earlier selection is named" {
    esdb-link create l s --where b=1 --select '.data.s == "x"' --match '{"data":{"n":1}}'
    esdb-sub create narrow --link l --where a=1 --select '.version > 1' --grep x -t T
    esdb-sub create unrelated s --where b=2 --select '.data.s == "x"' --match '{"data":{"n":1}}'
    esdb-link delete l
    affects 'subscription narrow' esdb-link create l s
}

@test "a link that loses or gains its program selects differently" {
    copy_and_fold
    esdb-link delete --with-stream l
    affects 'projection total' esdb-link create l s -t Even
    assert_equal "$(total --change)" 2
    esdb-link delete l
    affects 'projection total' esdb-link create l s -t Even --jq "$TENFOLD"
    esdb-link run --once
    assert_equal "$(total --change)" 20
}

@test "a projection is not advised to read a selection that begins later, which it cannot" {
    copy_and_fold
    esdb-link delete --with-stream l
    affects 'projection total' esdb-link create l s --from pos:1
    advises 'projection total' 'with --link=l but without --name'
    assert_equal "$(esdb-fold --link=l --sum .data.n)" 2
}

@test "by address, the advice names the address" {
    copy_and_fold
    delivered mailer --link l
    start_server
    esdb-link delete --with-stream l
    affects 'subscription mailer,projection total' esdb-link create -S "$URL" l s --jq .
    advises 'subscription mailer' "-S $URL"
    esdb-link run --once
    run_advice 'subscription mailer'
    assert_empty_stdout esdb-tail --name mailer --once
}

@test "a link that begins with the first copy that a reader has missed does not warn of repeats" {
    add 3 s 1
    esdb-link create l s --jq .
    esdb-link run --once
    assert_equal "$(delivered m --link l --limit 1)" 1
    esdb-link delete --with-stream l
    affects 'subscription m' esdb-link create l s --jq . --from end
    advises 'subscription m' '--from pos:1 '
    run_advice 'subscription m'
    affects '' esdb-link create l s --jq . --from pos:1
    esdb-link run --once
    assert_equal "$(delivered m)" '2 3'
    esdb-link delete --with-stream l
    affects 'subscription m' esdb-link create l s --jq . --from pos:2
    advises 'subscription m' 'may get them twice'
}
