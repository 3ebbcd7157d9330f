# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: e17e74cf-ed76-42a7-8c29-259e503e6357
incarnation: 0xd4591ebdbae2
created_us: 1798781603948532
segment_size: 65536
durability: fsync
shared: no
