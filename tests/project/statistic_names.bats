#!/usr/bin/env bats
# Several lists repeat the names in the table of statistics, which is in libcore/fold/tally_aggregates.c.
load ../lib/load

# check_lists NAME FILE...: prints each list in these files that lacks the name. A list is a line with several statistics.
check_lists() {
    awk -v name="$1" '
        /sum.*max.*distinct/ {
            has_list[FILENAME]
            if ($0 !~ "[^a-z-]" name "([^a-z-]|$)") print FILENAME ":" FNR ": this list lacks " name
        }
        END { for (i = 1; i < ARGC; i++) if (!(ARGV[i] in has_list)) print ARGV[i] ": has no list of statistics" }' "${@:2}"
}

# omissions NAME...: prints each place that lacks one of these statistics.
omissions() {
    local name options=libcore/options/read_options.c schemas=serve/rest/openapi_components.json
    for name; do
        grep -q -E "^ *\{[^,]+, \"$name\"," $options || echo "$options: has no option $name"
        grep -q -F "\"$name\": {\"type\": \"object\"" $schemas || echo "$schemas: has no schema for the result of $name"
        check_lists "$name" $options $schemas serve/rest/openapi.c cmd/read/doubts.c cmd/select/query_options.c
        # These complete the columns of --top-by, and that of a percentile has a name like p99.
        [ "$name" = percentile ] || check_lists "$name" completions/{esdb.bash,esdb.fish,_esdb}
    done
}

# bats test_tags=quick
@test "every list of statistics has all that are in their table" {
    cd "$REPO"
    run -0 sed -n 's/^ *{"\([^"]*\)", ES_TAKES_.*/\1/p' libcore/fold/tally_aggregates.c
    assert_line mean
    assert_silent omissions "${lines[@]}"
}
