/* provenance.h: what the log records about where derived data came from, for those who decide who may read it. */
#ifndef ES_LINK_PROVENANCE_H
#define ES_LINK_PROVENANCE_H

#include "libcore/esdb.h"

/* Sets *stream to the link's, even if it has no program. Returns the number of copies that earlier links of its name have made. */
uint64_t es_link_earlier_copies(const esdb_link *l, struct esdb_text *stream);

/* Some of the copies in the stream of a link. */
struct es_copy_range {
    uint64_t begin, end; /* versions; `end` is not included */
    enum {
        ES_COPIES_VISIBLE,
        ES_COPIES_IN_LOG, /* also those that are hidden */
        ES_COPIES_EVER,   /* also those that were removed, whose sources are no longer known */
    } which;
};

/* Checks that a verified token allows reading the events from which they descend, and moves range->begin past those that exist. ESDB_EDENIED, without a message: it
 * does not, or that cannot be known. */
int es_token_check_copies(esdb *db, const esdb_token *t, struct esdb_text stream, struct es_copy_range *range,
                          struct esdb_error *err);

/* Finds the lowest version of a stream that the state of a projection may include: the first that was visible, if only in
 * archives, when it was created. ESDB_END: there is no such state. */
int es_projection_first_version(esdb *db, struct esdb_text name, struct esdb_text stream, uint64_t *out,
                                struct esdb_error *err);

/* Calls fn with each selector that was recorded for a subscription from a position on. A result other than 0 ends this, and is
 * returned. */
int es_selectors_since(esdb *db, struct esdb_text name, uint64_t position,
                       int (*fn)(void *context, const struct esdb_query *q), void *context, struct esdb_error *err);

#endif
