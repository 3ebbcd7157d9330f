# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: bb44984e-8400-412d-9922-45b93d4af88c
incarnation: 0xf029664c46b9
created_us: 1799417550497095
segment_size: 65536
durability: fsync
shared: no
