/* needed_archives.c: see needed_archives.h. */
#include "libcore/retention/needed_archives.h"

#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/retention/holders.h"

static struct es_loss loss_of(const struct es_old_archive *old) {
    return (struct es_loss){ES_LOSS_EXPIRY, ES_ARCHIVE_STREAM(old->entry), old->entry->from, old->entry->to + 1, 0};
}

static void lower_to_need(void *first_needed, const struct es_need *need) {
    uint64_t *version = first_needed;
    if (need->version < *version)
        *version = need->version;
}

/* A kind of snapshot needs all versions from one on, so the kinds of a stream are asked only once. */
static int mark_needed(struct es_expiry *x, struct es_needs *needs, bool *any, struct esdb_error *err) {
    struct esdb_text stream = FMT_TEXT("");
    uint64_t by_kinds = UINT64_MAX;
    int rc = 0;
    for (ES_EACH(es_old_archive, old, x->old)) {
        const struct es_loss loss = loss_of(old), whole = {ES_LOSS_EXPIRY, loss.stream, 0, UINT64_MAX, 0};
        if (rc != 0 || !es_is_data_stream(loss.stream))
            continue;
        if (!fmt_text_equal(stream, loss.stream)) {
            stream = loss.stream;
            by_kinds = UINT64_MAX;
            rc = es_needs_find(needs, &whole, ES_NEED_SNAPSHOT | ES_NEED_UNFIT_SNAPSHOT, lower_to_need, &by_kinds, err);
        }
        uint64_t needed = by_kinds;
        if (rc == 0)
            rc = es_needs_find(needs, &loss, ES_NEED_PROJECTION | ES_NEED_REBUILD, lower_to_need, &needed, err);
        old->is_needed = needed < loss.before;
        *any |= old->is_needed;
    }
    return rc;
}

/* The needed archives of one stream follow each other, and whoever needs one of them needs the last. */
static const struct es_old_archive *last_needed(const struct es_expiry *x, const struct es_old_archive *first) {
    const struct es_old_archive *end = (const void *)(x->old.at + x->old.len), *last = first;
    for (const struct es_old_archive *old = first;
         old < end && fmt_text_equal(ES_ARCHIVE_STREAM(old->entry), ES_ARCHIVE_STREAM(first->entry)); old++)
        if (old->is_needed)
            last = old;
    return last;
}

struct naming {
    struct es_holders holders;
    struct esdb_error fault;
};

static void add_holder(void *context, const struct es_need *need) {
    struct naming *n = context;
    const bool is_projection = need->kind & (ES_NEED_PROJECTION | ES_NEED_REBUILD);
    (void)es_holders_add(&n->holders, is_projection, is_projection ? need->name : need->snapshot_kind, need->stream,
                         &n->fault);
}

static int name_states(const struct es_expiry *x, struct es_needs *needs, bool gives_up, bool is_dry_run,
                       struct esdb_error *err) {
    struct naming naming = {.holders = {.db = needs->db}};
    struct esdb_text stream = FMT_TEXT("");
    int rc = 0;
    for (ES_EACH(es_old_archive, old, x->old)) {
        if (rc != 0 || !old->is_needed || fmt_text_equal(stream, ES_ARCHIVE_STREAM(old->entry)))
            continue;
        struct es_loss loss = loss_of(old);
        loss.before = last_needed(x, old)->entry->to + 1;
        stream = loss.stream;
        if (gives_up)
            es_needs_note(needs, &loss);
        else
            rc = es_needs_find(needs, &loss, ES_NEEDS_OF_STATES, add_holder, &naming, err);
    }
    es_needs_warn(needs, is_dry_run);
    es_holders_tell(&naming.holders, x->before_us > 0 ? "old archives" : "archives");
    es_holders_release(&naming.holders);
    return rc != 0 ? rc : es_pass_on(err, naming.fault.code, &naming.fault);
}

/* Returns whether there were any. */
static bool take_out_needed(struct es_expiry *x) {
    struct es_old_archive *all = (void *)x->old.at;
    const size_t count = x->old.len / sizeof *all;
    size_t left = 0;
    for (size_t i = 0; i < count; i++)
        if (!all[i].is_needed)
            all[left++] = all[i];
    x->old.len = left * sizeof *all;
    return left < count;
}

int es_expiry_keep_needed(struct es_expiry *x, bool gives_up, bool is_dry_run, bool *has_kept, struct esdb_error *err) {
    struct es_needs needs = {.db = x->location->db};
    struct esdb_error why = {0};
    bool is_any_needed = false;
    int rc = mark_needed(x, &needs, &is_any_needed, &why);
    if (rc == 0 && is_any_needed)
        rc = es_expiry_excuse_copies(x, &why);
    if (rc == 0)
        rc = name_states(x, &needs, gives_up, is_dry_run, &why);
    es_needs_release(&needs);
    if (rc != 0 && gives_up)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "cannot tell whether a saved state needs the archives: %s", why.text);
    if (gives_up)
        return 0;
    if (rc == 0)
        *has_kept |= take_out_needed(x);
    return es_pass_on(err, rc, &why);
}

/* Asks only the log, so that most deletions need not read the location. */
static bool may_be_needed(esdb *db, const struct es_archive_entry *e) {
    const struct es_loss loss = loss_of(&(struct es_old_archive){.entry = e});
    struct es_needs needs = {.db = db};
    uint64_t needed = UINT64_MAX;
    const int rc = es_is_data_stream(loss.stream)
                       ? es_needs_find(&needs, &loss, ES_NEEDS_OF_STATES, lower_to_need, &needed, NULL)
                       : 0;
    es_needs_release(&needs);
    return rc != 0 || needed < loss.before;
}

int es_archive_delete_by_hand(esdb_archive *a, const char *key, bool gives_up, struct esdb_error *err) {
    struct es_expiry x = {.location = a, .is_named = true};
    struct es_archive_entry e;
    bool is_kept = false;
    int rc = 0;
    if (es_archive_entry_parse(key, &e, NULL) == 0 && may_be_needed(a->db, &e))
        rc = es_expiry_plan_one(&x, &e, err);
    if (rc == 0 && x.old.len > 0)
        rc = es_expiry_keep_needed(&x, gives_up, false, &is_kept, err);
    if (rc == 0 && x.old.len > 0) /* --strict must refuse before anything is deleted */
        rc = es_audience_check(es_audience(), err);
    es_expiry_release(&x);
    if (rc == 0 && is_kept)
        return es_fail(err, ESDB_ENEEDED, "%s: was not deleted, because a saved state needs its events", key);
    return rc == 0 ? esdb_archive_delete(a, key, err) : rc;
}
