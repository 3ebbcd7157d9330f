/* archive_erase.c: removes erased events and permanently deleted streams from the archives of one location. */
#include "libcore/archive/archive_erase.h"

#include <errno.h>
#include <stdlib.h>

#include "format/text/utf8.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_links.h"
#include "libcore/base/each.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unexpired.h"
#include "libcore/os/clock.h"
#include "libcore/query/erased_event.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/origin.h"

#define ANY_TIME UINT64_MAX /* in place of the epoch_us of an erased event */

/* An event_id to erase. The list is sorted by id, or is in the order of the request's hashed ids. */
struct wanted {
    struct esdb_text id, reason;
    uint64_t *count; /* owned by the caller */
};

/* An event to erase in the current archive. */
struct found {
    uint64_t version, epoch_us;
    const struct wanted *id;
    bool is_of_this_history;
};

struct erasing {
    esdb_archive *a;
    const struct es_archive_erasure *request; /* NULL: there are no ids */
    struct wanted *ids;                       /* owned */
    size_t id_count;
    struct es_buffer recorded;              /* without ids: the erasures to apply, struct es_erased_event */
    const struct es_tombstones *tombstones; /* likewise, to the copies of a link; borrowed */
    struct esdb_text source;
    struct es_archive_draft draft;
    const struct es_archive_manifest *old; /* from which the draft is being made */
    struct es_buffer events;               /* struct found */
    const struct es_archive_fork *fork;    /* of the current archive; NULL: it is not known to be of another history */
    bool spares_other_history;             /* the current archive may lose only events that this store shares */
};

static const struct found *found(const struct erasing *x, size_t *count) {
    *count = x->events.len / sizeof(struct found);
    return (const struct found *)(const void *)x->events.at;
}

static int by_id(const void *a, const void *b) {
    return fmt_text_compare(((const struct wanted *)a)->id, ((const struct wanted *)b)->id);
}

/* Version 0.1 recorded no time. In a cluster that was never restored, the version alone identifies the event. */
bool es_archive_is_erased(const esdb *db, const struct es_buffer *erasures, const struct esdb_event *e) {
    const struct es_erased_event *r = (const struct es_erased_event *)(const void *)erasures->at;
    const bool by_version = db->settings.replicated && !db->settings.restored;
    for (size_t i = 0; i < erasures->len / sizeof *r; i++)
        if (r[i].version == e->version &&
            (r[i].epoch_us == e->epoch_us || r[i].epoch_us == ANY_TIME || (by_version && r[i].epoch_us == 0)))
            return true;
    return false;
}

/* Returns 1 if so. A damaged or missing archive is not known to be of this history. Whoever reads its events meets that failure. */
static int is_of_this_history(esdb_archive *a, const char *key, struct esdb_error *err) {
    struct es_archive_manifest m;
    struct esdb_error why = {0};
    enum es_archive_owner owner;
    const int rc = es_archive_load_own(a, key, NULL, NULL, &m, &owner, &why);
    const bool is_own = rc == 0 && owner == ES_ARCHIVE_OWN && m.has_incarnation;
    es_archive_manifest_release(&m);
    return rc == ESDB_ECORRUPT || rc == ESDB_ENOTFOUND || rc == 0 ? is_own : es_pass_on(err, rc, &why);
}

/* An erasure that has found only a link's copy does not know the time of the original. The time serves to tell histories
 * apart, so it is not needed for an archive that shows its history. */
int es_archive_erasures(esdb_archive *a, const struct es_archive_entry *entry, struct es_buffer *out,
                        struct esdb_error *err) {
    bool lacks_time = false;
    const int rc = es_erased_events(a->db, ES_ARCHIVE_STREAM(entry), out, err);
    for (ES_EACH(es_erased_event, r, *out))
        lacks_time |= r->epoch_us == 0 && r->version >= entry->from && r->version <= entry->to;
    if (rc < 0 || !lacks_time)
        return rc;
    const int own = is_of_this_history(a, entry->key, err);
    if (own <= 0)
        return own;
    for (ES_EACH(es_erased_event, r, *out))
        if (r->epoch_us == 0)
            r->epoch_us = ANY_TIME;
    return 0;
}

