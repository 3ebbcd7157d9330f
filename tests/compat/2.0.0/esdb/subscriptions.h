/* Durable subscriptions. Include esdb.h, not this file. Most programs only need esdb_consume() (esdb/consume.h).
 *
 * A subscription has a name, a selector (which events it wants) and a position: everything before it has been
 * processed. It is stored as events in the system stream "$sub:NAME"; names follow the rules for user streams. Only its
 * holder advances it, one process at a time; if that process dies, the subscription is released immediately. Do not
 * open the same subscription twice on one handle (esdb *): its lock does not exclude its owner. */
#ifndef ESDB_SUBSCRIPTIONS_H
#define ESDB_SUBSCRIPTIONS_H

/* Encodes the selector of a query as canonical JSON: streams, the filters (types ... select) and their flags, but not
 * the partition. Strings must be UTF-8. Free *json with free(). ESDB_EUSAGE: the query cannot be encoded. */
ESDB_API int esdb_selector_write(const struct esdb_query *q, char **json, struct esdb_error *err);

/* Decodes a selector. Its query is valid until esdb_selector_close(). ESDB_EUSAGE: unknown member. */
typedef struct esdb_selector esdb_selector;
ESDB_API int esdb_selector_read(struct esdb_text json, esdb_selector **out, struct esdb_error *err);
ESDB_API const struct esdb_query *esdb_selector_query(const esdb_selector *s);
ESDB_API void esdb_selector_close(esdb_selector *s); /* NULL is allowed */

/* Event counts since the subscription was created. */
struct esdb_subscription_counts {
    uint64_t delivered, retried, parked, dropped;
    uint64_t warned; /* warnings about too many waiting events */
};

typedef struct esdb_subscription esdb_subscription;

struct esdb_subscription_info {
    struct esdb_text name;
    struct esdb_text selector; /* JSON */
    uint64_t start;            /* initial position */
    uint64_t position;         /* everything before it has been processed */
    uint64_t epoch;            /* of the latest claim; 0: never held */
    uint64_t created_us, saved_us;
    uint32_t parts, part;  /* 0: not partitioned */
    uint32_t parts_held;   /* partitions held by running processes on this host */
    uint32_t members;      /* processes in its group */
    bool group;            /* its partitions are shared among the members of a group */
    struct esdb_text host; /* of the latest holder; len 0: none */
    uint64_t pid, since_us;
    bool held; /* by a running process on this host, or by a lease of another node of a replicated store */
    /* Replicated stores only. node: raft id of the holder's node; 0: never held. lease_ms: how long after the holder's
     * latest event no other node may take over; 0: released. lease_left_ms: the rest of that time, according to the
     * clocks. lapsing: the lease seems to have expired, but has not been observed for long enough. */
    uint64_t node, lease_ms, lease_left_ms;
    bool lapsing;
    struct esdb_subscription_counts counts;
};

/* Opens a subscription, or partition `part` of it (1 .. parts; 0: the whole), without holding it. Close *out before db.
 * ESDB_ENOTFOUND: no such subscription. ESDB_EINVALID: invalid name. */
ESDB_API int esdb_subscription_open(esdb *db, struct esdb_text name, uint32_t part, esdb_subscription **out,
                                    struct esdb_error *err);

/* Creates and opens a subscription. parts: number of partitions, or 0. An invalid query is rejected before anything is
 * recorded. ESDB_ECONFLICT: it already exists. ESDB_ENOTFOUND: `start` is beyond the end of the store.
 * ESDB_EINCOMPLETE: it would miss archived events, and the query lacks ESDB_NO_ARCHIVE. Other errors as for
 * esdb_cursor_open() and esdb_append(). */
ESDB_API int esdb_subscription_create(esdb *db, struct esdb_text name, const struct esdb_query *q, uint64_t start,
                                      uint32_t parts, bool group, esdb_subscription **out, struct esdb_error *err);
ESDB_API void esdb_subscription_close(esdb_subscription *s); /* releases it if held; NULL is allowed */

/* Returns what is known of the subscription; strings are valid until the next call. For a partitioned one, the lowest
 * position and the sums of the counts. */
ESDB_API int esdb_subscription_info(esdb_subscription *s, struct esdb_subscription_info *out, struct esdb_error *err);

