#!/usr/bin/env bats
# esdb-archive, esdb-scavenge --archive, esdb-read --with-archive: what leaves the log is kept, can be read and put back.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

versions() {
    jq -r .version | tr '\n' ' '
}

# scavenge ARGUMENT…: into archives, without the need of a snapshot
scavenge() {
    esdb-scavenge --archive --no-require-snapshot -q "$@"
}

# roll_all: what was cut is removed from the log
roll_all() {
    for i in 1 2 3 4 5 6; do printf '{"stream_id":"filler","event_type":"x","data":"%012000d"}\n' 0; done | esdb-append -q
    esdb-scavenge -q
}

keys() {
    esdb-archive list "$@" | jq -r .key
}

# nothing_half: no temporary file is left, every archive is whole
nothing_half() {
    [ -z "$(find store/archive -name '.*' 2>/dev/null)" ]
    esdb-archive verify -q
}

# ---- writing ----

# bats test_tags=quick
@test "removed events are archived under the versions that the archive contains" {
    events 10 orders-1 | esdb-append -q
    esdb-read orders-1 --versions 0..5 >going
    scavenge --before-version 6 orders-1
    assert_equal "$(keys)" orders-1/0-5.archive
    esdb-archive read orders-1 | cmp - going
    assert_equal "$(esdb-read --no-archive orders-1 | versions)" '6 7 8 9 '
    # the next one goes on where that one ended; past the end: what there is
    scavenge --before-version 1000 orders-1
    assert_equal "$(keys | tr '\n' ' ')" 'orders-1/0-5.archive orders-1/6-9.archive '
    nothing_half
    # nothing is left to go: nothing is written
    scavenge --before-version 1000 orders-1
    assert_equal "$(keys | lines_of)" 2
}

@test "archives are written after all checks, and never in a dry run" {
    events 10 a | esdb-append -q
    run -9 esdb-scavenge --archive --keep 2 a # no snapshot covers it
    assert_not_exists store/archive
    run -0 esdb-scavenge --archive --dry-run --no-require-snapshot --keep 2 a
    run -2 esdb-scavenge --archive --plan --no-require-snapshot --keep 2 a
    assert_not_exists store/archive
    esdb-scavenge --plan --no-require-snapshot --keep 2 a >plan
    esdb-scavenge --apply plan --archive -q
    assert_equal "$(keys)" a/0-7.archive
}

@test "events that cannot be archived are not removed" {
    events 10 a | esdb-append -q
    : >file
    run_split esdb-scavenge --archive=file --no-require-snapshot -q --keep 2 a
    assert_message 1 'esdb-scavenge: file: Not a directory'
    run_split esdb-scavenge --archive=exec:false --no-require-snapshot -q --keep 2 a
    assert_failure
    run_split esdb-scavenge --archive=s3://bucket --no-require-snapshot -q --keep 2 a
    assert_message 2 'esdb-scavenge: s3://bucket: unsupported archive location; use a directory, or exec:CMD with a tool such as rclone'
    # a command that keeps something else than it was given
    run -5 esdb-scavenge --archive='exec:keep() { case $1 in get) echo nonsense;; exists) exit 4;; esac; }; keep' \
        --no-require-snapshot -q --keep 2 a
    assert_output --partial 'cannot be read back'
    assert_equal "$(esdb-read a --count)" 10
}

@test "a store's own directories are refused as archive locations" {
    events 6 log | esdb-append -q
    esdb-backup -q bk
    mkdir -p store/tables
    for place in store store/log store/tables bk "file:$PWD/store/log"; do
        run_split esdb-scavenge --archive="$place" --no-require-snapshot --before-version 3 log
        assert_message 2 "esdb-scavenge: ${place#file:}: is a directory of a store and cannot hold archives"
    done
    assert_equal "$(esdb-read log --count)" 6
    esdb-scavenge -q --archive=store/archive --no-require-snapshot --before-version 3 log
    assert_equal "$(keys)" log/0-2.archive
}

@test "a scavenge waits while another process changes the archives, then fails" {
    events 6 a | esdb-append -q
    scavenge --before-version 1 a
    exec 7<store/archive
    flock 7
    ESDB_TIMEOUT=2min esdb-scavenge --archive --no-require-snapshot -q --before-version 2 a 3>&- 7<&- &
    waits() { readlink "/proc/$!/fd/"* | grep -q '/archive$' && grep -q '^State:.S' "/proc/$!/status"; }
    wait_for 60 waits
    flock -u 7
    wait "$!"
    flock 7
    for try in "--before-version 3 a" "--erase $(esdb-read a --limit 1 | jq -r .event_id)"; do
        run_split esdb-scavenge --archive --no-require-snapshot -q $try
        assert_message 6 "esdb-scavenge: $PWD/store/archive: another process is changing these archives"
    done
    exec 7<&-
    assert_equal "$(esdb-read --no-archive a | versions)" '2 3 4 5 '
}

@test "an archive with the same key and different events is left unchanged" {
    events 3 a | esdb-append -q
    esdb-init -q other 2>/dev/null || esdb-init other >/dev/null
    events 3 a 7 | esdb-append -q -S other
    scavenge --keep 1 a
    run_split esdb-scavenge -S other --archive=store/archive --no-require-snapshot -q --keep 1 a
    assert_message 3 'esdb-scavenge: store/archive/a/0-1.archive: already exists, and belongs to another store'
    assert_equal "$(esdb-read -S other a --count)" 3
    esdb-archive verify -q
}

@test "a damaged archive is replaced only by one that has all of its events" {
    local file=arch/a/0-9.archive
    esdb-init other >/dev/null
    for s in store other; do events 10 a | esdb-append -q -S $s; done
    cp -a store before
    cut_into() { esdb-scavenge -q -S "$1" --archive=arch --no-require-snapshot --before-version 10 a; }
    cut_into store
    cp $file whole
    flip $file $(($(stat -c %s whole) - 20))
    cp $file damaged
    run_split cut_into other
    assert_message 5 "esdb-scavenge: $file: is damaged, and may contain events that exist nowhere else; move it away, or archive to another place"
    cmp $file damaged
    assert_equal "$(esdb-read -S other a --count)" 10
    # an upload that was interrupted: the beginning of what is written now
    head -c 100 whole >$file
    run -5 cut_into other
    cut_into before
    esdb-archive verify -q --archive arch
    cmp $file whole
}

