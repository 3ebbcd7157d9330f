# what: what is left of a torn frame is not zeroed
# file: libcore/log/log_tail.c
# row: kill-syscalls torn
s/rc = es_zero_rest\(db, t->mark\.end_offset\);/rc = 0;/
