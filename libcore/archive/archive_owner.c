/* archive_owner.c: decides whose an archive is. Several stores may share a location, and keys do not name the store, so
 * the manifest decides. ARCHIVE.md section 7. */
#include <errno.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/one_event.h"
#include "libcore/query/probe.h"
#include "libcore/query/removals.h"

bool es_archive_is_of(const esdb *db, const struct es_archive_manifest *m) {
    return memcmp(m->store_id, db->settings.user.store_id, sizeof m->store_id) == 0;
}

/* False: there is no frame at the position, or its incarnation may not be that of the event. A restore gives its own to the
 * frame that it cuts, and a hole has that of the first frame that it replaces. */
static bool find_history(esdb *db, uint64_t position, struct es_frame_at *at, struct esdb_error *failure) {
    const struct es_settings *s = &db->settings;
    if (!es_probe_frame(db, position, at, failure))
        return false;
    if (!s->restored || at->end_position < s->restored_position)
        return true;
    return position >= s->restored_position && at->last_index == at->frame.index;
}

uint64_t es_archive_probe_history(esdb *db, uint64_t position, struct esdb_error *failure) {
    struct es_frame_at at = {0};
    return find_history(db, position, &at, failure) ? at.frame.incarnation : 0;
}

uint64_t es_archive_history_at(esdb *db, uint64_t position) {
    return es_archive_probe_history(db, position, NULL);
}

/* Returns whether the archive names a history that this store has certainly not had at its last position. This also tells apart
 * stores of one id that were created or bootstrapped separately. */
static bool names_other_history(esdb *db, const struct es_archive_manifest *m, uint64_t end,
                                struct esdb_error *failure) {
    struct es_frame_at at = {0};
    if (m->history == 0 || m->history == db->settings.incarnation || end == 0)
        return false;
    if (m->last_position >= end) /* a node that lags may have earlier incarnations still to come */
        return es_archive_probe_history(db, end - 1, failure) == db->settings.incarnation;
    if (!find_history(db, m->last_position, &at, failure) || at.frame.incarnation == m->history)
        return false;
    /* Salvaging has to guess the incarnation of the frames that a hole replaces. */
    return !fmt_frame_is_hole(&at.frame) || at.end_position >= end ||
           es_archive_probe_history(db, at.end_position, failure) != m->history;
}

/* Returns whether the record of a removal shows that the archive's last version had no time from since_us to that in the archive. */
static bool was_removed_with_other_time(esdb *db, const struct es_archive_manifest *m, uint64_t since_us,
                                        struct esdb_error *failure) {
    struct esdb_error why = {0};
    bool is_other = false;
    const int rc =
        es_removed_had_other_time(db, ES_ARCHIVE_STREAM(m), m->to, since_us, m->last_epoch_us, &is_other, &why);
    return es_probe(rc, &why, failure) && is_other;
}

/* Returns whether the archive's last event was not in a hole that replaces several frames. Only a flag shows that they all had the
 * hole's incarnation. Otherwise the time can tell: times never decrease, and the record of the removal has those of its first and
 * last event. */
static bool hole_diverges(esdb *db, const struct es_archive_manifest *m, const struct es_frame_at *hole,
                          struct esdb_error *failure) {
    struct es_frame_at previous;
    if (hole->frame.flags & FMT_FRAME_UNFORKED && hole->frame.incarnation != m->incarnation)
        return true;
    if (hole->frame.first_position > 0 && es_probe_frame(db, hole->frame.first_position - 1, &previous, failure) &&
        m->last_epoch_us < previous.frame.last_epoch_us)
        return true;
    return was_removed_with_other_time(db, m, m->last_epoch_us, failure);
}

/* A restore to a time keeps the whole hole in which that time lies, but drops its later events. Returns whether the archive's last
 * event was one of them, which shows once the store has removed a newer event with the same version. */