@test "erasing the newest event of an archive does not replace another store's archive" {
    esdb-init other >/dev/null
    for s in store other; do events 10 a | esdb-append -q -S $s; done
    esdb-scavenge -q -S other --archive=arch --no-require-snapshot --before-version 9 a
    cp arch/a/0-8.archive others
    esdb-scavenge -q --archive=arch --no-require-snapshot --before-version 10 a
    id=$(esdb-archive read --archive arch a | tail -n 1 | jq -r .event_id)
    run -3 esdb-scavenge -q --archive=arch --erase "$id"
    assert_output --partial 'may still be in archives in arch'
    cmp arch/a/0-8.archive others
}

@test "in a group-shared store, members can archive and erase each other's archives" {
    needs_root
    open_to_others
    member() {
        setpriv --reuid "$1" --regid 64100 --clear-groups env HOME=/ PATH="$PATH" "${@:2}"
    }
    mkdir group && chown 64001:64100 group && chmod 2775 group
    umask 022
    member 64001 test -x "$BUILD_DIR/bin/esdb-init" || skip 'another user cannot reach the build directory'
    member 64001 esdb-init --shared group group/s >/dev/null
    export ESDB_STORE=group/s
    for s in ann bob; do events 4 $s; done | member 64001 esdb-append -q
    id=$(esdb-read ann -n 1 | jq -r .event_id)
    member 64001 esdb-scavenge -q --archive --keep 1 --no-require-snapshot ann
    member 64002 esdb-scavenge -q --archive --keep 1 --no-require-snapshot bob
    member 64002 esdb-scavenge -q --erase "$id"
    assert_equal "$(esdb-archive read ann | versions)" '1 2 '
    assert_equal "$(stat -c %a group/s/archive group/s/archive/ann | sort -u)" "$(stat -c %a group/s)"
    assert_equal "$(find group/s/archive -type f ! -perm 660)" ''
}

@test "the store's archive directory may be the user's own symbolic link" {
    mkdir away
    ln -s ../away store/archive
    events 4 a | esdb-append -q
    scavenge --keep 2 a
    assert_exists away/a/0-1.archive
}

@test "another user's symbolic link as the archive directory is not followed" {
    needs_root
    mkdir away
    ln -s ../away store/archive
    chown -h 65534 store/archive
    events 4 a | esdb-append -q
    run_split esdb-scavenge -q --archive --no-require-snapshot --keep 1 a
    assert_message 7 "esdb-scavenge: $PWD/store/archive: is another user's symbolic link; name the directory: --archive=DIRECTORY"
    assert_equal "$(esdb-read a --count)" 4
    assert_equal "$(ls -A away)" ''
}

@test "tar, zstdcat and jq read archives; the hash is that of xxh128sum" {
    events 10 'a/b é' | esdb-append -q
    esdb-read 'a/b é' >all
    scavenge --before-version 10 --literal 'a/b é'
    f=store/archive/a%2Fb%20%C3%A9/0-9.archive
    assert_equal "$(tar tf "$f" | tr '\n' ' ')" 'manifest.json events.jsonl '
    tar xOf "$f" events.jsonl | cmp - all
    assert_equal "$(zstdcat "$f" | tar xO events.jsonl | jq -s 'map(.data.n) | add')" 45
    assert_equal "$(tar xOf "$f" manifest.json | jq -r '.files[0].xxh128')" "$(xxh128sum <all | cut -d ' ' -f 1)"
    assert_equal "$(tar xOf "$f" manifest.json | jq -c '[.stream_id, .from, .to, .count]')" '["a/b é",0,9,10]'
}

@test "names are encoded reversibly" {
    long=$(printf 'ü%.0s' {1..120})
    for name in 'a/b' '../up' '.' '..' '/' 'a b' '%2F' '~' 'x~' "$long" 'A-b_c.9' '0-9.archive' "it's \"so\""; do
        n=$(jq -n --arg s "$name" '{stream_id: $s, event_type: "T", data: 1}')
        esdb-append -q <<<"$n$n"
        scavenge --literal --before-version 2 "$name"
        key=$(keys --literal "$name")
        [[ $key =~ ^[A-Za-z0-9._%~/-]+/0-1\.archive$ ]]
        assert_equal "$(esdb-archive parse-key "$key" | jq -r .stream_id)" "$name"
        assert_equal "$(esdb-archive read --literal "$name" --count)" 2
    done
    assert_equal "$(keys | lines_of)" 13
    assert_equal "$(find store/archive -name '*.archive' -type f | lines_of)" 13
    esdb-archive verify -q
}

@test "invalid keys are rejected" {
    for key in a a/1 a/0-9 a/0-9.archive/ /0-9.archive a/9-0.archive a/01-2.archive ../0-9.archive a/../0-9.archive \
        a%2f/0-9.archive a%41/0-9.archive a~/0-9.archive a~/b/0-9.archive a//0-9.archive %00/0-9.archive \
        %FF/0-9.archive a/0-18446744073709551616.archive ./a/0-9.archive .a/0-9.archive 'a b/0-9.archive'; do
        run -8 esdb-archive parse-key "$key"
        run -8 esdb-archive exists "$key"
        run -8 esdb-archive delete "$key"
        run -8 esdb-archive restore "$key"
    done
}

# ---- reading ----

