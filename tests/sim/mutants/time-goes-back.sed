# what: a leader whose clock is behind stamps events with an earlier time than the last one
# file: libcore/append/append.c
# store: disk
s/if \(wanted > epoch_us\)/if (1)/
