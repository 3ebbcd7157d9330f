/* cursor_doubt.c: a part of the log that cannot be read may hold a tombstone, so a read reports it if it has returned an event from
 * before that part. It does so at its end, because a read that stops early or uses an index need not meet the damage itself.
 * A follower acts on each event at once, and may have no end, so it stops before the first such event. */
#include "libcore/base/error.h"
#include "libcore/query/cursor.h"
#include "libcore/query/hidden.h"

/* Returns ESDB_ECORRUPT if such a part is after the position. */
static int find_damage_after(const struct esdb_cursor *c, uint64_t position, struct esdb_error *err) {
    const struct es_tombstones *t = c->present ? c->present : c->tombstones;
    const struct es_horizon *visible = c->back.db ? &c->back.visible : &c->scan.visible;
    if (t && position < t->doubt_end)
        return es_pass_on(err, ESDB_ECORRUPT, es_tombstones_doubt(t));
    const bool lacks_end = !visible->newer && (visible->damage || visible->lost_segment != 0);
    return lacks_end && position < visible->end_position ? es_horizon_is_whole(c->db, visible, err) : 0;
}

int es_cursor_stop_if_in_doubt(struct esdb_cursor *c, const struct esdb_event *e, struct esdb_error *err) {
    if (!(c->flags & (ESDB_FOLLOW | ES_STOPS_BEFORE_DOUBT)) || c->flags & (ESDB_REVERSE | ES_WITH_HIDDEN) || c->stored)
        return 0;
    if (find_damage_after(c, e->position, NULL) == 0 || !es_is_data_stream(e->stream_id))
        return 0;
    struct esdb_error why = {0};
    const int rc = find_damage_after(c, e->position, &why);
    c->left = 0;
    c->seen = e->position;
    c->given_position = e->position - 1;
    c->told_damage = true;
    return es_fail(err, rc,
                   "%s; that part may have deleted the event at position %llu, so the store needs a repair first",
                   why.text, (unsigned long long)e->position);
}

int es_cursor_end_or_doubt(struct esdb_cursor *c, struct esdb_error *err) {
    struct esdb_cursor *stored = c->stored ? c->stored : c;
    if (c->lowest_given == UINT64_MAX || stored->told_damage || c->flags & ES_WITH_HIDDEN)
        return ESDB_END;
    const int rc = find_damage_after(stored, c->lowest_given, err);
    stored->told_damage = rc != 0;
    return rc == 0 ? ESDB_END : rc;
}
