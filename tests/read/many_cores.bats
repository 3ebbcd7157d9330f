#!/usr/bin/env bats
# A read gives the same answer on any number of cores, and leaves memory and tasks to the rest of its pipeline.
load ../lib/load

setup() {
    esdb_setup
    skip_if_variant
    (on 1 true) || skip 'needs strace 5.11 or newer'
    new_store store --durability none 2>/dev/null
}

# on CORES COMMAND...: replaces the shell by the command, which is told that it has 1, 16 or 128 cores. The tools are linked
# statically, so a preloaded library cannot do that.
on() {
    local masks=([1]=01 [16]=ffff [128]=ffffffffffffffffffffffffffffffff)
    local mask=${masks[$1]}
    exec strace -D -qq -o /dev/null -e trace=sched_getaffinity \
        -e "inject=sched_getaffinity:retval=$((${#mask} / 2)):poke_exit=@arg3=$mask" "${@:2}"
}

# fill COUNT WIDTH [OPTION...]
fill() {
    awk -v count="$1" -v width="$2" 'BEGIN { for (i = 0; i < count; i++) printf "%s /%0" width "d\n", i % 2 ? "GET" : "POST", i }' >input
    esdb-append -q --lines -t Line web "${@:3}" <input
}

# archive VERSION...: makes an archive that ends before each.
archive() {
    local version
    for version; do
        esdb-scavenge -q --before-version "$version" --no-require-snapshot --no-compact --archive web
    done
}

# stalled CORES COMMAND...: stops taking the output after 12 MB, until all threads sleep. Sets `peak_kb` and `tasks` as they are
# then, and `answer` to a checksum of the whole output.
stalled() {
    local pid
    [ -p pipe ] || mkfifo pipe
    on "$@" >pipe 3>&- &
    pid=$!
    {
        head -c 12000000 >beginning
        while grep -q '^State:.[RDt]' /proc/$pid/task/*/status; do sleep 0.02; done
        peak_kb=$(awk '/^VmHWM/ { print $2 }' /proc/$pid/status)
        tasks=$(($(awk '/^Threads/ { print $2 }' /proc/$pid/status) + $(pgrep -P $pid | wc -l)))
        answer=$(cat beginning - | cksum)
    } <pipe
    wait $pid
    echo "$*: $peak_kb KB, $tasks tasks"
}

stays_small() {
    local cores selection expected
    expected=$(esdb-read web --threads 1 | cksum)
    for cores in 1 16 128; do
        for selection in --all web; do
            stalled "$cores" esdb-read "$selection"
            assert_equal "$answer" "$expected"
            [ "$peak_kb" -lt 62500 ]
            [ "$tasks" -le $((cores == 1 ? 1 : 5)) ]
        done
    done
}

# Sets `as_user` to a command that becomes a user without processes. The limit on tasks does not bind root.
become_limited() {
    needs_root
    local user=$((200000 + $$ % 100000))
    as_user=(setpriv --reuid "$user" --regid "$user" --clear-groups)
    "${as_user[@]}" test -x "$BUILD_DIR/bin/esdb-read" || skip 'another user cannot reach the build directory'
    chown -R "$user" .
}

@test "a plain read into a stalled pipe stays under 64 MB" {
    fill 120000 150
    stays_small
}

@test "a plain read of large frames stays under 64 MB" {
    for _ in {1..8}; do fill 13000 150 --atomic; done # threads read frames of up to 4 MiB
    stays_small
}

@test "answers are the same on 1, 16 and 128 cores, with few tasks or little memory" {
    fill 16000 300
    archive 2000 4000 6000 8000
    become_limited
    answers() {
        ("$@" esdb-read web --with-archive -E --grep '\bPOST\b' --jq 'def f: .version; f')
        ("$@" esdb-read web --with-archive -o data)
        ("$@" esdb-read --all --with-archive --count-by type)
    }
    answers on 1 >expected
    for cores in 1 16 128; do
        for limit in --data=unlimited --data=200000000 --nproc=32 --nproc=5; do
            echo "$cores cores, $limit"
            answers on "$cores" prlimit "$limit" "${as_user[@]}" >found
            cmp expected found
        done
    done
}

@test "a search leaves most tasks to its pipeline" {
    fill 100000 200
    become_limited
    stalled 128 prlimit --nproc=32 "${as_user[@]}" esdb-read web -E --grep '\bPOST\b'
    [ "$tasks" -le 10 ]
}

@test "archives that are read in advance need no temporary file" {
    fill 24000 4000
    archive 10 20 30 40 50 60 4000 8000 12000 16000 20000 23990
    TMPDIR=$PWD/absent stalled 16 prlimit --data=200000000 esdb-read web --with-archive --threads 4 -o data
    assert_equal "$answer" "$(esdb-read web --with-archive --threads 1 -o data | cksum)"
    # The read ends while threads wait for memory.
    run -0 timeout 60 prlimit --data=200000000 esdb-read web --with-archive --threads 4 -n 5000 --count
    assert_equal "$output" 5000
}
