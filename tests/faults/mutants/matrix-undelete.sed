# what: undelete names nobody
# file: libcore/link/undelete.c
# row: matrix whole
s/^    if \(rc != 0\)$/    if (rc != 0 || db)/
