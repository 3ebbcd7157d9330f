/* archive_note.c: records in the store where archives are kept, so that erasing can name the places that it does not
 * reach. Each place is one event in the system stream "$archives", whose id is derived from the place; the store's own
 * folder is not recorded. A recorded command is never run for that reason alone: otherwise, anyone who can
 * write to the store could make other users run commands. The same stream records which archives were deleted on
 * purpose, and which places erasures have reached (archive_outdated.c). */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/append/roll.h"
#include "libcore/archive/archive_missed.h"
#include "libcore/archive/archive_moved.h"
#include "libcore/base/number.h"
#include "libcore/query/one_event.h"

#define PLACE "$archive-place"
#define MOVED_OUT "$archives-moved-out"
#define OUTDATED "$archives-outdated"
#define EXAMINED "$archive-examined"
#define AWAITED "$archives-awaited"
#define REACHED "$archive-reached"

/* ---- writing ---- */

/* Ends the object in `data`, appends it, and releases it. With an id, it is written only once. */
static int append(esdb *db, const char *type, const char *id, struct es_buffer *data, struct esdb_receipt *out,
                  struct esdb_error *err) {
    esdb_batch *b = NULL;
    es_put_end(data);
    const struct esdb_new_event e = {.stream_id = FMT_TEXT(FMT_ARCHIVES_STREAM),
                                     .event_type = fmt_text(type),
                                     .event_id = fmt_text(id),
                                     .data = es_buffer_text(data),
                                     .system = true};
    int rc =
        data->failed || esdb_batch_open(&b) < 0 ? es_fail(err, -ENOMEM, "%s", db->path) : esdb_batch_add(b, &e, err);
    if (rc == 0)
        rc = esdb_append(db, b, ESDB_USE_RESERVE | (id ? ESDB_IDEMPOTENT : 0), out, err);
    esdb_batch_close(b);
    es_buffer_release(data);
    return rc;
}

static int append_place(esdb *db, const char *place, struct esdb_error *err) {
    struct es_buffer data = {0};
    struct esdb_receipt receipt;
    struct es_archive_notes notes;
    char hash[ES_PLACE_HASH_ROOM], id[64];
    (void)es_archive_notes_load(db, &notes, NULL);
    const bool is_recorded = es_archive_place_find(&notes, place) != NULL;
    const uint64_t lost_places = notes.lost_places;
    es_archive_notes_release(&notes);
    if (is_recorded)
        return 0;
    if (lost_places == 0)
        snprintf(id, sizeof id, "place-%s", es_place_hash(place, hash));
    else /* it may have been recorded before it was given up */
        snprintf(id, sizeof id, "place-%s-%" PRIu64, es_place_hash(place, hash), lost_places);
    es_put_object(&data, NULL);
    es_put_string(&data, "where", place);
    return append(db, PLACE, id, &data, &receipt, err);
}

/* Also waits until this node shows the record: the next check must see it. */
static int append_visibly(esdb *db, const char *type, struct es_buffer *data, struct esdb_error *err) {
    struct esdb_receipt receipt = {0};
    int rc = append(db, type, NULL, data, &receipt, err);
    return rc == 0 && db->settings.replicated ? es_await_visible(db, receipt.frame_index, err) : rc;
}

int es_archive_note_position(esdb *db, const char *where, uint64_t before, struct esdb_error *err) {
    struct es_buffer data = {0};
    char hash[ES_PLACE_HASH_ROOM];
    es_put_object(&data, NULL);
    if (where)
        es_put_string(&data, "place", es_place_hash(where, hash));
    es_put_number(&data, "before", before);
    return append_visibly(db, where ? EXAMINED : OUTDATED, &data, err);
}

int es_archive_append_awaited(esdb *db, const struct es_missed *missed, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_missed_put(&data, missed);
    return append_visibly(db, AWAITED, &data, err);
}

int es_archive_append_reach(esdb *db, const struct es_archive_reach *r, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_formatted(&data, "place", "%016" PRIx64, r->place);
    es_put_string(&data, "node", r->node);
    es_put_bool(&data, "complete", r->complete);
    es_put_array(&data, "samples");
    for (size_t i = 0; i < r->sample_count; i++)
        es_put_formatted(&data, NULL, "%016" PRIx64, r->samples[i]);
    es_put_array_end(&data);
    return append_visibly(db, REACHED, &data, err);
}

