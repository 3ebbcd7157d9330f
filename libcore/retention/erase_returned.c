#include "libcore/retention/erase_returned.h"

#include <errno.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/query/one_event.h"
#include "libcore/store/erasure_stream.h"
#include "libcore/stream/origin.h"

#define STREAM FMT_TEXT(FMT_ERASURE_PREFIX "returned")

/* The archives that were seen to be back, and which erasures have searched since. */
struct returned {
    struct es_missed versions;
    uint64_t position; /* of that record */
    bool has_changed;
};

static int load_returned(esdb *db, struct returned *out, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_one_event(db, STREAM, -1, &c, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    out->position = e.position;
    rc = e.binary ? 0 : es_missed_read(&out->versions, e.data);
    esdb_cursor_close(c);
    return rc < 0 ? es_fail(err, rc, "%s", db->path) : 0;
}

static int save_returned(esdb *db, const struct returned *r, struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_missed_put(&data, &r->versions);
    es_put_end(&data);
    const int rc = es_erasure_stream_append(db, STREAM, ESDB_ANY, "$archives-returned", &data, err);
    es_buffer_release(&data);
    return rc;
}

/* Returns the position at which some of the archive's versions were last given up, or 0. The daemons of a cluster remove the
 * copies of a deleted archive themselves. */
static uint64_t find_giving_up(const esdb *db, const struct es_archive_notes *notes, const struct es_archive_entry *e) {
    const uint64_t stream = es_origin_name(db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    uint64_t position = 0;
    size_t count;
    for (const struct es_archive_deletion *d = es_archive_deletions_of(&notes->deletions, stream, &count); count-- > 0;
         d++)
        if (!d->has_copies && d->from <= e->to && d->to >= e->from && d->position > position)
            position = d->position;
    return position;
}

/* An erasure that was waiting for an archive is recorded as finished after that archive was given up. Until then, one by
 * id still searches it, and the others do not. */
static bool has_erased_since(const struct es_erasure_records *records, uint64_t position) {
    for (ES_EACH(es_erasure_record, r, records->all))
        if (r->position > position || r->kind == ES_ERASURE_BY_SELECTION || r->kind == ES_ERASURE_UNKNOWN)
            return true;
    return false;
}

static int check_location(esdb_archive *a, const struct es_erasure_records *records, struct returned *r,
                          struct esdb_error *err) {
    struct es_buffer keys = {0};
    struct es_archive_entry e;
    const int rc = es_key_list_of(a, &keys, err);
    for (struct esdb_text list = es_buffer_text(&keys); rc == 0 && es_key_list_next(&list, &e);) {
        const uint64_t given_up = find_giving_up(a->db, &records->notes, &e);
        if (given_up == 0 || (given_up < r->position && es_missed_lists(&r->versions, a->db, &e)))
            continue;
        if (has_erased_since(records, given_up))
            es_warn(ES_WARN_INCOMPLETE_ERASURE,
                    "%s/%s was given up and is back; it may have events that were to be erased while it was "
                    "away, so repeat those erasures, or delete it",
                    a->where, e.key);
        es_missed_add_key(&r->versions, a->db, e.key);
        r->has_changed = true;
    }
    es_buffer_release(&keys);
    return rc;
}

int es_returned_archives_check(esdb *db, const struct es_erasure_records *records, struct esdb_error *err) {
    struct returned r = {0};
    esdb_archive *opened = NULL;
    if (records->notes.deletions.len == 0)
        return 0;
    int rc = load_returned(db, &r, err);
    if (rc == 0)
        rc = es_archives_reach(db, &opened, err);
    for (esdb_archive *a = db->archives; rc == 0 && a; a = a->next)
        rc = check_location(a, records, &r, err);
    esdb_archive_close(opened);
    if (rc == 0 && r.has_changed)
        rc = r.versions.ranges.failed ? es_fail(err, -ENOMEM, "%s", db->path) : save_returned(db, &r, err);
    es_buffer_release(&r.versions.ranges);
    return rc;
}
