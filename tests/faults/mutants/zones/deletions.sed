# what: a scan skips the zones that have deletions
# file: libcore/query/leaps.c
# row: zones compare
s/\? FMT_FACT_NO_SYSTEM : FMT_FACT_NO_META/? FMT_FACT_NO_SYSTEM : 0/
