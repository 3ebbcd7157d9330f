# what: the tail that is chained to is not looked at
# file: libcore/log/log_tail.c
# row: flips tail
s/^    if \(!whole\)$/    if (0)/
