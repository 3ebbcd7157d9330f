# what: who does not know whether a dead combiner wrote an event writes it once more
# file: libcore/append/append.c
# row: together
s/ES_OWN_IDS \| ESDB_IDEMPOTENT, tail/ES_OWN_IDS, tail/