@test "archived and remaining events are read together, with all filters" {
    for s in a b c; do events 10 $s; done | sort -t: -k4 | esdb-append -q
    esdb-read --all >all
    scavenge --keep 4 --all
    esdb-read --all --with-archive | cmp - all
    esdb-read --all --with-archive -r | tac | cmp - all
    esdb-read a b --with-archive -n 7 | cmp - <(grep -v '"stream_id":"c"' all | head -n 7)
    while IFS=$'\t' read -r want option value; do
        jq -c "select($want)" all >wanted
        esdb-read --all --with-archive "$option" "$value" | jq -c . | cmp - wanted
        jq -c 'select(.version < 6)' wanted >archived
        esdb-archive read --all "$option" "$value" | jq -c . | cmp - archived
    done <<'FILTERS'
.event_type == "Odd"	--type	Odd
.data.n > 3	--match	{"data":{"n":{"$gt":3}}}
.data.n % 2 == 1	--select	.data.n % 2 == 1
.data.n > 7	--select	[.data.n] | max > 7
.version >= 2 and .version <= 7	--versions	2..7
.position >= 9	--from	9
.position <= 20	--to	20
FILTERS
    assert_equal "$(esdb-archive read a --count)" 6
    assert_equal "$(esdb-read --all --with-archive --count)" 30
    run -4 esdb-archive read nobody --exit-status
    # archives that overlap: each event once
    cp store/archive/a/0-5.archive kept
    esdb-archive delete a/0-5.archive
    run -0 esdb-read a --with-archive --count
    assert_output 4
}

@test "--as-of with archives reports only events that no archive has" {
    events 10 a | esdb-append -q
    events 10 b | esdb-append -q
    esdb-read --all --to 14 >past
    scavenge --before-version 4 --all
    scavenge --before-version 9 --all
    roll_all
    run -9 esdb-read --all --as-of pos:14 --count --no-archive
    esdb-read --all --as-of pos:14 | cmp - past
    esdb-read a --as-of pos:5 --with-archive | cmp - <(head -n 6 past)
    esdb-archive delete a/4-8.archive
    run_split esdb-read --all --as-of pos:14 --with-archive
    assert_failure 9
    assert_equal "$stderr" 'esdb-read: --as-of: a: some events of that time have since been removed'
    esdb-read b --as-of pos:14 --with-archive | cmp - <(grep '"stream_id":"b"' past)
}

@test "binary data, no data, metadata and escapes survive archiving" {
    printf '%s\n' '{"event_type":"T \"q\" \\ \u00e9","data":{"a":[1.50,1e400,"\ud800"],"b":null}}' '{"event_type":"N"}' \
        '{"event_type":"B","data_base64":"AP8B","data_content_type":"image/png"}' '{"event_type":"E","data_base64":""}' \
        '{"event_type":"M","data":"","metadata":{"k":"\u0000"},"metadata_content_type":"x/y"}' | esdb-append -q a
    esdb-read a >all
    scavenge --before-version 5 a
    esdb-archive read a | cmp - all
    esdb-init copy >/dev/null
    esdb-archive restore -q -S copy --archive store/archive a/0-4.archive
    esdb-read -S copy a | cmp - all
}

# ---- restoring ----

@test "restoring keeps versions, ids and times, and is idempotent" {
    events 20 a | esdb-append -q
    esdb-read a >all
    scavenge --before-version 12 a
    scavenge --before-version 15 a
    esdb-init copy >/dev/null
    esdb-archive restore -q -S copy --archive store/archive a/0-11.archive a/12-14.archive
    esdb-read -S copy a | cmp - <(head -n 15 all)
    run -0 esdb-archive restore -S copy --archive store/archive --json a/0-11.archive
    assert_output '{"key":"a/0-11.archive","from":0,"to":11,"count":0}'
    echo '{"event_type":"T"}' | esdb-append -q -S copy --expect 14 a
    esdb-verify -q copy
}

@test "a new stream begins at the archive's first version" {
    events 20 a | esdb-append -q
    scavenge --before-version 12 a
    scavenge --before-version 15 a
    esdb-init copy >/dev/null
    esdb-archive restore -q -S copy --archive store/archive a/12-14.archive
    assert_equal "$(esdb-read -S copy a | versions)" '12 13 14 '
    assert_equal "$(esdb-stream info -S copy a | jq -c '[.first_version, .last_version, .count]')" '[12,14,3]'
    esdb-verify -q copy
    python3 "$REPO/tests/decoder/esdb_decode.py" copy >decoded 2>found
    assert_equal "$(cat found)" ''
    # what came before cannot follow it
    run_split esdb-archive restore -S copy --archive store/archive a/0-11.archive
    assert_message 3 'esdb-archive: a: version 0 already exists, but is hidden or has different content'
    # and the stream goes on
    echo '{"event_type":"T"}' | esdb-append -q -S copy --expect 14 a
    esdb-read -S copy a >before
    esdb-verify --rebuild -q copy
    esdb-read -S copy a | cmp - before
}

@test "--new-times is suggested for conflicting times only, whatever the stream's name" {
    events 20 epoch_us | esdb-append -q
    scavenge --before-version 12 epoch_us
    run_split esdb-archive restore epoch_us/0-11.archive
    assert_message 3 'esdb-archive: epoch_us: version 0 already exists, but is hidden or has different content'
}

@test "a restore that would break the order is refused and changes nothing" {
    events 20 a | esdb-append -q
    scavenge --before-version 12 a
    esdb-read --all --system >before
    run_split esdb-archive restore a/0-11.archive
    assert_message 3 'esdb-archive: a: version 0 already exists, but is hidden or has different content'
    # newer events are there: times would go backwards
    events 1 b | esdb-append -q
    run_split esdb-archive restore --into a-before a/0-11.archive
    assert_equal "$status" 3
    [[ $stderr == *'--new-times'* ]]
    run -4 esdb-stream exists a-before
    esdb-archive restore -q --new-times --into a-before a/0-11.archive
    assert_equal "$(esdb-read a-before | versions)" '0 1 2 3 4 5 6 7 8 9 10 11 '
    # a gap between the stream's end and the archive's begin
    scavenge --before-version 15 a
    events 3 short | esdb-append -q
    run -3 esdb-archive restore --new-times --into short a/12-14.archive
    assert_output --partial 'ends at version 2, the archive begins at 12'
    esdb-stream delete --hard --confirm short short
    run -3 esdb-archive restore --new-times --into short a/0-11.archive
    run -2 esdb-archive restore --into '$meta:x' a/0-11.archive
    run -4 esdb-archive restore a/0-12.archive
}

