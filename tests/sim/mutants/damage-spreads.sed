# what: a leader sends frames that are damaged on its disk
# file: libcore/replica/replica.c
# store: disk
/^int es_replica_read/,/^}/s/rc = check_frame\(r, seg, &f\.mark, len, &why\);/rc = 0;/
