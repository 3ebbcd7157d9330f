# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x0
store_id: b27a01ee-3add-42ff-8313-50e28ae42926
incarnation: 0x34b9467398ad
created_us: 1799417585801799
segment_size: 5242880
durability: fsync
shared: no