int es_archive_append_lost_place(esdb *db, const char *where, struct esdb_error *err) {
    struct es_buffer data = {0};
    char hash[ES_PLACE_HASH_ROOM];
    es_put_object(&data, NULL);
    es_put_string(&data, "place", es_place_hash(where, hash));
    return append_visibly(db, ES_PLACE_LOST, &data, err);
}

int es_archive_append_move(esdb *db, const char *where, uint64_t since, struct esdb_error *err) {
    struct es_buffer data = {0};
    char hash[ES_PLACE_HASH_ROOM];
    const int rc = append_place(db, where, err);
    if (rc < 0)
        return rc;
    es_put_object(&data, NULL);
    es_put_string(&data, "place", es_place_hash(where, hash));
    es_put_number(&data, "since", since);
    return append_visibly(db, ES_PLACE_MOVED, &data, err);
}

int es_archive_append_moved_out(esdb *db, uint64_t stream, uint64_t from, uint64_t to, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_formatted(&data, "stream", "%016" PRIx64, stream);
    es_put_number(&data, "from", from);
    es_put_number(&data, "to", to);
    return append_visibly(db, MOVED_OUT, &data, err);
}

int es_archive_append_deletion(esdb *db, const struct es_archive_deletion *d, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_formatted(&data, "stream", "%016" PRIx64, d->stream);
    es_put_number(&data, "from", d->from);
    es_put_number(&data, "to", d->to);
    if (d->has_copies)
        es_put_number(&data, "copies_to", d->copies_to);
    return append_visibly(db, ES_ARCHIVE_DELETED, &data, err);
}

int es_archive_note(esdb_archive *a, struct esdb_error *err) {
    int rc = es_archive_make(a, err);
    if (rc < 0)
        return rc;
    char *own = es_archive_own_place(a->db), *place = es_archive_canonical(a->where);
    if (!own || !place)
        rc = es_fail(err, -ENOMEM, "%s", a->where);
    else if (strcmp(own, place) != 0 && fmt_utf8_valid(place, strlen(place), NULL))
        rc = append_place(a->db, place, err);
    a->standing = ES_NOT_ASKED;
    free(own);
    free(place);
    return rc;
}

/* ---- reading ---- */

struct es_archive_place *es_archive_place_at(const struct es_archive_notes *n, size_t nth) {
    struct es_archive_place *places = (struct es_archive_place *)(void *)n->places.at;
    return nth < n->places.len / sizeof *places ? &places[nth] : NULL;
}

struct es_archive_place *es_archive_place_find(const struct es_archive_notes *n, const char *where) {
    struct es_archive_place *p;
    for (size_t i = 0; (p = es_archive_place_at(n, i)); i++)
        if (strcmp(p->where, where) == 0)
            break;
    return p;
}

static void take_examined(struct es_archive_notes *n, struct esdb_text named, uint64_t before) {
    struct es_archive_place *p;
    char hash[ES_PLACE_HASH_ROOM];
    for (size_t i = 0; named.at && (p = es_archive_place_at(n, i)); i++)
        if (before > p->examined && fmt_json_string_equal(named, fmt_text(es_place_hash(p->where, hash))))
            p->examined = before;
}

static void take_move(struct es_archive_notes *n, struct esdb_text named, uint64_t since) {
    struct es_archive_place *p;
    char hash[ES_PLACE_HASH_ROOM];
    for (size_t i = 0; named.at && (p = es_archive_place_at(n, i)); i++)
        if (since < p->since && fmt_json_string_equal(named, fmt_text(es_place_hash(p->where, hash))))
            p->since = since;
}

struct es_archive_reach *es_archive_reach_at(const struct es_archive_notes *n, size_t nth) {
    struct es_archive_reach *reaches = (struct es_archive_reach *)(void *)n->reaches.at;
    return nth < n->reaches.len / sizeof *reaches ? &reaches[nth] : NULL;
}

struct es_archive_reach *es_archive_reach_find(const struct es_archive_notes *n, uint64_t place, const char *node) {
    struct es_archive_reach *r;
    for (size_t i = 0; (r = es_archive_reach_at(n, i)); i++)
        if (r->place == place && strcmp(r->node, node) == 0)
            break;
    return r;
}

