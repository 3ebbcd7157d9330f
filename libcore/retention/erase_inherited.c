#include "libcore/retention/erase_inherited.h"

#include <errno.h>

#include "libcore/base/each.h"
#include "libcore/query/hidden.h"
#include "libcore/retention/erase_progress.h"
#include "libcore/retention/erase_related.h"
#include "libcore/retention/only_copies.h"
#include "libcore/stream/delete.h"

/* Sets *out to the id that wants the event, or to NULL if none does or it is erased already. */
static int find_id(esdb *db, const struct es_buffer *ids, const struct esdb_event *e, const struct es_hashed_id **out,
                   struct esdb_error *err) {
    const struct es_hashed_id *all = (const struct es_hashed_id *)(const void *)ids->at;
    bool is_spared, is_gone = false;
    const struct es_hashed_id *id = es_hashed_id_find(db, all, ids->len / sizeof *all, e, &is_spared);
    const int rc = id ? es_version_is_gone(db, e->stream_id, e->version, &is_gone, err) : 0;
    *out = rc < 0 || is_gone ? NULL : id;
    return rc;
}

static int erase_if_wanted(esdb *db, const struct es_buffer *ids, const struct esdb_event *e, uint64_t *count,
                           struct esdb_error *err) {
    const struct es_hashed_id *id;
    int rc = find_id(db, ids, e, &id, err);
    if (!id)
        return rc;
    rc = es_version_erase(db, e->stream_id, e->version, e->epoch_us, id->reason, err);
    *count += rc == 0;
    return rc;
}

static struct esdb_query all_with_hidden(void) {
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ES_WITH_HIDDEN;
    return all;
}

int es_hashed_ids_erase(esdb *db, const struct es_buffer *ids, uint64_t *count, struct esdb_error *err) {
    const struct esdb_query all = all_with_hidden();
    struct esdb_event e;
    esdb_cursor *c = NULL;
    int rc = esdb_cursor_resume(db, &all, NULL, ESDB_IGNORE_REMOVALS, &c, err);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        rc = erase_if_wanted(db, ids, &e, count, err);
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

static int do_run(esdb *db, struct es_erasure_records *run, struct esdb_text choice, es_erasure_run_fn *fn,
                  void *context, struct esdb_error *err) {
    struct es_buffer ids = {0};
    struct es_state_guard guard;
    int rc = es_state_guard_open(&guard, db, NULL, err);
    es_state_guard_recall(&guard, choice);
    if (rc == 0)
        rc = es_erasure_records_ids(run, &ids, err);
    if (rc == 0 && ids.len > 0)
        rc = fn(context, run, &ids, err);
    es_state_guard_close(&guard);
    es_buffer_release(&ids);
    return rc;
}

int es_erasures_each_run(esdb *db, struct es_erasure_records *records, es_erasure_run_fn *fn, void *context,
                         struct esdb_error *err) {
    struct es_erasure_record *all = (struct es_erasure_record *)(void *)records->all.at;
    const size_t count = records->all.len / sizeof *all;
    int first = 0;
    for (size_t begin = 0, end = 0; begin < count; begin = end) {
        struct es_erasure_records run = *records; /* borrows everything */
        while (end < count && fmt_text_equal(all[end].choice, all[begin].choice))
            end++;
        run.all.at += begin * sizeof *all;
        run.all.len = (end - begin) * sizeof *all;
        const int rc = do_run(db, &run, all[begin].choice, fn, context, err);
        first = first < 0 ? first : rc;
    }
    return first;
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

/* Returns 1 after a warning if the erasure is unfinished and has no ids, 0 if not, or an error. */
static int warn_if_to_repeat(esdb *from, const struct es_erasure_records *records, const struct es_erasure_record *r,
                             struct esdb_error *err) {
    struct esdb_error why = {0};
    if (r->kind == ES_ERASURE_FINISHED || r->kind == ES_ERASURE_BY_IDS)
        return 0;
    const int rc = es_erasure_check(from, records, r, &why);
    if (rc != ESDB_EINCOMPLETE && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    es_warn(ES_WARN_INCOMPLETE_ERASURE, "the restored store may have events that were to be erased: %s", why.text);
    return 1;
}

static int take_record(esdb *from, esdb *to, const struct es_erasure_records *records,
                       const struct es_erasure_record *r, struct esdb_error *err) {
    const int rc = warn_if_to_repeat(from, records, r, err);
    if (rc < 0)
        return rc;
    return r->kind == ES_ERASURE_BY_IDS || (rc == 1 && r->kind == ES_ERASURE_BY_SELECTION) ? add_record(to, r, err) : 0;
}

/* Damage is often the reason for the restore, and must not prevent it. */
static int load_what_is_intact(esdb *db, struct es_erasure_records *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_erasure_records_load(db, out, &why);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    es_warn(ES_WARN_INCOMPLETE_ERASURE, "repeat any erasure that was unfinished, since its record may be lost: %s",
            why.text);
    return 0;
}

struct taking {
    esdb *to;
    uint64_t erased;
    bool changed;
};

static int take_run(void *context, struct es_erasure_records *run, const struct es_buffer *ids,
                    struct esdb_error *err) {
    struct taking *t = context;
    const uint64_t earlier = t->erased;
    (void)run;
    t->changed = true;
    const int rc = es_hashed_ids_erase(t->to, ids, &t->erased, err);
    return rc == 0 && t->erased > earlier ? es_related_erase(t->to, t->to, FMT_TEXT(""), &t->erased, &t->changed, err)
                                          : rc;
}

int es_unfinished_erasures_take(esdb *from, esdb *to, uint64_t *count, bool *changed, struct esdb_error *err) {
    struct es_erasure_records records;
    struct taking t = {.to = to};
    int rc = load_what_is_intact(from, &records, err);
    for (ES_EACH(es_erasure_record, r, records.all))
        if (rc == 0)
            rc = take_record(from, to, &records, r, err);
    if (rc == 0)
        rc = es_erasures_each_run(to, &records, take_run, &t, err);
    *count += t.erased;
    *changed |= t.changed;
    es_erasure_records_release(&records);
    return rc;
}
