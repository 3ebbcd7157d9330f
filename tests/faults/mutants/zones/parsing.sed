# what: a zone is skipped although --parse or --log-time would count its events
# file: libcore/filter/filter.c
# row: zones compare
s/if \(f->parser \|\| f->log_time\)/if (0)/