static bool was_dropped_from_hole(esdb *db, const struct es_archive_manifest *m, struct esdb_error *failure) {
    const struct es_settings *s = &db->settings;
    struct es_frame_at at;
    if (!s->restored || m->last_position >= s->restored_position ||
        !es_probe_frame(db, m->last_position, &at, failure) || at.end_position < s->restored_position)
        return false;
    return was_removed_with_other_time(db, m, 0, failure);
}

/* Returns whether the archive's last event belongs to another history: one that it names, or because either store was restored
 * from an older copy in between. If this can no longer be determined, the event counts as this store's own. */
static bool diverges(esdb *db, const struct es_archive_manifest *m, struct esdb_error *failure) {
    const struct es_settings *s = &db->settings;
    struct es_frame_at at = {.frame = {.incarnation = 0}};
    struct es_horizon v;
    struct esdb_error why = {0};
    if (!es_probe(es_horizon(db, &v, &why), &why, failure))
        return false;
    if (names_other_history(db, m, v.end_position, failure) || was_dropped_from_hole(db, m, failure))
        return true;
    if (m->last_position >= v.end_position)
        return !s->replicated; /* a node may lag behind */
    if (!m->has_incarnation)
        return false;
    if (s->restored && m->last_position >= s->restored_position && m->incarnation == 0)
        return true; /* appended to the original after this store was restored from it */
    if (s->restored && m->last_position >= s->restored_position &&
        (!es_probe_frame(db, m->last_position, &at, failure) || at.last_index != at.frame.index))
        return hole_diverges(db, m, &at, failure);
    return at.frame.incarnation != m->incarnation;
}

int es_archive_decide_owner(esdb *db, const struct es_archive_manifest *m, enum es_archive_owner *owner,
                            struct esdb_error *err) {
    struct esdb_error failure = {0};
    *owner = ES_ARCHIVE_OF_OTHER_STORE;
    if (es_archive_is_of(db, m))
        *owner = diverges(db, m, &failure) ? ES_ARCHIVE_OF_OTHER_HISTORY : ES_ARCHIVE_OWN;
    return es_pass_on(err, failure.code, &failure);
}

enum es_archive_owner es_archive_owner_by(esdb *db, const struct es_archive_manifest *m) {
    enum es_archive_owner owner;
    (void)es_archive_decide_owner(db, m, &owner, NULL);
    return owner;
}

/* The log says in which incarnation the new last event of the store's own archive was appended. Of another history, that is known
 * only if no restore can lie between the two last events. */
void es_archive_carry_history(esdb *db, const struct es_archive_manifest *was, struct es_archive_manifest *m) {
    const uint64_t position = m->last_position;
    m->has_incarnation = was->has_incarnation;
    m->incarnation = was->incarnation;
    m->history = was->history;
    if (position == was->last_position)
        return;
    if (es_archive_owner_by(db, was) != ES_ARCHIVE_OWN) {
        m->has_incarnation &=
            was->incarnation == 0 || (db->settings.restored && position >= db->settings.restored_position);
        return;
    }
    if (was->incarnation != 0)
        m->has_incarnation &= esdb_fork_of(db, position, &m->incarnation, NULL) == 0;
    if (was->history != 0)
        m->history = es_archive_history_at(db, position);
}

bool es_archive_never_had(esdb *db, struct esdb_text stream) {
    struct es_stream_tombstones tombstones;
    char closed[FMT_CLOSED_LEN];
    int64_t version, closing;
    const struct esdb_text hashed = {closed, fmt_tombstone_closed_name(stream, closed)};
    if (es_stream_version_before(db, stream, UINT64_MAX, &version, NULL) < 0 ||
        es_stream_version_before(db, hashed, UINT64_MAX, &closing, NULL) < 0 ||
        es_tombstones_of(db, stream, UINT64_MAX, &tombstones, NULL) < 0)
        return false;
    return version < 0 && closing < 0 && tombstones.meta_version < 0;
}

/* ---- archives of another history ---- */

