# what: after a cut stale bytes stand behind the end, and are taken for frames
# file: libcore/replica/replica.c libcore/log/log_tail.c format/segment_format.c
# store: disk
/^static int cut_to/,/^}/s/rc = es_ftruncate\(db->active\.fd, m->end_offset\);/rc = 0;/
s/\|\| f\.prev_checksum != m->checksum\)/)/
s/if \(f->prev_checksum != w->prev_checksum\)/if (0)/
