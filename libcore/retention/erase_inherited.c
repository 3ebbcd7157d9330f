#include "libcore/retention/erase_inherited.h"

#include <errno.h>

#include "libcore/base/each.h"
#include "libcore/query/hidden.h"
#include "libcore/retention/erase_progress.h"
#include "libcore/retention/erase_related.h"
#include "libcore/stream/delete.h"

static int erase_if_wanted(esdb *db, const struct es_buffer *ids, const struct esdb_event *e, uint64_t *count,
                           struct esdb_error *err) {
    const struct es_hashed_id *all = (const struct es_hashed_id *)(const void *)ids->at;
    bool is_spared, is_gone;
    const struct es_hashed_id *id = es_hashed_id_find(db, all, ids->len / sizeof *all, e, &is_spared);
    if (!id)
        return 0;
    int rc = es_version_is_gone(db, e->stream_id, e->version, &is_gone, err);
    if (rc < 0 || is_gone)
        return rc;
    rc = es_version_erase(db, e->stream_id, e->version, e->epoch_us, id->reason, err);
    *count += rc == 0;
    return rc;
}

static int erase_logged(esdb *db, const struct es_buffer *ids, uint64_t *count, struct esdb_error *err) {
    struct esdb_query all;
    struct esdb_event e;
    esdb_cursor *c = NULL;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ES_WITH_HIDDEN;
    int rc = esdb_cursor_resume(db, &all, NULL, ESDB_IGNORE_REMOVALS, &c, err);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        rc = erase_if_wanted(db, ids, &e, count, err);
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

/* What the erasure has seen in the other store says nothing about the files of this one. It must spare the events that this
 * store appends from now on, although their positions are lower. */
static int add_record(esdb *db, const struct es_erasure_record *inherited, struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_erasure_record r = *inherited;
    uint64_t end = 0;
    int rc = es_erasure_records_load(db, &records, err);
    if (rc == 0)
        rc = esdb_end_position(db, &end, err);
    es_unsearched_init(&r.backlog, &records.notes, end < inherited->backlog.before ? end : inherited->backlog.before);
    if (rc == 0 && r.backlog.places.failed)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    if (rc == 0)
        rc = es_erasure_record_add(db, &records, &r, err);
    es_unsearched_release(&r.backlog);
    es_erasure_records_release(&records);
    return rc;
}

static int take_record(esdb *from, esdb *to, const struct es_erasure_records *records,
                       const struct es_erasure_record *r, struct esdb_error *err) {
    struct esdb_error why = {0};
    if (r->kind == ES_ERASURE_FINISHED)
        return 0;
    if (r->kind == ES_ERASURE_BY_IDS)
        return add_record(to, r, err);
    const int rc = es_erasure_check(from, records, r, &why);
    if (rc != ESDB_EINCOMPLETE && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    es_notice("warning: the restored store may have events that were to be erased: %s", why.text);
    return r->kind == ES_ERASURE_BY_SELECTION ? add_record(to, r, err) : 0;
}

/* Damage is often the reason for the restore, and must not prevent it. */
static int load_what_is_intact(esdb *db, struct es_erasure_records *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_erasure_records_load(db, out, &why);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    es_notice("warning: repeat any erasure that was unfinished, since its record may be lost: %s", why.text);
    return 0;
}

int es_unfinished_erasures_take(esdb *from, esdb *to, uint64_t *count, bool *changed, struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_buffer ids = {0};
    uint64_t erased = 0;
    int rc = load_what_is_intact(from, &records, err);
    if (rc == 0)
        rc = es_erasure_records_ids(&records, &ids, err);
    for (ES_EACH(es_erasure_record, r, records.all))
        if (rc == 0)
            rc = take_record(from, to, &records, r, err);
    if (rc == 0 && ids.len > 0)
        rc = erase_logged(to, &ids, &erased, err);
    if (rc == 0 && erased > 0)
        rc = es_related_erase(to, to, FMT_TEXT(""), &erased, changed, err);
    *count += erased;
    *changed |= ids.len > 0;
    es_buffer_release(&ids);
    es_erasure_records_release(&records);
    return rc;
}
