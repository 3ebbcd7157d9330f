#include "libcore/archive/cursor/archive_merge.h"

#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_check.h"
#include "libcore/archive/archive_erasure_records.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/archive/archive_links.h"
#include "libcore/archive/cursor/archive_heap.h"
#include "libcore/archive/cursor/archive_stream.h"
#include "libcore/archive/cursor/archive_workers.h"
#include "libcore/filter/event_copy.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/stream/origin.h"

#define TRIES 5       /* to read an archive while it is being rewritten */
#define AHEAD_EACH 2u /* archives that are read ahead for each thread */

/* The remaining events of an open archive. */
struct run {
    struct es_spooled events;
    struct es_sifted_event head;  /* of the first one */
    struct es_time_trail earlier; /* what precedes the archive, if an event inherits from there */
    char *name;                   /* only if the events of its other history are left out; owned */
    struct es_archive_fork fork;
};

struct es_archive_merge {
    struct es_archive_sieve sieve;
    struct es_spool spool;
    struct es_archive_workers workers;
    esdb_archive *location;   /* borrowed */
    struct es_filter *filter; /* borrowed */
    struct es_archive_catalog catalog;
    struct es_stream_archive *archives; /* one for each of the catalog; owned */
    struct es_archived_stream *streams; /* by name; owned */
    size_t stream_count;
    struct es_heap waiting;   /* the streams that have archives left, by their bounds */
    struct es_heap runs;      /* owned; by the ranks of their heads */
    uint64_t opened;          /* archives so far */
    uint64_t opened_versions; /* that they span */
    unsigned ahead;           /* archives that have a sifting */
    bool has_taken;           /* the event of the first run was taken, and may still be in use */
    bool has_position;
    uint64_t position; /* of the latest event */
    struct esdb_text prepared;
    struct es_buffer room;
    struct esdb_error other_history; /* to be reported at the end */
    bool has_warned_of_awaited;
};

static bool is_reverse(const struct es_archive_merge *m) {
    return m->sieve.q.flags & ESDB_REVERSE;
}

/* ---- beginning and ending ---- */

static int by_name(const void *name, const void *stream) {
    return fmt_text_compare(*(const struct esdb_text *)name, ((const struct es_archived_stream *)stream)->name);
}

static struct es_archived_stream *find_stream(const struct es_archive_merge *m, struct esdb_text name) {
    return m->stream_count > 0 ? bsearch(&name, m->streams, m->stream_count, sizeof *m->streams, by_name) : NULL;
}

static int group_by_stream(struct es_archive_merge *m, struct esdb_error *err) {
    const struct es_listed_archive *listed = m->catalog.archives;
    size_t streams = 1;
    for (size_t i = 1; i < m->catalog.count; i++)
        streams += !fmt_text_equal(listed[i].stream, listed[i - 1].stream);
    m->archives = calloc(m->catalog.count + 1, sizeof *m->archives);
    m->streams = calloc(streams, sizeof *m->streams);
    if (!m->archives || !m->streams)
        return es_fail(err, -ENOMEM, "archives");
    for (size_t i = 0; i < m->catalog.count; i++) {
        if (i == 0 || !fmt_text_equal(listed[i].stream, listed[i - 1].stream))
            m->streams[m->stream_count++] =
                (struct es_archived_stream){.name = listed[i].stream, .q = &m->sieve.q, .archives = &m->archives[i]};
        m->archives[i].listed = listed[i];
        m->streams[m->stream_count - 1].count++;
    }
    return 0;
}

static int mark_removal(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct es_archive_merge *m = context;
    struct es_archived_stream *s = find_stream(m, r->stream);
    /* Earlier versions must precede a landmark. But a restore may have skipped the last versions of a record, whose last position
     * can then be that of an earlier one. */
    const uint64_t last_position = r->last_position + m->sieve.db->settings.restored;
    (void)err;
    if (s && r->first_epoch_us > 0)
        es_archived_stream_mark(s, ES_LOWER_BOUND,
                                (struct es_landmark){r->first_version, r->first_position, r->first_epoch_us});
    if (s && r->added_epoch_us > 0)
        es_archived_stream_mark(s, ES_LOWER_BOUND,
                                (struct es_landmark){r->added_version, r->added_position, r->added_epoch_us});
    if (s && r->last_epoch_us > 0)
        es_archived_stream_mark(s, ES_UPPER_BOUND,
                                (struct es_landmark){r->last_version, last_position, r->last_epoch_us});
    return 0;
}

