#include "libcore/archive/cursor/archive_stream.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/base/each.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/origin.h"

static bool is_reverse(const struct es_archived_stream *s) {
    return s->q->flags & ESDB_REVERSE;
}

/* ---- beginning and ending ---- */

static int load_hidden(struct es_archived_stream *s, esdb *db, struct es_stream_tombstones *now,
                       struct esdb_error *err) {
    struct es_hidden_versions *h = &s->hidden;
    struct es_stream_tombstones then;
    int rc = es_tombstones_of(db, s->name, UINT64_MAX, now, err);
    if (rc < 0)
        return rc;
    if (es_buffer_add_text(&h->erased, now->erased) < 0) /* its segment may be closed between two calls */
        return es_fail(err, -ENOMEM, "%s", db->path);
    h->is_closed = now->closed;
    h->origin = es_origin_name(db->settings.user.store_id, s->name);
    h->in_log_from = UINT64_MAX;
    if (!(s->q->flags & ESDB_AS_SHOWN))
        return 0;
    if (es_is_data_stream(s->name))
        h->in_log_from = now->first_version;
    rc = es_tombstones_of(db, s->name, s->q->as_of < UINT64_MAX ? s->q->as_of + 1 : UINT64_MAX, &then, err);
    if (rc == 0)
        h->first_version = MAX(then.deleted_before, then.archived_from);
    return rc;
}

/* Returns the owner that the manifest claims. A damaged or missing archive counts as another store's; other errors are
 * returned. The caller releases *m. */
static int peek(const struct es_listed_archive *a, struct es_archive_manifest *m) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    enum es_archive_owner owner = ES_ARCHIVE_OF_OTHER_STORE;
    int rc = es_archive_load_manifest(a->location, es_listed_archive_key(a, key), m, NULL);
    if (rc == 0)
        rc = es_archive_decide_owner(a->location->db, m, &owner, NULL);
    return rc == 0 || rc == ESDB_ECORRUPT || rc == ESDB_ENOTFOUND ? (int)owner : rc;
}

/* The store's own archives follow each other in its own locations, and end where it has truncated. Only others are looked into. */
static bool may_have_other_history(const struct es_archived_stream *s, uint64_t truncated_before) {
    bool found = false;
    uint64_t reached = 0; /* the version after those of the earlier archives */
    for (size_t i = 0; i < s->count && !found; i++) {
        const struct es_listed_archive *a = &s->archives[i].listed;
        const bool overlaps = a->from < reached || (i + 1 < s->count && s->archives[i + 1].listed.from <= a->to);
        struct es_archive_manifest m;
        reached = MAX(reached, a->to + 1);
        if (!overlaps && a->to < truncated_before && es_archive_is_known(a->location))
            continue;
        const int owner = peek(a, &m);
        found = owner < 0 || owner == ES_ARCHIVE_OF_OTHER_HISTORY;
        es_archive_manifest_release(&m);
    }
    return found;
}

static int by_last_version_descending(const void *a, const void *b) {
    const struct es_stream_archive *x = a, *y = b;
    return (x->listed.to < y->listed.to) - (x->listed.to > y->listed.to);
}

int es_archived_stream_init(struct es_archived_stream *s, esdb *db, struct esdb_error *err) {
    struct es_stream_tombstones now;
    const int rc = load_hidden(s, db, &now, err);
    if (rc < 0)
        return rc;
    /* Landmarks say nothing about the events of another history, which only ESDB_AS_SHOWN leaves out. */
    s->is_unbounded = !(s->q->flags & ESDB_ON_DEMAND) ||
                      (!(s->q->flags & ESDB_AS_SHOWN) && may_have_other_history(s, now.truncated_before));
    s->wanted = (struct es_version_range){s->q->from_version, s->q->to_version};
    if (!s->is_unbounded)
        s->wanted.from = MAX(s->wanted.from, s->hidden.first_version);
    if (is_reverse(s))
        qsort(s->archives, s->count, sizeof *s->archives, by_last_version_descending);
    return 0;
}

void es_archived_stream_release(struct es_archived_stream *s) {
    for (size_t i = 0; i < s->count; i++) {
        es_sifting_free(s->archives[i].sifting);
        free(s->archives[i].trail);
    }
    es_buffer_release(&s->hidden.erased);
    es_buffer_release(&s->lower_bounds);
    es_buffer_release(&s->upper_bounds);
}

/* ---- landmarks ---- */

