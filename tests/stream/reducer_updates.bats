#!/usr/bin/env bats
# With libjq 1.6, the helper defines _modify anew, so that assignments such as += do not copy the state.
# shellcheck disable=SC2016 # programs of jq
load ../lib/load

# A comment leaves a program to libjq.
outcome() {
    esdb-fold s --init '{"a":{"b":1},"list":[1,2],"text":"x"}' --reduce "$1 # $2" 2>&1 || echo "status $?"
}

@test "assignments in a reducer give the results of libjq's own definition, also where they fail or have no output" {
    local program
    esdb_setup
    new_store store
    events 3 s | esdb-append -q
    assert_equal "$(outcome '.[$event.event_type] += $event.data.n | del(.a, .list)' '')" '{"text":"x","Even":2,"Odd":1}'
    for program in '(.a.b, .list[]) -= -1' '.first //= $event.version' '.list[1:] += [7]' '.text += 1' '.n += (1, 2)' '.n += empty' \
        '(.text.b)? += 1' '.text.b? += 1' '(.a.b, .text.b, .c)? += 1' '(.a.b, .text, .c)? += 1' 'try (.text += 1) catch {text: .}' \
        '.n += 1 | .text |= empty' '.n |= (1, 2)' '.text |= (.b)?' '.n += 1 | map_values(scalars)'; do
        assert_equal "$program: $(outcome "$program" '')" "$program: $(outcome "$program" 'a program that names _modify keeps it')"
    done
}
