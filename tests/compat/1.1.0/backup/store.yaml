# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: a174ad83-7d41-401e-92d1-c04c5154b493
incarnation: 0x27193449d634
created_us: 1798781597449499
segment_size: 65536
durability: fsync
shared: no
backup: yes
