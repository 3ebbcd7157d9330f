# what: the table of system streams says nothing
# file: format/system_streams.c
# row: matrix whole
s/return row && row->flags & flags;/return row \&\& row->flags \& flags \& FMT_HOLDS_POSITIONS;/
