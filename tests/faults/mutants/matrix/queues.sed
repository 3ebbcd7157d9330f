# what: a waiting event is read again as it was stored, visible or not
# file: libcore/query/cursor.c
# row: matrix whole
s/ES_OMITS_SILENTLY \| kept \|/ES_OMITS_SILENTLY | kept | ES_WITH_HIDDEN |/