/* Returns the version of the latest known event in the subscription's stream; -1: none. */
ESDB_API int64_t esdb_subscription_version(const esdb_subscription *s);

/* Reads changes made by others. ESDB_EUNAVAILABLE: this process has lost the subscription to another holder;
 * ESDB_ENOTFOUND: it was removed. */
ESDB_API int esdb_subscription_look(esdb_subscription *s, struct esdb_error *err);

/* Becomes the holder, waiting up to timeout_ms for the current one. ESDB_EUNAVAILABLE: the message names the current
 * holder. The claim is recorded by esdb_subscription_claim() or the first change.
 *
 * In a replicated store the claim is recorded immediately and acts as a lease. Another node can take over only after it
 * has seen no event from the holder for the length of the lease (ESDB_EUNAVAILABLE with info.lapsing: try again on the
 * same handle, which remembers how long it has been watching). Errors as for esdb_append(). */
ESDB_API int esdb_subscription_hold(esdb_subscription *s, int timeout_ms, struct esdb_error *err);

/* Records the claim unless that was done. Errors as for esdb_subscription_save(). */
ESDB_API int esdb_subscription_claim(esdb_subscription *s, struct esdb_error *err);

/* Sets the length of leases. Call it before holding or joining. */
#define ESDB_LEASE_MS 15000u
ESDB_API void esdb_subscription_set_lease(esdb_subscription *s, uint64_t lease_ms);

/* Renews the lease of a replicated store's subscription if it began at least after_ms ago. Call it on a second handle,
 * with the epoch of the one that holds the subscription; members of a group may pass any epoch. *began_ms: start of the
 * lease on CLOCK_BOOTTIME; the holder must stop delivering events lease_ms later. ESDB_ECONFLICT: another process has
 * taken over. Other errors as for esdb_append(): the call can be repeated. */
ESDB_API int esdb_subscription_renew(esdb_subscription *s, uint64_t epoch, uint64_t after_ms, uint64_t *began_ms,
                                     struct esdb_error *err);

/* Joins the group of a subscription, opened as a whole and not held, until it is closed. ESDB_EUNAVAILABLE: the group
 * is full (63 other members). In a replicated store all members are on one node and share a lease: ESDB_EUNAVAILABLE,
 * as for esdb_subscription_hold(), if another node still has it after timeout_ms. */
ESDB_API int esdb_subscription_join(esdb_subscription *s, int timeout_ms, struct esdb_error *err);
/* Returns the number of members, and how many of them precede this one. */
#define ESDB_GROUP_PARTS 64u /* partitions of a subscription with `group` */
ESDB_API void esdb_subscription_members(const esdb_subscription *s, uint32_t *count, uint32_t *before);

/* 64-bit hashes of a stream's name, with seed 0. esdb_partition() uses xxh3; other systems often use the other two. */
struct esdb_hashes {
    uint64_t xxh64, xxh3, fnv1a;
};
ESDB_API void esdb_stream_hashes(struct esdb_text stream_id, struct esdb_hashes *out);

enum esdb_subscription_flags {
    ESDB_SAVE_LAZY = 1,  /* write nothing if the new position passes only system events, and fewer than 4096 */
    ESDB_SAVE_ASYNC = 2, /* do not wait until the position is durable */
    ESDB_FORCE = 4,      /* take the subscription away from its holder */
};

/* Saves the position, before which everything has been processed, and adds `more` (may be NULL) to the counts. Only for
 * the holder. An older position has no effect. ESDB_EUNAVAILABLE: another process has taken over, named in the message;
 * ESDB_ENOTFOUND: the subscription was removed; other errors as for esdb_append(). */
ESDB_API int esdb_subscription_save(esdb_subscription *s, uint64_t position,
                                    const struct esdb_subscription_counts *more, unsigned flags,
                                    struct esdb_error *err);

/* Like esdb_subscription_save(), and records the positions (ascending) of events dropped because the queue was full.
 * They are counted in addition to `more`. */
ESDB_API int esdb_subscription_drop(esdb_subscription *s, uint64_t position, const uint64_t *dropped, size_t count,
                                    const struct esdb_subscription_counts *more, struct esdb_error *err);

/* Acknowledges all events up to and including the one at `position`. Any process can do this, even while another one
 * holds the subscription. ESDB_ECONFLICT: the subscription is already further; ESDB_ENOTFOUND: no such event yet. */
