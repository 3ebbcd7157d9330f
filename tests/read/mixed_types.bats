#!/usr/bin/env bats
# A selector that compares a number with a value of another type keeps jq's result, and fails if the result depends on that.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '{"data":{"path":"%s","size":%s}}\n' /a 5 /a 2000 /b '"-"' /b '"7"' | esdb-append -q -t Request web
}

# counts NUMBER OPTION...: without a warning.
counts() {
    run -0 esdb-read web --count --strict "${@:2}"
    assert_output "$1"
}

# bats test_tags=quick
@test "a dash that counts as greater than a number is named once, and the advice gives the right count" {
    run -9 --separate-stderr esdb-read web --select '.data.size > 100' --count
    assert_output 3
    assert_regex "${stderr_lines[0]}" '^esdb-read: warning: the text "-" .* position 2.* \[text-order\]$'
    assert_equal "${#stderr_lines[@]}" 2
    advice=${stderr_lines[0]#*as in }
    counts 1 --select "${advice% \[*}"
}

@test "text that a comparison leaves out causes the warning too" {
    for selector in '.data.size < 100' '100 >= .data.size' '.data.size > "100"' '.data.size < 9 and .data.path == "/b"' \
        '.data.size > 1 and (.data.path | test("b+$"))'; do
        run -9 esdb-read web --select "$selector" --count
        assert_output --partial '[text-order]'
    done
    run -9 esdb-read web --select '.data.size < 1' --any
}

@test "there is no warning where the text decides nothing" {
    counts 1 --select '.data.size == 5'
    counts 3 --select '.data.size != 5'
    counts 1 --select '.data.size > 100 and .data.path == "/a"'
    counts 1 --select '.data.size < 100 and (.data.size | type) == "number"'
    counts 3 --select '.data.size > 100 or .data.path == "/b"'
    counts 1 --select '.data.size > 100' -n 1
}

@test "an empty cell or a dash is a failure only if it counts" {
    printf 'size\n5\n""\n-\nn/a\n200\n' | esdb-append -q --csv -t Row web
    for selector in '.data.size < 100' '.data.size >= 1 and .data.size <= 100' '.data.size > 100 and .data.size < 1000' \
        '.data.size > 100 | not' 'any(.data.size, 200; . < 100)'; do
        counts 1 -t Row --select "$selector"
    done
    run -0 esdb-read web -t Row --sum '.data.size < 100' --strict
    run -0 esdb-fold web -t Row --count '.data.size < 100' --strict
    for selector in '.data.size > 100' '.data.size < 1 or .data.size > 100' '.data.size < 100 | not' \
        '(.data.size > 100 | not) or "50" < 10'; do
        run -9 esdb-read web -t Row --select "$selector" --count
    done
    run -9 esdb-read web -t Row --count-by 'if .data.size < 100 then "small" else "large" end'
    echo '{"data":{"size":"$50"}}' | esdb-append -q -t Price web
    run -9 esdb-read web -t Price --select '.data.size < 100' --count
}

@test "a regular expression hides no doubt, and causes none in the events that it leaves out" {
    for comparison in '.data.size > 100' '.data.size < 100'; do
        run -9 esdb-read web --select "(.data.path | test(\"^/b+\")) and $comparison" --count
        assert_output --regexp 'the text "[-7]" .* position [23].* \[text-order\]'
        run -9 esdb-fold web --count "(.data.path | test(\"^/b+\")) and $comparison"
        run -9 esdb-read web -E --grep '/b.*size' --select "$comparison" --count
        counts 1 --select "(.data.path | test(\"^/a+\")) and $comparison"
        counts 1 -E --grep '/a.*size' --select "$comparison"
    done
    counts 1 --to 2 --select '(.data.path | test("^/.")) and .data.size < 100'
    counts 2 --select '(.data.path | test("^/b+")) and .data.size > 100' --no-warn text-order
}

@test "threads that read ahead warn of the same events as one thread" {
    seq 60000 | sed 's/.*/{"data":{"size":&}}/' >lines
    sed '30000s/30000/"7"/' lines | esdb-append -q -t Request other
    esdb-append -q -t Request web <lines
    for threads in 1 4; do
        run -9 esdb-read --all --from 4 --select '.data.size < 0' --count --threads $threads
        assert_output --partial 'position 30003'
        run -9 esdb-read --all --from 4 --count-by '.data.size < 0' --threads $threads
        assert_output --partial 'position 30003'
    done
    esdb-stream delete other
    run -0 esdb-read --all --from 4 --select '.data.size < 0' --count --strict --threads 4
}

@test "a key, a statistic and the condition of a fold warn like a selector" {
    for command in 'esdb-read --count-by' 'esdb-read --sum' 'esdb-fold --count'; do
        run -9 $command '.data.size > 100' web
        assert_output --partial 'the text "-" was compared'
        run -0 $command '(.data.size | tonumber?) > 100' web --strict
    done
}

@test "the advice suits a number with a unit, and one from --arg" {
    printf '{"data":{"size":"%s"}}\n' 95kB 1200kB | esdb-append -q -t Upload web
    run -9 --separate-stderr esdb-read web -t Upload --select '.data.size > 100' --count
    advice=${stderr_lines[0]#*as in }
    counts 1 -t Upload --select "${advice% \[*}"
    run -9 esdb-read web --to 1 --select '.data.size > $n' --arg n 100 --count
    assert_output --partial 'use --argjson'
    counts 1 --to 1 --select '.data.size > $n' --argjson n 100
}

@test "a number is not equal to its spelling, and that causes a warning" {
    for selector in '.data.size == "2000"' '.data.size != "5"' '7 == .data.size' '.data.size | IN("5", "6")'; do
        run -9 esdb-read web --select "$selector" --count
        assert_output --partial 'they are not equal'
    done
    counts 1 --select '.data.size == "7"'
    counts 1 --select '.data.size == 7 or .data.size == "7"'
    counts 1 --select '.data.size | IN("5", 5)'
}

@test "the dash of an access log is less than a number, with a warning whose advice works" {
    printf '192.0.2.1 - - [05/Mar/2024:10:00:00 +0000] "GET / HTTP/1.1" 200 %s\n' 50 7000 - | esdb-append -q --lines -t Line web
    for selector in '100 > .data.bytes' '.data.bytes <= 100'; do
        run -9 --separate-stderr esdb-read web -t Line --parse combined --select "$selector" --count
        assert_output 2
        assert_regex "${stderr_lines[0]}" 'null is less .*\[text-order\]$'
    done
    advice=${stderr_lines[0]#*as in }
    advice=${advice/size/bytes}
    counts 1 -t Line --parse combined --select "${advice% \[*}"
    counts 1 -t Line --parse combined --select '.data.bytes > 100'
    counts 1 -t Line --parse combined --select '.data.bytes < 100 and .data.bytes != null'
    counts 4 -t Request --select '.data.retries < 3'
}

@test "no advice garbles or drops an amount with a comma" {
    printf '{"data":{"size":"%s"}}\n' n/a 20.00 1,250.00 | esdb-append -q -t Row bank
    for first in 0 1; do
        run -9 --separate-stderr esdb-read bank --versions $first.. --select '.data.size > 100' --count
        advice=${stderr_lines[0]#*as in }
        run -8 esdb-read bank --versions $first.. --select "${advice% \[*}" --count
    done
    run -9 esdb-read bank --versions 2.. --select '.data.size > 100'
    refute_output --partial tonumber
    run -8 esdb-read bank --versions 2.. --sum .data.size
    refute_output --partial tonumber
}

# texts VALUE...
texts() {
    printf '{"data":{"v":"%s"}}\n' "${@:2}" | esdb-append -q -t "$1" web
}

@test "two numbers as text fail only if their order as text changes the result" {
    texts Time 9 10 1200
    run -9 esdb-read web -t Time --select '.data.v > "100"' --count
    assert_output --regexp 'the number "9" was compared as text .*\[text-order\]'
    run -9 esdb-read web -t Time --select '.data.v > $m' --arg m 100 --count
    counts 1 -t Time --select '(.data.v | tonumber) > $m' --argjson m 100
    counts 3 -t Time --select '.data.v >= "1"'
    texts Id 00099 00100 01200
    counts 1 -t Id --select '.data.v > "00100"'
    texts Amount -5 1.50
    run -9 esdb-read web -t Amount --select '.data.v < "-1"' --count
    run -9 esdb-read web -t Amount --select '.data.v > "1.5"' --count
    counts 1 -t Amount --select '.data.v >= "1.5"'
}

@test "two times as text fail only if their offsets or forms change the result" {
    texts Local 2024-03-05T10:00:00+01:00 2024-03-05T12:00:00+01:00
    run -9 esdb-read web -t Local --select '.data.v > "2024-03-05T09:15:00Z"' --count
    assert_output --regexp 'another offset .*\[text-order\]'
    run -9 esdb-read web -t Local --select '(.data.v | test("^2+")) and .data.v > "2024-03-05T09:15:00Z"' --count
    run -9 esdb-read web -t Local --select '.data.v >= "01/Apr/2024"' --count
    counts 1 -t Local --select '.data.v > "2024-03-05T10:30:00Z"'
    counts 1 -t Local --select '.data.v > "2024-03-05T10:15:00+01:00"'
    counts 2 -t Local --select '.data.v > "2024-03-05T09:15:00"'
    counts 2 -t Local --select '.data.v >= "2024-03-05"'
}
