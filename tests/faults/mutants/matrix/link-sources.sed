# what: a running request is not checked against the links that it reads
# file: serve/auth/sources.c
# row: matrix whole
s/^    if \(end == s->checked_end\)$/    if (end >= s->checked_end)/; s/if \(e->version < link->earlier_copies &&/if (e->version == UINT64_MAX \&\&/