ESDB_API int esdb_subscription_ack(esdb_subscription *s, uint64_t position, struct esdb_error *err);

/* Moves the subscription forwards or back to `position`. ESDB_EUNAVAILABLE: it is held, and flags lack ESDB_FORCE.
 * ESDB_ENOTFOUND: the position is beyond the end of the store, so that events appended before it would never be
 * delivered. ESDB_EINCOMPLETE: it would miss archived events, and flags lack ESDB_NO_ARCHIVE. */
ESDB_API int esdb_subscription_seek(esdb_subscription *s, uint64_t position, unsigned flags, struct esdb_error *err);

/* Replaces the selector and keeps the position. Flags and errors as for esdb_subscription_seek(). */
ESDB_API int esdb_subscription_change(esdb_subscription *s, const struct esdb_query *q, unsigned flags,
                                      struct esdb_error *err);

/* Removes the subscription; its name can be reused. Its parked events are dropped, and a warning names them. Flags and
 * errors as for esdb_subscription_seek(). */
ESDB_API int esdb_subscription_remove(esdb_subscription *s, unsigned flags, struct esdb_error *err);

/* How far a subscription is behind. */
struct esdb_subscription_lag {
    uint64_t events;   /* matching events from its position on; at most `max` */
    uint64_t epoch_us; /* of the first of them; 0: none */
    uint64_t position; /* of the first of them; the end if there is none */
    uint64_t end_position;
    struct esdb_error damage; /* what stops it, such as an event that cannot be upcast; then events > 0. Code 0: none */
};
ESDB_API int esdb_subscription_lag(esdb_subscription *s, uint64_t max, struct esdb_subscription_lag *out,
                                   struct esdb_error *err);
/* Determines the lag of many subscriptions of one store, reading the log once for all that want the same events. An
 * error that concerns one subscription is reported in its `damage`. On any other error, `out` (count elements) may be
 * partly set. */
ESDB_API int esdb_subscription_lags(esdb_subscription **s, size_t count, struct esdb_subscription_lag *out,
                                    struct esdb_error *err);

/* An event that could not be delivered, and why. The stream "$parked:NAME" holds these records. */
struct esdb_parked {
    uint64_t position, version, epoch_us; /* of the event */
    struct esdb_text stream_id, event_type, event_id;
    struct esdb_text reason, stderr_tail; /* may be invalid UTF-8 */
    uint32_t attempts;
    int exit_status; /* -1: none */
};

/* Parks an event. Only for the holder, which must do so before it saves a position beyond the event, and passes the
 * count to esdb_subscription_save(). Nothing is recorded of an event that was erased or permanently deleted. */
ESDB_API int esdb_subscription_park(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err);

/* A parked event. */
struct esdb_parked_entry {
    uint64_t position;
    uint64_t version; /* of its record in "$parked:NAME" */
    bool retry;       /* marked for another delivery */
};

/* Returns all parked events by position; none for an unknown name. Free *list with free(). */
ESDB_API int esdb_parked_list(esdb *db, struct esdb_text name, struct esdb_parked_entry **list, size_t *count,
                              struct esdb_error *err);

/* Likewise, as it was when esdb_end_position() returned `end`. */
ESDB_API int esdb_parked_list_before(esdb *db, struct esdb_text name, uint64_t end, struct esdb_parked_entry **list,
                                     size_t *count, struct esdb_error *err);

/* Returns the record of a parked event, even if the event itself was removed. The strings are in *texts, to be freed
 * with free(). ESDB_END: there is no record any more. */
ESDB_API int esdb_parked_get(esdb *db, struct esdb_text name, const struct esdb_parked_entry *entry,
                             struct esdb_parked *out, char **texts, struct esdb_error *err);

enum esdb_parked_mark {
    ESDB_PARKED_RETRY,   /* to be delivered again by the holder */
    ESDB_PARKED_DONE,    /* delivered */
    ESDB_PARKED_DROPPED, /* will not be delivered */
};
/* ESDB_ENOTFOUND: the event is not parked. */
ESDB_API int esdb_parked_mark(esdb *db, struct esdb_text name, uint64_t position, enum esdb_parked_mark mark,
                              struct esdb_error *err);

/* Returns the names of all subscriptions in byte order. Free *names, a single allocation, with free(). */
ESDB_API int esdb_subscription_names(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err);

#endif
