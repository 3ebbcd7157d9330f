# what: the name of a new store is not made durable
# file: libcore/store/create.c
# row: power-loss init
s/rc = es_sync_parent\(db->path\);/rc = 0;/
