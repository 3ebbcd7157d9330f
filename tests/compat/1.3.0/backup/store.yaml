# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 6e3ed98b-155a-4adc-99bd-aacbea9a3c28
incarnation: 0xd8c00454619e
created_us: 1798918021793919
segment_size: 65536
durability: fsync
shared: no
backup: yes
