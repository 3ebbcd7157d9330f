# what: cursors do not report what retention has removed
# file: libcore/query/removals.c
# row: matrix whole
s/if \(from >= end \|\| q->from_position >= end\)/if (from >= end || end > 0)/
