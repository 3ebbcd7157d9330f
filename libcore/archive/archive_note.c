/* archive_note.c: records in the store where archives are kept, so that erasing can name the places that it does not
 * reach. Each place is one event in the system stream "$archives", whose id is derived from the place; the store's own
 * folder is not recorded. A recorded place is never opened or executed for that reason alone: otherwise, anyone who can
 * write to the store could make other users run commands. The same stream records which archives were
 * deleted on purpose. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/archive/archive.h"
#include "libcore/base/json_put.h"
#include "libcore/base/number.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erased_event.h"
#include "libcore/store/store.h"
#include "libcore/stream/origin.h"

#define TYPE "$archive-place"
#define DELETED "$archive-deleted"

char *es_archive_spelt(const char *where) {
    char *path = strncmp(where, "exec:", 5) == 0 ? NULL : realpath(where, NULL);
    return path ? path : strdup(where);
}

/* Returns the store's own folder as es_archive_spelt() does. */
static char *own_place(const esdb *db) {
    char *folder, *path;
    if (asprintf(&folder, "%s/archive", db->path) < 0)
        return NULL;
    path = es_archive_spelt(folder);
    free(folder);
    return path;
}

static int append_note(esdb *db, const char *place, struct esdb_error *err) {
    struct es_buffer data = {0};
    char id[32];
    size_t len = strlen(place);
    snprintf(id, sizeof id, "place-%016llx", (unsigned long long)fmt_checksum(place, len));
    int rc = 0;
    if (es_buffer_add_string(&data, "{\"where\":") < 0 || es_splice_string(&data, (struct esdb_text){place, len}) < 0 ||
        es_buffer_add_string(&data, "}") < 0)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    struct esdb_new_event e = {.stream_id = {FMT_ARCHIVES_STREAM, sizeof FMT_ARCHIVES_STREAM - 1},
                               .event_type = {TYPE, sizeof TYPE - 1},
                               .event_id = {id, strlen(id)},
                               .data = {(const char *)data.at, data.len},
                               .system = true};
    if (rc == 0)
        rc = es_append_one(db, &e, ESDB_IDEMPOTENT | ESDB_USE_RESERVE, err);
    es_buffer_release(&data);
    return rc;
}

int es_archive_note(esdb_archive *a, struct esdb_error *err) {
    size_t bad;
    int rc = es_archive_make(a, err);
    if (rc < 0)
        return rc;
    char *own = own_place(a->db), *place = es_archive_spelt(a->where);
    if (!own || !place)
        rc = es_fail(err, -ENOMEM, "%s", a->where);
    else if (strcmp(own, place) != 0 && fmt_utf8_valid(place, strlen(place), &bad))
        rc = append_note(a->db, place, err);
    free(own);
    free(place);
    return rc;
}

int es_archive_places(esdb *db, es_archive_place_fn fn, void *context, struct esdb_error *err) {
    struct esdb_text stream = {FMT_ARCHIVES_STREAM, sizeof FMT_ARCHIVES_STREAM - 1};
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_open_streams(db, &stream, 1, &c, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_cursor_next(c, &e, err)) == 0) {
        struct esdb_text value;
        if (!fmt_json_find(e.data, "where", &value))
            continue;
        char *place = calloc(1, value.len + 1);
        if (!place) {
            rc = es_fail(err, -ENOMEM, "%s", db->path);
            break;
        }
        fmt_json_decode(value, place, value.len);
        rc = place[0] ? fn(context, place, e.position) : 0;
        free(place);
        if (rc < 0)
            break;
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

struct naming {
    char *except; /* owned */
    int (*fn)(void *context, const char *where);
    void *context;
};

static int name_place(void *context, const char *where, uint64_t position) {
    const struct naming *n = context;
    (void)position;
    return strcmp(where, n->except) == 0 ? 0 : n->fn(n->context, where);
}

int esdb_archive_places(esdb *db, const char *except, int (*fn)(void *context, const char *where), void *context,
                        struct esdb_error *err) {
    struct naming n = {es_archive_spelt(except ? except : ""), fn, context};
    int rc = n.except ? es_archive_places(db, name_place, &n, err) : es_fail(err, -ENOMEM, "%s", db->path);
    free(n.except);
    return rc;
}

static int match_place(void *context, const char *where) {
    return strcmp(context, where) == 0 ? -EEXIST : 0;
}

bool es_archive_is_noted(const esdb_archive *a) {
    char *place = a->own ? NULL : es_archive_spelt(a->where);
    bool noted = place && esdb_archive_places(a->db, NULL, match_place, place, NULL) == -EEXIST;
    free(place);
    return noted;
}

/* ---- deleted archives ---- */

static void append_deletion(esdb *db, const struct es_archive_deletion *d) {
    char data[96];
    int len = snprintf(data, sizeof data, "{\"stream\":\"%016" PRIx64 "\",\"from\":%" PRIu64 ",\"to\":%" PRIu64 "}",
                       d->stream, d->from, d->to);
    const struct esdb_new_event e = {.stream_id = {FMT_ARCHIVES_STREAM, sizeof FMT_ARCHIVES_STREAM - 1},
                                     .event_type = {DELETED, sizeof DELETED - 1},
                                     .data = {data, (size_t)len},
                                     .system = true};
    (void)es_append_one(db, &e, ESDB_USE_RESERVE, NULL);
}

/* A damaged archive may be deleted, unless it is known to be another store's. */
static int check_owner(esdb_archive *a, const char *key, struct esdb_error *err) {
    enum es_archive_owner owner;
    struct esdb_error why = {0};
    int rc = es_archive_find(a, key, &why);
    if (rc == 0)
        rc = es_archive_owner_of(a, key, &owner, &why);
    if (rc == 0)
        return es_archive_may_change(a, key, owner, err);
    return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
}

/* Deleting needs no write access to the store. Without it, readers later report the archive as missing. */
int esdb_archive_delete(esdb_archive *a, const char *key, struct esdb_error *err) {
    char name[FMT_STREAM_NAME_MAX];
    struct esdb_text stream = {name, 0};
    struct es_archive_deletion d;
    struct es_stream_tombstones tombstones;
    esdb *db = a->db;
    int rc = check_owner(a, key, err);
    if (rc == 0)
        rc = es_archive_remove(a, key, err);
    if (rc < 0 || !fmt_archive_key_parse((struct esdb_text){key, strlen(key)}, name, &stream.len, &d.from, &d.to) ||
        es_tombstones_of(db, stream, UINT64_MAX, &tombstones, NULL) < 0 || tombstones.closed ||
        tombstones.truncated_before <= d.from)
        return rc;
    d.stream = es_origin_name(db->settings.user.store_id, stream);
    if (db->flags & ESDB_APPEND || esdb_open(a->db->path, ESDB_APPEND, &db, NULL) == 0) {
        append_deletion(db, &d);
        if (db != a->db)
            esdb_close(db);
    }
    return 0;
}

int es_archive_deletions(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    struct esdb_text stream = {FMT_ARCHIVES_STREAM, sizeof FMT_ARCHIVES_STREAM - 1}, hash;
    struct es_archive_deletion d;
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_open_streams(db, &stream, 1, &c, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0) {
        if (e.binary || !es_json_number(e.data, "from", &d.from) || !es_json_number(e.data, "to", &d.to) ||
            !fmt_json_find(e.data, "stream", &hash) || hash.len != 18 || hash.at[0] != '"')
            continue;
        d.stream = strtoull(hash.at + 1, NULL, 16);
        if (es_buffer_add(out, &d, sizeof d) < 0)
            rc = es_fail(err, -ENOMEM, "%s", db->path);
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}