static const struct wanted *wanted_by_hash(const struct erasing *x, const struct esdb_event *e) {
    const struct es_archive_erasure *request = x->request;
    bool is_spared;
    const struct es_hashed_id *id = es_hashed_id_find(x->a->db, request->hashed_ids, x->id_count, e, &is_spared);
    if (is_spared && request->spared)
        request->spared(request->context, e);
    return id ? &x->ids[id - request->hashed_ids] : NULL;
}

static const struct wanted *wanted(const struct erasing *x, const struct esdb_event *e) {
    const struct wanted key = {.id = e->event_id};
    if (es_archive_is_erased(x->a->db, &x->recorded, e) || es_archived_copy_is_erased(x->tombstones, e))
        return x->ids;
    if (x->request && x->request->hashed_ids)
        return wanted_by_hash(x, e);
    const struct wanted *id = bsearch(&key, x->ids, x->id_count, sizeof key, by_id);
    if (!id || !x->source.at || esdb_event_names(e, FMT_TEXT("source"), x->source))
        return id;
    if (x->request->spared)
        x->request->spared(x->request->context, e);
    return NULL;
}

static int look(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct erasing *x = context;
    const struct wanted *id = wanted(x, e);
    (void)line;
    if (!id)
        return 0;
    const int shared = x->fork ? es_archive_fork_shares(x->a->db, x->fork, e, err) : 1;
    if (shared < 0)
        return shared;
    struct found f = {e->version, e->epoch_us, id, shared == 1};
    if (x->spares_other_history && !f.is_of_this_history)
        return 0;
    return es_buffer_add(&x->events, &f, sizeof f) < 0 ? es_fail(err, -ENOMEM, "an archive") : 0;
}

static int keep(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct erasing *x = context;
    (void)line;
    int goes = wanted(x, e) != NULL;
    if (goes && x->spares_other_history && (goes = es_archive_fork_shares(x->a->db, x->fork, e, err)) < 0)
        return goes;
    return goes ? 0 : es_draft_add(&x->draft, e, x->old->salt, err);
}

/* Lists the erased events in a manifest, after those that the old one lists. */
static int list_erased(const struct erasing *x, const struct es_buffer *before, struct es_buffer *out) {
    size_t count;
    const struct found *f = found(x, &count);
    es_buffer_add_text(out, es_buffer_text(before));
    for (size_t i = 0; i < count; i++) {
        es_put_object(out, NULL);
        es_put_number(out, "version", f[i].version);
        es_put_number(out, "epoch_us", es_clock_us());
        if (f[i].id->reason.len > 0)
            es_put_text(out, "reason", f[i].id->reason);
        es_put_end(out);
    }
    return es_buffer_check(out);
}

/* Rewrites an archive without the erased events, then deletes the old one if its key differs. */
static int rewrite(struct erasing *x, const struct es_archive_entry *entry, struct esdb_error *err) {
    struct es_archive_manifest was;
    struct es_archive_manifest *m = &x->draft.manifest;
    int rc = es_draft_begin(&x->draft, x->a, ES_ARCHIVE_STREAM(entry), err);
    if (rc == 0) {
        x->old = &was;
        rc = es_archive_load(x->a, entry->key, keep, x, &was, err);
        x->old = NULL;
        es_archive_carry_history(x->a->db, &was, m);
        m->is_lz4 = was.is_lz4;
        if (rc == 0 && list_erased(x, &was.erased, &m->erased) < 0)
            rc = es_fail(err, -ENOMEM, "an archive");
        es_archive_manifest_release(&was);
    }
    if (rc == 0 && m->count > 0)
        rc = es_draft_save(&x->draft, x->a, entry->key, err);
    if (rc == 0 && (m->count == 0 || m->from != entry->from || m->to != entry->to))
        rc = es_archive_remove(x->a, entry->key, err);
    es_draft_release(&x->draft);
    return rc;
}

