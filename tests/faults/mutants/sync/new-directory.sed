# what: the name of a new backup or of a restored store is not made durable
# file: libcore/files/new_directory.c
# row: backup-power directory-first|restore
s/rc = es_fsync\(n->parent\);/rc = 0;/
