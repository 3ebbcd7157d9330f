/* consumer_passed.c: moves the checkpoint past events that the filters have rejected. See consumer.h.
 *
 * Retention keeps all events of a subscription's streams from its checkpoint on, whether they match or not. Events of other
 * streams cause no checkpoint here. The saves are lazy, so checkpoints cannot cause one another either. */
#include "libcore/consumer/consumer.h"
#include "libcore/os/calls.h"

#define REST_MS 10000 /* after a look that has found events */

/* Saves the checkpoint that holds back this event. ESDB_END: it was the only checkpoint. */
static int save_past(struct es_consumer *c, const struct esdb_event *e, uint64_t position) {
    c->rest_ms = es_monotonic_ms() + REST_MS;
    if (c->group)
        return es_group_save_passed(c, esdb_partition(e->stream_id, ESDB_GROUP_PARTS), e->position);

    int rc = es_consumer_save(c, position);

    return rc != 0 ? rc : ESDB_END;
}

/* Reports of the cursor are ignored, because the consumer's own has passed the same events. */
static int save_where_needed(struct es_consumer *c, uint64_t from, uint64_t position) {
    esdb_selector *selector;
    esdb_cursor *cursor = NULL;
    struct esdb_event e;
    int rc = esdb_selector_read(fmt_text(c->selector), &selector, &c->err);

    if (rc != 0)
        return rc;

    struct esdb_query q = es_streams_of_selector(selector);

    q.from_position = from;
    q.to_position = position - 1;
    q.partition = c->o->partition;
    q.partitions = c->o->partitions;
    rc = esdb_cursor_resume(c->db, &q, NULL, ESDB_IGNORE_REMOVALS, &cursor, &c->err);
    while (rc == 0 && esdb_cursor_next(cursor, &e, NULL) == 0)
        if (!es_is_progress_stream(e.stream_id))
            rc = save_past(c, &e, position);
    esdb_cursor_close(cursor);
    esdb_selector_close(selector);
    return rc < 0 ? rc : 0;
}

static int save_all_parts(struct es_consumer *c, uint64_t position) {
    int rc = 0;

    c->rest_ms = es_monotonic_ms() + REST_MS;
    for (uint32_t part = 1; rc == 0 && part <= ESDB_GROUP_PARTS; part++)
        rc = es_group_save_passed(c, part, position);
    return rc;
}

int es_consumer_save_passed(struct es_consumer *c, uint64_t position) {
    uint64_t from = c->examined > c->saved ? c->examined : c->saved;

    if (position <= from || c->o->once) { /* a run that ends by itself saves then */
        c->passing_ms = 0;
        return 0;
    }

    uint64_t now = es_monotonic_ms();

    if (c->passing_ms == 0)
        c->passing_ms = now;
    if (now - c->passing_ms < c->o->save_ms || now < c->rest_ms)
        return 0;
    c->passing_ms = 0;
    c->examined = position;
    if (c->group && position - from > ES_CONSUMER_STEP_MAX) /* that is cheaper than reading them again */
        return save_all_parts(c, position);
    return save_where_needed(c, from, position);
}
