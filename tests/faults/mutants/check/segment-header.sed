# what: the checksum of a segment's header is not tested
# file: format/segment_format.c
# row: flips every
s/ \|\| fmt_checksum\(at, AT_CHECKSUM\) != .*/;/
