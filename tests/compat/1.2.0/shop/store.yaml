# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 500cb09a-b5f1-47bd-99ac-991f6fa15134
incarnation: 0x590487af64a3
created_us: 1798872321918784
segment_size: 65536
durability: fsync
shared: no
