# advice.bash: running what a message recommends, in a cluster of cluster.bash.
# shellcheck disable=SC2154 # $output, and node_pid

# advised REGEX: prints the first match in the output of the last run, or in $advice if that is set.
advised() {
    [[ ${advice:-$output} =~ $1 ]] || { echo "no advice '$1' in: ${advice:-$output}" >&2; return 1; }
    echo "${BASH_REMATCH[0]}"
}

# follow MEMBER REGEX [ARGUMENT...]: runs the esdb-cluster command that matches, there. NEW stands for the name "new".
follow() {
    local command
    command=$(advised "esdb-cluster $2") || return 1
    ${command/NEW/new} -S "$1" --timeout 30s "${@:3}"
}

# follow_start NODE REGEX: starts the node with the options that match. FILE stands for its invitation.
follow_start() {
    local options
    options=$(advised "$2") || return 1
    options=${options#esdb-raftd -c "$1.yaml"}
    # shellcheck disable=SC2086 # words
    start_node "$1" ${options/FILE/$1.invitation}
}

# ends NODE STATUS: its daemon exits by itself. $output is its log.
ends() {
    local ended=0
    wait_for 30 has_ended "${node_pid[$1]}"
    wait "${node_pid[$1]}" || ended=$?
    unset "node_pid[$1]"
    run cat "$1.log"
    assert_equal "$ended" "$2"
}

# reports NODE VERDICT KIND: check there has such a finding. $output is its problem and its advice.
reports() {
    output=$({ esdb-cluster check --json --timeout 300ms -S "$1" || true; } | jq_true -r --arg verdict "$2" --arg kind "$3" \
        'select(.verdict == $verdict) | first(.findings[] | select(.kind == $kind)) | .problem + ": " + .advice')
}

# look_up_split: the advice names the procedure for a split brain. $advice becomes its text in the manual page.
look_up_split() {
    advised 'follow "After a split brain" in esdb-raftd\(8\)' >/dev/null || return 1
    advice=$(sed -n '/^\.Ss After a split brain/,/^\.El/p' "$BATS_TEST_DIRNAME/../../man/esdb-raftd.8")
}
