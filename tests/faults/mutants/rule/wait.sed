# what: a receipt does not wait for the sync
# file: libcore/log/commit.c
# row: power-loss many
s/^    struct es_wait wait = .*/    if (db) return 0;\n&/
