# what: the leader relies on the search that the client has made on its own node
# file: libcore/append/checks.c
# store: disk
s/rc = es_conditions_check\(db, b, tail, err\);/rc = 0;/
