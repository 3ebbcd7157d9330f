#include "libcore/consumer/preview.h"

#include <stdlib.h>

#include "libcore/base/number.h"
#include "libcore/consumer/held_streams.h"
#include "libcore/consumer/rereader.h"
#include "libcore/subscription/parked.h"
#include "libcore/subscription/subscription.h"

/* ---- opening ---- */

static bool starts_anew(const struct es_consumer *c) {
    return c->has_created || es_consumer_seeks(c);
}

/* Gives the handle the state that the run would write. All partitions then have the same one, so it stands for them. */
static int assume_start(struct es_consumer *c) {
    struct es_sub_state *state = &c->sub->state;
    int rc = es_consumer_find_start(c, &state->position);

    c->sub->record.parts = 0;
    state->parked_before_seek = UINT64_MAX;
    c->sub->record.reads_archives = !(es_consumer_seek_flags(c) & ESDB_NO_ARCHIVE);
    return rc != 0 ? rc : es_sub_check_start(c->sub, state->position, &state->checked, &c->err);
}

static int check_partitions_for_removals(struct es_consumer *c) {
    int rc = 0;

    for (uint32_t part = 1; rc == 0 && part <= c->sub->record.parts; part++) {
        esdb_subscription *sub = NULL;

        if (!c->shared && part != c->o->partition)
            continue;
        if ((rc = esdb_subscription_open(c->db, es_consumer_name(c), part, &sub, &c->err)) == 0)
            rc = es_consumer_check_checkpoint(c, sub, sub->state.position);
        esdb_subscription_close(sub);
    }
    c->may_be_overtaken = false;
    return rc;
}

int es_preview_open(struct es_consumer *c) {
    struct esdb_subscription_info info;
    bool differ = false;
    int rc = es_consumer_find(c, &differ);

    if (rc == 0)
        rc = es_sub_check_owner(c->sub, &c->err);
    if (rc == 0 && starts_anew(c))
        rc = assume_start(c);
    if (rc != 0 || (rc = esdb_subscription_info(c->sub, &info, &c->err)) != 0)
        return rc;
    if (c->parking.origin == ES_PARKING_RECALLED)
        c->parking.mode = es_sub_park_mode(c->sub);
    c->saved = info.position;
    c->queueing = (struct es_queue_options){0}; /* events that already wait are never dropped */
    rc = differ ? esdb_selector_write(c->o->query, &c->selector, &c->err) : es_consumer_take_selector(c, &info);
    if (rc == 0 && !differ && !starts_anew(c))
        rc = es_recorded_load(&c->recorded, c->sub, &c->err);
    if (rc == 0)
        rc = es_consumer_open_cursor(c, info.position);
    return rc == 0 && info.parts > 0 ? check_partitions_for_removals(c) : rc;
}

/* ---- printing ---- */

struct preview {
    struct es_consumer *c;
    const struct es_printer *printer;
    struct es_sub_checkpoints checkpoints;
    struct es_held_streams held;
    struct esdb_parked_entry *parked; /* owned */
    size_t parked_count, next_parked;
    struct es_rereader reader; /* of retries */
    uint64_t held_back;        /* events that would be parked behind an earlier one of their stream */
    bool has_stopped;
};

static bool goes_on(const struct preview *v) {
    return !v->has_stopped && !es_consumer_stopped(v->c) && !es_consumer_is_at_limit(v->c);
}

static int show(struct preview *v, const struct esdb_event *e) {
    struct es_consumer *c = v->c;

    c->taken++;
    c->settled++;
    es_held_remove(&v->held, e->stream_id, e->position);
    if (es_held_blocks(&v->held, c, e->stream_id, e->event_type, e->position)) {
        v->held_back++;
        return es_held_add(&v->held, e->stream_id, e->position);
    }

    int rc = v->printer->print(c->hooks.context, e);

    return rc != 0 ? rc : es_consumer_stop_if_in_doubt(c, e->position);
}

static struct esdb_parked_entry *find_parked(const struct preview *v, uint64_t position) {
    return v->parked_count > 0 ? bsearch(&position, v->parked, v->parked_count, sizeof *v->parked, es_by_number) : NULL;
}

/* The real run would mark it for a retry. The events that would be parked before it have no records, so they are looked for first. */
static int release_follower(struct preview *v, const struct esdb_parked *p) {
    if (es_held_blocks(&v->held, v->c, p->stream_id, FMT_TEXT(""), p->position))
        return 0;

    uint64_t position;
    int rc = es_held_first_follower(&v->held, v->c, p, &position);
    struct esdb_parked_entry *entry = rc == 0 ? find_parked(v, position) : NULL;

    if (entry)
        entry->retry = true;
    return rc == ESDB_END ? 0 : rc;
}

