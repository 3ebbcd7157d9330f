/* Links: streams derived from other streams. Include esdb.h, not this file.
 *
 * A link is a stored definition: a selection of events and, optionally, a jq program. With a program, a runner
 * (esdb_links_run) appends what the program makes of each selected event to the stream "$link:NAME", exactly once and
 * in order of position. Without one, nothing is copied: reading the link reads its sources. */
#ifndef ESDB_LINKS_H
#define ESDB_LINKS_H

#define ESDB_LINK_NAME_MAX 200u /* bytes of UTF-8, without control characters, '*', '?' and '\'; no '$' first */

/* What a link consists of. Pointers are borrowed. */
struct esdb_link_definition {
    const struct esdb_query *selection; /* streams and filters, as for esdb_selector_write(); ranges are not stored */
    uint64_t start;                     /* position of the first event to consider */
    struct esdb_text program;           /* yields one event or none for each event; at == NULL: no program */
    uint32_t timeout_ms;                /* processor time for the program per event; 0: 1000 */
};

/* Creates a link, which is started. Returns 1 if it was created although selected events from `start` on were truncated
 * and are missing from it; err->text names the first such stream. ESDB_ECONFLICT: the link exists, or the stream of a
 * deleted one does. ESDB_EUSAGE: invalid selection or program, or the link would read its own output; the message names
 * the cycle. ESDB_EINVALID: invalid name. ESDB_ENOTFOUND: `start` is beyond the end of the store. ESDB_EINCOMPLETE: its
 * program would miss archived events, and the selection lacks ESDB_NO_ARCHIVE. Other errors as for esdb_append(). */
ESDB_API int esdb_link_create(esdb *db, struct esdb_text name, const struct esdb_link_definition *d,
                              struct esdb_error *err);

/* Start and stop a link; nothing is written if it is in that state already. No copy is appended after
 * esdb_link_stop() has returned. ESDB_ENOTFOUND: no such link. ESDB_EUSAGE: it has no program. */
ESDB_API int esdb_link_start(esdb *db, struct esdb_text name, struct esdb_error *err);
ESDB_API int esdb_link_stop(esdb *db, struct esdb_text name, struct esdb_error *err);

/* Deletes a link. with_stream: truncates its stream too, also if the link was deleted before; only then can the name be
 * used again. ESDB_ENOTFOUND: there is nothing to delete. */
ESDB_API int esdb_link_delete(esdb *db, struct esdb_text name, bool with_stream, struct esdb_error *err);

/* Returns the names of all links in byte order. Free *names, a single allocation, with free(). */
ESDB_API int esdb_link_names(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err);

/* ---- reading a link ---- */

typedef struct esdb_link esdb_link;

/* Loads a link as it is now. Its query outlives db. ESDB_ENOTFOUND: no such link. ESDB_EINVALID: invalid name.
 * ESDB_EUSAGE: it was defined by a newer version. */
ESDB_API int esdb_link_open(esdb *db, struct esdb_text name, esdb_link **out, struct esdb_error *err);
ESDB_API void esdb_link_close(esdb_link *l); /* NULL is allowed */

/* Sets *out to the query that reads the link: its stream if it has a program, otherwise its selection from its start
 * on. The strings are valid until esdb_link_close(). */
ESDB_API void esdb_link_query(const esdb_link *l, struct esdb_query *out);

/* Makes q, which may have filters and ranges but no streams, select those events of the link that pass them. q then
 * refers to `l`, until it is closed or this is called again. ESDB_EUSAGE: the filters cannot be combined with the
 * link's. */
ESDB_API int esdb_link_narrow(esdb_link *l, struct esdb_query *q, struct esdb_error *err);

enum esdb_link_state {
    ESDB_LINK_VIEW,      /* it has no program and needs no runner */
    ESDB_LINK_STOPPED,   /* by esdb_link_stop() */
    ESDB_LINK_STARTED,   /* only those who may append can tell whether it has a runner */
    ESDB_LINK_NO_RUNNER, /* started, but no process serves it */
    ESDB_LINK_RUNNING,   /* a live process on this host serves it, or the lease of another node has not expired */
};

/* Strings are valid until esdb_link_close(). */
struct esdb_link_info {
    struct esdb_text name;
    struct esdb_text selector;        /* JSON */
    struct esdb_text program, stream; /* at == NULL: none */
    enum esdb_link_state state;
    uint64_t start, created_us;
    uint64_t position; /* the checkpoint: everything before it was processed */
    uint64_t copied, skipped;
    uint64_t last_position, last_epoch_us; /* of the event that was copied last, if there is one */
    uint64_t events_per_second;            /* processed recently; 0: idle, or not running */
    struct esdb_text host;                 /* of the latest runner; len 0: none */
    uint64_t pid;
};
ESDB_API void esdb_link_info(const esdb_link *l, struct esdb_link_info *out);

/* Counts the events that a link has yet to process; those that retention has removed count as one. *epoch_us: time of
 * the first of them; 0: none, or unknown. */
ESDB_API int esdb_link_lag(const esdb_link *l, uint64_t *events, uint64_t *epoch_us, struct esdb_error *err);

/* Calls fn for each event that the link has skipped, oldest first, with a JSON object that is valid during the call:
 * stream_id, version, position, event_id, event_type and reason. Erased events are omitted. Events that retention
 * removed before the link reached them have one entry, with an empty id and type. */
ESDB_API int esdb_link_skipped(const esdb_link *l, void (*fn)(void *context, struct esdb_text json), void *context,
                               struct esdb_error *err);

/* ---- running links ---- */

struct esdb_links_options {
    const struct esdb_text *names; /* none: all links, including those created later */
    size_t name_count;
    bool once;         /* return once the events that exist now are processed */
    uint64_t lease_ms; /* in a replicated store, how long other nodes wait for a silent runner; 0: ESDB_LEASE_MS */

    /* Called before each round, about once a second or more often. Returns false to end the run, and may lower
     * *wait_ms, the longest time until the next call. May be NULL. */
    bool (*go_on)(void *context, int *wait_ms);
    /* Reports what happens to single links; text is valid during the call. May be NULL. */
    void (*tell)(void *context, const char *text);
    void *context;
};

/* Serves started links until go_on returns false, and follows changes of their definitions. A link that has another
 * runner is taken over when that one ends. A link that fails is reported and tried again, while the others continue.
 * ESDB_ENOTFOUND, ESDB_EUSAGE: a named link does not exist, or has no program.
 *
 * With `once`, all links are tried and the first failure is returned. ESDB_EUNAVAILABLE: a link has another runner, or
 * a named one is stopped. ESDB_EINVALID: everything was processed, but events were skipped. ESDB_EINCOMPLETE:
 * likewise, but retention had removed some. */
ESDB_API int esdb_links_run(esdb *db, const struct esdb_links_options *o, struct esdb_error *err);

#endif