@test "an interrupted restore continues where it stopped" {
    for i in {0..2499}; do printf '{"event_type":"T","data":{"n":%d,"pad":"%0200d"}}\n' "$i" "$i"; done | esdb-append -q a
    esdb-read a >all
    scavenge --before-version 2500 a
    esdb-init copy >/dev/null
    head -n 1234 all | esdb-append -q -S copy --preserve
    run -0 esdb-archive restore -S copy --archive store/archive --json a/0-2499.archive
    assert_output '{"key":"a/0-2499.archive","from":0,"to":2499,"count":1266}'
    esdb-read -S copy a | cmp - all
}

# ---- places ----

# A command that keeps archives in a folder: an example for rclone, aws, scp.
keeper() {
    cat >keeper <<'SCRIPT'
#!/bin/sh
# keeper FOLDER put|get|list|delete|exists [KEY]
folder=$1 action=$2 key=${3:-}
case $action in
put) mkdir -p "$folder/$(dirname "$key")" && cat >"$folder/$key.part" && mv "$folder/$key.part" "$folder/$key" ;;
get) [ -e "$folder/$key" ] || exit 4; cat "$folder/$key" ;;
list) cd "$folder" 2>/dev/null && find . -type f ! -name '*.part' | sed 's|^\./||'; exit 0 ;;
delete) rm "$folder/$key" ;;
exists) [ -e "$folder/$key" ] || exit 4 ;;
*) exit 2 ;;
esac
SCRIPT
    chmod +x keeper
}

@test "archives can be stored through a command" {
    keeper
    events 10 'a b/c' | esdb-append -q
    esdb-read 'a b/c' >all
    where="exec:./keeper 'my folder'"
    esdb-scavenge --archive="$where" --no-require-snapshot -q --before-version 5 --literal 'a b/c'
    esdb-scavenge --archive="$where" --no-require-snapshot -q --before-version 7 --literal 'a b/c'
    assert_exists 'my folder/a%20b%2Fc/0-4.archive'
    assert_not_exists store/archive
    assert_equal "$(keys --archive "$where" | tr '\n' ' ')" 'a%20b%2Fc/0-4.archive a%20b%2Fc/5-6.archive '
    esdb-archive verify -q --archive "$where"
    esdb-read --with-archive="$where" 'a b/c' | cmp - all
    esdb-archive exists --archive "$where" a%20b%2Fc/0-4.archive
    run -4 esdb-archive exists --archive "$where" a%20b%2Fc/0-5.archive
    esdb-init copy >/dev/null
    keys --archive "$where" | xargs esdb-archive restore -q -S copy --archive "$where"
    esdb-read -S copy 'a b/c' | cmp - <(head -n 7 all)
    esdb-archive delete --archive "$where" a%20b%2Fc/0-4.archive
    run -4 esdb-archive exists --archive "$where" a%20b%2Fc/0-4.archive
    run -4 esdb-archive restore -S copy --archive "$where" a%20b%2Fc/0-4.archive
}

@test "file: URLs name local directories; other schemes are refused" {
    events 10 a | esdb-append -q
    esdb-read a >all
    mkdir 'my folder'
    file=file:
    where=$file//$PWD/my%20folder
    esdb-scavenge --archive="$where" --no-require-snapshot -q --keep 2 a
    assert_exists 'my folder/a/0-7.archive'
    assert_equal "$(keys --archive "FILE://localhost$PWD/my%20folder")" a/0-7.archive
    assert_equal "$(keys --archive "file:$PWD/my folder")" a/0-7.archive
    esdb-read --with-archive="$where" a | cmp - all
    # erasing knows the place as the folder that it is
    run_split esdb-scavenge -q --archive="$where" --erase "$(head -n 1 all | jq -r .event_id)"
    assert_message 0 ''
    for bad in "$file//other/x" file:x file: "$file//"; do
        run_split esdb-archive list --archive "$bad"
        assert_failure 2
        [[ $stderr == *"is not a local directory"* ]]
    done
    for bad in "$file/a%2" "$file///a%zz" "$file/a%00b"; do
        run_split esdb-archive list --archive "$bad"
        assert_failure 2
        [[ $stderr == *'two hexadecimal digits'* ]]
    done
    for bad in s3://bucket https://host/x ssh://host/x; do
        run_split esdb-archive list --archive "$bad"
        assert_message 2 "esdb-archive: $bad: unsupported archive location; use a directory, or exec:CMD with a tool such as rclone"
    done
}

@test "exists and delete; empty directories are removed" {
    events 4 x/y | esdb-append -q
    scavenge --keep 1 --literal x/y
    esdb-archive exists x%2Fy/0-2.archive
    run_split esdb-archive exists x%2Fy/0-3.archive
    assert_message 4 ''
    esdb-archive delete x%2Fy/0-2.archive
    run_split esdb-archive delete x%2Fy/0-2.archive
    assert_message 4 "esdb-archive: $PWD/store/archive/x%2Fy/0-2.archive: no such archive"
    assert_not_exists store/archive/x%2Fy
    run -0 esdb-archive list
    assert_output ''
    run -4 esdb-archive list --archive nowhere
}

# ---- erasing ----

@test "erasing removes an event from archives too" {
    events 6 a | esdb-append -q
    printf '{"event_type":"T","event_id":"%s","data":"walrus"}\n' leak-1 leak-2 | esdb-append -q a
    events 3 a | esdb-append -q
    scavenge --before-version 8 a
    run -4 esdb-scavenge --erase nothing
    esdb-scavenge -q --erase leak-1 --reason 'he asked' --erase leak-2
    # named by what it holds now
    assert_equal "$(keys)" a/0-5.archive
    assert_equal "$(tar xOf store/archive/a/0-5.archive manifest.json | jq -c '[.erased[] | [.version, .reason]]')" \
        '[[6,"he asked"],[7,"he asked"]]'
    run grep -r walrus <(find store -name '*.archive' -exec zstdcat {} +)
    assert_failure
    assert_equal "$(esdb-read a --with-archive | versions)" '0 1 2 3 4 5 8 9 10 '
    nothing_half
    # all of an archive
    esdb-archive read a | jq -r .event_id | while read -r id; do esdb-scavenge -q --erase "$id" || exit 1; done
    assert_empty_stdout keys
}

