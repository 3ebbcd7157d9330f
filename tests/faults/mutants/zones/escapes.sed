# what: the escapes in an object are not decoded for its marks
# file: libcore/index/zone_builder.c
# row: zones compare
s/^        add_decoded\(text, json\);/        (void)add_decoded;/
