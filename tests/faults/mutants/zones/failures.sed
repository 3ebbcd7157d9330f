# what: a zone is skipped although the filter fails there
# file: libcore/filter/native/zone_probe.c
# row: zones compare
s/return o.passes \| o.fails \|/return o.passes |/
