/* holders.h: tells which saved states hold events or archives back, and what releases them.
 *
 * esdb cannot tell a rare job from one that was edited or retired, so it names each kind of snapshot, with the time at which that
 * last saved and the command that deletes it. The time is the latest in all streams that the command would reach. Unrelated jobs can
 * have the same kind, so one command is only for streams whose names agree up to and including the first character that is no letter. */
#ifndef ES_RETENTION_HOLDERS_H
#define ES_RETENTION_HOLDERS_H

#include "libcore/retention/needs.h"

enum es_holder_case {
    ES_HOLDER_PROJECTION,
    ES_HOLDER_BEHIND, /* another kind has a newer snapshot */
    ES_HOLDER_NEWEST, /* none has */
    ES_HOLDER_LOST, /* the kind can save no other snapshot. It may be well in similar streams, so each is named alone */
    ES_HOLDER_DELETED /* the stream has had snapshots, but has no kind left */
};

struct es_holder {
    enum es_holder_case is;
    struct esdb_text name; /* of the projection or the kind */
    bool is_unfit;         /* the kind cannot go on from its snapshot, which was made with other schemas */
    struct es_few_streams streams;
    struct esdb_text prefix; /* of the names of all these streams */
    uint64_t unnamed;        /* other streams that are held in the same way, for which there are too many messages */
};

/* Set `db`, and zero the rest. */
struct es_holders {
    esdb *db;
    bool is_by_policy;     /* or by a size limit, so that a stream without snapshots can be declared a log */
    struct es_buffer list; /* struct es_holder */
    struct es_pool texts;
    struct es_snapshot_kinds kinds; /* of the last stream */
};
void es_holders_release(struct es_holders *all);

/* Call it at most once for each holder and stream. The texts are copied. */
int es_holders_add(struct es_holders *all, bool is_projection, struct esdb_text name, struct esdb_text stream,
                   struct esdb_error *err);
int es_holders_add_plan(struct es_holders *all, const esdb_plan *p, struct esdb_error *err);

/* Adds the kinds that no longer hold events, but whose last snapshot keeps a policy from removing the records after it. */
int es_holders_add_left_behind(struct es_holders *all, struct esdb_error *err);

#define ES_HOLDER_ROOM (8 * ES_WARNING_ROOM)
struct es_holder_words {
    char streams[ES_WARNING_ROOM];
    char who[ES_WARNING_ROOM];    /* "the fold 'tagged', which last saved a snapshot at TIME" */
    char advice[ES_WARNING_ROOM]; /* "let it save a newer one" */
    const char *when;             /* to run the command: "if it is no longer used" */
    char command[ES_HOLDER_ROOM]; /* that releases the streams */
    char others[ES_WARNING_ROOM]; /* a sentence about the unnamed streams; "": there are none */
};
/* `store` is a word of the shell. */
void es_holder_describe(const struct es_holders *all, const struct es_holder *h, const char *store,
                        struct es_holder_words *out);

/* Gives notices for each. `what` is kept, such as "events". */
void es_holders_tell(const struct es_holders *all, const char *what);

#endif
