# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: 62955fc6-410c-46e3-9242-c92af493ec80
incarnation: 0xb9fdd1bcb1b4
created_us: 1798639999338065
segment_size: 65536
durability: fsync
shared: no
