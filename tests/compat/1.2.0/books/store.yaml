# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: d2bdeedb-656d-4633-94ac-f9e2fad44015
incarnation: 0xee1f34480a62
created_us: 1798872322746128
segment_size: 65536
durability: fsync
shared: no
