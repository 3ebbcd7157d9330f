/* holders.h: tells which saved states hold events or archives back, and what releases them.
 *
 * esdb cannot tell a rare job from one that was edited or retired, so it names each kind of snapshot once, with the time at which that
 * last saved and the command that deletes it. The time is the latest in all streams that the command would reach. */
#ifndef ES_RETENTION_HOLDERS_H
#define ES_RETENTION_HOLDERS_H

#include "libcore/retention/needs.h"

struct es_holder {
    bool is_projection;
    struct esdb_text name; /* of the projection or the kind */
    struct es_few_streams streams;
    struct esdb_text prefix; /* of the names of all these streams. The stream of a link has holders of its own */
};

/* All zero: none. */
struct es_holders {
    struct es_buffer list; /* struct es_holder */
    struct es_pool texts;
};
void es_holders_release(struct es_holders *all);

/* Call it at most once for each holder and stream. The texts are copied. */
int es_holders_add(struct es_holders *all, bool is_projection, struct esdb_text name, struct esdb_text stream,
                   struct esdb_error *err);
int es_holders_add_plan(struct es_holders *all, const esdb_plan *p, struct esdb_error *err);

/* Adds the kinds that no longer hold events, but whose last snapshot keeps a policy from removing the records after it. */
int es_holders_add_left_behind(struct es_holders *all, esdb *db, struct esdb_error *err);

#define ES_HOLDER_ROOM (4 * ES_WARNING_ROOM)
struct es_holder_words {
    char streams[ES_WARNING_ROOM];
    char who[ES_WARNING_ROOM];    /* "the fold 'tagged', which last saved a snapshot at TIME" */
    char command[ES_HOLDER_ROOM]; /* that releases the streams */
};
/* `store` is a word of the shell. */
void es_holder_describe(esdb *db, const struct es_holder *h, const char *store, struct es_holder_words *out);

/* Gives a notice for each. `what` is kept, such as "events". */
void es_holders_tell(esdb *db, const struct es_holders *all, const char *what);

#endif
