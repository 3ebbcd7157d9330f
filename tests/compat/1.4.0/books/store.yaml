# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: 4ccb8d5f-0020-42fd-a8a2-cb54607b2eac
incarnation: 0x714859be8570
created_us: 1799042016470170
segment_size: 65536
durability: fsync
shared: no