/* Returns the position up to which the log goes on in the archive's history from its first event; 0: it is not in it there. */
static uint64_t end_of_history(esdb *db, const struct es_archive_manifest *m, struct esdb_error *failure) {
    struct es_frame_at at;
    uint64_t low = m->first_position, high;
    if (m->history == 0 || !es_probe_end(db, &high, failure))
        return 0;
    for (uint64_t probe = low; low < high; probe = low + (high - low) / 2) { /* no incarnation ever returns */
        if (es_probe_frame(db, probe, &at, failure) && at.frame.incarnation == m->history)
            low = probe + 1;
        else
            high = probe;
    }
    return low > m->first_position ? low : 0;
}

/* The settings know only the earliest position to which the store was restored. One that differs even before that comes from
 * an earlier fork, whose position is unknown. */
uint64_t es_archive_common_end(esdb *db, const struct es_archive_manifest *m, struct esdb_error *failure) {
    const struct es_settings *s = &db->settings;
    if (!s->restored || m->last_position < s->restored_position)
        return was_dropped_from_hole(db, m, failure) ? s->restored_position : 0;
    const uint64_t end = end_of_history(db, m, failure);
    return end > s->restored_position ? end : s->restored_position;
}

struct foreign_versions {
    struct esdb_text stream;
    uint64_t from, to;
    const struct es_archive_notes *notes;
};

static int stop_if_hidden(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    const struct foreign_versions *foreign = context;
    const struct es_archive_entry *e = &gap->versions;
    const struct es_archive_place *place;
    (void)err;
    if (e->to < foreign->from || e->from > foreign->to || !fmt_text_equal(ES_ARCHIVE_STREAM(e), foreign->stream))
        return 0;
    for (size_t i = 0; (place = es_archive_place_at(foreign->notes, i)); i++)
        if (es_archive_gap_may_be_in(gap, place))
            return 0;
    return ESDB_END;
}

/* An ancestor's archive may span the fork, and be the only copy of the events before it. The manifest then proves only
 * that the last event is foreign. */
int es_archive_check_history(esdb *db, const char *key, const struct es_archive_manifest *m, struct esdb_error *err) {
    if (es_archive_owner_by(db, m) != ES_ARCHIVE_OF_OTHER_HISTORY)
        return 0;
    const bool spans_fork = m->first_position < es_archive_common_end(db, m, NULL);
    struct es_archive_rules rules;
    struct es_archive_fork fork;
    struct es_coverage others = {0};
    struct foreign_versions foreign = {ES_ARCHIVE_STREAM(m), spans_fork ? m->to : m->from, m->to, &rules.notes};
    esdb_archive *own = NULL;
    int rc = es_archive_rules_load(db, &rules, err);
    if (rc == 0)
        rc = esdb_archive_open(db, NULL, ESDB_READ, &own, err);
    if (rc == 0)
        rc = es_coverage_add_others(&others, own, key, err);
    if (rc == 0)
        rc = es_archive_fork_find(db, m, &fork, err);
    if (rc == 0) /* the store has no other archive of the versions that a restore has skipped */
        rc = es_archive_fork_cover(db, &fork, foreign.stream, (struct es_version_range){m->from, m->to}, &others, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&others, &rules, UINT64_MAX, stop_if_hidden, &foreign, err);
    if (rc == ESDB_END)
        rc = es_fail(err, ESDB_ECORRUPT,
                     "%s: belongs to another history, and has taken the place of the store's own archive", key);
    esdb_archive_close(own);
    es_coverage_release(&others);
    es_archive_rules_release(&rules);
    return rc;
}

/* ---- what a handle has learnt, so that lists need not open an archive again ---- */

struct verdict {
    uint64_t key; /* its hash */
    enum es_archive_owner owner;
};

static struct verdict *find_verdict(const esdb_archive *a, const char *key) {
    struct verdict *v = (struct verdict *)(void *)a->verdicts.at;
    const uint64_t hash = fmt_checksum(key, strlen(key));
    for (uint32_t at = (uint32_t)hash, i; es_hash_index_next(&a->verdicts_by_key, (uint32_t)hash, &at, &i);)
        if (v[i].key == hash)
            return &v[i];
    return NULL;
}

