# what: a waiting event is read again as it was stored, visible or not
# file: libcore/query/cursor.c
# row: matrix whole
s/return ESDB_ALL \| kept \|/return ESDB_ALL | kept | ES_WITH_HIDDEN |/