/* Also records the erasure in the store if the store no longer contains the events, so that other archives, or a backup
 * of this one, do not restore them. */
static int decide(struct erasing *x, const struct es_archive_entry *entry, struct esdb_error *err) {
    esdb *db = x->a->db;
    struct esdb_text stream = ES_ARCHIVE_STREAM(entry);
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &tombstones, err);
    size_t count;
    const struct found *f = found(x, &count);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct esdb_error why = {0};
        if (!f[i].is_of_this_history || tombstones.closed || f[i].version >= tombstones.truncated_before)
            continue;
        rc = es_version_erase(db, stream, f[i].version, f[i].epoch_us, f[i].id->reason, &why);
        if (rc == ESDB_ENOTFOUND) /* permanently deleted meanwhile */
            rc = 0;
        es_pass_on(err, rc, &why);
    }
    return rc;
}

static int stop_at_key(void *wanted_key, const char *key) {
    return strcmp(wanted_key, key) == 0 ? -EEXIST : 0;
}

/* For an archive that was listed and then not found. Some remotes answer like that when they fail, so it counts as deleted
 * only if a new listing agrees. */
static int check_deleted(esdb_archive *a, const struct es_archive_entry *entry, struct esdb_error *err) {
    struct es_archive_entry wanted = *entry;
    struct esdb_error why = {0};
    const int rc = es_archive_keys(a, stop_at_key, wanted.key, &why);
    if (rc == -EEXIST)
        return es_fail(err, -EIO, "%s/%s: is listed, but cannot be read", a->where, entry->key);
    return es_pass_on(err, rc, &why);
}