static int plan_streams(struct es_archive_merge *m, struct es_stream_filter *selected, struct esdb_error *err) {
    esdb *db = m->sieve.db;
    struct esdb_query all;
    int rc = group_by_stream(m, err);
    for (size_t i = 0; rc == 0 && i < m->stream_count; i++) {
        if (fmt_is_link_stream(m->streams[i].name) && !m->sieve.tombstones)
            rc = es_link_open_tombstones(db, &m->sieve.tombstones, err);
        if (rc == 0)
            rc = es_archived_stream_init(&m->streams[i], db, err);
    }
    esdb_query_init(&all);
    if (rc == 0 && m->stream_count > 0 && m->sieve.q.flags & ESDB_ON_DEMAND) /* a failure only costs time */
        (void)es_removals_each(db, selected, &all, 0, UINT64_MAX, mark_removal, m, NULL);
    for (size_t i = 0; rc == 0 && i < m->stream_count; i++) {
        struct es_heap_entry e = {.tiebreak = i, .item = &m->streams[i]};
        if (es_archived_stream_bound(&m->streams[i], &e.key) && es_heap_add(&m->waiting, e) < 0)
            rc = es_fail(err, -ENOMEM, "archives");
    }
    return rc;
}

static int list_archives(struct es_archive_merge *m, const struct esdb_query *q, struct esdb_error *err) {
    struct es_stream_filter selected;
    int rc = es_stream_filter_init(&selected, q, err);
    if (rc < 0)
        return rc;
    rc = es_archive_catalog_for(m->location, q, !(q->flags & ESDB_AS_SHOWN), &m->catalog, err);
    if (rc == 0)
        rc = plan_streams(m, &selected, err);
    es_stream_filter_release(&selected);
    return rc;
}

static int load_awaited(struct es_archive_sieve *sieve, struct esdb_error *err) {
    struct es_erasure_records records = {0};
    int rc = es_erasure_records_load(sieve->db, &records, err);
    if (rc == 0)
        rc = es_erasure_records_ids(&records, &sieve->awaited, err);
    es_erasure_records_release(&records);
    return rc;
}

int es_archive_merge_open(esdb_archive *a, const struct esdb_query *q, struct es_filter *filter, bool hides_awaited,
                          struct es_archive_merge **out, struct esdb_error *err) {
    struct es_archive_merge *m = malloc(sizeof *m);
    if (!m)
        return es_fail(err, -ENOMEM, "archives");
    *m = (struct es_archive_merge){
        .sieve = {.db = a->db, .q = *q, .filter = *filter, .spool = &m->spool}, .location = a, .filter = filter};
    m->sieve.q.to_position = MIN(q->to_position, q->as_of);
    es_spool_init(&m->spool);
    es_archive_workers_init(&m->workers);
    int rc = es_origins_load(a->db, &m->sieve.origins, err);
    if (rc == 0 && hides_awaited)
        rc = load_awaited(&m->sieve, err);
    if (rc == 0)
        rc = list_archives(m, q, err);
    if (rc < 0) {
        es_archive_merge_close(m);
        return rc;
    }
    *out = m;
    return 0;
}

void es_archive_merge_use_threads(struct es_archive_merge *m, unsigned threads, struct es_preparer preparer) {
    assert(m->opened == 0);
    m->workers.threads = MAX(MIN(threads, ES_ARCHIVE_THREADS_MAX), 1);
    m->sieve.preparer = preparer;
}

static void free_run(struct es_archive_merge *m, struct run *r) {
    es_spool_drop(&m->spool, &r->events);
    free(r->name);
    free(r);
}

static void remove_first_run(struct es_archive_merge *m) {
    free_run(m, es_heap_top(&m->runs)->item);
    es_heap_remove_top(&m->runs);
}

void es_archive_merge_close(struct es_archive_merge *m) {
    if (!m)
        return;
    m->sieve.is_cancelled = true;
    es_spool_cancel(&m->spool);
    es_archive_workers_release(&m->workers);
    while (es_heap_top(&m->runs))
        remove_first_run(m);
    for (size_t i = 0; i < m->stream_count; i++)
        es_archived_stream_release(&m->streams[i]);
    free(m->streams);
    free(m->archives);
    es_archive_catalog_release(&m->catalog);
    es_buffer_release(&m->waiting.entries);
    es_buffer_release(&m->runs.entries);
    es_buffer_release(&m->room);
    es_buffer_release(&m->sieve.origins);
    es_buffer_release(&m->sieve.awaited);
    es_tombstones_close(m->sieve.tombstones);
    es_spool_release(&m->spool);
    free(m);
}

