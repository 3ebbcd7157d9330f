# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x0
features_required: 0x8
store_id: 50f5bb87-c2f3-4704-981e-097e32fd2013
incarnation: 0xfc3be60b96d2
created_us: 1798424436995190
segment_size: 65536
durability: fsync
shared: no
