# what: a running request is not checked against the links that it reads
# file: serve/auth/sources.c
# row: matrix whole
s/^    if \(end == before.checked_end\)$/    if (end >= before.checked_end)/; s/if \(e->version < link->earlier_copies &&/if (e->version == UINT64_MAX \&\&/