/* Excludes the versions that an upper bound shows to precede the query. */
static void narrow_start(struct es_version_range *r, const struct es_landmark *upper, const struct esdb_query *q) {
    if (upper->position < q->from_position || upper->epoch_us < q->since_us)
        r->from = MAX(r->from, upper->version + 1);
    else if (upper->position == q->from_position)
        r->from = MAX(r->from, upper->version);
}

/* Excludes the versions that a lower bound shows to follow the query. */
static void narrow_end(struct es_version_range *r, const struct es_landmark *lower, const struct esdb_query *q) {
    const bool is_beyond = lower->position > q->to_position || lower->epoch_us > q->until_us;
    if (is_beyond && lower->version == 0)
        r->from = UINT64_MAX;
    if (is_beyond && lower->version > 0)
        r->to = MIN(r->to, lower->version - 1);
    else if (is_beyond || lower->position == q->to_position)
        r->to = MIN(r->to, lower->version);
}

static struct es_landmark *landmarks_of(const struct es_buffer *list, size_t *count) {
    *count = list->len / sizeof(struct es_landmark);
    return (struct es_landmark *)(void *)list->at;
}

/* Returns the index of the first landmark that is not before this version. */
static size_t find_landmark(const struct es_buffer *list, uint64_t version) {
    size_t low = 0, high;
    const struct es_landmark *marks = landmarks_of(list, &high);
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (marks[middle].version < version)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void insert_landmark(struct es_buffer *list, struct es_landmark m) {
    const size_t i = find_landmark(list, m.version);
    size_t count;
    if (es_buffer_add(list, &m, sizeof m) < 0)
        return;
    struct es_landmark *marks = landmarks_of(list, &count);
    memmove(&marks[i + 1], &marks[i], (count - 1 - i) * sizeof m);
    marks[i] = m;
}

void es_archived_stream_mark(struct es_archived_stream *s, enum es_landmark_kind kind, struct es_landmark m) {
    if (s->is_unbounded)
        return;
    if (kind & ES_LOWER_BOUND) {
        insert_landmark(&s->lower_bounds, m);
        narrow_end(&s->wanted, &m, s->q);
    }
    if (kind & ES_UPPER_BOUND) {
        insert_landmark(&s->upper_bounds, m);
        narrow_start(&s->wanted, &m, s->q);
    }
}

struct es_version_range es_archived_stream_range(const struct es_archived_stream *s, const struct esdb_query *q) {
    struct es_version_range r = {0, UINT64_MAX};
    for (ES_EACH(es_landmark, m, s->lower_bounds))
        narrow_end(&r, m, q);
    for (ES_EACH(es_landmark, m, s->upper_bounds))
        narrow_start(&r, m, q);
    return r;
}

/* Returns a rank that no event of the archive precedes. */
static uint64_t bound_of(const struct es_archived_stream *s, const struct es_listed_archive *a) {
    const struct es_buffer *list = is_reverse(s) ? &s->upper_bounds : &s->lower_bounds;
    size_t count;
    const struct es_landmark *marks = landmarks_of(list, &count);
    const uint64_t version = is_reverse(s) ? a->to : a->from;
    const size_t i = find_landmark(list, version);
    if (i < count && marks[i].version == version)
        return es_rank(s->q, marks[i].position);
    if (is_reverse(s))
        return i < count ? es_rank(s->q, marks[i].position) + 1 : 0;
    return i > 0 ? marks[i - 1].position + 1 : 0;
}

/* ---- the order of opening ---- */

static bool remains(const struct es_archived_stream *s, const struct es_stream_archive *a) {
    return !a->was_opened && MAX(a->listed.from, s->wanted.from) <= MIN(a->listed.to, s->wanted.to);
}

static size_t find_remaining(const struct es_archived_stream *s, size_t i) {
    while (i < s->count && !remains(s, &s->archives[i]))
        i++;
    return i;
}

bool es_archived_stream_bound(struct es_archived_stream *s, uint64_t *rank) {
    s->next = find_remaining(s, s->next);
    if (s->next == s->count)
        return false;
    *rank = bound_of(s, &s->archives[s->next].listed);
    return true;
}

/* Returns whether the archive's first event in the order of reading would exclude all earlier ones. */
static bool begins_before_range(const struct es_archived_stream *s, const struct es_archive_manifest *m) {
    if (is_reverse(s))
        return m->last_position >= s->q->to_position || m->last_epoch_us > s->q->until_us;
    return m->first_position <= s->q->from_position || m->first_epoch_us < s->q->since_us;
}

/* Searches the manifests for the last archive that begins before the range. Once it is verified, it excludes the earlier ones. */
static struct es_stream_archive *find_jump(const struct es_archived_stream *s) {
    const struct esdb_query *q = s->q;
    const bool has_start = is_reverse(s) ? q->to_position < UINT64_MAX || q->until_us < UINT64_MAX
                                         : q->from_position > 0 || q->since_us > 0;
    struct es_stream_archive *found = NULL;
    size_t low = find_remaining(s, s->next) + 1, high = s->count;
    if (!has_start || s->is_unbounded)
        return NULL;
    while (high > low && !remains(s, &s->archives[high - 1]))
        high--;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        bool is_own = false, is_before = false;
        size_t i = middle;
        for (; i < high && !is_own; i++) {
            struct es_archive_manifest m;
            is_own = peek(&s->archives[i].listed, &m) == ES_ARCHIVE_OWN;
            is_before = is_own && begins_before_range(s, &m);
            es_archive_manifest_release(&m);
        }
        if (is_before) {
            found = &s->archives[i - 1];
            low = i;
        } else {
            high = middle;
        }
    }
    return found;
}

