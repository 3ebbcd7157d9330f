/* Causation: finding single events and following the links between them. Include esdb.h, not this file.
 *
 * Events refer to others in their metadata: causation_id is the event_id of the cause, correlation_id identifies a
 * group of related events, and actor_id who or what triggered the event. Each is a string or a number, which equals its
 * string form; values of other types are ignored. */
#ifndef ESDB_CAUSATION_H
#define ESDB_CAUSATION_H

/* Returns whether the metadata member `key` is the string `value`, or a number that is written like it. */
ESDB_API bool esdb_event_names(const struct esdb_event *e, struct esdb_text key, struct esdb_text value);

/* A view of the store as of when it was opened, for many fast look-ups of single events. */
typedef struct esdb_lookup esdb_lookup;

/* flags: ESDB_WITH_SYSTEM or 0. Close *out before db, and after everything that was opened from it. */
ESDB_API int esdb_lookup_open(esdb *db, unsigned flags, esdb_lookup **out, struct esdb_error *err);
ESDB_API void esdb_lookup_close(esdb_lookup *l); /* NULL is allowed */

/* Returns the event at a position; its strings are valid until the next call on this lookup. ESDB_ENOTFOUND: no such
 * event, or it is not visible. ESDB_ECORRUPT: it is damaged. */
ESDB_API int esdb_lookup_get(esdb_lookup *l, uint64_t position, struct esdb_event *out, struct esdb_error *err);

/* Returns false if damaged parts of the log were skipped; *err describes the first. */
ESDB_API bool esdb_lookup_is_whole(const esdb_lookup *l, struct esdb_error *err);

/* An event, its cause, the cause of that, and so on. If several streams have an event with the id of a cause, the
 * newest one before the effect is taken, or else the oldest one after it. */
struct esdb_chain {
    uint64_t *positions; /* from the root to the requested event; freed by esdb_chain_release() */
    size_t count;
    bool is_cycle;           /* the first event was caused by positions[cycle] */
    size_t cycle;            /* index in positions */
    struct esdb_text broken; /* the first event's cause, which is not in the store; at == NULL: it has none. Owned */
};

/* Finds the chain of the oldest event with the given id. ESDB_ENOTFOUND: no such event. ESDB_EUSAGE: the chain has more
 * than event_max events. Damaged events are skipped: see esdb_lookup_is_whole(). */
ESDB_API int esdb_chain(esdb_lookup *l, struct esdb_text event_id, uint64_t event_max, struct esdb_chain *out,
                        struct esdb_error *err);
ESDB_API void esdb_chain_release(struct esdb_chain *c);

/* An in-memory graph of related events. A node is an event id with all events that have it, since ids are unique only
 * within a stream. An edge leads from a cause to an effect. Nodes are numbered by the position of their first event, so
 * causes usually precede their effects. */
typedef struct esdb_trace esdb_trace;

enum esdb_trace_what {
    ESDB_TRACE_EVENTS,      /* only the events with an id */
    ESDB_TRACE_CAUSES,      /* the events with an id, and all their direct and indirect causes */
    ESDB_TRACE_EFFECTS,     /* the events with an id, if any, and all their direct and indirect effects */
    ESDB_TRACE_GRAPH,       /* ESDB_TRACE_CAUSES and all effects of those: all events with a common root */
    ESDB_TRACE_CORRELATION, /* the events with a correlation_id */
};

struct esdb_trace_query {
    enum esdb_trace_what what;
    struct esdb_text id;
    uint32_t depth_max; /* number of links to follow; 0: all. Not for ESDB_TRACE_GRAPH and ESDB_TRACE_CORRELATION */
    uint64_t event_max; /* ESDB_EUSAGE if there are more events; each takes about 200 bytes of memory */
};

/* Builds a graph. Each link is followed once, so cycles are harmless. Damaged events are skipped: see
 * esdb_lookup_is_whole(). ESDB_ENOTFOUND: no event has this id and, with ESDB_TRACE_EFFECTS, none names it as its
 * cause. Close *out with esdb_trace_close(). */
ESDB_API int esdb_trace_open(esdb_lookup *l, const struct esdb_trace_query *q, esdb_trace **out,
                             struct esdb_error *err);
ESDB_API void esdb_trace_close(esdb_trace *t); /* NULL is allowed */

/* A node. Its pointers are valid until the graph is closed. */
struct esdb_trace_node {
    struct esdb_text event_id;
    struct esdb_text stream_id, event_type; /* of the first event */
    uint64_t version, epoch_us;             /* of the first event */
    const uint64_t *positions;              /* of all events, ascending */
    size_t event_count;
    const uint32_t *causes, *effects; /* nodes, ascending */
    size_t cause_count, effect_count;
};

/* A link to a cause that is not in the graph. */
struct esdb_trace_gap {
    struct esdb_text causation_id; /* truncated to 255 bytes */
    uint32_t effect;               /* the node that refers to it */
    bool in_store;                 /* ESDB_TRACE_CORRELATION: the event exists, with another correlation_id or none */
};

struct esdb_trace_info {
    size_t nodes, events, edges;
    size_t roots, leaves; /* nodes without causes in the graph, and nodes without effects */
    size_t gaps;          /* links to causes that are not in the graph */
    size_t missing;       /* of these, links to causes that are not in the store */
    bool is_cyclic;
    size_t depth; /* number of edges on the longest path from a root; 0 if is_cyclic */
};
ESDB_API void esdb_trace_get_info(const esdb_trace *t, struct esdb_trace_info *out);

/* Returns node i < nodes. Valid until the graph is closed. */
ESDB_API const struct esdb_trace_node *esdb_trace_get_node(const esdb_trace *t, size_t i);
/* Returns gap i < gaps; gaps are ordered by effect. Valid until the graph is closed. */
ESDB_API const struct esdb_trace_gap *esdb_trace_get_gap(const esdb_trace *t, size_t i);
/* Returns the number of the node with the given event id, or -1. */
ESDB_API int64_t esdb_trace_find(const esdb_trace *t, struct esdb_text event_id);

/* Returns all nodes in topological order, ties broken by number. If the graph is cyclic (info.is_cyclic), returns a
 * cycle instead: each node causes the next one, and the last causes the first, which has the lowest number. Valid until
 * the graph is closed. */
ESDB_API const uint32_t *esdb_trace_get_order(const esdb_trace *t, size_t *count);

/* Finds a shortest path from a cause to an effect, including both; ties go to the lowest node numbers, starting from
 * the effect. *path is valid until the next call on this graph. ESDB_ENOTFOUND: no path. */
ESDB_API int esdb_trace_path(esdb_trace *t, uint32_t from, uint32_t to, const uint32_t **path, size_t *count,
                             struct esdb_error *err);

#endif
