# what: a node whose disk hangs takes frames for which it must first sync
# file: replicate/raft/full_disk.c
# store: memory
s/d->stalled && needs_sync_first/false \&\& needs_sync_first/
