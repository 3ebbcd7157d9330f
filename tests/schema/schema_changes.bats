#!/usr/bin/env bats
# shellcheck disable=SC2016 # $or is JSON
# A schema that renames a type says so, one that drops an enforced check is refused, and the advice works.
load ../lib/load
load ../lib/http
load ../lib/affected
load ../lib/doctor
load schema

RENAME=(esdb-schema register -q New --renamed-from T --version 2)

add_new() { esdb-append -q -t New -m schema_version=2 -d "{\"n\":$1}" s; }
delivered() { esdb-tail --name "$1" --once --output data "${@:2}" | jq .n | xargs; }

enforce_check() {
    esdb-schema register -q T --version 1 --check check.jq
    esdb-schema enforce T
}

@test "a renaming names those that know only the former name, and only once" {
    esdb-sub create any s
    esdb-sub create both s -t T -t New
    esdb-sub create data s --select '.data.letter == "T"'
    esdb-sub create group s -t T --group
    esdb-sub create inverted s -v -t T
    esdb-sub create match s --match '{"event_type":"T"}'
    esdb-sub create other s -t Other
    esdb-sub create pattern s -t 'T*'
    esdb-sub create union s --match '{"$or":[{"types":["T"]},{"types":["Other"]}]}'
    esdb-sub create upcast s -t T --upcast
    affects 'subscription group,subscription inverted,subscription match,subscription pattern,subscription union,subscription upcast' "${RENAME[@]}"
    affects '' "${RENAME[@]}"
    affects '' esdb-schema register -q New --renamed-from T --version 3
    affects 'subscription both,subscription upcast' esdb-schema register -q Newer --renamed-from T --renamed-from New --version 4
}

@test "the advice of a renaming gives each reader both names, and ends the doctor's notes" {
    with_n 1 | esdb-append -q s
    esdb-sub create condition s --select '.event_type == "T"' --upcast
    esdb-sub create inverted s -v -t T
    esdb-sub create mailer s -t T
    esdb-fold --name total s -t T --sum .data.n
    esdb-link create copies s -t T --jq .
    esdb-link create "a view" s -t T
    esdb-link run --once
    affects 'subscription condition,subscription inverted,subscription mailer,projection total,link a view,link copies' "${RENAME[@]}"
    add_new 2
    finds links note
    assert_output 'link a view selects T, but not its new name New'
    assert_equal "$(grep -c '"state":"note".*its new name' findings)" 6

    advises 'subscription condition' 'a condition for both names and --change'
    assert_equal "$(delivered condition s --select '.event_type == "T" or .event_type == "New"' --upcast --change)" '1 2'
    advises 'subscription mailer' '--upcast and --change'
    assert_equal "$(delivered mailer s -t T --upcast --change)" '1 2'
    assert_empty_stdout esdb-tail --name inverted --once s -v -t T --upcast --change
    advises 'projection total' '--upcast and, once, --change'
    assert_equal "$(esdb-fold --name total s -t T --sum .data.n --upcast --change)" 3
    run_advice 'link copies'
    run_advice 'link a view'
    esdb-link create copies s -t T --jq . --upcast
    esdb-link create "a view" s -t T --upcast
    esdb-link run --once
    assert_equal "$(esdb-read --link copies --count) $(esdb-read --link "a view" --count)" '2 2'
    finds links ok
    finds subscriptions ok
}

@test "a renaming names a projection that upcasts and selects the former name, and the advice keeps its result" {
    with_n 5 | esdb-append -q s
    balance() { esdb-fold --name balance s -t T --upcast --init 0 --reduce "if \$event.event_type == \"$1\" then . + \$event.data.n else . end" "${@:2}"; }
    assert_equal "$(balance T)" 5
    esdb-sub create both s -t T -t New --upcast
    esdb-sub create inverted s -v -t T --upcast
    affects 'projection balance' "${RENAME[@]}"
    advises 'projection balance' 'teach that name to its program, and run it once with --change'
    assert_equal "$(balance New --change)" 5
    finds subscriptions ok
}