static void remember(esdb_archive *a, const char *key, enum es_archive_owner owner) {
    const struct verdict v = {fmt_checksum(key, strlen(key)), owner};
    struct verdict *cached = find_verdict(a, key);
    if (cached)
        *cached = v;
    else if (es_hash_index_reserve(&a->verdicts_by_key) == 0 && es_buffer_add(&a->verdicts, &v, sizeof v) == 0)
        es_hash_index_add(&a->verdicts_by_key, (uint32_t)v.key, a->verdicts_by_key.count);
}

/* ---- reading ---- */

struct own_events {
    const esdb *db;
    const struct es_archive_manifest *m;
    es_archive_take fn;
    void *context;
};

static int take_own(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    const struct own_events *o = context;
    return es_archive_is_of(o->db, o->m) ? o->fn(o->context, e, line, err) : 0;
}

int es_archive_find_owner(esdb_archive *a, const char *key, int rc, const struct es_archive_manifest *m,
                          enum es_archive_owner *owner, struct esdb_error *err) {
    if (rc == ESDB_ECORRUPT && es_archive_is_noted(a) && es_archive_never_had(a->db, ES_ARCHIVE_STREAM(m)))
        *owner = ES_ARCHIVE_OF_OTHER_STORE;
    else if (rc < 0 || (rc = es_archive_decide_owner(a->db, m, owner, err)) < 0)
        return rc;
    remember(a, key, *owner);
    return 0;
}

/* An archive that names another store is read to its end, since damage could have changed the name. */
static int load_for_owner(esdb_archive *a, const char *key, struct es_archive_manifest *m, struct esdb_error *err) {
    const int rc = es_archive_load_manifest(a, key, m, err);
    if (rc == ESDB_ECORRUPT)
        es_archive_report_damage(a, key, err);
    if (rc < 0 || es_archive_is_of(a->db, m))
        return rc;
    es_archive_manifest_release(m);
    return es_archive_load(a, key, NULL, NULL, m, err);
}

int es_archive_load_own(esdb_archive *a, const char *key, es_archive_take fn, void *context,
                        struct es_archive_manifest *m, enum es_archive_owner *owner, struct esdb_error *err) {
    *m = (struct es_archive_manifest){0};
    struct own_events o = {a->db, m, fn, context};
    struct esdb_error why = {0};
    const int rc = fn ? es_archive_load(a, key, take_own, &o, m, &why) : load_for_owner(a, key, m, &why);
    return es_pass_on(err, es_archive_find_owner(a, key, rc, m, owner, err), &why);
}

int es_archive_owner_of(esdb_archive *a, const char *key, enum es_archive_owner *owner, struct esdb_error *err) {
    struct es_archive_manifest m;
    int rc = es_archive_load_own(a, key, NULL, NULL, &m, owner, err);
    es_archive_manifest_release(&m);
    return rc;
}

static bool is_known_as(esdb_archive *a, const char *key, enum es_archive_owner wanted) {
    const struct verdict *cached = find_verdict(a, key);
    enum es_archive_owner owner;
    if (cached)
        return cached->owner == wanted;
    return es_archive_owner_of(a, key, &owner, NULL) == 0 && owner == wanted;
}

bool es_archive_is_foreign(esdb_archive *a, const char *key) {
    return is_known_as(a, key, ES_ARCHIVE_OF_OTHER_STORE);
}

bool es_archive_is_abandoned(esdb_archive *a, const char *key) {
    return a->db->settings.restored && is_known_as(a, key, ES_ARCHIVE_OF_OTHER_HISTORY);
}

/* ---- changing ---- */

int es_archive_may_change(const esdb_archive *a, const char *key, enum es_archive_owner owner, struct esdb_error *err) {
    if (owner == ES_ARCHIVE_OF_OTHER_STORE)
        return es_fail(err, ESDB_ECONFLICT, "%s/%s: not changed, because it belongs to another store", a->where, key);
    if (owner == ES_ARCHIVE_OF_OTHER_HISTORY && !es_archive_is_in_store(a))
        return es_fail(err, ESDB_EHISTORY, "%s/%s: not changed, because it belongs to another history of the store",
                       a->where, key);
    return 0;
}
