#!/usr/bin/env bats
# The tests themselves: their map in tests/README.md, the quick ones, and the shards.
load ../lib/load

setup() {
    esdb_setup
    cd "$REPO" || return 1
}

# mapped COLUMN: the names in that column of the map.
mapped() {
    awk -F '|' -v column="$1" '/^## / { inside = /source folder/ } inside && /^\| `/ { print $(column + 1) }' tests/README.md |
        grep -o '`[^`]*`' | tr -d '`'
}

# bats test_tags=quick
@test "the map has each source folder once, and no other" {
    run diff <(find format libcore replicate serve cmd bindings -name '*.c' -printf '%h\n' | sort -u) <(mapped 1 | sort)
    assert_output ''
}

# bats test_tags=quick
@test "the tests that the map and the lists name exist" {
    local pattern
    while read -r pattern; do
        compgen -G "$pattern" >/dev/null || fail "there is no $pattern"
    done < <(mapped 2 | sed 's|^|tests/unit/|'; mapped 3 | sed 's|^|tests/|'; grep -h -v '^#' tests/lists/* | grep -o 'tests/[^ ]*')
}

# bats test_tags=quick
@test "each subject has a quick test, and no quick test needs root" {
    local folder
    for folder in $(dirname tests/*/*.bats | sort -u); do
        grep -q -x '# bats test_tags=quick' "$folder"/*.bats || fail "$folder has no quick test"
    done
    run awk '
        FNR == 1 { quick = 0 }
        tagged && !/^@test / { print FILENAME ":" FNR ": no test follows the tag" }
        /^@test / { quick = tagged == "quick" }
        { tagged = /^# bats test_tags=(quick|connection)$/ ? substr($3, 11) : "" }
        /^# *bats .*tags/ && !tagged { print FILENAME ":" FNR ": an unknown tag" }
        quick && /^ *needs_root$/ { print FILENAME ":" FNR ": a quick test needs root" }' tests/*/*.bats
    assert_output ''
}

@test "make check compiles no earlier release" {
    run -0 env -i PATH="$PATH" PART=basic UNIT=0 scripts/check --list
    local file which
    while read -r file _ which; do
        awk -v which="$which" '
            /^# bats test_tags=quick$/ { tag = NR }
            /^@test / { is_left_out = which == "quick" && tag != NR - 1 }
            /^}/ { is_left_out = 0 }
            /^ *needs_release / && !is_left_out { exit 1 }' "$file" || fail "$file compiles a release"
    done <<<"$output"
    run -1 grep -l 'compat/released[" ]' tests/*/*.bats
}

@test "tests spell out the release and the programs that they need, so that CI can compile just those beforehand" {
    run -1 grep -P '^ *needs_release (?![0-9.]+( esdb-[a-z]+)+( #.*)?$)' tests/*/*.bats
}

@test "each line is in exactly one shard" {
    assert_equal "$(for k in 1 2 3 4 5 6; do seq 20 | SHARD=$k/6 scripts/shard; done | sort -n)" "$(seq 20)"
    assert_equal "$(seq 20 | SHARD='' scripts/shard)" "$(seq 20)"
    SHARD=7/6 run -2 scripts/shard </dev/null
}

@test "the seed decides the order" {
    assert_equal "$(seq 20 | RUN_SEED=1 scripts/shuffle)" "$(seq 20 | RUN_SEED=1 scripts/shuffle)"
    assert_not_equal "$(seq 20 | RUN_SEED=1 scripts/shuffle)" "$(seq 20 | RUN_SEED=2 scripts/shuffle)"
}

@test "the hosted workflow runs every part of CI, and an unknown part is refused" {
    run -2 .ci/run nothing
    assert_equal "$(sed -n 's/^  \([a-z-]*\)  .*/\1/p' <<<"$output" | xargs)" \
        "$(sed -n 's/^ *part: //p' .github/workflows/ci.yml | tr -d '[],')"
}
