# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: d19ba4dd-be3e-4e7e-a4bd-c9b6d4804d4c
incarnation: 0x1f080efb2614
created_us: 1798705051310325
segment_size: 65536
durability: fsync
shared: no
