# what: the folders of a backup's archives are not made durable
# file: libcore/backup/backup_archive_folder.c
# row: backup-power directory
s/rc = es_fsync\(f.top\);/rc = 0;/
