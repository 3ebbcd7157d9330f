/* archive_outdated.c: records which places of archives an erasure has yet to reach. ARCHIVE.md section 8.
 *
 * A known place is never opened unasked (archive_note.c), so it may keep erased events for any length of time. Until it
 * has been examined, no compaction may report that they are gone. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/append.h"
#include "libcore/append/roll.h"
#include "libcore/archive/archive.h"
#include "libcore/base/number.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erased_event.h"

#define OUTDATED "$archives-outdated"
#define EXAMINED "$archive-examined"
#define PLACE_ROOM 32

/* ---- records ---- */

static void print_place(const char *where, char out[PLACE_ROOM]) {
    snprintf(out, PLACE_ROOM, "%016" PRIx64, (uint64_t)fmt_checksum(where, strlen(where)));
}

/* where NULL: all places are outdated; else this one was examined. */
static int append_record(esdb *db, const char *where, uint64_t before, struct esdb_error *err) {
    char place[PLACE_ROOM], data[128];
    struct esdb_receipt receipt;
    esdb_batch *b;
    const char *type = where ? EXAMINED : OUTDATED;
    if (where) {
        print_place(where, place);
        snprintf(data, sizeof data, "{\"place\":\"%s\",\"before\":%" PRIu64 "}", place, before);
    } else {
        snprintf(data, sizeof data, "{\"before\":%" PRIu64 "}", before);
    }
    const struct esdb_new_event e = {.stream_id = {FMT_ARCHIVES_STREAM, FMT_LEN(FMT_ARCHIVES_STREAM)},
                                     .event_type = {type, strlen(type)},
                                     .data = {data, strlen(data)},
                                     .system = true};
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = esdb_batch_add(b, &e, err);
    if (rc == 0)
        rc = esdb_append(db, b, ESDB_USE_RESERVE, &receipt, err);
    if (rc == 0 && db->settings.replicated) /* the next check must see it */
        rc = es_await_visible(db, receipt.frame_index, err);
    esdb_batch_close(b);
    return rc;
}

/* Finds the greatest position that append_record() has written for `where`; 0: none. */
static int find_record(esdb *db, const char *where, uint64_t *out, struct esdb_error *err) {
    const struct esdb_text stream = {FMT_ARCHIVES_STREAM, FMT_LEN(FMT_ARCHIVES_STREAM)};
    const char *type = where ? EXAMINED : OUTDATED;
    char place[PLACE_ROOM] = "";
    struct esdb_event e;
    esdb_cursor *c;
    *out = 0;
    if (where)
        print_place(where, place);
    int rc = es_open_streams(db, &stream, 1, &c, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_cursor_next(c, &e, err)) == 0) {
        struct esdb_text named;
        uint64_t before;
        if (e.binary || !fmt_text_equal(e.event_type, (struct esdb_text){type, strlen(type)}) ||
            !es_json_number(e.data, "before", &before) || before <= *out)
            continue;
        if (!where || (fmt_json_find(e.data, "place", &named) &&
                       fmt_json_string_equal(named, (struct esdb_text){place, strlen(place)})))
            *out = before;
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- outdated places ---- */

struct search {
    esdb *db;
    const struct es_tombstones *tombstones;
    const char *only; /* NULL: any place */
    bool loaded;
    uint64_t recorded; /* erasures before this position must reach the places, according to the records */
    uint64_t erased;   /* and according to the permanent deletions, too */
    struct esdb_error *err;
};

static int load_erased(struct search *s) {
    const struct es_tombstones *tombstones = s->tombstones;
    int rc = find_record(s->db, NULL, &s->recorded, s->err);
    s->erased = s->recorded;
    s->loaded = true;
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        const struct esdb_text stream = {(const char *)tombstones->names.at + e->name_at, e->name_len};
        char meta[FMT_NAME_ROOM];
        struct es_event_trace deletion;
        if (!e->name_len || e->first_version != UINT64_MAX || fmt_is_system(stream))
            continue;
        rc = es_stream_trace(s->db, fmt_name_join(meta, FMT_META_PREFIX, stream), e->meta_version, &deletion, s->err);
        if (rc == 0 && deletion.position >= s->erased)
            s->erased = deletion.position + 1;
    }
    return rc;
}

static int fail_unexamined(const char *where, struct esdb_error *err) {
    return es_fail(err, ESDB_EINCOMPLETE, "erased events may remain in archives in %s, which were not examined", where);
}

static int check_examined(void *context, const char *where, uint64_t position) {
    struct search *s = context;
    uint64_t examined;
    if (s->only && strcmp(s->only, where) != 0)
        return 0;
    int rc = s->loaded ? 0 : load_erased(s);
    if (rc < 0 || position >= s->erased)
        return rc;
    rc = find_record(s->db, where, &examined, s->err);
    return rc == 0 && examined < s->erased ? fail_unexamined(where, s->err) : rc;
}

int es_archives_check_examined(esdb *db, const struct es_tombstones *tombstones, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct search s = {.db = db, .tombstones = tombstones, .err = &why};
    int rc = es_archive_places(db, check_examined, &s, &why);
    if (rc == ESDB_EINCOMPLETE && s.erased > s.recorded) {
        int failed = append_record(db, NULL, s.erased, err);
        if (failed < 0)
            return failed;
    }
    return es_pass_on(err, rc, &why);
}

void es_archive_note_examined(esdb_archive *a, const struct es_tombstones *tombstones, uint64_t end) {
    char *place = a->own ? NULL : es_archive_spelt(a->where);
    struct search s = {.db = a->db, .tombstones = tombstones, .only = place};
    if (place && es_archive_places(a->db, check_examined, &s, NULL) == ESDB_EINCOMPLETE)
        (void)append_record(a->db, place, end, NULL);
    free(place);
}

static int count_place(void *context, const char *where) {
    (void)where;
    ++*(size_t *)context;
    return 0;
}

int es_archives_outdate(esdb *db, struct esdb_error *err) {
    size_t count = 0;
    uint64_t end;
    int rc = esdb_archive_places(db, NULL, count_place, &count, err);
    if (rc < 0 || count == 0)
        return rc;
    rc = esdb_end_position(db, &end, err);
    return rc == 0 ? append_record(db, NULL, end, err) : rc;
}

/* ---- places that are not open ---- */

static int check_reached(void *context, const char *where) {
    const struct search *s = context;
    for (const esdb_archive *a = s->db->archives; a; a = a->next) {
        char *place = es_archive_spelt(a->where);
        bool same = place && strcmp(place, where) == 0;
        free(place);
        if (same)
            return 0;
    }
    return fail_unexamined(where, s->err);
}

int es_archives_check_reached(esdb *db, struct esdb_error *err) {
    struct search s = {.db = db, .err = err};
    return esdb_archive_places(db, NULL, check_reached, &s, err);
}
