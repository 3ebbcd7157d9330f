# what: a projection does not record where its copies came from
# file: libcore/query/projection.c
# row: matrix whole
s/if \(s->is_any \|\| !row \|\| !\(row->flags & FMT_HOLDS_COPIES\)\)/if (s->is_any || !row || row->flags)/
