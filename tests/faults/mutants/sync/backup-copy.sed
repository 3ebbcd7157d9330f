# what: a segment that a backup copies is not made durable
# file: libcore/backup/backup_files.c
# row: backup-power copy-first
/^int es_take_file/,/^}/s/rc = es_fsync\(fd\);/rc = 0;/