/* ---- reading ahead ---- */

/* Returns the first archive of a stream that has no sifting, unless more than `depth` others precede it. */
static struct es_stream_archive *find_unread(struct es_archived_stream *s, unsigned depth) {
    struct es_stream_archive *a = es_archived_stream_next(s, NULL);
    for (; a && a->sifting && depth > 0; depth--)
        a = es_archived_stream_next(s, a);
    return a && !a->sifting ? a : NULL;
}

/* Queues the next archives of the streams that come first. It begins with few, since many reads end early. */
static void read_ahead(struct es_archive_merge *m) {
    const unsigned most = (unsigned)MIN(m->opened, m->workers.threads > 1 ? m->workers.threads * AHEAD_EACH : 0);
    const size_t streams = MIN(es_heap_count(&m->waiting), most + 1);
    for (unsigned depth = 0; depth < most; depth++)
        for (size_t i = 0; i < streams && m->ahead < most && !es_spool_is_full(&m->spool); i++) {
            struct es_archived_stream *s = es_heap_top(&m->waiting)[i].item;
            struct es_stream_archive *a = find_unread(s, depth);
            if (!a || !(a->sifting = es_sifting_new(&m->sieve, &s->hidden, &a->listed)))
                continue;
            es_archive_workers_queue(&m->workers, a->sifting);
            m->ahead++;
        }
}

/* Returns the sifting of an archive to the caller, or NULL. */
static struct es_sifting *take_sifting(struct es_archive_merge *m, struct es_stream_archive *a) {
    struct es_sifting *s = a->sifting;
    m->ahead -= s != NULL;
    a->sifting = NULL;
    return s;
}

/* Discards what was read ahead of a stream that has turned out to end before it. */
static void discard_ahead(struct es_archive_merge *m, struct es_archived_stream *s) {
    for (size_t i = 0; i < s->count; i++) {
        struct es_sifting *needless = take_sifting(m, &s->archives[i]);
        if (needless)
            es_archive_workers_wait(&m->workers, needless);
        es_sifting_free(needless);
    }
}

/* ---- opening an archive ---- */

static bool is_lack_of_resources(int rc) {
    return rc == -ENOBUFS || rc == -ENOMEM || rc == -EAGAIN || rc == -EMFILE || rc == -ENFILE;
}

/* Sets *out to the verified sifting of an archive, or to NULL if it is another store's, or has disappeared without loss. `begun`
 * (may be NULL) is taken over. An erasure can give an archive a new key, and then delete the old one. */
static int sift(struct es_archive_merge *m, struct es_archived_stream *s, struct es_stream_archive *a,
                struct es_sifting *begun, uint64_t trail_before, struct es_sifting **out, enum es_archive_owner *owner,
                struct esdb_error *err) {
    const struct es_listed_archive was = a->listed;
    int rc = 0;
    assert(!begun || (trail_before == 0 && !a->is_gone));
    *out = NULL;
    for (int tries = 1; rc == 0 && !a->is_gone; tries++) {
        struct es_sifting *x = begun && tries == 1 ? begun : es_sifting_new(&m->sieve, &s->hidden, &a->listed);
        if (!x)
            return es_fail(err, -ENOMEM, "archives");
        if (trail_before > 0) /* another thread may be working on `begun` */
            x->trail_before = trail_before;
        const bool was_in_advance = x->kept.is_in_advance;
        es_archive_workers_wait(&m->workers, x);
        if (was_in_advance && is_lack_of_resources(x->rc)) { /* the reader has a helper, and may use the file */
            es_sifting_free(x);
            continue;
        }
        if (x->rc == ESDB_ENOTFOUND && tries < TRIES) {
            es_sifting_free(x);
            rc = es_archived_stream_find_again(s, a, err);
            if (rc == 0 && !s->is_unbounded)
                rc = es_archived_stream_check(s, &was, err);
            continue;
        }
        if (x->rc == ESDB_ECORRUPT)
            es_archive_report_damage(a->listed.location, x->key, &x->why);
        rc = es_pass_on(err, es_archive_find_owner(a->listed.location, x->key, x->rc, &x->manifest, owner, err),
                        &x->why);
        if (rc == 0 && *owner != ES_ARCHIVE_OF_OTHER_STORE)
            *out = x;
        else
            es_sifting_free(x);
        break;
    }
    return rc;
}

