# what: undelete names nobody
# file: libcore/link/undelete.c
# row: matrix whole
s/^    (check_each\(&r, .*)$/    if (!db)\n        \1/
