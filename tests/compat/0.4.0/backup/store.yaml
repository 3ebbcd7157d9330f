# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 1602ee09-5d7e-49c8-948d-b0cabaf81798
incarnation: 0x65683f8c2c35
created_us: 1798521232087742
segment_size: 65536
durability: fsync
shared: no
backup: yes
