/* diff.h: esdb_diff() for the beginnings of two logs, with the causes of what differs. */
#ifndef ES_BACKUP_DIFF_H
#define ES_BACKUP_DIFF_H

#include "libcore/esdb.h"

struct es_diff_options {
    uint64_t end_position[2]; /* in each store: events from there on are ignored; UINT64_MAX: none is */
    void (*progress)(void *context, uint64_t done, uint64_t total); /* may be NULL */
    void *context;
};

/* Each event that `all` counts as different, or as in one store only, is counted here once more, by its cause. */
struct es_diff_result {
    struct esdb_diff_result all;
    uint64_t newer[2];     /* this store has it after the end of the other one */
    uint64_t erased[2];    /* this store records that it was erased, or its stream permanently deleted */
    uint64_t scavenged[2]; /* this store has truncated and removed it, or has replaced it with a later record */
    uint64_t unexplained;
    uint64_t first_unexplained;   /* its position */
    const char *what_unexplained; /* as all.what */
};

int es_diff(esdb *a, esdb *b, const struct es_diff_options *o, struct es_diff_result *out, struct esdb_error *err);

#endif
