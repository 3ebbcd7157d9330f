# what: the check of an entry of the live index is not tested
# file: libcore/index/live_find.c
# row: flips random
s/out->check == fmt_live_entry_check\(out, ordinal\)/true/
