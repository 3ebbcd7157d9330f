# what: the earlier backup is emptied before the new one has taken its place for good
# file: libcore/files/new_directory.c
# row: backup-power directory-again
s/es_fsync\(n->parent\) == 0 && empty/empty/
