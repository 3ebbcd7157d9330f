/* source_event.c: see source_event.h. */
#include "libcore/import/source_event.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_object.h"

static int complete_metadata(struct es_source_event *s, struct esdb_import_options *o) {
    struct esdb_text correlation = o->correlation_id.len > 0 ? o->correlation_id : o->source_event_id;

    es_buffer_add_text(&s->metadata, o->metadata);
    es_object_add_text(&s->metadata, FMT_TEXT("causation_id"), o->source_event_id);
    es_object_add_text(&s->metadata, FMT_TEXT("correlation_id"), correlation);
    es_object_add_text(&s->metadata, FMT_TEXT(ES_SOURCE_KEY), fmt_text(s->fingerprint));
    o->metadata = es_buffer_text(&s->metadata);
    return es_buffer_check(&s->metadata);
}

/* Returns the name without the "@INCARNATION" that esdb-tail adds after a restore. */
static struct esdb_text without_incarnation(struct esdb_text name) {
    size_t len = name.len;

    while (len > 0 && name.at[len - 1] != '\0' && strchr("0123456789abcdef", name.at[len - 1]))
        len--;
    return len > 1 && name.at[len - 1] == '@' && name.len - len >= 8 ? (struct esdb_text){name.at, len - 1} : name;
}

/* Returns whether the event was made from this source event; `otherwise` if it has no fingerprint. */
static bool has_source(const struct es_source_event *s, struct esdb_text metadata, bool otherwise) {
    struct esdb_text value;

    if (!fmt_json_member(metadata, fmt_text(ES_SOURCE_KEY), &value) || *value.at != '"')
        return otherwise;
    return fmt_json_string_equal(value, fmt_text(s->fingerprint));
}

enum { GIVEN, PLAIN, DISTINCT, NAMES };

/* The first id that each name gives, and what the store has under these ids. */
struct choice {
    const struct es_source_event *s;
    struct esdb_text ids[NAMES];
    int used, unused;
};

static void note(struct choice *c, int name, struct esdb_text metadata) {
    if (has_source(c->s, metadata, name != PLAIN))
        c->used = name;
    else if (name == PLAIN)
        c->unused = DISTINCT;
}

static int look_up(struct choice *c, esdb *db, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.ids = c->ids;
    q.id_count = NAMES;
    if ((rc = esdb_cursor_open(db, &q, &cursor, err)) != 0)
        return rc;
    while ((rc = esdb_cursor_next(cursor, &e, err)) == 0)
        for (int i = 0; i < NAMES; i++)
            if (memcmp(e.event_id.at, c->ids[i].at, c->ids[i].len) == 0)
                note(c, i, e.metadata);
    esdb_cursor_close(cursor);
    return rc;
}

static int look_up_remote(struct choice *c, const struct es_remote_store *remote, struct esdb_error *err) {
    struct esdb_text metadata;
    int rc = 0;

    for (int i = 0; i < NAMES && rc >= 0; i++)
        if ((rc = remote->find(c->ids[i], ES_SOURCE_KEY, &metadata, err)) == 0)
            note(c, i, metadata);
    return rc;
}

/* Chooses the name for the ids: the one that an earlier attempt used, else the plain one, unless that is taken or the
 * source store was restored. */
static int choose_name(const struct es_source_event *s, esdb *db, const struct es_remote_store *remote,
                       struct esdb_import_options *o, struct esdb_error *err) {
    struct esdb_text names[NAMES] = {o->source, without_incarnation(o->source), fmt_text(s->name)};
    struct choice c = {.s = s, .used = NAMES, .unused = names[PLAIN].len == names[GIVEN].len ? PLAIN : DISTINCT};
    char text[NAMES][37];
    int rc = 0;

    for (int i = 0; i < NAMES && rc == 0; i++) {
        c.ids[i] = (struct esdb_text){text[i], 36};
        rc = esdb_source_id(names[i], o->source_position, 1, text[i], err);
    }
    if (rc == 0)
        rc = remote ? look_up_remote(&c, remote, err) : look_up(&c, db, err);
    o->source = names[c.used < NAMES ? c.used : c.unused];
    return rc == ESDB_END ? 0 : rc;
}

static bool is_utf8(struct esdb_text text) {
    return text.len == 0 || fmt_utf8_valid(text.at, text.len, NULL);
}

int es_source_event_init(struct es_source_event *s, esdb *db, const struct es_remote_store *remote,
                         struct esdb_import_options *o, struct esdb_error *err) {
    struct esdb_text plain = without_incarnation(o->source);
    char id[37];
    int rc;

    if (!o->source.at || o->source_event_id.len == 0)
        return 0;
    if (!is_utf8(o->source_event_id) || !is_utf8(o->correlation_id))
        return es_fail(err, ESDB_EUSAGE, "the id or correlation id of the source event is not valid UTF-8");
    if ((rc = esdb_cloudevent_id(o->source_stream_id.at ? o->source_stream_id : fmt_text(""), o->source_event_id, id,
                                 err)) != 0)
        return rc;
    snprintf(s->fingerprint, sizeof s->fingerprint, "%016" PRIx64, fmt_checksum(id, 36));
    snprintf(s->name, sizeof s->name, "%016" PRIx64 "@%s", fmt_checksum(plain.at, plain.len), s->fingerprint);
    if (complete_metadata(s, o) != 0)
        return es_fail(err, -ENOMEM, "metadata");
    return choose_name(s, db, remote, o, err);
}
