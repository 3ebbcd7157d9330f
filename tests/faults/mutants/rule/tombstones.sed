# what: head is not told that a frame hides events of a stream
# file: libcore/append/append.c
# row: kill-tombstones
/^ *es_head_set_tombstones\(db, tail->mark\.end_position/d
s/^    if \(b->has_tombstones\) \/\*.*/    (void)es_head_set_tombstones;/
