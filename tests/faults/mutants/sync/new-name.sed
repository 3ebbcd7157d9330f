# what: the name of a new file is not made durable
# file: libcore/files/handle.c
# row: power-loss roll|init
s/return es_fsync\(dir\);/return 0;/
