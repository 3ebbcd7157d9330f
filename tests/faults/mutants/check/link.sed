# what: the check of a link of the live index is not tested
# file: format/live_index.c
# row: flips random
s/if \(word >> 32 != .*/if (link_check(t, place) == 1)/
