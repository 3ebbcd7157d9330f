/* fold_save.c: esdb_fold_save(), and see fold_save.h. */
#include "libcore/fold/fold_save.h"

#include <errno.h>

#include "libcore/fold/fold.h"
#include "libcore/observe/spans.h"
#include "libcore/snapshot/snapshot.h"

/* A batch ends at either size. A larger one would save few syncs, hold up other writers for longer, and lose more by a conflict. */
#define BATCH_SNAPSHOTS 500u
#define BATCH_SIZE (1u << 20)

static int check_savable(const esdb_fold *f, struct esdb_error *err) {
    if (!f->savable || f->next == 0)
        return es_fold_refuse_snapshots("saving", err);
    if ((f->init.at || f->schemas) && !(f->flags & ESDB_FOLD_WILL_SAVE))
        return es_fail(err, ESDB_EUSAGE, "saving with an initial state or upcasting requires ESDB_FOLD_WILL_SAVE");
    return 0;
}

/* Saves the state of the nth result, or only adds it to the batch if there is one. ESDB_END: it needs no snapshot, or must have none. */
static int save_state(esdb_fold *f, esdb *db, size_t n, uint64_t every, esdb_batch *batch, struct esdb_error *err) {
    struct es_buffer text = {0}, metadata = {0};
    struct es_fold_state *s = &f->state[f->order[n]];
    int rc = es_fold_release_former(f, db, s, err);
    if (rc != 0)
        return rc;
    /* The first snapshot of a kind tells retention that this fold needs the stream, however quiet that is. */
    const bool is_urgent = s->snapshot_version < 0 || s->is_taken_over || s->was_replaced;
    if (s->missing || s->has_gap || s->version < 0 || (s->events < every && !is_urgent) || es_fold_is_refused())
        return ESDB_END;
    rc = es_fold_describe(f, s, &metadata);
    es_fold_put(&text, NULL, f, s, true);
    struct esdb_new_snapshot snapshot = {.version = (uint64_t)s->version,
                                         .state = es_buffer_text(&text),
                                         .json = true,
                                         .metadata = es_buffer_text(&metadata)};
    if (rc < 0 || text.failed)
        rc = es_fail(err, -ENOMEM, "fold");
    else if (batch)
        rc = es_snapshot_add(db, batch, es_fold_name(f, s), &snapshot, f->end, f->begun, err);
    else
        rc = es_snapshot_save(db, es_fold_name(f, s), &snapshot, f->end, f->begun, NULL, err);
    es_buffer_release(&text);
    es_buffer_release(&metadata);
    return rc;
}

int esdb_fold_save(esdb_fold *f, esdb *db, uint64_t every, struct esdb_error *err) {
    const int rc = check_savable(f, err);
    return rc < 0 ? rc : save_state(f, db, f->next - 1, every, NULL, err);
}

/* ---- many states ---- */

static int save_singly(esdb_fold *f, esdb *db, size_t first, size_t end, uint64_t every, struct esdb_error *err) {
    int rc = 0;
    for (size_t n = first; rc >= 0 && n < end; n++)
        rc = save_state(f, db, n, every, NULL, err);
    return rc < 0 ? rc : 0;
}

static int append_batch(esdb *db, esdb_batch *batch, struct esdb_error *err) {
    struct esdb_span span = {.op = "snapshot_save", .store = esdb_path(db)};
    struct esdb_receipt receipt;
    if (esdb_batch_count(batch) == 0)
        return 0;
    esdb_span_start(&span);
    const int rc = esdb_append(db, batch, 0, &receipt, err);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("bytes", esdb_batch_size(batch))));
}

/* Saves as many states from *next on as make a batch, and advances *next. If one of them is refused or meets a conflict, they are
 * saved singly: that tries again where it can, and otherwise says what is wrong. */
static int save_batch(esdb_fold *f, esdb *db, size_t *next, uint64_t every, esdb_batch *batch, struct esdb_error *err) {
    struct esdb_error why = {0};
    const size_t first = *next;
    int rc = 0;
    esdb_batch_clear(batch);
    while (rc >= 0 && *next < f->next && esdb_batch_count(batch) < BATCH_SNAPSHOTS &&
           esdb_batch_size(batch) < BATCH_SIZE)
        rc = save_state(f, db, (*next)++, every, batch, &why);
    const bool is_refused = rc < 0;
    if (!is_refused)
        rc = append_batch(db, batch, &why);
    if (is_refused || rc == ESDB_ECONFLICT)
        return save_singly(f, db, first, *next, every, err);
    return es_pass_on(err, rc, &why);
}

int es_fold_save_all(esdb_fold *f, esdb *db, uint64_t every, struct esdb_error *err) {
    esdb_batch *batch;
    int rc = f->next > 0 ? check_savable(f, err) : 0;
    if (rc < 0)
        return rc;
    if (f->next <= 1)
        return save_singly(f, db, 0, f->next, every, err);
    if (esdb_batch_open(&batch) < 0)
        return es_fail(err, -ENOMEM, "fold");
    for (size_t next = 0; rc == 0 && next < f->next;)
        rc = save_batch(f, db, &next, every, batch, err);
    esdb_batch_close(batch);
    return rc;
}
