# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: f4835ffe-1c24-42da-8fef-1f77798fc5f0
incarnation: 0x89783ff75174
created_us: 1798639998086949
segment_size: 65536
durability: fsync
shared: no
backup: yes