/* Without memory, the archive is read again if the trail is needed. */
static void keep_trail(struct es_stream_archive *a, const struct es_time_trail *trail) {
    if (!a->trail && (a->trail = malloc(sizeof *trail)))
        *a->trail = *trail;
}

/* Finds the trail of an archive that has the version before this one, up to there. ESDB_END: there is none. */
static int find_trail(struct es_archive_merge *m, struct es_archived_stream *s, uint64_t version,
                      struct es_time_trail *out, struct esdb_error *err) {
    for (struct es_stream_archive *a = s->archives; a < s->archives + s->count; a++) {
        struct es_sifting *x;
        enum es_archive_owner owner;
        if (a->listed.from >= version || a->listed.to < version - 1)
            continue;
        const bool ends_there = a->listed.to == version - 1;
        if (a->trail && ends_there) {
            *out = *a->trail;
            return 0;
        }
        const int rc = sift(m, s, a, NULL, version, &x, &owner, err);
        if (rc < 0)
            return rc;
        if (!x)
            continue;
        *out = x->trail;
        if (ends_there)
            keep_trail(a, out);
        es_sifting_free(x);
        return 0;
    }
    return ESDB_END;
}

/* Follows the lines without a time backwards from a version, through as many archives as a time can be inherited. */
static int look_back(struct es_archive_merge *m, struct es_archived_stream *s, uint64_t version,
                     struct es_time_trail *out, struct esdb_error *err) {
    *out = es_time_trail_from(version);
    while (out->is_open && out->low > 0 && version - out->low < ES_INHERITANCE_MAX) {
        struct es_time_trail earlier;
        const int rc = find_trail(m, s, out->low, &earlier, err);
        if (rc != 0 || earlier.high != out->low || (earlier.is_open && earlier.low == out->low))
            return rc < 0 ? rc : 0;
        *out = earlier;
    }
    return 0;
}

int es_archive_merge_find_trail(void *merge, struct esdb_text stream, uint64_t version, struct es_time_trail *out,
                                struct esdb_error *err) {
    struct es_archived_stream *s = find_stream(merge, stream);
    return s && version > s->hidden.first_version ? look_back(merge, s, version, out, err) : ESDB_END;
}

static void note_other_history(struct es_archive_merge *m, const char *name) {
    es_fail(&m->other_history, ESDB_EHISTORY,
            "%s: contains events of another history of the store, which were omitted; if no other copy of the store "
            "uses it, move the file out of its location, unless esdb-doctor --deep says that it is still needed",
            name);
}

/* Takes the head of the next event out of a run. ESDB_END: there is none. */
static int advance(struct es_archive_merge *m, struct run *r, struct esdb_error *err) {
    const char *head;
    if (r->events.begin == r->events.end)
        return ESDB_END;
    const int rc = es_spool_take(&m->spool, &r->events, sizeof r->head, is_reverse(m), &m->room, &head, err);
    if (rc == 0)
        memcpy(&r->head, head, sizeof r->head);
    return rc;
}

static int add_run(struct es_archive_merge *m, struct es_archived_stream *s, struct es_sifting *x,
                   enum es_archive_owner owner, struct esdb_error *err) {
    struct run *r = calloc(1, sizeof *r);
    if (!r)
        return es_fail(err, -ENOMEM, "archives");
    r->events = x->kept;
    x->kept = (struct es_spooled){0};
    if (owner == ES_ARCHIVE_OF_OTHER_HISTORY && m->sieve.q.flags & (ESDB_AS_SHOWN | ES_WITH_HIDDEN)) {
        const int found = es_archive_fork_find(m->sieve.db, &x->manifest, &r->fork, err);
        if (found < 0) {
            free_run(m, r);
            return found;
        }
        r->name = x->name;
        x->name = NULL;
        /* The original of a backup goes on archiving in the directories that they share. */
        if (x->has_unremoved && r->fork.certain_end == 0 && !m->sieve.db->settings.backup)
            note_other_history(m, r->name);
    }
    /* If an earlier archive cannot be read, that is reported, and the lines have no time. */
    const int looked = x->inherits_from_earlier ? look_back(m, s, x->manifest.from, &r->earlier, err) : 0;
    int rc = advance(m, r, err);
    if (rc == 0 &&
        es_heap_add(&m->runs, (struct es_heap_entry){es_rank(&m->sieve.q, r->head.position), m->opened, r}) < 0)
        rc = es_fail(err, -ENOMEM, "archives");
    if (rc != 0)
        free_run(m, r);
    return looked < 0 ? looked : MIN(rc, 0);
}

