# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: aa9a6576-7993-4eb9-83d1-c3f86dab2849
incarnation: 0x675573920e6a
created_us: 1798640000613361
segment_size: 65536
durability: fsync
shared: no
