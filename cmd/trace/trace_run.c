/* trace_run.c: the commands of esdb-trace. See trace_run.h. */
#include "cmd/trace/trace_run.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/trace/trace_draw.h"
#include "cmd/trace/trace_removals.h"
#include "libcore/base/number.h"

/* ---- removed events ---- */

/* Returns the position of the first event with this id, or 0. Its effects come after it. */
static uint64_t position_of(const struct cmd_trace_request *r, const char *id) {
    const struct esdb_trace_query q = {.what = ESDB_TRACE_EVENTS, .id = fmt_text(id), .event_max = r->max};
    esdb_trace *t;

    if (esdb_trace_open(r->lookup, &q, &t, NULL) != 0)
        return 0;

    const uint64_t position = esdb_trace_get_node(t, 0)->positions[0];

    esdb_trace_close(t);
    return position;
}

/* In the graph of an event, only effects can be missing unnoticed, and they follow its first event. */
static int check_removals(const struct cmd_trace_request *r, const esdb_trace *t, enum esdb_trace_what what,
                          const char *id) {
    struct cmd_trace_removals removals;
    struct esdb_trace_info info;
    uint64_t first = UINT64_MAX;

    cmd_trace_removals_begin(&removals, r->db, r->flags);
    esdb_trace_get_info(t, &info);
    for (size_t i = 0; removals.is_wanted && i < info.nodes; i++) {
        const struct esdb_trace_node *n = esdb_trace_get_node(t, i);

        cmd_trace_removals_add(&removals, n->stream_id, n->version, n->epoch_us);
        first = MIN(first, n->positions[0]);
    }
    removals.is_correlation = what == ESDB_TRACE_CORRELATION;
    if (removals.is_correlation) {
        removals.key = (struct esdb_where){FMT_TEXT("correlation_id"), fmt_text(id)};
    } else {
        removals.range.from_position = esdb_trace_find(t, fmt_text(id)) >= 0 ? first : 0;
        removals.graph = t;
    }
    return cmd_trace_removals_end(&removals);
}

/* ---- printing events ---- */

/* Keeps the first non-zero status, except that damage takes precedence over an incomplete answer. */
static int worse(int a, int b) {
    return a == 0 || (b == ES_EXIT_DAMAGED && (a == ES_EXIT_NOT_FOUND || a == ES_EXIT_INCOMPLETE)) ? b : a;
}

/* Returns 0, or an exit status after a message. */
static int print_event(struct cmd_trace_request *r, const struct esdb_event *e) {
    if (r->otlp && r->printed >= r->max) {
        cmd_message("more than %llu events: use a higher --max", (unsigned long long)r->max);
        return ES_EXIT_USAGE;
    }
    if (r->otlp)
        cmd_otlp_add(r->otlp, e);
    else
        cmd_print_event(cmd_stdout(), e);
    r->printed++;
    return 0;
}

/* Prints the events whose `key` in the metadata is `id`, except the event `without`. */
static int print_keyed(struct cmd_trace_request *r, const char *key, const char *id, const char *without) {
    struct esdb_where where = {fmt_text(key), fmt_text(id)};
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    struct cmd_trace_removals removals;
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | r->flags;
    q.where = &where;
    q.where_count = 1;
    int status = 0, rc = esdb_cursor_resume(r->db, &q, NULL, 0, &cursor, &err);

    if (rc != 0)
        return cmd_report(rc, &err);
    cmd_trace_removals_begin(&removals, r->db, r->flags);
    removals.key = where;
    removals.is_correlation = fmt_text_is(where.key, "correlation_id");
    if (without && removals.is_wanted)
        removals.range.from_position = position_of(r, without);
    while (r->printed < r->limit && !out->failed && (rc = esdb_cursor_next(cursor, &e, &err)) != ESDB_END) {
        if (rc != 0) {
            cmd_print_flush(out);
            cmd_out_flush(out); /* print messages in the order of the output */
            status = worse(status, cmd_report(rc, &err));
            if (rc != ESDB_ECORRUPT)
                break;
            err = (struct esdb_error){0};
        } else if (esdb_event_names(&e, where.key, where.value) && (!without || !fmt_text_is(e.event_id, without))) {
            if ((rc = print_event(r, &e)) != 0) {
                status = rc;
                break;
            }
            cmd_trace_removals_add(&removals, e.stream_id, e.version, e.epoch_us);
            if (r->printed == r->limit)
                *(r->flags & ESDB_REVERSE ? &removals.range.from_position : &removals.range.to_position) = e.position;
        }
    }
    esdb_cursor_close(cursor);
    return worse(status, cmd_trace_removals_end(&removals));
}

