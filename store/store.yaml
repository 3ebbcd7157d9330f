# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: cf392367-d944-4cd9-bbb9-e0c74f55b7d8
incarnation: 0x81cac0ae589b
created_us: 1799530428796354
segment_size: 65536
durability: fsync
shared: no
