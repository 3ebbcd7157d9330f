/* seek.h: a seek that a user has asked for, and what it does to the delivery.
 *
 * Finding that out reads the log between the two positions, so a script pays for it only if it asks, or names a future time. */
#ifndef ES_SUBSCRIPTION_SEEK_H
#define ES_SUBSCRIPTION_SEEK_H

#include "libcore/esdb.h"

struct es_seek {
    uint64_t position;
    uint64_t epoch_us;              /* the time by which the user has named that position; 0: none */
    const struct esdb_query *query; /* replaces the selector; NULL: it stays */
    unsigned flags;                 /* of esdb_subscription_seek() */
};

struct es_seek_effect {
    uint64_t previous;          /* checkpoint; the lowest, if there are partitions */
    uint64_t skipped, repeated; /* selected events between the old checkpoint and the new one */
    bool lacks_removed;         /* others would be repeated, but retention or a truncation has removed them */
    bool lacks_archived;        /* and some of those are in archives */
};

/* As esdb_subscription_seek(), and then tells a person of the effect. Warns if a time that lies ahead has skipped events. */
int es_seek_carry_out(esdb_subscription *s, const struct es_seek *seek, struct esdb_error *err);

/* Finds the effect of a seek without a query, and changes nothing. It fails and warns as the seek would, except that a holder is no
 * obstacle. */
int es_seek_preview(esdb_subscription *s, const struct es_seek *seek, struct es_seek_effect *out,
                    struct esdb_error *err);

/* Calls say() with each sentence about an effect. */
void es_seek_describe(const struct es_seek_effect *effect, const char *name,
                      void (*say)(const char *format, ...) __attribute__((format(printf, 1, 2))));

#endif
