# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: d87fe2e8-30e5-43f3-8dc3-a1d26323446b
incarnation: 0x32fcedb143c0
created_us: 1799100374935527
segment_size: 65536
durability: fsync
shared: no
