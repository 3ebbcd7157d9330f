# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: c511a0d6-29d8-4001-87fa-31b2d9628688
incarnation: 0xc554956fe113
created_us: 1798705044737670
segment_size: 65536
durability: fsync
shared: no
