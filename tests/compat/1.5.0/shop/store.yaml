# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 18e22435-d90c-4a78-982e-e380390bb30b
incarnation: 0xcfbcf8445c82
created_us: 1799100356936709
segment_size: 65536
durability: fsync
shared: no
