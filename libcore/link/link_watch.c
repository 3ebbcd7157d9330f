#include "libcore/link/link_watch.h"

#include "format/system_streams.h"
#include "format/tombstone_record.h"

int es_link_watch_init(struct es_link_watch *w, esdb *db, struct esdb_error *err) {
    const struct esdb_text streams[] = {fmt_text(FMT_LINK_DEFINITION_PREFIX "*"), fmt_text(FMT_META_PREFIX "*")};
    const struct esdb_text types[] = {fmt_text("$link-*"), fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_ERASED)),
                                      fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_CLOSED))};
    struct esdb_query q;
    *w = (struct es_link_watch){.changed = true};
    esdb_query_init(&q);
    q.streams = streams;
    q.stream_count = sizeof streams / sizeof *streams;
    q.types = types;
    q.type_count = sizeof types / sizeof *types;
    int rc = esdb_end_position(db, &q.from_position, err);
    return rc == 0 ? esdb_cursor_open(db, &q, &w->cursor, err) : rc;
}

void es_link_watch_release(struct es_link_watch *w) {
    esdb_cursor_close(w->cursor);
    w->cursor = NULL;
}

int es_link_watch_catch_up(struct es_link_watch *w, struct esdb_error *err) {
    struct esdb_event e;
    int rc;
    while ((rc = esdb_cursor_next(w->cursor, &e, err)) == 0)
        if (fmt_is_meta(e.stream_id))
            w->erasures++;
        else
            w->changed = true;
    return rc == ESDB_END ? 0 : rc;
}
