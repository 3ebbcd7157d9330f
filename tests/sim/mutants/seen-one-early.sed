# what: a condition conflicts with the last event that it has seen
# file: libcore/append/condition_search.c
# store: disk
s/\(uint32_t\)\(from - first\)/(uint32_t)(from - first - 1)/