@test "an archive with a gap is restored with a gap" {
    events 10 a | esdb-append -q
    scavenge --before-version 8 a
    esdb-scavenge -q --erase "$(esdb-archive read a --versions 3 | jq -r .event_id)"
    esdb-scavenge -q --erase "$(esdb-archive read a --versions 4 | jq -r .event_id)"
    esdb-archive read a >left
    esdb-init copy >/dev/null
    esdb-archive restore -q -S copy --archive store/archive a/0-7.archive
    esdb-read -S copy a | jq -c 'del(.position)' | cmp - <(jq -c 'del(.position)' left)
    assert_equal "$(esdb-read -S copy a | versions)" '0 1 2 5 6 7 '
    esdb-verify -q copy
    run -0 esdb-archive restore --json -S copy --archive store/archive a/0-7.archive
    assert_output --partial '"count":0'
}

@test "an erased event is not restored from an older archive" {
    events 10 a | esdb-append -q
    esdb-read a >all
    cp -r store before
    scavenge -S before --archive="$PWD/away" --before-version 8 a # of the same store, made elsewhere
    esdb-archive restore -q --new-times --archive away --into early a/0-7.archive
    for v in 0 3 4 7; do
        esdb-scavenge -q --erase "$(jq -r "select(.version==$v)|.event_id" all)" --reason 'he asked'
    done
    esdb-archive read --archive away a | jq -r .version | tr '\n' ' ' >shown
    assert_equal "$(cat shown)" '1 2 5 6 '
    esdb-archive restore -q --new-times --archive away --into late a/0-7.archive
    assert_equal "$(esdb-read late | versions)" '1 2 5 6 '
    assert_equal "$(esdb-stream version late)" 7
    # where it was brought back before, it had the same ids
    assert_equal "$(esdb-read early | versions)" '1 2 5 6 '
    run -0 esdb-archive restore --json --new-times --archive away --into early a/0-7.archive
    assert_equal "$(esdb-read early | versions)" '1 2 5 6 '
    esdb-archive restore -q --archive away a/0-7.archive # all there, or erased
    assert_equal "$(esdb-read a | versions)" '1 2 5 6 8 9 '
    esdb-scavenge -q
    esdb-verify -q
    # nor does a stream that was permanently deleted
    esdb-stream delete --hard --confirm a a
    for round in decided removed; do
        run -3 esdb-archive restore -q --new-times --archive away --into again a/0-7.archive
        assert_output --partial 'was permanently deleted'
        assert_equal "$(esdb-archive read --archive away --literal a --count)" 0
        esdb-scavenge -q
    done
    # another store knows nothing of it
    esdb-init copy >/dev/null
    esdb-archive restore -q -S copy --archive away a/0-7.archive
    assert_equal "$(esdb-read -S copy a --count)" 8
}

@test "readers of archives see no error and miss nothing while events are erased from them" {
    events 40 a | esdb-append -q
    scavenge --before-version 30 a
    esdb-archive read a --versions 20..29 | jq -r .event_id >ids
    ( # waits for the reader now and then, however slow that is
        n=0
        while read -r id; do
            esdb-scavenge -q --no-compact --erase "$id"
            n=$((n + 1))
            [ $((n % 3)) -ne 0 ] || wait_for 60 awk -v least=$((n / 3)) 'END { exit NR < least }' counts 2>/dev/null
        done <ids
        touch finished
    ) 3>&- &
    while [ ! -e finished ]; do
        [ "$(esdb-read a --with-archive | jq -r 'select(.version<20 or .version>29)|.version' | wc -l)" = 30 ]
        esdb-archive read a --count >>counts
    done
    wait
    assert_equal "$(esdb-read a --with-archive --count)" 30
    [ "$(wc -l <counts)" -ge 3 ]
}

@test "an event erased during a restore from archives does not come back" {
    events 12 a | esdb-append -q
    scavenge --before-version 12 a
    esdb-archive read a | jq -r .event_id >ids
    (for i in {1..60}; do
        [ ! -e finished ] || break
        esdb-archive restore -q --new-times --into "b$i" "$(keys | head -n 1)" 2>>errors
    done) 3>&- &
    while read -r id; do
        esdb-scavenge -q --no-compact --erase "$id"
        # at once, not just when the restore is through
        assert_equal "$(esdb-read --id "$id" --count)" 0
    done < <(head -n 8 ids)
    touch finished
    wait
    esdb-archive restore -q --new-times --into b "$(keys)"
    assert_equal "$(esdb-read b | versions)" '8 9 10 11 '
    esdb-read 'b*' >left
    assert_empty_stdout comm -12 <(jq -r .event_id left | sort -u) <(head -n 8 ids | sort)
}

@test "erasing an event that is only archived is recorded in the store, so that no copy restores it" {
    events 10 a | esdb-append -q
    esdb-read a >all
    scavenge --before-version 6 a
    cp -r store/archive away
    esdb-backup -q bk
    id=$(jq -r 'select(.version==3)|.event_id' all)
    esdb-scavenge -q --erase "$id" --reason 'he asked'
    assert_equal "$(esdb-read --system '$meta:a' -r -n 1 | jq -c '[.event_type,.data.version,.data.reason,.data.erased]')" \
        '["$event-erased",3,"he asked",[[3,3]]]'
    run -4 esdb-scavenge -q --erase "$id" # it is gone
    # it outlives later truncations and erasures
    esdb-scavenge -q --erase "$(jq -r 'select(.version==7)|.event_id' all)"
    scavenge --before-version 9 a
    assert_equal "$(esdb-read --system '$meta:a' -r -n 1 | jq -c .data.erased)" '[[3,3],[7,7]]'
    assert_equal "$(esdb-archive read --archive away a | versions)" '0 1 2 4 5 '
    esdb-archive restore -q --new-times --archive away --into b a/0-5.archive
    assert_equal "$(esdb-read b | versions)" '0 1 2 4 5 '
    # also by a store that is restored from a backup of before
    esdb-backup restore -q --erasures store bk again
    esdb-archive restore -q -S again --new-times --archive away --into b a/0-5.archive
    assert_equal "$(esdb-read -S again b | versions)" '0 1 2 4 5 '
    esdb-verify -q
    esdb-verify -q -S again
}

