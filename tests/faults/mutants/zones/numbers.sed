# what: a zone is skipped although a number has another spelling there
# file: libcore/filter/native/zone_probe.c
# row: zones compare
s/return ~natural \| with_member/return with_member/
