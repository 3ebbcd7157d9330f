# what: a token is not checked again when data leaves
# file: serve/auth/access.c
# row: matrix whole
s/^    rc = esdb_token_check\(access, x->grants->token, .*$/    rc = 0;/
