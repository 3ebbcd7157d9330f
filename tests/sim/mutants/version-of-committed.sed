# what: expected versions are not checked
# file: libcore/append/checks.c
# store: disk
s/if \(!s->expects \|\| meets\((s->expected, s->current, s->exists)\)\)/if (meets(\1) || true)/
