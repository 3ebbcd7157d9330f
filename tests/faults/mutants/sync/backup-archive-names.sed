# what: the names of a stream's archives in a backup are not made durable
# file: libcore/backup/backup_archive_folder.c
# row: backup-power directory
s/f->folder < 0 \? 0 : es_fsync\(f->folder\)/0/