struct es_stream_archive *es_archived_stream_next(struct es_archived_stream *s,
                                                  const struct es_stream_archive *previous) {
    if (!s->has_searched)
        s->jump = find_jump(s);
    s->has_searched = true;
    if (s->jump && !s->jump->was_opened)
        return previous ? NULL : s->jump;
    const size_t i = find_remaining(s, previous ? (size_t)(previous - s->archives) + 1 : s->next);
    return i < s->count ? &s->archives[i] : NULL;
}

/* ---- archives that disappear during a read ---- */

static bool is_listed(const struct es_archived_stream *s, const struct es_listed_archive *a) {
    for (const struct es_stream_archive *known = s->archives; known < s->archives + s->count; known++)
        if (!known->is_gone && known->listed.from == a->from && known->listed.to == a->to &&
            known->listed.location == a->location)
            return true;
    return false;
}

int es_archived_stream_find_again(struct es_archived_stream *s, struct es_stream_archive *a, struct esdb_error *err) {
    const struct esdb_query q = es_stream_query(&s->name, ESDB_WITH_SYSTEM);
    struct es_stream_filter only;
    struct es_archive_catalog now;
    int rc = es_stream_filter_init(&only, &q, err);
    if (rc < 0)
        return rc;
    rc = es_archive_catalog_load(a->listed.location, ES_LOCATION_FORMER, &only, &now, err);
    a->is_gone = true;
    for (size_t i = 0; rc == 0 && a->is_gone && i < now.count; i++) {
        const struct es_listed_archive *other = &now.archives[i];
        if (other->from < a->listed.from || other->to > a->listed.to || is_listed(s, other))
            continue;
        a->listed = (struct es_listed_archive){s->name, other->from, other->to, other->location};
        a->is_gone = false;
    }
    es_archive_catalog_release(&now);
    es_stream_filter_release(&only);
    return rc;
}

/* Returns the version after an archive that has this one, or else this one. */
static uint64_t skip_archived(const struct es_archived_stream *s, uint64_t version) {
    for (const struct es_stream_archive *a = s->archives; a < s->archives + s->count; a++)
        if (!a->is_gone && a->listed.from <= version && version <= a->listed.to)
            return MIN(a->listed.to, UINT64_MAX - 1) + 1;
    return version;
}

int es_archived_stream_check(const struct es_archived_stream *s, const struct es_listed_archive *was,
                             struct esdb_error *err) {
    struct es_stream_tombstones now;
    const int rc = es_tombstones_of(was->location->db, s->name, UINT64_MAX, &now, err);
    if (rc < 0 || now.closed)
        return rc;
    uint64_t version = MAX(was->from, s->wanted.from);
    while (version <= MIN(was->to, s->wanted.to) && version < now.truncated_before) {
        const uint64_t next = es_tombstones_in_ranges(now.erased, version) ? version + 1 : skip_archived(s, version);
        if (next == version)
            return es_fail_stream(err, ESDB_EINCOMPLETE, s->name,
                                  "the archive of versions %" PRIu64 "..%" PRIu64
                                  " was removed from %s before it was read",
                                  was->from, was->to, was->location->where);
        version = next;
    }
    return 0;
}
