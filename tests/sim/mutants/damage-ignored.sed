# what: a node begins without a look at its log's events
# file: libcore/replica/replica.c
# store: disk
/^int es_replica_walk_on/,/^}/s/if \(membership \|\| !fn\)/if (membership)/
