# what: the name of a new file is not made durable
# file: libcore/files/handle.c
# row: power-loss roll|init
s/ES_SYNC_CONTENT \| ES_SYNC_NAME/ES_SYNC_CONTENT/
