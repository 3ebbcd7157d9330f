# shellcheck shell=bash
# What the scripts of this directory share. They are called by the Makefile, which exports the variables.
set -euo pipefail
: "${BUILD:?}" "${VERSION:?}" "${OUT:?}"
export LC_ALL=C TZ=UTC
umask 022

die() {
    printf '%s: %s\n' "$0" "$*" >&2
    exit 1
}

# All files get the time of the last commit. An unpacked source archive has it as the time of its files.
if [ -z "${SOURCE_DATE_EPOCH:-}" ]; then
    if [ -e .git ]; then SOURCE_DATE_EPOCH=$(git log -1 --format=%ct); else SOURCE_DATE_EPOCH=$(stat -c %Y LICENSE); fi
fi
export SOURCE_DATE_EPOCH

# Results are made in $work and renamed into $OUT, so a failed run leaves no partial file.
mkdir -p "$OUT"
work=$(mktemp -d "$(realpath "$OUT")/.work.XXXXXX")
trap 'rm -rf "$work"' EXIT

publish() {
    local file
    for file in "$@"; do
        mv -f "$file" "$OUT/"
        printf '%s\n' "$OUT/${file##*/}"
    done
}

# Writes a tar archive that does not depend on who makes it, or when.
pack() {
    tar --create --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner "$@"
}

# Debian's name for the target architecture, as in /usr/lib/x86_64-linux-gnu.
multiarch() {
    $CC -dumpmachine | sed 's/-.*/-linux-gnu/'
}

# binutils NAME ARGUMENT...: runs that program for the target architecture.
binutils() {
    "${CROSS:+$CROSS-}$1" "${@:2}"
}

# The names of the shared libraries that a file needs. ldd would not work for another architecture.
needed_libraries() {
    binutils readelf -d "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'
}

# find_libraries FILE: enters the shared libraries that it needs, and theirs, into $libraries, which maps names to paths.
declare -A libraries=()
find_libraries() {
    local name file
    for name in $(needed_libraries "$1"); do
        [ -z "${libraries[$name]:-}" ] || continue
        # A cross compiler brings a libc of its own, which may be older than the one that the other libraries need.
        file=/usr/lib/$(multiarch)/$name
        [ -e "$file" ] || file=$(realpath "$(dirname "$($CC -print-file-name="$name")")")/$name
        [ -e "$file" ] || die "$1 needs $name, which $CC does not find"
        libraries[$name]=$file
        find_libraries "$file"
    done
}

# The path of a program's dynamic loader; nothing for a static program.
interpreter_of() {
    binutils readelf -l "$1" | sed -n 's/.*program interpreter: \(.*\)\]/\1/p'
}

# copy_program FROM TO: without symbols and without the build ID, which depends on the directory of the build.
copy_program() {
    mkdir -p "${2%/*}"
    binutils strip --remove-section=.note.gnu.build-id -o "$2" "$1"
    chmod 755 "$2"
}

# The file names of the archives that are linked into the programs. xxHash is compiled in from its header.
static_archives() {
    # shellcheck disable=SC2086 # a list of names
    printf 'lib%s.a\n' $LINKED_LIBS xxhash
}

# Reads names of files in the target architecture's library directory; prints the Debian packages that contain them.
owners() {
    sed "s|^|*/$(multiarch)/|" | { xargs -r -d '\n' dpkg-query --search 2>/dev/null || true; } |
        sed 's/: .*//' | sort -u
}

# copy_licences DIRECTORY PACKAGE...: whoever distributes a library has to distribute its licence.
copy_licences() {
    local package
    for package in "${@:2}"; do
        package=${package%:*}
        [ ! -e "/usr/share/doc/$package/copyright" ] || install -D -m 644 "/usr/share/doc/$package/copyright" "$1/$package"
    done
}

# copy_locale FOLDER: the characters of the locale C.UTF-8, for --ignore-case and --regex. They are a part of glibc.
copy_locale() {
    local file
    for file in /usr/lib/locale/C.{utf8,UTF-8}/LC_CTYPE; do
        [ -f "$file" ] || continue
        install -D -m 644 "$file" "$1/C.utf8/LC_CTYPE"
        return
    done
    die 'needs the locale C.UTF-8'
}

# copy_iconv_modules FOLDER: the modules that esdb-iconv loads. They are a part of glibc, and must match its version.
copy_iconv_modules() {
    local modules
    modules=/usr/lib/$(multiarch)/gconv
    [ -f "$modules/UTF-16.so" ] || die "needs the modules of iconv in $modules"
    mkdir -p "$1"
    cp -R "$modules/." "$1"
    chmod -R u=rwX,go=rX "$1"
}

# copy_manual DIRECTORY: the README, the guides, and the specifications and examples to which they refer. A link to any other
# file of the source tree becomes that file's path.
copy_manual() {
    local file link target
    local files=(README.md CHANGELOG.md SECURITY.md docs/README.md docs/*/* format/{FORMAT,ARCHIVE,TARGET}.md replicate/WIRE.md
        packaging/etc/* packaging/kubernetes/{,*/}*.yaml)
    for file in "${files[@]}"; do install -D -m 644 "$file" "$1/$file"; done
    while IFS=: read -r file link; do
        target=$(realpath -m -s --relative-to=. "$(dirname "$file")/${link%%#*}")
        [ -e "$1/$target" ] ||
            sed -i -z -E -e "s|\[\`?($link\|$target)\`?\]\($link\)|\`$target\` in the source tree|g" \
                -e "s|\[([^][]*)\]\($link\)|\1 (\`$target\` in the source tree)|g" "$1/$file"
    done < <(grep -H -o -P --include='*.md' '\]\(\K[^):]+(?=\))' "${files[@]}" | sort -u)
}