/* Takes note of what a verified archive tells besides its events. */
static void learn(struct es_archive_merge *m, struct es_archived_stream *s, struct es_stream_archive *a,
                  const struct es_sifting *x, enum es_archive_owner owner) {
    const struct es_archive_manifest *ends = &x->manifest;
    if (owner == ES_ARCHIVE_OWN) {
        es_archived_stream_mark(s, ES_BOTH_BOUNDS,
                                (struct es_landmark){ends->from, ends->first_position, ends->first_epoch_us});
        es_archived_stream_mark(s, ES_BOTH_BOUNDS,
                                (struct es_landmark){ends->to, ends->last_position, ends->last_epoch_us});
    }
    if (m->filter->heir) {
        keep_trail(a, &x->trail);
        es_look_back_judge_trail(m->filter, &x->trail, s->dates_ahead);
        s->dates_ahead += x->trail.dates_ahead;
    }
    if (x->has_awaited && !m->has_warned_of_awaited)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "%s: an erased event is still in these archives, and counts as missing until a scavenge with them "
                "finishes the erasure",
                a->listed.location->where);
    m->has_warned_of_awaited |= x->has_awaited;
}

/* Opens the next archive of the stream that comes first. */
static int open_next(struct es_archive_merge *m, struct esdb_error *err) {
    struct es_archived_stream *s = es_heap_top(&m->waiting)->item;
    struct es_stream_archive *a = es_archived_stream_next(s, NULL);
    struct es_sifting *x;
    enum es_archive_owner owner = ES_ARCHIVE_OWN;
    uint64_t rank;
    assert(a);
    if (!a->sifting && !a->is_gone && (a->sifting = es_sifting_new(&m->sieve, &s->hidden, &a->listed)))
        m->ahead++;
    read_ahead(m);
    a->was_opened = true;
    m->opened++;
    m->opened_versions += a->listed.to - a->listed.from + 1;
    int rc = sift(m, s, a, a->is_gone ? NULL : take_sifting(m, a), 0, &x, &owner, err);
    if (x) {
        learn(m, s, a, x, owner);
        rc = add_run(m, s, x, owner, err);
        es_sifting_free(x);
    }
    if (es_archived_stream_bound(s, &rank)) {
        es_heap_change_top(&m->waiting, rank);
    } else {
        discard_ahead(m, s);
        es_heap_remove_top(&m->waiting);
    }
    return rc;
}

int es_archive_merge_open_all(struct es_archive_merge *m, struct esdb_error *err) {
    int rc = 0;
    while (rc == 0 && es_heap_top(&m->waiting))
        rc = open_next(m, err);
    es_archive_workers_release(&m->workers);
    return rc;
}

/* ---- events ---- */

static int pass_taken(struct es_archive_merge *m, struct esdb_error *err) {
    struct run *r = es_heap_top(&m->runs)->item;
    const int rc = advance(m, r, err);
    m->has_taken = false;
    if (rc == 0)
        es_heap_change_top(&m->runs, es_rank(&m->sieve.q, r->head.position));
    else
        remove_first_run(m);
    return rc < 0 ? rc : 0;
}

/* What es_filter_apply() does, for an event that was judged ahead. */
static enum es_verdict confirm(struct es_archive_merge *m, const struct run *r, const struct esdb_event *e) {
    const struct es_sifted_event *head = &r->head;
    if (head->inherits_from_earlier)
        es_look_back_tell(m->filter, e, r->earlier.low, r->earlier.logged_us);
    else if (head->inherits)
        es_look_back_tell(m->filter, e, head->trail_low, head->logged_us);
    if (head->is_unmatched)
        es_filter_count_unmatched(m->filter, e);
    es_logged_us_note(e, head->inherits ? 0 : head->logged_us);
    return es_filter_confirm(m->filter, head->verdict, e);
}

/* If a restore explains an omitted event, it matters only where the store's own is missing. A reader checks its whole range for
 * that at the end, but the search of an erasure does not. */
static bool is_worth_reporting(const struct es_archive_merge *m, const struct run *r,
                               const struct esdb_event *omitted) {
    struct esdb_query q = es_stream_query(&omitted->stream_id, ESDB_WITH_SYSTEM);
    if (r->fork.certain_end == 0)
        return true;
    if (m->sieve.q.flags & ESDB_AS_SHOWN || m->other_history.code != 0)
        return false;
    q.from_version = q.to_version = omitted->version;
    return es_archive_catalog_is_whole(m->location, &m->catalog, &q, NULL, NULL, NULL) != 0;
}

