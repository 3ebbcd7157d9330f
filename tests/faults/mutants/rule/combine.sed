# what: who does not know whether a dead combiner wrote an event writes it once more
# file: libcore/append/append.c
# row: together
s/flags \| ESDB_IDEMPOTENT, tail/flags, tail/
