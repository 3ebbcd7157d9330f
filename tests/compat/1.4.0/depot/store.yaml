# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x5
features_required: 0x0
store_id: 13243703-a23b-4c18-a7ce-002b9a421b9a
incarnation: 0xe3bc30112741
created_us: 1799042017468395
segment_size: 65536
durability: fsync
shared: no
restored_position: 611
