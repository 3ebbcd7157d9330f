/* needed_archives.c: see needed_archives.h. */
#include "libcore/retention/needed_archives.h"

#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/retention/holders.h"
#include "libcore/retention/retention.h"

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

static int keep_for_states(struct es_expiry *x, bool gives_up, bool is_dry_run, bool *has_kept,
                           struct esdb_error *err) {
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

/* ---- subscriptions and links ---- */

static bool mark_unread(struct es_expiry *x, const struct es_holds *holds) {
    bool is_any_unread = false;
    for (ES_EACH(es_old_archive, old, x->old)) {
        struct esdb_text holder;
        old->is_needed = es_holds_find_in_archives(holds, ES_ARCHIVE_STREAM(old->entry), &holder) <= old->last_position;
        is_any_unread |= old->is_needed;
    }
    return is_any_unread;
}

/* Names the one that is furthest behind in each stream, once for all streams in which it is. */
static void name_consumers(const struct es_expiry *x, const struct es_holds *holds) {
    for (ES_EACH(es_hold, hold, holds->hold)) {
        struct es_few_streams streams = {0};
        struct esdb_text stream = FMT_TEXT(""), name = {holds->text.chars + hold->name_at, hold->name_len}, holder;
        char text[ES_WARNING_ROOM];
        if (!hold->reads_archives || ((const void *)hold != holds->hold.at && hold[-1].name_at == hold->name_at))
            continue;
        for (ES_EACH(es_old_archive, old, x->old)) {
            if (!old->is_needed || fmt_text_equal(stream, ES_ARCHIVE_STREAM(old->entry)))
                continue;
            stream = ES_ARCHIVE_STREAM(old->entry);
            if (es_holds_find_in_archives(holds, stream, &holder) < UINT64_MAX && holder.at == name.at)
                es_few_streams_add(&streams, stream);
        }
        const bool is_link = fmt_is_link_stream(name);
        name = is_link ? fmt_name_after(name, FMT_LINK_PREFIX) : name;
        if (streams.count > 0)
            es_notice("%s: archives are kept for the %s %.*s, which has not processed their events; let it run "
                      "(--ignore-subscriptions removes them)",
                      es_few_streams_print(&streams, text), is_link ? "link" : "subscription", (int)name.len, name.at);
    }
}

static int keep_for_consumers(struct es_expiry *x, bool *has_kept, struct esdb_error *err) {
    struct es_holds holds;
    int rc = es_holds_load(x->location->db, &holds, err);
    if (rc == 0 && mark_unread(x, &holds))
        rc = es_expiry_excuse_copies(x, err);
    if (rc == 0) {
        name_consumers(x, &holds);
        *has_kept |= take_out_needed(x);
    }
    es_holds_release(&holds);
    return rc;
}

static bool has_consumer(esdb *db, struct esdb_text stream) {
    struct es_holds holds;
    struct esdb_text holder;
    const bool has_one =
        es_holds_load(db, &holds, nullptr) < 0 || es_holds_find_in_archives(&holds, stream, &holder) < UINT64_MAX;
    es_holds_release(&holds);
    return has_one;
}

/* ---- everybody ---- */

int es_expiry_keep_needed(struct es_expiry *x, const struct esdb_consent *consent, bool is_dry_run, bool *has_kept,
                          struct esdb_error *err) {
    const int rc = consent->ignore_subscriptions || x->old.len == 0 ? 0 : keep_for_consumers(x, has_kept, err);
    return rc == 0 ? keep_for_states(x, consent->without_snapshot, is_dry_run, has_kept, err) : rc;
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
    return rc != 0 || needed < loss.before || has_consumer(db, loss.stream);
}

int es_archive_delete_by_hand(esdb_archive *a, const char *key, const struct esdb_consent *consent,
                              struct esdb_error *err) {
    struct es_expiry x = {.location = a, .is_named = true};
    struct es_archive_entry e;
    bool is_kept = false;
    int rc = 0;
    if (es_archive_entry_parse(key, &e, NULL) == 0 && may_be_needed(a->db, &e))
        rc = es_expiry_plan_one(&x, &e, err);
    if (rc == 0 && x.old.len > 0)
        rc = es_expiry_keep_needed(&x, consent, false, &is_kept, err);
    if (rc == 0 && x.old.len > 0) /* --strict must refuse before anything is deleted */
        rc = es_audience_check(es_audience(), err);
    es_expiry_release(&x);
    if (rc == 0 && is_kept)
        return es_fail(err, ESDB_ENEEDED, "%s: was not deleted, because a reader still needs its events", key);
    return rc == 0 ? esdb_archive_delete(a, key, err) : rc;
}
