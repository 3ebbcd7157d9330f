/* repeats.c: see repeats.h. */
#include "libcore/subscription/repeats.h"

#include <inttypes.h>
#include <stdio.h>

#include "libcore/base/warning.h"
#include "libcore/subscription/subscription.h"

/* Reads the events of a selector between two positions. Doubts about them are for their consumer, so nobody hears those. */
struct range {
    esdb *db;
    esdb_cursor *cursor;
    struct esdb_event event; /* valid if rc is 0 */
    struct esdb_error why;   /* `event` may point into it */
    int rc;
};

static void advance(struct range *r) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);

    r->rc = es_sub_next_waiting(r->db, r->cursor, &r->event, &r->why);
    es_audience_swap(user);
}

static void open_range(struct range *r, esdb *db, const char *json, uint64_t from, uint64_t until) {
    esdb_selector *selector;

    *r = (struct range){.db = db, .rc = ESDB_END};
    if (from >= until || (r->rc = esdb_selector_read(fmt_text(json), &selector, NULL)) != 0)
        return;

    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query q = *esdb_selector_query(selector);

    q.from_position = from;
    q.to_position = until - 1;
    r->rc = esdb_cursor_resume(db, &q, NULL, 0, &r->cursor, NULL);
    es_audience_swap(user);
    esdb_selector_close(selector);
    if (r->rc == 0)
        advance(r);
}

static void close_range(struct range *r) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);

    esdb_cursor_close(r->cursor);
    es_audience_swap(user);
}

bool es_repeats_describe(esdb *db, const struct es_repeats *r, char out[ES_REPEATS_ROOM]) {
    struct range events;
    uint64_t count = 0;

    for (open_range(&events, db, r->selector, r->from, r->until); events.rc == 0; advance(&events))
        count += r->comes_again(r->context, &events.event);
    close_range(&events);
    if (events.rc < 0)
        snprintf(out, ES_REPEATS_ROOM, "some handled events");
    else
        snprintf(out, ES_REPEATS_ROOM, "%" PRIu64 " handled event%s", count, count == 1 ? "" : "s");
    return events.rc < 0 || count > 0;
}

struct voiding {
    const struct es_recorded_answers *voided;
    struct range selected; /* by the new selector */
};

static bool is_settled_and_selected(void *context, const struct esdb_event *e) {
    struct voiding *v = context;

    if (es_recorded_of(v->voided, e) != ES_RECORDED_SETTLED)
        return false;
    while (v->selected.rc == 0 && v->selected.event.position < e->position)
        advance(&v->selected);
    return v->selected.rc < 0 || (v->selected.rc == 0 && v->selected.event.position == e->position);
}

void es_repeats_warn_of_voiding(const esdb_subscription *s, const struct es_recorded_answers *voided, uint64_t from,
                                const char *new_selector) {
    struct voiding v = {.voided = voided};
    const struct es_repeats repeats = {s->record.selector, from, voided->until, is_settled_and_selected, &v};
    char events[ES_REPEATS_ROOM];

    open_range(&v.selected, s->db, new_selector, from, voided->until);
    if (es_repeats_describe(s->db, &repeats, events))
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: %s after the checkpoint will be delivered again; to avoid this, let a subscription catch up "
                "before you change or move it",
                s->name, events);
    close_range(&v.selected);
}
