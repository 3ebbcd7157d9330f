#!/usr/bin/env bats
# A power loss must not leave a torn index or table under its final name, where writers would never replace it.
load ../lib/load

@test "indexes and tables are synced before they get their names" {
    new_store shop --segment-size 64K
    events 10000 orders | esdb-append -q --batch 100
    strace -y -o calls -e trace=fsync,/rename -E ASAN_OPTIONS=detect_leaks=0 esdb-verify -q --rebuild
    for kind in idx tbl; do
        run -0 sed -nE "s/^(fsync|rename).*\.$kind\..*/\1/p" calls
        assert_regex "${lines[*]} " '^(fsync rename )+$'
    done
}

@test "a scavenge syncs the folders in which it has replaced indexes and tables" {
    new_store shop --segment-size 64K
    events 1 old | esdb-append -q
    events 10000 orders | esdb-append -q --batch 100
    esdb-stream delete --hard --confirm old old
    strace -y -o calls -e trace=fsync,unlinkat,/rename -E ASAN_OPTIONS=detect_leaks=0 esdb-scavenge -q
    grep -vF .live calls | grep -A 1 '^rename.*001\.idx"' | grep '^fsync(.*/log>'
    grep -A 1 '^unlinkat.*\.tbl"' calls | grep '^fsync(.*/tables>'
}
