# what: a node begins without a look at its log's events
# file: libcore/replica/replica.c
# store: disk
/^static int check_next/,/^}/s/return check_frame\(/return 0 \&\& check_frame(/
