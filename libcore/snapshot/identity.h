/* identity.h: what the metadata of a snapshot say about who has computed its state, and how (FORMAT.md, "Snapshots"). */
#ifndef ES_SNAPSHOT_IDENTITY_H
#define ES_SNAPSHOT_IDENTITY_H

#include "libcore/esdb.h"

/* The words that follow the program in the signature of a fold. */
#define ES_SIGNATURE_INIT " init "
#define ES_SIGNATURE_UPCAST " upcast"
#define ES_SIGNATURE_ZONE " zone "
#define ES_SIGNATURE_SKIPS " skip-invalid"

enum es_saver {
    ES_SAVER_UNNAMED,   /* a program or a user; such a snapshot replaces the earlier ones of its version */
    ES_SAVER_PROGRAM,   /* a program that has named its kind, so that it replaces no snapshot of another kind */
    ES_SAVER_AGGREGATE, /* a program that has loaded the stream as an aggregate */
    ES_SAVER_FOLD,      /* a fold, or somebody who has named one */
};

/* The texts are JSON values that point into the metadata. at == NULL: there is no such member. */
struct es_snapshot_identity {
    enum es_saver saver;
    struct esdb_text fold;      /* its signature */
    struct esdb_text replaces;  /* the signature of the fold whose state it has taken over */
    struct esdb_text schemas;   /* with which the fold has upcast the events */
    struct esdb_text aggregate; /* how the events were loaded */
    uint64_t computed_end;      /* the fold itself has computed the state of the versions before this one; 0: unknown */
    bool upcasts;               /* the fold or the load of the aggregate did */
    bool is_from_program; /* a fold of 1.5 or earlier has continued, unasked, from a snapshot that names no fold */
};

struct es_snapshot_identity es_snapshot_identify(struct esdb_text metadata);

/* Returns what users call the kind of a snapshot: the signature of its fold, or one of these words. It points into the metadata. */
#define ES_KIND_OF_AGGREGATES "aggregate"
#define ES_KIND_OF_PROGRAMS "program"
struct esdb_text es_snapshot_kind_name(const struct es_snapshot_identity *id);

/* Says whether a snapshot is wanted. */
typedef bool es_snapshot_filter_fn(void *context, const struct es_snapshot_identity *id);

/* A filter: no fold has saved the snapshot. A fold's state has a form of its own, from which a program could not continue. */
bool es_snapshot_is_programs(void *unused, const struct es_snapshot_identity *id);

#endif
