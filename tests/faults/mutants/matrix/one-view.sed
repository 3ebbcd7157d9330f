# what: the server keeps answering from a store that was replaced
# file: serve/http/handles.c
# row: matrix whole
s/!h \|\| h->generation != s->generation \|\|/!h ||/
