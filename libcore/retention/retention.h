/* retention.h: decides which events can be removed, and what prevents it. */
#ifndef ES_RETENTION_H
#define ES_RETENTION_H

#include "libcore/archive/locations/archive_policy.h"
#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"
#include "libcore/retention/last_locations.h"
#include "libcore/retention/plan_archives.h"

/* ---- what holds events back (retention_holds.c) ---- */

/* Finds the highest version for which the stream has a snapshot that is valid for its visible events; -1: none. *ever:
 * it had snapshots, possibly deleted ones, other than those of an earlier link. */
int es_newest_snapshot(esdb *db, struct esdb_text stream, int64_t *version, bool *ever, struct esdb_error *err);

/* Events that a subscription has not processed yet: those of certain streams from a position on. */
struct es_hold {
    uint64_t position;    /* everything before it was processed */
    uint32_t part, parts; /* partition `part` of `parts`; parts 0: not partitioned */
    bool all;             /* every stream, because names alone do not determine what it selects */
    bool with_system;     /* `all` and wildcards include system streams */
    bool literal;
    bool is_parked;                  /* of a parked event, rather than of a selector */
    bool takes_notices;              /* ESDB_WITH_ERASURES */
    bool reads_archives;             /* false for a projection, which is asked as a saved state */
    size_t name_at, name_len;        /* in es_holds.text */
    size_t streams_at, stream_count; /* each: u32 length, text; in es_holds.text */
    size_t regex_count;              /* regular expressions, which are there instead. Then it has `all` */
};
struct es_holds {
    struct es_buffer hold; /* struct es_hold */
    struct es_buffer text;
    uint64_t end_position; /* checkpoints from here on were ignored; UINT64_MAX: none */
};
int es_holds_load(esdb *db, struct es_holds *out, struct esdb_error *err);
/* The same by the checkpoints before a position. Where none of those is left, the oldest one counts. */
int es_holds_load_before(esdb *db, uint64_t end_position, struct es_holds *out, struct esdb_error *err);
void es_holds_release(struct es_holds *h);

/* Returns the lowest position that a subscription to the stream still needs; UINT64_MAX: none. *holder: name of the
 * subscription; valid as long as h. */
uint64_t es_holds_find(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder);
/* The same among those that take notices of erasures. */
uint64_t es_holds_find_notices(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder);
/* The same among those that read archives. */
uint64_t es_holds_find_in_archives(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder);
/* Warns of each subscription, projection and link whose selector spells out the name of the stream. */
void es_holds_warn_of_name(const struct es_holds *h, struct esdb_text stream);
/* Adds the JSON members that say, without its name, who selects a stream. By them, a node that was away can tell which saved
 * states may hold its events, and readers of notices that it was none of theirs, also after they are moved back. */
void es_holds_describe(const struct es_holds *h, struct esdb_text stream, struct es_buffer *metadata);

/* ---- plans ---- */

struct esdb_plan {
    struct esdb_retention r; /* without its streams */
    unsigned char store_id[16];
    struct esdb_bookmark made; /* the end of the store when the plan was made; without a history: unknown */
    uint64_t made_time_us;     /* es_bookmark_time() of that */
    struct es_buffer cuts;     /* struct esdb_cut; texts point into `names` */
    struct es_buffer names;
    struct es_holds holds;  /* loaded by the last esdb_plan_apply; cuts point to its names */
    struct es_pool holders; /* the names of the saved states that hold cuts back */
    bool by_policy;         /* no rule was given, so policies apply */
    bool by_size;           /* size limits have decided on cuts, or taken part in that */

    /* plan_archives.c */
    esdb_archive *archive; /* borrowed; NULL: none */
    struct es_archiving archiving;
    struct es_archive_policies archive_policies; /* empty if the caller's location comes first */
    struct es_last_locations last_locations;
    char *own_folder;     /* its path; owned */
    esdb_archive *opened; /* the chain of the policies' locations, while the plan is being applied */
    bool lacks_location;

    struct esdb_error unconfirmed; /* see es_plan_confirm_log(); code 0: nothing speaks against the plan */
};

/* Creates a plan without cuts. NULL: out of memory. */
esdb_plan *es_plan_new(esdb *db);
/* Copies a cut and its texts, which are usable after es_plan_complete. 0 or -ENOMEM. */
int es_plan_add(esdb_plan *p, const struct esdb_cut *cut);
void es_plan_complete(esdb_plan *p);

/* Returns what a cut takes from readers, after es_plan_load_locations(). */
struct es_loss es_plan_loss_of(const esdb_plan *p, const struct esdb_cut *cut);

/* Plans to remove all events of the streams that match the patterns of size limits, as far as the options of `r` for
 * snapshots and subscriptions allow it. */
int es_plan_make_for_size(esdb *db, const struct esdb_retention *r, const struct esdb_text *patterns, size_t count,
                          esdb_plan **out, struct esdb_error *err);

/* Returns whether the rules are for this stream. Patterns such as "*" do not match system streams. */
bool es_retention_names(const struct esdb_retention *r, struct esdb_text stream);

/* ---- for compaction and restoring too ---- */

/* Finds the oldest version of a stream that a query with these flags gives. ESDB_END: none. */
int es_oldest_version(esdb *db, struct esdb_text stream, unsigned flags, uint64_t *out, struct esdb_error *err);

/* ---- cut_sizes.c ---- */

/* Sets the bytes of each cut. No two are of the same stream. */
int es_cuts_measure(esdb *db, struct esdb_cut *cuts, size_t count, struct esdb_error *err);

#endif
