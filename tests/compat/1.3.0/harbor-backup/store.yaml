# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 8c800f66-a8dc-4716-8b22-4c6412715b1a
incarnation: 0x1b0a6e878947
created_us: 1798918048602987
segment_size: 65536
durability: fsync
shared: no
backup: yes
