# what: expected versions are not tested
# file: libcore/append/checks.c
# row: races
s/if \(s->expects && !meets\(s\)\)$/if (!meets(s) \&\& false)/
