# what: a bookmark fits every history
# file: libcore/index/bookmark.c
# row: matrix whole
s/b->history\[0\] \? b->history : NULL, err\)/NULL, err)/
