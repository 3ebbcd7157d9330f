#!/usr/bin/env bats
# The crontabs of the manual work wherever the tools are installed.
load ../lib/load

# run_crontab PAGE DIRECTORY: runs its jobs as cron does, with the tools in that directory of the tree "root".
run_crontab() {
    local line variables=()
    local tree=$PWD/root
    rm -rf root
    mkdir -p root/usr/local root/srv root/mnt/backup{,s}
    ln -s "$BUILD_DIR/bin" "root$2"
    for store in events orders shop; do
        esdb-init "root/srv/$store" >/dev/null
    done
    esdb-backup -q --copy -S root/srv/orders root/mnt/backup/orders
    while read -r line; do
        # shellcheck disable=SC2001 # the replacement keeps what stood before each slash
        case $line in
        MAILTO=*) variables+=("$line") ;;
        PATH=*) variables+=("$(sed "s|\([=:]\)/|\1$tree/|g" <<<"$line"):$PWD/system") ;;
        *)
            assert_regex "${variables[*]}" 'MAILTO=.* PATH='
            line=$(sed -E "s/^([^ ]+ +){5}//; s|/usr/local/bin/send-mail|true|; s#(^| )/#\1$tree/#g" <<<"$line")
            run env "${variables[@]}" /bin/sh -c "$line"
            assert_output '' # cron would mail it
            jobs=$((jobs + 1))
            ;;
        esac
    done < <(grep -E "^(MAILTO=|PATH=/usr|$JOB)" "$1")
}

JOB='([0-9*][0-9*/,]* +){5}[a-z/]'

@test "each job runs silently after make install, and with the Debian packages" {
    local page directory jobs=0
    mkdir system
    ln -s "$(type -P grep)" "$(type -P true)" system
    while read -r page; do
        for directory in /usr/local/bin /usr/bin; do
            run_crontab "$page" $directory
        done
    done < <(grep -rlE "^$JOB" "$REPO/docs")
    [ "$jobs" -ge 10 ]
}
