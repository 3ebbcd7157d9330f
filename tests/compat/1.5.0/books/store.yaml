# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: 109264d3-a727-4596-85ef-86f00bcea7be
incarnation: 0xfdff951d1087
created_us: 1799100358829151
segment_size: 65536
durability: fsync
shared: no