@test "an event that was erased and then truncated is not restored from an older archive" {
    events 10 a | esdb-append -q
    esdb-read a >all
    cp -r store before
    scavenge -S before --archive="$PWD/away" --before-version 8 a
    esdb-scavenge -q --no-compact --erase "$(jq -r 'select(.version==3)|.event_id' all)"
    esdb-stream truncate --before 8 a
    esdb-stream delete a
    esdb-stream undelete a
    esdb-archive restore -q --new-times --archive away --into b a/0-7.archive
    assert_equal "$(esdb-read b | versions)" '0 1 2 4 5 6 7 '
    esdb-scavenge -q
    assert_equal "$(esdb-read a | versions)" '8 9 '
    esdb-verify -q
}

@test "restore spares an event that shares its version with an erased one of another stream or history" {
    events 4 a | esdb-append -q
    events 4 b | esdb-append -q
    cp -r store before
    scavenge -S before --archive="$PWD/away" --before-version 4 a
    esdb-scavenge -q --erase "$(esdb-read a --versions 2 | jq -r .event_id)"
    run -3 esdb-archive restore --new-times --archive away --into b a/0-3.archive
    assert_equal "$(esdb-read b | versions)" '0 1 2 3 '
    # another history: the same versions, other events
    events 2 c | esdb-append -q
    esdb-backup -q bk
    esdb-backup restore -q bk again
    events 2 c | esdb-append -q
    events 2 c | esdb-append -q -S again
    esdb-scavenge -q -S again --erase "$(esdb-read -S again c --versions 3 | jq -r .event_id)"
    scavenge --archive="$PWD/there" --before-version 4 c
    esdb-archive restore -q -S again --new-times --archive there --into d c/0-3.archive
    assert_equal "$(esdb-read -S again d | versions)" '0 1 2 3 '
}

@test "many events are erased in one pass over the archives" {
    for stream in a b c; do events 4 "$stream" | esdb-append -q; done
    scavenge --before-version 2 --all
    esdb-read --with-archive --all | jq -r 'select(.version>0).event_id' >ids
    mapfile -t options < <(sed 's/^/--erase=/' ids)
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -qq -e trace=execve -o calls esdb-scavenge -q "${options[@]}"
    assert_equal "$(esdb-read --with-archive --all | versions)" '0 0 0 '
    [ "$(grep -c esdb-tar calls)" -le 12 ] # two an archive to read it, two to write it anew
    run_split esdb-scavenge -q "${options[0]}" --erase none
    assert_equal "$status" 4
    assert_equal "$(grep -c 'no such event' <<<"$stderr")" 2
}

@test "restore --erasures applies the erasures of the archive's store to another store" {
    events 10 a | esdb-append -q
    events 2 walrus | esdb-append -q
    esdb-read a >all
    scavenge --before-version 8 a
    scavenge --before-version 2 walrus
    cp -r store/archive away
    esdb-scavenge -q --erase "$(jq -r 'select(.version==3)|.event_id' all)"
    esdb-stream delete --hard --confirm walrus walrus
    esdb-init copy >/dev/null
    run_split esdb-archive restore -q -S copy --archive away --erasures copy a/0-7.archive
    assert_message 2 'esdb-archive: copy: is not the store that wrote the archive'
    run_split esdb-archive restore -S copy --archive away --erasures nowhere a/0-7.archive
    assert_equal "$status" 2
    run -3 esdb-archive restore -S copy --archive away --erasures store walrus/0-1.archive
    assert_equal "$(esdb-read -S copy --all --count)" 0
    esdb-archive restore -q -S copy --archive away --erasures store a/0-7.archive
    assert_equal "$(esdb-read -S copy a | versions)" '0 1 2 4 5 6 7 '
    esdb-archive restore -q -S copy --archive away --erasures store a/0-7.archive
    esdb-verify -q -S copy
    run_split esdb-archive read --erasures store a
    assert_equal "$status" 2
    # an erasure that cannot be read is none that never was
    rm store/head
    echo 'writing back the log: Input/output error' >store/poison
    run esdb-archive restore -S copy --new-times --into b --archive away --erasures store a/0-7.archive
    assert_failure 1
    assert_equal "$(esdb-read -S copy b --count)" 0
}

@test "a permanently deleted stream is removed from archives, and unreachable ones are named" {
    events 6 walrus | esdb-append -q
    events 6 a | esdb-append -q
    scavenge --before-version 2 walrus a
    esdb-scavenge --archive=away --no-require-snapshot -q --before-version 3 walrus
    esdb-init other >/dev/null
    events 6 walrus | esdb-append -q -S other
    esdb-scavenge -S other --archive=store/archive --no-require-snapshot -q --before-version 4 walrus # another store's
    esdb-stream delete --hard --confirm walrus walrus
    run_split esdb-scavenge -q
    assert_message 9 "esdb-scavenge: not examined: archives in $PWD/away (--archive=$PWD/away)"
    assert_equal "$(keys --archive "$ESDB_STORE/archive" | tr '\n' ' ')" 'a/0-1.archive '
    assert_exists store/archive/walrus/0-3.archive
    assert_exists away/walrus/2-2.archive
    run -9 esdb-scavenge -q # until it has been examined
    esdb-scavenge -q --archive=away
    assert_not_exists away/walrus
    esdb-scavenge -q
    esdb-archive delete -S other --archive store/archive walrus/0-3.archive
    run grep -rl --binary-files=text walrus store
    assert_output ''
    run find store -name '*walrus*'
    assert_output ''
}

