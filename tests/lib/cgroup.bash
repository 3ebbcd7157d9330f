# cgroup.bash: a memory control group below the caller's own, of version 1 or 2.
# shellcheck shell=bash
group=''

# make_group BYTES: sets group. Fails if the kernel or the caller's rights allow none, or if the machine could swap instead.
make_group() {
    local own limit=memory.limit_in_bytes
    [ "$(awk '$1 == "SwapTotal:" { print $2 }' /proc/meminfo)" = 0 ] || return 1
    own=/sys/fs/cgroup/memory$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
    [ -e "$own/$limit" ] || own=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup) limit=memory.max
    mkdir "$own/esdb-$$" && group=$own/esdb-$$ && [ -e "$group/$limit" ] && echo "$1" >"$group/$limit"
} 2>/dev/null

in_group() (echo "$BASHPID" >"$group/cgroup.procs" && exec "$@")

remove_group() {
    [ -z "$group" ] || rmdir "$group"
}
