# An esdb store. Made by esdb-init; do not edit while the store is in use.
format: 1
features_optional: 0x1
features_required: 0x8
store_id: 318ba780-65e6-42ae-ad2b-6718cab8448c
incarnation: 0xfe023064cae3
created_us: 1798918024374793
segment_size: 65536
durability: fsync
shared: no