/* Prints the events at the given positions, in this order or reversed. */
static int print_positions(struct cmd_trace_request *r, const uint64_t *positions, size_t count) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_event e;
    int status = 0;

    for (size_t i = 0; i < count && r->printed < r->limit && !out->failed; i++) {
        struct esdb_error err = {0};
        int rc = esdb_lookup_get(r->lookup, positions[r->flags & ESDB_REVERSE ? count - 1 - i : i], &e, &err);

        if (rc != 0) {
            cmd_out_flush(out);
            status = worse(status, cmd_report(rc, &err));
            continue;
        }
        if ((rc = print_event(r, &e)) != 0)
            return rc;
    }
    return status;
}

/* ---- messages ---- */

static int report_damage(const struct cmd_trace_request *r) {
    struct esdb_error damage = {0};

    return esdb_lookup_is_whole(r->lookup, &damage) ? 0 : cmd_report(damage.code, &damage);
}

static int not_found(const char *id, const char *what) {
    cmd_message("%s: %s", id, what);
    return ES_EXIT_NOT_FOUND;
}

#define GAPS_TOLD 10u

/* Causes that a removal may have taken: exit status 9, after messages for the first few. */
static int report_gaps(const struct cmd_trace_request *r, const esdb_trace *t) {
    struct esdb_trace_info info;
    size_t missing = 0;

    esdb_trace_get_info(t, &info);
    for (size_t i = 0; i < info.gaps; i++) {
        const struct esdb_trace_gap *g = esdb_trace_get_gap(t, i);
        const struct esdb_trace_node *effect = esdb_trace_get_node(t, g->effect);

        if (g->in_store || !cmd_trace_may_lack_cause(r->db, g->causation_id, effect->positions[0]))
            continue;
        if (missing++ < GAPS_TOLD)
            cmd_message("%.*s: its cause %.*s is not in the store, and may have been removed",
                        (int)effect->event_id.len, effect->event_id.at, (int)g->causation_id.len, g->causation_id.at);
    }
    if (missing > GAPS_TOLD)
        cmd_message("... and %zu more", missing - GAPS_TOLD);
    return worse(report_damage(r), missing > 0 ? ES_EXIT_INCOMPLETE : 0);
}

static int report_open(const struct cmd_trace_request *r, int rc, const struct esdb_error *err, const char *id) {
    if (rc == ESDB_ENOTFOUND) {
        const int status = cmd_trace_refuse_archived_id(r->db, r->flags, id);

        return status != 0 ? status : not_found(id, "no such event");
    }
    if (rc == ESDB_EUSAGE) {
        cmd_message("%s: %s: use a higher --max", id, err->text);
        return ES_EXIT_USAGE;
    }
    return cmd_report(rc, err);
}

/* ---- chains ---- */

int cmd_trace_chain(struct cmd_trace_request *r, char **ids) {
    struct esdb_error err = {0};
    struct esdb_chain c;
    int status, rc = esdb_chain(r->lookup, fmt_text(ids[0]), r->max, &c, &err);

    if (rc != 0)
        return report_open(r, rc, &err, ids[0]);
    status = print_positions(r, c.positions, c.count);
    cmd_out_flush(cmd_stdout());
    status = worse(status, report_damage(r));

    const bool is_broken = c.broken.at && cmd_trace_may_lack_cause(r->db, c.broken, c.positions[0]);

    if (c.is_cycle)
        cmd_message("%s: its causes form a cycle: the event at position %" PRIu64
                    " was caused by the one at position %" PRIu64,
                    ids[0], c.positions[0], c.positions[c.cycle]);
    else if (is_broken)
        cmd_message("%s: the cause of the event at position %" PRIu64
                    ", %.*s, is not in the store, and may have been removed",
                    ids[0], c.positions[0], (int)c.broken.len, c.broken.at);
    if (c.is_cycle || is_broken)
        status = worse(status, ES_EXIT_INCOMPLETE);
    esdb_chain_release(&c);
    return status;
}

/* ---- lists of nodes ---- */

/* The positions of their events. */
struct list {
    uint64_t *at; /* owned */
    size_t count;
};

static struct list list_for(const esdb_trace *t) {
    struct esdb_trace_info info;

    esdb_trace_get_info(t, &info);
    return (struct list){cmd_alloc((info.events + 1) * sizeof(uint64_t)), 0};
}

static void add_node(struct list *l, const struct esdb_trace_node *n) {
    memcpy(l->at + l->count, n->positions, n->event_count * sizeof *n->positions);
    l->count += n->event_count;
}

/* Frees the list. */
static int print_list(struct cmd_trace_request *r, struct list l) {
    int status = print_positions(r, l.at, l.count);

    free(l.at);
    cmd_out_flush(cmd_stdout());
    return status;
}

