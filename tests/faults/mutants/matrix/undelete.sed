# what: undelete names nobody
# file: libcore/link/undelete.c
# row: matrix whole
s/^    (es_visit_readers\(.*)$/    if (!db)\n        \1/
