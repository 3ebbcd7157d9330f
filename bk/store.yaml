# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: a2ea60e3-5a55-4d29-9429-9723e0d8d125
incarnation: 0x383e043f6eb9
created_us: 1799530424135658
segment_size: 65536
durability: fsync
shared: no
backup: yes
