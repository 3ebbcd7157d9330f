# what: a running request is not checked against the links that it reads
# file: serve/auth/sources.c
# row: matrix whole
s/^        s->is_watched = look_at_log\(r, (.*)\);$/        return look_at_log(r, \1);/; s/if \(e->version < link->earlier_copies &&/if (e->version == UINT64_MAX \&\&/
