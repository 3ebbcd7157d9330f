# what: head is not told that a frame hides events of a stream
# file: libcore/append/append.c
# row: kill-tombstones
/^ *es_head_set_tombstones\(db, tail->mark\.end_position/d
s/^    if \(es_batch_has_tombstones\(b\)\) \/\*.*/    (void)es_head_set_tombstones;/
