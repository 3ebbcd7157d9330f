# shellcheck shell=bash
# The common beginning of the make-* scripts. It puts the released tools in $1 on PATH, and enters the folder of their version,
# or that of $RELEASE if it is set.
# Ids, times and salts differ on every run, so each script is run once for a release, and fails if its files exist already.
set -eu
bin=$(cd "${1:?usage: $0 BIN}" && pwd)
export PATH=$bin:$PATH ESDB_CONFIG=/dev/null no_proxy='*'
# Stores record some absolute paths, which must not be those of this machine. So the script runs below a private /mnt.
if [ "$(dirname "$0")" != /mnt/compat ]; then
    exec unshare -rm sh -ec 'mount -t tmpfs tmpfs /mnt; mkdir /mnt/compat; mount --bind "$1" /mnt/compat; exec "/mnt/compat/$2" "$3"' \
        sh "$(dirname "$0")" "$(basename "$0")" "$bin"
fi
version=${RELEASE:-$("$bin/esdb" --version)}
cd "$(dirname "$0")/${version#esdb }" || exit 2

# finish_store STORE ANSWERS: removes the files that only running tools need, and saves what the tools answer about the rest.
finish_store() {
    chmod -R u+w "$1"
    rm -f "$1"/{head,lock,requests} "$1"/log/*.live
    cp -R "$1" copy
    ESDB_STORE=$PWD/copy ../answers "$1" >"$2"
    rm -rf copy
}