static int print_in_order(struct cmd_trace_request *r, const esdb_trace *t, const uint32_t *nodes, size_t count) {
    struct list l = list_for(t);

    for (size_t i = 0; i < count; i++)
        add_node(&l, esdb_trace_get_node(t, nodes[i]));
    return print_list(r, l);
}

/* Prints the events of the roots, of the leaves, or else of all nodes but that of `id`, in order of position. */
static int print_nodes(struct cmd_trace_request *r, const esdb_trace *t, const char *id) {
    const int64_t start = esdb_trace_find(t, fmt_text(id));
    struct esdb_trace_info info;
    struct list l = list_for(t);

    esdb_trace_get_info(t, &info);
    for (size_t i = 0; i < info.nodes; i++) {
        const struct esdb_trace_node *n = esdb_trace_get_node(t, i);
        bool is_wanted = (int64_t)i != start;

        if (r->view == CMD_TRACE_ROOTS)
            is_wanted = n->cause_count == 0;
        else if (r->view == CMD_TRACE_LEAVES)
            is_wanted = n->effect_count == 0;
        if (is_wanted)
            add_node(&l, n);
    }
    qsort(l.at, l.count, sizeof *l.at, es_by_number);
    return print_list(r, l);
}

static int open_trace(struct cmd_trace_request *r, enum esdb_trace_what what, const char *id, esdb_trace **out,
                      struct esdb_error *err) {
    struct esdb_trace_query q = {.what = what, .id = fmt_text(id), .event_max = r->max};

    if (r->view == CMD_TRACE_DIRECT)
        q.depth_max = 1;
    return esdb_trace_open(r->lookup, &q, out, err);
}

/* Returns 0, or an exit status after a message. */
static int open_from_event(struct cmd_trace_request *r, enum esdb_trace_what what, const char *id, esdb_trace **out) {
    struct esdb_error err = {0};

    return report_open(r, open_trace(r, what, id, out, &err), &err, id);
}

/* Says why no direct cause was printed. */
static int report_no_cause(const struct cmd_trace_request *r, const esdb_trace *t, const char *id) {
    int64_t start = esdb_trace_find(t, fmt_text(id));
    struct esdb_trace_info info;

    if (start >= 0 && esdb_trace_get_node(t, (size_t)start)->cause_count > 0) {
        cmd_message("%s: is its own cause", id);
        return ES_EXIT_INCOMPLETE;
    }
    esdb_trace_get_info(t, &info);
    return r->limit > 0 ? not_found(id, info.missing > 0 ? "its cause is not an event of the store" : "has no cause")
                        : 0;
}

int cmd_trace_causes(struct cmd_trace_request *r, char **ids) {
    esdb_trace *t;
    int status = open_from_event(r, ESDB_TRACE_CAUSES, ids[0], &t);

    if (status != 0)
        return status;
    status = print_nodes(r, t, ids[0]);
    status = worse(status, report_gaps(r, t));
    if (r->view == CMD_TRACE_DIRECT && r->printed == 0 && status == 0)
        status = report_no_cause(r, t, ids[0]);
    esdb_trace_close(t);
    return status;
}

/* Returns 0 if an event has this id, otherwise an exit status after a message. */
static int check_event(struct cmd_trace_request *r, const char *id) {
    esdb_trace *t;
    int status = open_from_event(r, ESDB_TRACE_EVENTS, id, &t);

    if (status != 0)
        return status;
    esdb_trace_close(t);
    return report_damage(r);
}

int cmd_trace_effects(struct cmd_trace_request *r, char **ids) {
    esdb_trace *t;
    int status;

    if (!r->all) {
        status = print_keyed(r, "causation_id", ids[0], ids[0]);
        return r->printed == 0 && status == 0 ? check_event(r, ids[0]) : status;
    }
    status = open_from_event(r, ESDB_TRACE_EFFECTS, ids[0], &t);
    if (status != 0)
        return status;
    status = print_nodes(r, t, ids[0]);
    status = worse(status, check_removals(r, t, ESDB_TRACE_EFFECTS, ids[0]));
    esdb_trace_close(t);
    return worse(status, report_damage(r));
}

/* A broken chain may have led there. */
static int report_no_path(struct cmd_trace_request *r, const esdb_trace *t, bool has_first, char **ids) {
    int status = has_first ? 0 : check_event(r, ids[0]);

    if (status == 0)
        status = report_gaps(r, t);
    if (status == 0 || status == ES_EXIT_INCOMPLETE)
        cmd_message("%s is not a %scause of %s", ids[0], status ? "known " : "", ids[1]);
    return status ? status : ES_EXIT_NOT_FOUND;
}

