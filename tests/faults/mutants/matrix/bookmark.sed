# what: a bookmark fits every history
# file: libcore/index/bookmark.c
# row: matrix whole
s/b->history\[0\] \? b->history : NULL, last_epoch_us, err\)/NULL, last_epoch_us, err)/
