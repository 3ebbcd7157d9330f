# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x0
features_required: 0x0
store_id: dadc634c-b6e3-4848-9506-d5f60278943f
incarnation: 0x49ff64938f53
created_us: 1798291135139969
segment_size: 65536
durability: fsync
shared: no
backup: yes
