# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: 4070422a-ffde-47d3-a6f0-a88b770e304f
incarnation: 0x6b25291eebe8
created_us: 1798521240147757
segment_size: 65536
durability: fsync
shared: no
