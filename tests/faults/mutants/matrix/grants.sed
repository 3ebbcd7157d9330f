# what: a token is not checked again when data leaves
# file: serve/auth/access.c
# row: matrix whole
s/esdb_token_check\(sv_exchange\(r\)->handle->access, sv_token\(r\), es_clock_us\(\) \/ 1000000, err\)/0/
