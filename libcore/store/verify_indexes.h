/* verify_indexes.h: compares the indexes of sealed segments, the zones of the active one, and the stream directory, with the log. A difference that a
 * running compaction explains is no finding. */
#ifndef ES_STORE_VERIFY_INDEXES_H
#define ES_STORE_VERIFY_INDEXES_H

#include "libcore/esdb.h"

struct es_index_check {
    esdb *db;
    bool log_is_damaged; /* this changes the advice */
    struct esdb_error *err;
    bool has_finding; /* result: a check finds at most one fault */
    struct esdb_finding finding;
};

/* `name` and `active` are segments. A finding is no error: they then return 0. */
int es_verify_index(struct es_index_check *c, uint64_t name);
int es_verify_zones(struct es_index_check *c, uint64_t active);
int es_verify_directory(struct es_index_check *c, uint64_t active);

#endif