@test "a change of a schema names the projections that can no longer be rebuilt, and the way back keeps their state" {
    total() { esdb-fold --name total s -t T --upcast --sum .data.n; }
    with_n 1 2 | esdb-append -q s
    with_n 1 | esdb-append -q whole
    total
    esdb-fold --name plain s -t T --sum .data.n
    esdb-fold --name rebuilt whole --upcast --sum .data.n
    esdb-stream set --max-count 1 s
    esdb-scavenge -q
    affects 'projection total' esdb-schema register -q T --version 2
    affects '' esdb-schema register -q T --version 2
    affects '' esdb-schema register -q Other --version 2
    run -9 total
    assert_output --partial 'undo that change with esdb-schema unregister'
    affects 'projection total' esdb-schema register -q T --version 3
    run_advice 'projection total'
    assert_equal "$(total)" 3
}

@test "a projection that has lost its schema, or its version, goes on when that is registered again" {
    total() { esdb-fold --name total s --upcast --sum .data.n; }
    esdb-schema register -q T --version 2
    with_n 1 2 | esdb-append -q s
    total
    esdb-stream set --max-count 1 s
    esdb-scavenge -q
    affects 'projection total' esdb-schema unregister T
    affects '' esdb-schema register -q T --version 2
    affects 'projection total' esdb-schema register -q T --version 3
    advises 'projection total' 'then register the earlier definition again'
    run_advice 'projection total'
    esdb-schema register -q T --version 2
    assert_equal "$(total)" 3
}

@test "an enforced type cannot lose its check, also under a new name or by a replacement" {
    enforce_check
    run -2 "${RENAME[@]}"
    assert_output --regexp 'T: is enforced, but the new definition has no check.*--check'
    run -2 esdb-schema register -q T --version 2
    run -2 esdb-schema register -q T --version 1 --replace
    assert_equal "$(esdb-schema list | jq -c '[.event_type, .version, .checked]')" '["T",1,true]'
    assert_silent "${RENAME[@]}" --check check.jq
    run -8 add_new 0
}

@test "a check of true, or one that is not enforced, comes and goes in silence" {
    enforce_check
    run -2 esdb-schema register -q T --version 2
    assert_output --partial 'give --check a file that holds the program true'
    echo true >true.jq
    assert_silent esdb-schema register -q T --version 2 --check true.jq
    assert_silent esdb-schema register -q T --version 3
    esdb-schema register -q Free --version 1 --check check.jq
    assert_silent esdb-schema register -q Free --version 2
}

@test "a type cannot lose the only name by which it is enforced" {
    enforce_check
    assert_silent "${RENAME[@]}" --check check.jq
    run -3 esdb-schema register -q New --version 2 --replace --check check.jq
    assert_output --partial 'New: is enforced by a name that the new definition lacks'
    esdb-schema enforce New
    assert_silent esdb-schema register -q New --version 2 --replace --check check.jq
    run -8 add_new 0
}

@test "the refusal and the warning reach a client" {
    enforce_check
    esdb-sub create mailer s -t T
    start_server
    run -2 "${RENAME[@]}" -S "$URL"
    assert_output --partial 'the new definition has no check'
    run -0 "${RENAME[@]}" --strict -S "$URL" --check check.jq
    assert_line --partial 'subscription mailer selects T, but not its new name New'
}

@test "a deployment script is silent when it is run twice" {
    cat >deploy <<'END'
esdb-schema register "$@" -q New --renamed-from T --version 2 --check check.jq
esdb-schema enforce "$@" New
esdb-link info copies >/dev/null 2>&1 || esdb-link create "$@" copies s -t New --upcast --jq .
esdb-sub exists mailer || esdb-sub create "$@" mailer --link copies
esdb-sub exists old-events || esdb-sub create "$@" old-events s -t T
esdb-link run "$@" --once
esdb-tail "$@" --name mailer --link copies --change --once --exec -- true
END
    for option in --strict --strict ''; do
        add_new 1
        assert_silent sh -e deploy ${option:+"$option"}
    done
    assert_equal "$(esdb-read --link copies --count)" 3
}