static int take_reach(struct es_archive_notes *n, struct esdb_text data) {
    const struct esdb_text node = fmt_json_get(data, "node"), samples = fmt_json_get(data, "samples");
    struct es_archive_reach r = {.complete = fmt_text_is(fmt_json_get(data, "complete"), "true")};
    struct fmt_json_walk walk;
    struct esdb_text sample;
    if (!es_json_hash(fmt_json_get(data, "place"), &r.place) || node.len < 2 || node.at[0] != '"' || samples.len < 2 ||
        samples.at[0] != '[')
        return 0;
    fmt_json_decode(node, r.node, sizeof r.node - 1);
    fmt_json_walk_init(&walk, samples);
    while (r.sample_count < ES_ARCHIVE_SAMPLES_MAX && fmt_json_element(&walk, &sample))
        r.sample_count += es_json_hash(sample, &r.samples[r.sample_count]);
    struct es_archive_reach *older = es_archive_reach_find(n, r.place, r.node);
    if (!older)
        return es_buffer_add(&n->reaches, &r, sizeof r);
    *older = r;
    return 0;
}

/* Returns 0 or -ENOMEM. */
static int take_record(struct es_archive_notes *n, const struct esdb_event *e) {
    const struct esdb_text data = e->binary ? fmt_text(NULL) : e->data;
    struct es_archive_deletion d;
    struct esdb_text value;
    uint64_t before, since;
    n->count++;
    if (fmt_json_find(data, "where", &value))
        return es_places_apply(&n->places, e);
    if (es_archive_deletion_read(e, &d))
        return es_buffer_add(fmt_text_is(e->event_type, MOVED_OUT) ? &n->moved_out : &n->deletions, &d, sizeof d);
    if (fmt_text_is(e->event_type, ES_PLACE_LOST)) {
        n->lost_places++;
        return es_places_apply(&n->places, e);
    }
    if (fmt_text_is(e->event_type, ES_PLACE_MOVED) && es_json_number(data, "since", &since)) {
        take_move(n, fmt_json_get(data, "place"), since);
        return 0;
    }
    if (fmt_text_is(e->event_type, REACHED))
        return take_reach(n, data);
    (void)es_json_number(data, "before", &before);
    if (fmt_text_is(e->event_type, EXAMINED))
        take_examined(n, fmt_json_get(data, "place"), before);
    else if (fmt_text_is(e->event_type, OUTDATED) && before > n->outdated)
        n->outdated = before;
    else if (fmt_text_is(e->event_type, AWAITED))
        return es_missed_read(&n->missed, data);
    return 0;
}

int es_archive_notes_load(esdb *db, struct es_archive_notes *out, struct esdb_error *err) {
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    struct esdb_event e;
    esdb_cursor *c;
    *out = (struct es_archive_notes){0};
    int rc = esdb_cursor_open(db, &q, &c, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        rc = take_record(out, &e);
    esdb_cursor_close(c);
    if (rc == ESDB_END)
        return es_archive_deletions_complete(db, &out->deletions, err);
    es_archive_deletions_sort(&out->deletions);
    return es_fail(err, rc, "%s", db->path);
}

void es_archive_notes_release(struct es_archive_notes *n) {
    es_places_release(&n->places);
    es_buffer_release(&n->deletions);
    es_buffer_release(&n->moved_out);
    es_buffer_release(&n->reaches);
    es_buffer_release(&n->missed.ranges);
}

int esdb_archive_places(esdb *db, const char *except, int (*fn)(void *context, const char *where), void *context,
                        struct esdb_error *err) {
    struct es_archive_notes notes;
    struct esdb_error why = {0};
    char *omitted = es_archive_canonical(except ? except : "");
    if (!omitted)
        return es_fail(err, -ENOMEM, "%s", db->path);
    int loaded = es_archive_notes_load(db, &notes, &why), rc = 0;
    for (size_t i = 0; rc >= 0 && es_archive_place_at(&notes, i); i++)
        if (strcmp(es_archive_place_at(&notes, i)->where, omitted) != 0)
            rc = fn(context, es_archive_place_at(&notes, i)->where);
    es_archive_notes_release(&notes);
    free(omitted);
    return rc < 0 ? rc : es_pass_on(err, loaded, &why);
}

static int match_place(void *context, const char *where) {
    return strcmp(context, where) == 0 ? -EEXIST : 0;
}

bool es_archive_is_noted(const esdb_archive *a) {
    char *place = a->own ? NULL : es_archive_canonical(a->where);
    bool noted = place && esdb_archive_places(a->db, NULL, match_place, place, NULL) == -EEXIST;
    free(place);
    return noted;
}