int cmd_trace_path(struct cmd_trace_request *r, char **ids) {
    struct esdb_error err = {0};
    const uint32_t *nodes = NULL;
    esdb_trace *t;
    size_t count = 0;
    int status = open_from_event(r, ESDB_TRACE_CAUSES, ids[1], &t);

    if (status != 0)
        return status;
    int64_t from = esdb_trace_find(t, fmt_text(ids[0])), to = esdb_trace_find(t, fmt_text(ids[1]));
    int rc =
        from < 0 || to < 0 ? ESDB_ENOTFOUND : esdb_trace_path(t, (uint32_t)from, (uint32_t)to, &nodes, &count, &err);

    if (rc == 0)
        status = print_in_order(r, t, nodes, count);
    else if (rc == ESDB_ENOTFOUND)
        status = report_no_path(r, t, from >= 0, ids);
    else
        status = cmd_report(rc, &err);
    esdb_trace_close(t);
    return status;
}

/* ---- by correlation and by actor ---- */

int cmd_trace_keyed(struct cmd_trace_request *r, char **ids) {
    const char *key = r->view == CMD_TRACE_ACTOR ? "actor_id" : "correlation_id";
    int status = print_keyed(r, key, ids[0], NULL);

    if (status != 0 || r->printed > 0 || r->limit == 0)
        return status;
    cmd_message("%s: no event has this %s", ids[0], key);
    return ES_EXIT_NOT_FOUND;
}

/* ---- graphs ---- */

static int report_no_graph(const struct cmd_trace_request *r, const char *id) {
    static const char *const missing[] = {[CMD_TRACE_BY_ANY] = "no event and no correlation has this id",
                                          [CMD_TRACE_BY_EVENT] = "no such event",
                                          [CMD_TRACE_BY_CORRELATION] = "no event has this correlation_id"};
    int status = r->by != CMD_TRACE_BY_CORRELATION ? cmd_trace_refuse_archived_id(r->db, r->flags, id) : 0;

    if (status == 0 && r->by != CMD_TRACE_BY_EVENT) {
        struct cmd_trace_removals removals;

        cmd_trace_removals_begin(&removals, r->db, r->flags);
        removals.key = (struct esdb_where){FMT_TEXT("correlation_id"), fmt_text(id)};
        status = cmd_trace_removals_end(&removals);
    }
    return status != 0 ? status : not_found(id, missing[r->by]);
}

/* Builds the graph for an id, and sets *what to its kind. Returns 0, or an exit status after a message. */
static int open_graph(struct cmd_trace_request *r, const char *id, enum esdb_trace_what *what, esdb_trace **out) {
    struct esdb_error err = {0};

    *what = r->by == CMD_TRACE_BY_CORRELATION ? ESDB_TRACE_CORRELATION : ESDB_TRACE_GRAPH;

    int rc = open_trace(r, *what, id, out, &err);

    if (rc == ESDB_ENOTFOUND && r->by == CMD_TRACE_BY_ANY) {
        err = (struct esdb_error){0};
        *what = ESDB_TRACE_CORRELATION;
        rc = open_trace(r, *what, id, out, &err);
    }
    return rc == ESDB_ENOTFOUND ? report_no_graph(r, id) : report_open(r, rc, &err, id);
}

static int print_causes_first(struct cmd_trace_request *r, esdb_trace *t, const char *id) {
    struct esdb_trace_info info;
    char text[800];
    size_t count;
    const uint32_t *order = esdb_trace_get_order(t, &count);

    esdb_trace_get_info(t, &info);
    if (!info.is_cyclic)
        return print_in_order(r, t, order, count);
    cmd_draw_cycle(t, text, sizeof text);
    cmd_message("%s: cannot order a cyclic graph: %s", id, text);
    return ES_EXIT_INCOMPLETE;
}

int cmd_trace_graph(struct cmd_trace_request *r, char **ids) {
    struct cmd_out *out = cmd_stdout();
    enum esdb_trace_what what;
    esdb_trace *t;
    int status = open_graph(r, ids[0], &what, &t);

    if (status != 0)
        return status;
    if (r->view == CMD_TRACE_JSON)
        cmd_draw_json(t);
    else if (r->view == CMD_TRACE_DOT)
        cmd_draw_dot(out, t, fmt_text(ids[0]));
    else if (r->view == CMD_TRACE_TREE)
        cmd_draw_tree(out, t);
    else if (r->view == CMD_TRACE_STATS)
        cmd_draw_stats(out, t, r->json);
    else if (r->view == CMD_TRACE_TOPO)
        status = print_causes_first(r, t, ids[0]);
    else
        status = print_nodes(r, t, ids[0]);
    cmd_out_flush(out);
    status = worse(status, check_removals(r, t, what, ids[0]));
    status = worse(status, report_gaps(r, t));
    esdb_trace_close(t);
    return status;
}
