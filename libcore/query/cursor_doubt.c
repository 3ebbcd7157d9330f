/* cursor_doubt.c: a part of the log that cannot be read may hold a tombstone, so a read reports it if it has returned an event from
 * before that part. It does so at its end, because a read that stops early or uses an index need not meet the damage itself. */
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

static bool has_damaged_tombstone_after(const struct esdb_cursor *c, uint64_t position) {
    const struct es_tombstones *t = c->present ? c->present : c->tombstones;
    return t && position < t->damaged_at;
}

int es_cursor_end_or_doubt(struct esdb_cursor *c, struct esdb_error *err) {
    struct esdb_cursor *stored = c->stored ? c->stored : c;
    if (c->lowest_given == UINT64_MAX || stored->told_damage || c->flags & ES_WITH_HIDDEN)
        return ESDB_END;
    struct esdb_error why = {0};
    const int rc = find_damage_after(stored, c->lowest_given, &why);
    if (rc == 0)
        return ESDB_END;
    if (!(c->flags & ES_READS_UNTIL_DAMAGE) || has_damaged_tombstone_after(stored, c->lowest_given)) {
        stored->told_damage = true;
        return es_pass_on(err, rc, &why);
    }
    if (!stored->told_doubt && !(c->flags & ES_OMITS_SILENTLY))
        es_notice("%s; if it recorded a deletion, deleted events may be delivered", why.text);
    stored->told_doubt = true;
    return ESDB_END;
}
