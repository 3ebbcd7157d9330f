# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 6e5b2b58-c824-4194-b603-2353bfbb48fb
incarnation: 0xc6eaf9c860cb
created_us: 1799417548499702
segment_size: 65536
durability: fsync
shared: no
