# what: a running cursor returns what is erased meanwhile
# file: libcore/query/cursor.c
# row: matrix whole
s/return es_erasure_watch_ask/return c->db ? 0 : es_erasure_watch_ask/
