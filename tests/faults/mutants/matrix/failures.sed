# what: cursors do not report a failure of the filter
# file: libcore/filter/jq_filter.c
# row: matrix whole
s/passes = failed \? s->reports :/passes = failed ? false :/
