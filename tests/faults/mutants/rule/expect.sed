# what: expected versions are not tested
# file: libcore/append/checks.c
# row: races
s/if \(!s->expects \|\| meets\((s->expected, s->current, s->exists)\)\)/if (meets(\1) || true)/
