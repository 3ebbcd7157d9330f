#!/usr/bin/env bats
# The same option means the same in every tool. The options come from --help=options, so new tools are covered, too:
# when one of these tests fails, give the new option another name, or add it to options.txt.
load ../lib/load

setup_file() {
    local tool
    for tool in "$BUILD_DIR"/bin/esdb-*; do
        "$tool" --help=options | sed "s/^/${tool##*/esdb-}\t/"
    done >"$BATS_FILE_TMPDIR/options"
}

# conflicts FILE: prints where the options in FILE (tool, letter, name, argument, help) disagree, unless options.txt
# lists the difference.
conflicts() {
    awk -F '\t' '
        function use(option, form, tool) {
            if (option in first && first[option] != form)
                print option ": \"" first[option] "\" in esdb-" owner[option] ", \"" form "\" in esdb-" tool
            else if (!(option in first)) {
                first[option] = form
                owner[option] = tool
            }
        }
        NR == FNR {
            if (split($0, word, / +/) > 2 && $0 !~ /^#/)
                for (n = split(word[2], tools, ","); n > 0; n--)
                    exempt[word[1], tools[n]]
            next
        }
        $2 && $3 && !(($2, $1) in exempt) { use($2, $3, $1) }
        $3 && !(($3, $1) in exempt) { argument = $4; gsub(/[][]/, "", argument); use($3, argument, $1) }
    ' "$BATS_TEST_DIRNAME/options.txt" "$1"
}

@test "in every tool, a letter stands for the same option, and an option takes the same argument" {
    run conflicts "$BATS_FILE_TMPDIR/options"
    assert_success
    assert_output ''
}

@test "a new tool that reuses a letter or a name for something else is found" {
    { cat "$BATS_FILE_TMPDIR/options"; printf 'new\t-q\t--queue\t\tx\nnew\t\t--since\tPOSITION\tx\n'; } >options
    run conflicts options
    assert_line --regexp '^-q: "--quiet" in esdb-[a-z]+, "--queue" in esdb-new$'
    assert_line --regexp '^--since: "TIME" in esdb-[a-z]+, "POSITION" in esdb-new$'
}

@test "options that select events select the same ones in every tool that reads them" {
    new_store
    events 6 a | esdb-append -q
    events 4 b | esdb-append -q --tag red -m by=ann
    for selection in '-a' 'a --literal' '^b --regex' '-a -t Odd' '-a -t Odd -v' '-a --tag red' '-a --where by=ann' \
        '-a --select .data.n>2' '-a --match {"data":{"n":1}}' '-a --partition 1/2'; do
        read -ra words <<<"$selection"
        count=$(esdb-read "${words[@]}" --count)
        esdb-sub create s "${words[@]}"
        assert_equal "$selection: $(esdb-tail "${words[@]}" --from start --until-end | lines_of)" "$selection: $count"
        assert_equal "$selection: $(esdb-tail --name s "${words[@]}" --once | lines_of)" "$selection: $count"
        assert_equal "$selection: $(esdb-fold "${words[@]}" --count true)" "$selection: $count"
        esdb-sub remove s
    done
}
