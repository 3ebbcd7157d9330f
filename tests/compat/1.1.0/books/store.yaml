# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: ccf5d0d9-f7dc-424d-a38b-d50667585239
incarnation: 0x87d7babbb71e
created_us: 1798781600085599
segment_size: 65536
durability: fsync
shared: no
