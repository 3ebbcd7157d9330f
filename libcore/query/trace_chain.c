#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/observe/spans.h"
#include "libcore/query/trace.h"

/* Finds the cause of an event at `position`, which is almost always older. */
static int find_cause(struct esdb_lookup *l, struct esdb_text id, uint64_t position, struct esdb_event *out,
                      struct esdb_error *err) {
    int rc = ESDB_END;
    if (position > 0)
        rc = es_found_first(l, id, true, 0, position - 1, out, err);
    if (rc == ESDB_END)
        rc = es_found_first(l, id, false, position, UINT64_MAX, out, err);
    return rc;
}

struct walk {
    struct esdb_lookup *lookup;
    struct es_trace_set seen; /* its positions lead from the event to its root */
    struct es_buffer id;      /* id of the next cause */
    uint64_t repeated;        /* the position that occurred twice */
    bool is_cycle, is_broken, has_warned;
    uint64_t event_max;
};

/* Adds an event to the chain. Returns 1, and its cause in w->id: it has one, and is new; 0: the chain ends here. */
static int step(struct walk *w, const struct esdb_event *e, struct esdb_error *err) {
    struct esdb_text cause;
    int rc = es_trace_set_add(&w->seen, e->position);
    if (rc == 0) {
        w->repeated = e->position;
        w->is_cycle = true;
        return 0;
    }
    if (w->seen.index.count > w->event_max)
        return es_fail(err, ESDB_EUSAGE, "the chain has more than %llu events", (unsigned long long)w->event_max);
    if (rc > 0)
        rc = es_lookup_cause(w->lookup, e, &cause, err);
    w->id.len = 0; /* a copy, since the id must outlive its event */
    if (rc > 0 && es_buffer_add_text(&w->id, cause) < 0)
        rc = -ENOMEM;
    return rc < 0 ? es_fail(err, rc, "%s", esdb_path(w->lookup->db)) : rc;
}

/* Warns of the first id for which the chain has to choose an event. Call it before looking up that event, which it would
 * invalidate. Damage that only this search meets does not make the chain incomplete. */
static void warn_if_shared(struct walk *w, struct esdb_text id) {
    struct es_found found;
    struct esdb_event e;
    if (w->has_warned)
        return;
    const struct esdb_error damage = w->lookup->damage;
    es_found_open(&found, w->lookup, FMT_EVENT_KEY_ID, id, false, 0, UINT64_MAX);
    if (es_found_next(&found, &e, NULL) == 0) {
        const uint64_t first = e.position;
        w->has_warned = es_found_next(&found, &e, NULL) == 0;
        if (w->has_warned)
            es_warn(ES_WARN_DOUBTFUL_ARGUMENT,
                    "several events have the id %.*s (first at positions %" PRIu64 " and %" PRIu64
                    "), and the chain follows only one of them",
                    (int)id.len, id.at, first, e.position);
    }
    es_found_close(&found);
    w->lookup->damage = damage;
}

static int climb(struct walk *w, struct esdb_text id, struct esdb_error *err) {
    struct esdb_event e;
    warn_if_shared(w, id);
    int rc = es_found_first(w->lookup, id, false, 0, UINT64_MAX, &e, err);
    if (rc == ESDB_END)
        return w->lookup->damage.code ? 0 : es_fail(err, ESDB_ENOTFOUND, "no event has this id");
    while (rc == 0) {
        uint64_t position = e.position;
        rc = step(w, &e, err);
        if (rc != 1)
            return rc;
        warn_if_shared(w, es_buffer_text(&w->id));
        rc = find_cause(w->lookup, es_buffer_text(&w->id), position, &e, err);
    }
    w->is_broken = rc == ESDB_END;
    return rc == ESDB_END ? 0 : rc;
}

static int finish(struct walk *w, struct esdb_chain *out, struct esdb_error *err) {
    size_t count = w->seen.positions.len / sizeof(uint64_t);
    struct esdb_chain c = {.count = count, .is_cycle = w->is_cycle};
    const uint64_t *found = (const uint64_t *)w->seen.positions.at;
    c.positions = calloc(count ? count : 1, sizeof *c.positions);
    if (!c.positions)
        return es_fail(err, -ENOMEM, "%s", esdb_path(w->lookup->db));
    for (size_t i = 0; i < count; i++) {
        c.positions[i] = found[count - 1 - i];
        if (w->is_cycle && c.positions[i] == w->repeated)
            c.cycle = i;
    }
    if (w->is_broken) {
        c.broken = es_buffer_text(&w->id);
        w->id = (struct es_buffer){0}; /* the chain owns it now */
    }
    *out = c;
    return 0;
}

int esdb_chain(esdb_lookup *l, struct esdb_text event_id, uint64_t event_max, struct esdb_chain *out,
               struct esdb_error *err) {
    struct walk w = {.lookup = l, .event_max = event_max};
    struct esdb_span span = {.op = "causation", .store = esdb_path(l->db)};
    esdb_span_start(&span);
    int rc = climb(&w, event_id, err);
    if (rc == 0)
        rc = finish(&w, out, err);
    es_buffer_release(&w.id);
    es_trace_set_release(&w.seen);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("events", rc == 0 ? out->count : 0)));
}

void esdb_chain_release(struct esdb_chain *c) {
    free(c->positions);
    free((char *)c->broken.at);
    *c = (struct esdb_chain){0};
}
