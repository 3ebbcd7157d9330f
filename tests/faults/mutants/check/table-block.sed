# what: the checksum of a block of an index is not tested
# file: format/table_format.c
# row: flips random
s/return fmt_checksum\(block, AT_CHECKSUM\) == .*/return block != NULL;/