@test "archives that cannot be rewritten are named" {
    events 6 a | esdb-append -q
    scavenge --before-version 3 a
    scavenge --before-version 5 a
    id=$(esdb-archive read a --versions 4 | jq -r .event_id)
    printf x >>store/archive/a/0-2.archive
    run -5 esdb-scavenge -q --erase "$id"
    assert_output --partial 'store/archive/a/0-2.archive: '
    assert_output --partial 'may still be in archives in'
    # the others are rewritten all the same
    assert_equal "$(keys | tr '\n' ' ')" 'a/0-2.archive a/3-3.archive '
}

@test "archive locations that erasing does not reach are named" {
    events 6 a | esdb-append -q
    esdb-scavenge --archive=away --no-require-snapshot -q --before-version 2 a
    esdb-scavenge --archive=away --no-require-snapshot -q --before-version 3 a
    scavenge --before-version 4 a
    id=$(esdb-read --no-archive a | head -n 1 | jq -r .event_id)
    run_split esdb-scavenge -q --erase "$id"
    assert_message 9 "esdb-scavenge: not examined: archives in $PWD/away (--archive=$PWD/away)
esdb-scavenge: the erasure is unfinished until esdb-scavenge has been run with each such --archive"
    assert_equal "$(esdb-read --all --system | grep -c '"event_type":"$archive-place"')" 1
    # the store's own folder is looked at in any case
    esdb-scavenge -q --archive=away --erase "$(esdb-archive read --archive store/archive a | jq -r .event_id)"
    assert_empty_stdout keys --archive store/archive
    run -4 esdb-scavenge -q --archive=store/archive --erase "$(esdb-archive read --archive away a | head -n 1 | jq -r .event_id)"
    assert_output --partial 'not examined: archives in'
    run_split esdb-scavenge -q --archive=away --erase "$(esdb-archive read --archive away a | head -n 1 | jq -r .event_id)"
    assert_message 0 ''
    assert_equal "$(keys --archive away | tr '\n' ' ')" 'a/1-1.archive a/2-2.archive '
}

@test "a restore that applies a permanent deletion leaves archives elsewhere to the next scavenge" {
    events 6 a | esdb-append -q
    esdb-scavenge --archive=away --no-require-snapshot -q --before-version 2 a
    esdb-backup -q bk
    esdb-stream delete --hard --confirm a a
    esdb-backup restore -q --erasures store bk again
    run -9 esdb-scavenge -q -S again
    esdb-scavenge -q -S again --archive=away
    assert_not_exists away/a
}

@test "several locations are examined one after the other" {
    events 6 a | esdb-append -q
    esdb-scavenge --archive=one --no-require-snapshot -q --before-version 2 a
    esdb-scavenge --archive=two --no-require-snapshot -q --before-version 4 a
    esdb-stream delete --hard --confirm a a
    run -9 esdb-scavenge -q --archive=one
    run -9 esdb-scavenge -q
    esdb-scavenge -q --archive=two
    esdb-scavenge -q
    assert_equal "$(find one two -type f)" ''
}

# ---- hostile archives ----

# refused TEXT: the archive in store/archive/victim/0-9.archive is refused, whoever reads it, and leaves nothing behind.
refused() {
    local action
    for action in verify restore; do
        run_split esdb-archive "$action" --archive bad -S clean victim/0-9.archive
        [ "$status" -eq 5 ] || { echo "$name: $action: status $status: $stderr"; return 1; }
        [[ $stderr =~ $1 ]] || { echo "$name: $action: $stderr"; return 1; }
        [ "$output" = '' ]
        [ "${#stderr_lines[@]}" -eq 1 ] || { echo "$name: $stderr"; return 1; }
    done
    run_split esdb-archive read victim --archive bad -S clean
    assert [ "$status" -eq 5 ]
    assert [ "$output" = '' ]
}

nothing_is_written() {
    run find . -newer stamp ! -path "./bad*" ! -path "./clean*" ! -path './hostile*' ! -name . ! -name "separate-stderr-*"
    assert_output ''
    assert_equal "$(esdb-read -S clean --all --system --count)" 0
}

hostile_setup() {
    events 10 victim | esdb-append -q
    scavenge --before-version 10 victim
    zstdcat store/archive/victim/0-9.archive >good.tar
    esdb-init clean >/dev/null
    mkdir -p bad/victim
    cp store/archive/victim/0-9.archive good
    # what refused() expects to be refused is accepted as it was
    cp good bad/victim/0-9.archive
    esdb-archive verify -q --archive bad victim/0-9.archive
    touch stamp
}

