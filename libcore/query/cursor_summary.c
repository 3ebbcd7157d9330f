/* cursor_summary.c: a summary (chunk.h) may replace its events only if the cursor is sure that it would return all of them. */
#include "libcore/query/cursor.h"

static bool is_in_range(const struct esdb_cursor *c, const struct es_summary *s) {
    return s->last_position >= c->from_position && s->last_position <= c->to_position &&
           s->version_min >= c->from_version && s->version_max <= c->to_version && s->epoch_us_min >= c->since_us &&
           s->epoch_us_max <= c->until_us;
}

/* The event that reaches the limit is always returned alone. */
static bool is_within_limit(const struct esdb_cursor *c, const struct es_summary *s) {
    return c->left > (es_cursor_interleaves(c) ? c->scan.visible.end_position : s->count);
}

/* Threads select streams only by names and patterns. */
static bool wants_streams(const struct esdb_cursor *c, const struct es_summary *s) {
    return !s->has_other_streams || (!(c->flags & ESDB_REGEX) && c->streams.partitions == 0);
}

static bool may_hide(const struct es_tombstones *t, const struct es_summary *s, struct esdb_text stream) {
    if (!t || t->count == 0)
        return false;
    return s->has_other_streams || es_tombstones_hides(t, stream, s->version_min) ||
           es_tombstones_any_erased(t, stream, s->version_min, s->version_max);
}

struct es_summary *es_cursor_summary(struct esdb_cursor *c, const struct esdb_event *e) {
    const struct es_kept *kept = es_cursor_kept(c);
    struct es_summary *s = kept && kept->position == e->position ? kept->summary : NULL;
    if (!s || c->flags & ESDB_WITH_ERASURES || es_select_waiting(&c->select) || es_cursor_is_merging(c))
        return NULL;
    if (!is_in_range(c, s) || !is_within_limit(c, s) || !wants_streams(c, s))
        return NULL;
    if (may_hide(c->tombstones, s, e->stream_id) || may_hide(c->present, s, e->stream_id))
        return NULL;
    return es_erasure_watch_look(&c->erasures, NULL) == 0 && c->erasures.count == 0 ? s : NULL;
}

void es_cursor_take_summary(struct esdb_cursor *c, struct es_summary *s) {
    s->is_taken = true;
    c->explain.events += s->count;
    c->left -= s->count;
}
