/* cursor_bookmark.c: how far a cursor has read, as a position or a bookmark. */
#include <assert.h>

#include "libcore/query/cursor.h"
#include "libcore/query/hidden.h"

uint64_t es_cursor_position_in_log(const esdb_cursor *c) {
    if (c->upcaster)
        return c->upcasting->position(c->upcaster, c->stored);
    return es_select_waiting(&c->select) ? c->given_position + 1 : c->seen;
}

uint64_t esdb_cursor_position(const esdb_cursor *c) {
    uint64_t position;
    return es_cursor_is_in_archives(c, &position) ? position : es_cursor_position_in_log(c);
}

uint64_t es_cursor_checked(const esdb_cursor *c) {
    return c->stored ? c->stored->removals.checked : c->removals.checked;
}

/* Finds the frame before the position. A scan has just read its header. */
static bool find_frame(struct esdb_cursor *c, uint64_t position) {
    const struct fmt_frame *f = &c->scan.frame;
    uint64_t end = c->scan.visible.end_position;
    if (f->kind == FMT_FRAME_EVENTS && position > f->first_position && position <= f->first_position + f->count) {
        c->frame = (struct es_frame_at){*f, f->index, f->checksum, f->first_position + f->count, c->frame.segment};
        return true;
    }
    if (position > end && (esdb_end_position(c->db, &end, NULL) < 0 || position > end))
        return false;
    return es_frame_near(c->db, position - 1, &c->frame, NULL) == 0;
}

void esdb_cursor_bookmark(esdb_cursor *c, struct esdb_bookmark *out) {
    struct esdb_cursor *reader = c->stored ? c->stored : c;
    assert(!(c->flags & ESDB_REVERSE));
    out->position = esdb_cursor_position(c);
    out->checked = es_cursor_checked(c);
    out->history[0] = '\0';
    if (out->position == 0)
        es_history_print(c->db, &(struct es_frame_at){0}, out->history);
    else if (find_frame(reader, out->position))
        es_history_print(c->db, &reader->frame, out->history);
}
