# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: acf028f4-eb18-4c28-bfb0-b8b283346f6b
incarnation: 0xaf83e76901e
created_us: 1798872323692330
segment_size: 65536
durability: fsync
shared: no
