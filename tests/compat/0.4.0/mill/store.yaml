# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x10
store_id: d8fc91e6-8554-4623-8a41-1d9652d0c975
incarnation: 0xb47a250e01a1
created_us: 1798521726747085
segment_size: 65536
durability: fsync
shared: no