/* Takes the event of the first run. Archives may overlap, so it can be the same as the one before. */
static int take_first(struct es_archive_merge *m, struct esdb_event *out, enum es_verdict *verdict,
                      struct esdb_error *err) {
    struct run *r = es_heap_top(&m->runs)->item;
    const char *record;
    const int rc = es_spool_take(&m->spool, &r->events, r->head.len, is_reverse(m), &m->room, &record, err);
    if (rc < 0) {
        remove_first_run(m);
        return rc;
    }
    m->has_taken = true;
    const struct esdb_text prepared = {es_event_restore(record, out), r->head.prepared_len};
    *verdict = ES_VERDICT_NO;
    const int shared = r->name ? es_archive_fork_shares(m->sieve.db, &r->fork, out, err) : 1;
    if (shared < 0)
        return shared;
    if (!shared) {
        es_archive_fork_note_other(&r->fork, out);
        if (r->head.verdict != ES_VERDICT_NO && r->head.verdict != ES_VERDICT_UNTIMED && is_worth_reporting(m, r, out))
            note_other_history(m, r->name);
    } else if (!m->has_position || out->position != m->position) {
        m->has_position = true;
        m->position = out->position;
        *verdict = confirm(m, r, out);
    }
    if (*verdict != ES_VERDICT_NO)
        m->prepared = prepared;
    return es_look_back_result(m->filter, err);
}

static int finish(struct es_archive_merge *m, struct esdb_error *err) {
    if (m->other_history.code == 0)
        return ESDB_END;
    es_pass_on(err, ESDB_EHISTORY, &m->other_history);
    m->other_history = (struct esdb_error){0};
    return ESDB_EHISTORY;
}

int es_archive_merge_next(void *merge, struct esdb_event *out, enum es_verdict *verdict, struct esdb_error *err) {
    struct es_archive_merge *m = merge;
    m->prepared = (struct esdb_text){0};
    for (;;) {
        int rc = m->has_taken ? pass_taken(m, err) : 0;
        if (rc < 0)
            return rc;
        const struct es_heap_entry *run = es_heap_top(&m->runs), *stream = es_heap_top(&m->waiting);
        if (stream && (!run || stream->key <= run->key)) {
            rc = open_next(m, err);
            return rc < 0 ? rc : ESDB_PAUSED;
        }
        if (!run)
            return finish(m, err);
        rc = take_first(m, out, verdict, err);
        if (rc < 0 || *verdict != ES_VERDICT_NO)
            return rc;
    }
}

bool es_archive_merge_bound(const struct es_archive_merge *m, uint64_t *position) {
    const struct es_heap_entry *run = es_heap_top(&m->runs), *stream = es_heap_top(&m->waiting);
    *position = es_rank(&m->sieve.q, MIN(run ? run->key : UINT64_MAX, stream ? stream->key : UINT64_MAX));
    return run || stream;
}

struct esdb_text es_archive_merge_prepared(const struct es_archive_merge *m, const struct esdb_event *e) {
    return m->position == e->position ? m->prepared : (struct esdb_text){0};
}

static struct es_version_range range_of(const void *merge, struct esdb_text stream, const struct esdb_query *q) {
    const struct es_archived_stream *s = find_stream(merge, stream);
    return s ? es_archived_stream_range(s, q) : (struct es_version_range){0, UINT64_MAX};
}

int es_archive_merge_is_whole(const struct es_archive_merge *m, const struct esdb_query *q, struct esdb_error *err) {
    struct es_archive_catalog read = {.end = m->catalog.end};
    struct es_buffer remaining = {0};
    for (size_t i = 0; i < m->catalog.count; i++) /* some may have disappeared, or got other keys */
        if (!m->archives[i].is_gone)
            es_buffer_add(&remaining, &m->archives[i].listed, sizeof m->archives[i].listed);
    int rc = es_archive_catalog_add(&read, &remaining, err);
    es_buffer_release(&remaining);
    if (rc == 0)
        rc = es_archive_catalog_is_whole(m->location, &read, q, range_of, m, err);
    es_archive_catalog_release(&read);
    return rc;
}

uint64_t es_archive_merge_opened_versions(const struct es_archive_merge *m) {
    return m->opened_versions;
}