static int show_retry(struct preview *v, const struct esdb_parked *p) {
    struct esdb_event e;
    int rc = release_follower(v, p);

    if (rc != 0)
        return rc;
    rc = es_consumer_read_retry(v->c, &v->reader, p, &e);
    if (rc == ESDB_END)
        es_consumer_tell(v->c, "position %llu " ES_RETRY_IS_GONE, (unsigned long long)p->position);
    return rc == 0 ? show(v, &e) : rc;
}

/* Shows those before the position that were not shown yet. */
static int show_retries(struct preview *v, uint64_t end) {
    struct es_consumer *c = v->c;
    int rc = 0;

    while (rc >= 0 && v->next_parked < v->parked_count && v->parked[v->next_parked].position < end && goes_on(v)) {
        const struct esdb_parked_entry *entry = &v->parked[v->next_parked++];
        struct esdb_parked p;
        char *texts = NULL;

        if (!entry->retry)
            continue;
        rc = esdb_parked_get(c->db, es_consumer_name(c), entry, &p, &texts, &c->err);
        if (rc == 0 && es_consumer_serves(c, p.stream_id))
            rc = show_retry(v, &p);
        free(texts);
    }
    return rc < 0 ? rc : 0;
}

static int pass_unselected(struct preview *v, const struct esdb_event *e) {
    struct es_consumer *c = v->c;

    c->settled++;
    es_consumer_tell(c, "would not deliver an event of %s", c->failed_select.text);
    if (es_follows_from_parking(e->stream_id))
        return 0;
    v->has_stopped = c->parking.mode == ES_PARK_STOP;
    return c->parking.mode == ES_PARK_STREAM ? es_held_add(&v->held, e->stream_id, e->position) : 0;
}

/* Where order matters, retries come in their places. Otherwise the cursor delivers what it can, and the others come last. */
static int show_read(struct preview *v, const struct esdb_event *e) {
    struct es_consumer *c = v->c;
    const bool keeps_order = c->parking.mode != ES_PARK_EVENT;
    struct esdb_parked_entry *entry = find_parked(v, e->position);
    int rc = keeps_order ? show_retries(v, e->position + 1) : 0;

    if (rc != 0 || !goes_on(v) || (keeps_order && entry && entry->retry))
        return rc;
    if (e->position < es_sub_checkpoint_of(&v->checkpoints, e->stream_id) ||
        es_recorded_of(&c->recorded, e) == ES_RECORDED_SETTLED)
        return 0;
    if (entry)
        entry->retry = false;
    return c->failed_select.code != 0 ? pass_unselected(v, e) : show(v, e);
}

static int show_waiting(struct preview *v) {
    struct esdb_event e;
    int rc = 0;

    while (rc >= 0 && rc != ESDB_END && goes_on(v))
        if ((rc = es_consumer_fetch(v->c, &e)) == 0)
            rc = show_read(v, &e);
    return rc < 0 ? rc : 0;
}

static int show_all(struct preview *v) {
    struct es_consumer *c = v->c;
    int rc = c->parking.mode == ES_PARK_STREAM ? es_held_load(&v->held, c)
                                               : es_consumer_check_overtaking(c, &v->has_stopped);

    if (rc == 0 && c->parking.mode != ES_PARK_EVENT)
        rc = show_retries(v, c->saved);
    if (rc == 0)
        rc = show_waiting(v);
    return rc == 0 ? show_retries(v, UINT64_MAX) : rc;
}

int es_preview_print(struct es_consumer *c, const struct es_printer *printer, bool *has_stopped) {
    struct preview v = {.c = c, .printer = printer};
    int rc = es_sub_load_checkpoints(c->sub, &v.checkpoints, &c->err);

    if (rc == 0)
        rc = esdb_parked_list(c->db, es_consumer_name(c), &v.parked, &v.parked_count, &c->err);
    if (rc == 0)
        rc = show_all(&v);
    if (v.held_back > 0)
        es_consumer_tell(c, "would park %llu event%s behind parked ones of the same stream, because of --park stream",
                         (unsigned long long)v.held_back, v.held_back == 1 ? "" : "s");
    *has_stopped = v.has_stopped;
    es_rereader_release(&v.reader);
    es_held_release(&v.held);
    free(v.parked);
    return rc;
}
