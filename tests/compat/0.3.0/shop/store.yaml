# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x0
features_required: 0x0
store_id: 6d7b6859-ef4e-4724-8018-3e309293ef9f
incarnation: 0xb7d27e0fb48b
created_us: 1798424436050338
segment_size: 65536
durability: fsync
shared: no
