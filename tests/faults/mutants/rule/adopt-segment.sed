# what: a segment that a dead writer made is not adopted
# file: libcore/log/log_tail.c
# row: kill-syscalls roll
s/if \(!t->rolled \|\| es_segment_stat/if (1 || es_segment_stat/
