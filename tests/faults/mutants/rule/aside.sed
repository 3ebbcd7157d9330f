# what: an unfinished append is zeroed without being kept in quarantine/
# file: libcore/log/recover.c
# row: mishaps tear
s/int rc = es_set_aside\(db, s, err\);/int rc = 0;/
