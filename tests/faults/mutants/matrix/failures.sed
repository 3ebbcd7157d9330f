# what: cursors do not report a failure of the filter
# file: libcore/filter/jq_filter.c
# row: matrix whole
s/r.verdict == ES_JQ_FAILED && !s->reports/r.verdict == ES_JQ_FAILED/
