# link.bash: what the tests of links share.
# shellcheck disable=SC2016 # $link: is part of a stream's name

runners=()

stop_runners() {
    local pid
    for pid in "${runners[@]}"; do
        kill -KILL "$pid" 2>/dev/null || true
        wait "$pid" 2>/dev/null || true
    done
}

# start_runner LOG [ARGUMENT...]: $runner is its process.
start_runner() {
    esdb-link run "${@:2}" 2>>"$1" 3>&- 4>&- &
    runner=$!
    runners+=("$runner")
}

# end_runner PROCESS: it must end with status 0.
end_runner() {
    kill -TERM "$1"
    wait "$1"
}

# add N STREAM [FIRST]
add() {
    events "$@" | esdb-append -q
}

# copies LINK: data.n of each copy, on one line.
copies() {
    esdb-read "\$link:$1" 2>/dev/null | sed 's/.*"data":{"n":\([0-9]*\).*/\1/' | xargs
}

# has LINK NUMBERS
has() {
    [ "$(copies "$1")" = "$2" ]
}

# shows LINK TEXT [OPTION...]: its info contains the text.
shows() {
    [[ $(esdb-link info "$1" "${@:3}") == *"$2"* ]]
}

# assert_shows LINK TEXT
assert_shows() {
    run -0 esdb-link info "$1"
    assert_output --partial "$2"
}