/* Fills x->events. */
static int find_events(struct erasing *x, const char *key, struct es_archive_fork *fork, enum es_archive_owner *owner,
                       struct esdb_error *err) {
    struct es_archive_manifest m;
    x->events.len = 0;
    int rc = es_archive_load_own(x->a, key, look, x, &m, owner, err);
    if (rc == 0 && fork && x->events.len > 0 && *owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        rc = es_archive_fork_find(x->a->db, &m, fork, err);
    es_archive_manifest_release(&m);
    return rc;
}

static int erase_found(struct erasing *x, const struct es_archive_entry *entry, struct esdb_error *err) {
    size_t count;
    const struct found *f = found(x, &count);
    int rc = count > 0 && x->id_count > 0 ? decide(x, entry, err) : 0;
    if (rc == 0 && count > 0)
        rc = rewrite(x, entry, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        ++*f[i].id->count;
    return rc;
}

/* The events before the fork belong to both histories, so either may erase them, as in an archive that ends before the fork.
 * Later ones are left to their own history, unless the archive is in this store's folder. */
static int erase_across_fork(struct erasing *x, const struct es_archive_entry *entry,
                             const struct es_archive_fork *fork, struct esdb_error *err) {
    const size_t all = x->events.len;
    struct esdb_error refusal = {0};
    enum es_archive_owner owner;
    x->fork = fork;
    x->spares_other_history = es_archive_may_change(x->a, entry->key, ES_ARCHIVE_OF_OTHER_HISTORY, &refusal) < 0;
    int rc = find_events(x, entry->key, NULL, &owner, err);
    if (rc == 0)
        rc = erase_found(x, entry, err);
    x->fork = NULL;
    x->spares_other_history = false;
    return rc == 0 && x->events.len < all ? es_pass_on(err, refusal.code, &refusal) : rc;
}

static int erase_in(struct erasing *x, const struct es_archive_entry *entry, struct esdb_error *err) {
    struct es_archive_fork fork;
    enum es_archive_owner owner;
    struct esdb_error why = {0};
    int rc = find_events(x, entry->key, &fork, &owner, &why);
    if (rc == ESDB_ENOTFOUND)
        return check_deleted(x->a, entry, err);
    if (rc < 0 || x->events.len == 0)
        return es_pass_on(err, rc, &why);
    if (owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        return erase_across_fork(x, entry, &fork, err);
    rc = es_archive_may_change(x->a, entry->key, owner, err);
    return rc == 0 ? erase_found(x, entry, err) : rc;
}

/* ---- copies of links ----
 *
 * First the log learns what must go: the sources of the copies that have a wanted id, and the versions of all copies whose
 * sources are gone. Then these are removed as on any node that finds such a record. */

struct named_source {
    struct es_copy_source source;
    const struct wanted *id;
};

struct copies {
    const struct erasing *by_id; /* NULL: no id is wanted */
    const struct es_tombstones *tombstones;
    struct es_buffer sources;  /* struct named_source */
    struct es_buffer versions; /* struct es_version_range */
    esdb *db;
    const struct es_archive_fork *fork; /* only copies that this store shares count; NULL: all do */
    bool has_others;                    /* copies of another history were passed over */
};

static int look_at_copy(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct copies *c = context;
    const struct es_version_range version = {e->version, e->version};
    (void)line;
    const int shared = c->fork ? es_archive_fork_shares(c->db, c->fork, e, err) : 1;
    if (shared <= 0)
        return shared;
    if (!es_archived_copy_is_stale(c->tombstones, e)) {
        const struct wanted *id = c->by_id ? wanted(c->by_id, e) : NULL;
        struct named_source named = {.id = id};
        if (!id || !es_copy_source_of(e->stream_id, e->metadata, &named.source))
            return 0;
        es_buffer_add(&c->sources, &named, sizeof named);
    }
    es_buffer_add(&c->versions, &version, sizeof version);
    return c->sources.failed || c->versions.failed ? es_fail(err, -ENOMEM, "an archive") : 0;
}

/* Looks again at an archive of another history, in which the versions after the fork stand for other events. */
static int keep_shared_copies(esdb_archive *a, struct copies *c, const char *key, const struct es_archive_manifest *m,
                              struct esdb_error *err) {
    struct es_archive_fork fork;
    int rc = es_archive_fork_find(a->db, m, &fork, err);
    if (rc < 0)
        return rc;
    const size_t all = c->versions.len;
    struct es_archive_manifest again;
    enum es_archive_owner owner;
    c->sources.len = c->versions.len = 0;
    c->fork = &fork;
    rc = es_archive_load_own(a, key, look_at_copy, c, &again, &owner, err);
    c->fork = NULL;
    c->has_others = c->versions.len < all;
    es_archive_manifest_release(&again);
    return rc;
}

/* ESDB_END: there is nothing to remove. */
static int record_copies(esdb_archive *a, struct copies *c, const struct es_archive_entry *entry,
                         struct esdb_error *err) {
    struct es_archive_manifest m;
    struct esdb_error why = {0};
    enum es_archive_owner owner;
    int rc = es_archive_load_own(a, entry->key, look_at_copy, c, &m, &owner, &why);
    if (rc == 0 && c->versions.len > 0 && owner != ES_ARCHIVE_OWN)
        rc = keep_shared_copies(a, c, entry->key, &m, &why);
    es_archive_manifest_release(&m);
    if (rc == ESDB_ENOTFOUND) {
        rc = check_deleted(a, entry, err);
        return rc < 0 ? rc : ESDB_END;
    }
    if (rc == 0 && c->versions.len == 0)
        return ESDB_END;
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    const struct named_source *named = (const struct named_source *)(const void *)c->sources.at;
    for (size_t i = 0; rc == 0 && i < c->sources.len / sizeof *named; i++)
        rc = es_source_erase(a->db, &named[i].source, 0, named[i].id->reason, named[i].id->count, err);
    return rc == 0 ? es_link_note_erased(a->db, ES_ARCHIVE_STREAM(entry), &c->versions, err) : rc;
}

static int erase_copies(esdb_archive *a, const struct erasing *by_id, const struct es_tombstones *tombstones,
                        const struct es_archive_entry *entry, struct esdb_error *err) {
    struct copies c = {.by_id = by_id, .tombstones = tombstones, .db = a->db};
    struct es_tombstones *now = NULL;
    bool gone;
    int rc = record_copies(a, &c, entry, err);
    if (rc == 0)
        rc = es_link_open_tombstones(a->db, &now, err);
    if (rc == 0)
        rc = es_archive_forget_one(a, now, entry, &gone, err);
    es_tombstones_close(now);
    es_buffer_release(&c.sources);
    es_buffer_release(&c.versions);
    if (rc >= 0 && c.has_others)
        return es_fail(err, ESDB_EHISTORY, "%s/%s: not changed, because it belongs to another history of the store",
                       a->where, entry->key);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- all archives ---- */

static int erase_in_any(struct erasing *x, const struct es_archive_entry *entry, struct esdb_error *err) {
    struct es_tombstones *tombstones = NULL;
    if (!fmt_is_link_stream(ES_ARCHIVE_STREAM(entry)))
        return erase_in(x, entry, err);
    int rc = es_link_open_tombstones(x->a->db, &tombstones, err);
    if (rc == 0)
        rc = erase_copies(x->a, x, tombstones, entry, err);
    es_tombstones_close(tombstones);
    return rc;
}

/* An erasure should record the time of its event, which a copy does not have. */
static int links_last(const void *a, const void *b) {
    const struct es_archive_entry *x = a, *y = b;
    int order = fmt_is_link_stream(ES_ARCHIVE_STREAM(x)) - fmt_is_link_stream(ES_ARCHIVE_STREAM(y));
    if (order == 0)
        order = fmt_text_compare(ES_ARCHIVE_STREAM(x), ES_ARCHIVE_STREAM(y));
    return order != 0 ? order : (x->from > y->from) - (x->from < y->from);
}

/* Returns whether any version within the key was erased. */
static bool has_erased_version(const struct es_tombstones *tombstones, const struct es_archive_entry *entry) {
    return es_tombstones_any_erased(tombstones, ES_ARCHIVE_STREAM(entry), entry->from, entry->to);
}

static bool may_have_erased(const struct es_tombstones *tombstones, const struct es_archive_entry *entry) {
    return fmt_is_link_stream(ES_ARCHIVE_STREAM(entry)) || has_erased_version(tombstones, entry);
}

/* What a search for ids finds out on its way, so that the location is listed only once. */
struct listing {
    struct es_coverage *versions; /* may be NULL */
    uint64_t stream;              /* of the latest key */
    bool is_current;              /* the recorded erasures have reached all archives so far */
    struct es_tombstones *tombstones;
    struct es_buffer erased; /* their hashes */
};

static bool is_current(const struct listing *l, const struct es_archive_search *search,
                       const struct es_archive_entry *entry) {
    if (!search->is_same_stream && es_archive_is_closed(l->tombstones, ES_ARCHIVE_STREAM(entry)))
        return false;
    return !may_have_erased(l->tombstones, entry) || es_archive_key_lacks(search, entry->key, &l->erased);
}

static bool may_have_id(struct es_archive_search *search, const struct es_archive_entry *entry, void *context) {
    struct listing *l = context;
    if (!search->is_same_stream)
        l->stream = es_origin_name(search->a->db->settings.user.store_id, ES_ARCHIVE_STREAM(entry));
    if (l->versions)
        es_coverage_put(l->versions, l->stream, entry->from, entry->to);
    if (l->is_current)
        l->is_current = is_current(l, search, entry);
    return es_archive_may_match(search, entry->key);
}

static int search_ids(const struct erasing *x, struct es_archive_search *search, struct es_archive_entry **list,
                      size_t *count, struct esdb_error *err) {
    const struct es_archive_erasure *request = x->request;
    struct listing l = {.versions = request->listed};
    if (request->is_current && request->were_unarchived &&
        es_link_open_tombstones(x->a->db, &l.tombstones, NULL) == 0) {
        es_hashes_add_erased(&l.erased, l.tombstones);
        es_hashes_sort(&l.erased);
        l.is_current = true;
    }
    for (size_t i = 0; i < x->id_count; i++)
        if (request->hashed_ids)
            es_buffer_add(&search->wanted, &request->hashed_ids[i].index_hash, sizeof(uint32_t));
        else
            es_hashes_add_id(&search->wanted, x->ids[i].id);
    int rc = es_archive_search_run(search, x->a, may_have_id, &l, list, count, err);
    if (request->is_current)
        *request->is_current = rc == 0 && l.is_current && *count == 0;
    es_tombstones_close(l.tombstones);
    es_buffer_release(&l.erased);
    return search->seems_absent ? es_archive_fail_absent(x->a, err) : rc;
}

static int erase_in_all(struct erasing *x, struct esdb_error *err) {
    const struct es_archive_erasure *request = x->request;
    struct es_archive_entry *list = NULL;
    size_t n = 0;
    struct es_archive_search search = {.trusts_keys = request->were_unarchived};
    int first = 0, rc = search_ids(x, &search, &list, &n, err);
    if (rc == 0 && n > 1)
        qsort(list, n, sizeof *list, links_last);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        struct esdb_error why = {0};
        int one = erase_in_any(x, &list[i], &why);
        if (one == 0)
            continue;
        request->failed(request->context, list[i].key, &why);
        if (first == 0)
            first = es_pass_on(err, one, &why);
    }
    es_archive_search_release(&search);
    free(list);
    return rc < 0 ? rc : first;
}

int es_archive_erase_ids(esdb_archive *a, const struct es_archive_erasure *request, struct esdb_error *err) {
    const size_t id_count = request->id_count;
    struct erasing x = {.a = a, .request = request, .id_count = id_count, .source = request->source};
    if (!fmt_utf8_valid(request->reason.at, request->reason.len, NULL))
        return es_fail(err, ESDB_EINVALID, "the reason is not valid UTF-8");
    if (!(x.ids = calloc(id_count + 1, sizeof *x.ids)))
        return es_fail(err, -ENOMEM, "an archive");
    for (size_t i = 0; i < id_count; i++) {
        if (request->hashed_ids)
            x.ids[i] = (struct wanted){.reason = request->hashed_ids[i].reason, .count = &request->counts[i]};
        else
            x.ids[i] = (struct wanted){request->event_ids[i], request->reason, &request->counts[i]};
        request->counts[i] = 0;
    }
    if (!request->hashed_ids)
        qsort(x.ids, id_count, sizeof *x.ids, by_id);
    int rc = erase_in_all(&x, err);
    free(x.ids);
    es_buffer_release(&x.events);
    return rc;
}

int esdb_archive_erase_all(esdb_archive *a, const struct esdb_text *event_ids, size_t id_count, struct esdb_text source,
                           struct esdb_text reason, uint64_t *counts,
                           void (*failed)(void *context, const char *key, const struct esdb_error *why), void *context,
                           struct esdb_error *err) {
    const struct es_archive_erasure request = {.event_ids = event_ids,
                                               .id_count = id_count,
                                               .source = source,
                                               .reason = reason,
                                               .counts = counts,
                                               .failed = failed,
                                               .context = context};
    return es_archive_erase_ids(a, &request, err);
}

int esdb_archive_erase(esdb_archive *a, struct esdb_text event_id, struct esdb_text reason, uint64_t *count,
                       void (*failed)(void *context, const char *key, const struct esdb_error *why), void *context,
                       struct esdb_error *err) {
    return esdb_archive_erase_all(a, &event_id, 1, (struct esdb_text){NULL, 0}, reason, count, failed, context, err);
}

/* ---- recorded erasures and permanent deletions ---- */

bool es_archive_is_closed(const struct es_tombstones *l, struct esdb_text stream) {
    return es_tombstones_first(l, stream) == UINT64_MAX;
}

/* Deletes an archive if it belongs to this store. *gone: it does. */
static int forget_one(esdb_archive *a, const char *key, bool *gone, struct esdb_error *err) {
    enum es_archive_owner owner;
    int rc = es_archive_owner_of(a, key, &owner, err);
    *gone = rc == 0 && owner == ES_ARCHIVE_OWN;
    if (rc == 0 && owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        return es_fail(err, ESDB_EHISTORY,
                       "%s/%s: not deleted, because it belongs to another history of the store; delete the file "
                       "yourself, or move it elsewhere if another copy of the store needs it",
                       a->where, key);
    return rc == 0 && *gone ? es_archive_remove(a, key, err) : rc;
}

/* Completes erasures that did not reach an archive: they were interrupted, or made on another node. */
static int erase_recorded(esdb_archive *a, const struct es_tombstones *tombstones, const struct es_archive_entry *entry,
                          struct esdb_error *err) {
    uint64_t erased = 0;
    struct erasing x = {.a = a, .ids = &(struct wanted){.count = &erased}, .tombstones = tombstones};
    const bool overlaps = has_erased_version(tombstones, entry);
    int rc = overlaps ? es_archive_erasures(a, entry, &x.recorded, err) : 0;
    if (rc == 0 && overlaps)
        rc = erase_in(&x, entry, err);
    es_buffer_release(&x.recorded);
    es_buffer_release(&x.events);
    return rc;
}

int es_archive_forget_one(esdb_archive *a, const struct es_tombstones *tombstones, const struct es_archive_entry *entry,
                          bool *gone, struct esdb_error *err) {
    if (es_archive_is_closed(tombstones, ES_ARCHIVE_STREAM(entry)))
        return forget_one(a, entry->key, gone, err);
    return erase_recorded(a, tombstones, entry, err);
}

struct forgetting {
    const struct es_tombstones *tombstones;
    bool is_closed; /* the stream of the latest entry */
};

/* Returns false if all erasures and permanent deletions are known to have reached the archive. */
static bool may_be_outdated(struct es_archive_search *search, const struct es_archive_entry *entry, void *context) {
    struct forgetting *f = context;
    if (!search->is_same_stream)
        f->is_closed = es_archive_is_closed(f->tombstones, ES_ARCHIVE_STREAM(entry));
    if (f->is_closed)
        return true;
    return may_have_erased(f->tombstones, entry) && es_archive_may_match(search, entry->key);
}

int esdb_archive_forget(esdb_archive *a, uint64_t *count, struct esdb_error *err) {
    struct es_tombstones *tombstones = NULL;
    struct es_archive_entry *list = NULL;
    size_t n = 0;
    *count = 0;
    uint64_t end = 0;
    int first = 0, rc = esdb_end_position(a->db, &end, err);
    if (rc == 0)
        rc = es_tombstones_open_unexpired(a->db, UINT64_MAX, &tombstones, err);
    struct es_archive_search search = {0};
    if (rc == 0 && es_tombstones_have_erasures(tombstones)) {
        struct forgetting f = {.tombstones = tombstones};
        es_hashes_add_erased(&search.wanted, tombstones);
        rc = es_archive_search_run(&search, a, may_be_outdated, &f, &list, &n, err);
    }
    if (n > 1)
        qsort(list, n, sizeof *list, links_last);
    for (size_t i = 0; rc == 0 && i < n; i++) { /* an unreadable archive does not prevent deleting the others */
        struct esdb_error why = {0};
        bool gone = false;
        int one = fmt_is_link_stream(ES_ARCHIVE_STREAM(&list[i]))
                      ? erase_copies(a, NULL, tombstones, &list[i], &why)
                      : es_archive_forget_one(a, tombstones, &list[i], &gone, &why);
        *count += gone && one == 0;
        if (first == 0)
            first = es_pass_on(err, one, &why);
    }
    es_archive_search_release(&search);
    free(list);
    if (rc == 0 && first == 0)
        rc = es_archive_note_examined(a, tombstones, end, search.seems_absent, err);
    es_tombstones_close(tombstones);
    return rc < 0 ? rc : first;
}
