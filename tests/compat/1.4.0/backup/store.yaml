# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 8601e583-a4ea-4ddd-ac31-9bba5dd499f2
incarnation: 0xd6c5d002c216
created_us: 1799042015441671
segment_size: 65536
durability: fsync
shared: no
backup: yes