@test "hostile archives are refused, one by one, and write nothing" {
    hostile_setup
    mkdir hostile
    python3 "$REPO/tests/lib/hostile_archive.py" good.tar hostile >hostile/names
    [ "$(lines_of hostile/names)" -ge 40 ]
    zstd -q -1 hostile/*.tar
    while IFS=$'\t' read -r name says; do
        cp "hostile/$name.tar.zst" bad/victim/0-9.archive
        refused "$says"
    done <hostile/names
    nothing_is_written
}

@test "other formats, and truncated or modified archives, are refused" {
    hostile_setup
    name='plain tar'; cp good.tar bad/victim/0-9.archive; refused 'not a tar compressed by zstd|Unrecognized'
    name=gzip; gzip <good.tar >bad/victim/0-9.archive; refused 'Unrecognized|not a tar'
    name=nothing; : >bad/victim/0-9.archive; refused 'Unrecognized|lacks|not a tar'
    name=zeros; head -c 100000 /dev/zero >bad/victim/0-9.archive; refused 'cannot be unpacked|not a tar'
    name=random; noise 100000 >bad/victim/0-9.archive; refused 'cannot be unpacked|not a tar'
    name='twice compressed'; zstd -q <good >bad/victim/0-9.archive; refused 'not a tar'
    name='huge window'; zstd -q --ultra --long=31 <good.tar >bad/victim/0-9.archive; refused 'cannot be unpacked|not a tar'
    size=$(stat -c %s good)
    for name in 0 1 10 100 $((size / 2)) $((size - 100)) $((size - 4)) $((size - 1)); do
        head -c "$name" good >bad/victim/0-9.archive
        refused .
    done
    name='more behind it'; { cat good && echo x; } >bad/victim/0-9.archive; refused .
    for name in 20 $((size / 3)) $((size / 2)) $((size - 30)); do
        cp good bad/victim/0-9.archive
        printf '\377\376\375' | dd of=bad/victim/0-9.archive bs=1 seek="$name" conv=notrunc status=none
        refused .
    done
    nothing_is_written
}

@test "a decompression bomb costs time but no memory" {
    skip_if_variant
    hostile_setup
    { cat good.tar && head -c 800M /dev/zero; } | zstd -q -1 >bad/victim/0-9.archive
    (ulimit -v 600000; esdb-archive verify -q --archive bad -S clean victim/0-9.archive) || [ $? -eq 5 ]
}

@test "symbolic links in place of archives are not followed" {
    hostile_setup
    echo secret >secret
    rm bad/victim/0-9.archive && ln -s "$PWD/good" bad/victim/0-9.archive
    run_split esdb-archive verify --archive bad -S clean victim/0-9.archive
    assert_message 7 'esdb-archive: bad/victim/0-9.archive: is not a regular file, or a link leads there'
    rm -r bad/victim && mkdir away && cp good away/0-9.archive && ln -s "$PWD/away" bad/victim
    run -7 esdb-archive verify --archive bad -S clean victim/0-9.archive
    run -7 esdb-archive read --archive bad -S clean --all
    # writing does not go through one either
    events 3 victim | esdb-append -q -S clean
    run esdb-scavenge -S clean --archive=bad --no-require-snapshot --keep 1 victim
    assert_failure
    assert_equal "$(find away | lines_of)" 2
    rm bad/victim && mkdir bad/victim && mkfifo bad/victim/0-9.archive
    run -7 timeout 60 esdb-archive verify --archive bad -S clean victim/0-9.archive
}

@test "--with-archive omits events deleted or truncated since; retention alone hides nothing" {
    events 6 a | esdb-append -q
    scavenge --before-version 3 a
    esdb-stream delete a
    run_split esdb-read --with-archive a
    assert_message 4 'esdb-read: a: no such stream: it was deleted'
    esdb-stream undelete a
    assert_equal "$(esdb-read --with-archive a | versions)" '0 1 2 3 4 5 '
    esdb-stream truncate --before 2 a # what retention has cut already
    assert_equal "$(esdb-read --with-archive a | versions)" '2 3 4 5 '
    scavenge --before-version 4 a
    assert_equal "$(esdb-read --with-archive a | versions)" '2 3 4 5 '
    esdb-stream truncate --before 5 a
    assert_equal "$(esdb-read --with-archive a | versions)" '5 '
    assert_equal "$(esdb-archive read a | versions)" '0 1 2 3 '
}

@test "deleted versions of a recreated stream are archived too, and can be undeleted" {
    events 6 a | esdb-append -q
    esdb-read a >all
    esdb-stream truncate --before 1 a
    esdb-scavenge -q --no-compact --erase "$(jq -r 'select(.version==2)|.event_id' all)"
    esdb-stream delete a
    events 3 a | esdb-append -q
    scavenge --keep 1 a
    assert_equal "$(keys | tr '\n' ' ')" 'a/1-5.archive a/6-7.archive '
    assert_equal "$(esdb-read --with-archive a | versions)" '6 7 8 '
    esdb-stream undelete a
    assert_equal "$(esdb-read --no-archive a | versions)" '8 '
    assert_equal "$(esdb-read --with-archive a | versions)" '1 3 4 5 6 7 8 '
    esdb-archive read a | head -n 4 | cmp - <(jq -c 'select(.version==1 or .version>2)' all)
    nothing_half
}

@test "reading or listing a stream without archives is status 4, like a missing stream" {
    { events 3 a && events 3 b; } | esdb-append -q
    scavenge --before-version 2 a
    run_split esdb-archive read typo
    assert_message 4 'esdb-archive: typo: no archived events'
    run_split esdb-archive read a typo --count
    assert_failure 4
    assert_equal "$output" 2
    run_split esdb-archive list b
    assert_message 4 'esdb-archive: b: no archived events'
    esdb-archive read a -t other
    esdb-archive read 'typo*'
    run esdb-read --with-archive 'a*' typo --count
    assert_failure 4
}

@test "events archived by another history of the store are not shown" {
    local p=$PWD/place
    esdb-init a
    events 5 s | esdb-append -q -S a
    esdb-backup -q -S a b
    events 10 s 100 | esdb-append -q -S a
    esdb-scavenge -q -S a --archive="$p" --before-version 12 --no-require-snapshot s
    assert_equal "$(esdb-read -S a --with-archive="$p" --count s)" 15
    esdb-backup -q restore b r
    run_split esdb-read -S r --with-archive="$p" --fields version s
    assert_equal "$status" 0
    assert_equal "$(lines_of <<<"$output")" 5
    # The restored store has other events there, and removes them without an archive.
    events 10 s 200 | esdb-append -q -S r
    esdb-scavenge -q -S r --before-version 8 --no-require-snapshot s
    run_split esdb-read -S r --with-archive="$p" --output data s
    assert_equal "$status" 0
    assert_equal "$(jq -c .n <<<"$output" | paste -sd ' ')" '0 1 2 3 4 203 204 205 206 207 208 209'
    # Its own archives count, and so do they after it was restored in turn.
    esdb-scavenge -q -S r --archive="$PWD/own" --before-version 10 --no-require-snapshot s
    assert_equal "$(esdb-read -S r --with-archive="$PWD/own" --count s)" 7
    esdb-backup -q -S r b2
    esdb-backup -q restore b2 again
    assert_equal "$(esdb-read -S again --with-archive="$PWD/own" --count s)" 7
}
