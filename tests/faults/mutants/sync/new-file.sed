# what: a new file gets its name before its content is durable
# file: libcore/files/handle.c
# row: power-loss roll|init
s/ES_SYNC_CONTENT \| ES_SYNC_NAME/ES_SYNC_NAME/
