# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: 2f98869d-c7b9-4e86-a050-20ab935b257b
incarnation: 0xadf93fd75050
created_us: 1798705038681312
segment_size: 65536
durability: fsync
shared: no
backup: yes
