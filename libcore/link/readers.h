/* readers.h: the subscriptions, projections and links of a store, for a command that names those that it has affected.
 * Once it has committed, a reader that cannot be examined is a warning too, and never an error. */
#ifndef ES_LINK_READERS_H
#define ES_LINK_READERS_H

#include "libcore/esdb.h"

enum es_reader_kind {
    ES_READER_SUBSCRIPTION,
    ES_READER_PROJECTION,
    ES_READER_LINK,
    ES_READER_VIEW /* a link without a program, which has no checkpoint */
};

/* Valid during the call that gets it. */
struct es_named_reader {
    enum es_reader_kind kind;
    const char *noun, *name;   /* as in "subscription mailer" */
    struct esdb_text selector; /* JSON */
    const struct esdb_query *selection;
    uint64_t start, position; /* it has passed the positions from start to before position */
    bool is_running;          /* then it may be anywhere after that */
    bool reads_archives;
};

struct es_reader_visit {
    esdb *db;
    struct esdb_text stream; /* of a subscription with partitions, take the one that gets it; at == NULL: the whole */
    int (*check)(const void *context, const struct es_named_reader *reader,
                 struct esdb_error *err); /* negative: an error */
    const void *context;
};

/* Call v->check for one subscription or projection, or for one link. ESDB_ENOTFOUND: it does not exist. */
int es_visit_subscription(const struct es_reader_visit *v, struct esdb_text name, struct esdb_error *err);
int es_visit_link(const struct es_reader_visit *v, struct esdb_text name, struct esdb_error *err);

/* Calls it for every reader. `subject` names what was changed, for the warnings about errors. */
void es_visit_readers(const struct es_reader_visit *v, struct esdb_text subject);

/* The same before a change: stops at the first reader that cannot be examined. */
int es_check_readers(const struct es_reader_visit *v, struct esdb_error *err);

/* Returns 0 if the stream is among those of the selection, ESDB_END if not, or an error. */
int es_find_selected_stream(const struct esdb_query *selection, struct esdb_text stream, struct esdb_error *err);

/* Finds the first event of one stream that `selection` selects. ESDB_END: there is none. */
int es_first_selected(esdb *db, const struct esdb_query *selection, struct esdb_text stream, uint64_t *position,
                      struct esdb_error *err);

/* Returns the selection with deleted and truncated events. It does not start jq, which a server leaves to its tools,
 * so what only jq could rule out counts as selected. */
struct esdb_query es_selection_with_hidden(const struct esdb_query *selection);

#endif
