#include "libcore/retention/compact_system_streams.h"

#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/base/os.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"
#include "libcore/stream/fold.h"
#include "libcore/stream/snapshot.h"
#include "libcore/stream/subscription.h"

enum kind { NONE, STATES, NEWEST, BY_POLICY, SNAPSHOTS };

static const struct {
    struct esdb_text prefix;
    enum kind kind;
} kinds[] = {{{FMT_SUB_PREFIX, FMT_LEN(FMT_SUB_PREFIX)}, STATES},
             {{FMT_SUB_PART_PREFIX, sizeof FMT_SUB_PART_PREFIX - 1}, NEWEST},
             {{FMT_LINK_DEFINITION_PREFIX, 10}, NEWEST},
             {{FMT_LINK_STATE_PREFIX, 12}, NEWEST},
             {{FMT_IMPORT_PREFIX, 8}, NEWEST},
             {{FMT_DS_PREFIX, 4}, NEWEST},
             {{FMT_DS_PRODUCER_PREFIX, 13}, NEWEST},
             {{FMT_FOLD_PREFIX, FMT_LEN(FMT_FOLD_PREFIX)}, NEWEST},
             {{FMT_PARKED_PREFIX, FMT_LEN(FMT_PARKED_PREFIX)}, BY_POLICY},
             {{FMT_SNAPSHOT_PREFIX, FMT_LEN(FMT_SNAPSHOT_PREFIX)}, SNAPSHOTS}};

bool es_superseded_prefix(size_t nth, struct esdb_text *out) {
    bool there = nth < sizeof kinds / sizeof *kinds;
    *out = there ? kinds[nth].prefix : (struct esdb_text){0};
    return there;
}

static enum kind kind_of(struct esdb_text stream) {
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (stream.len > kinds[i].prefix.len && memcmp(stream.at, kinds[i].prefix.at, kinds[i].prefix.len) == 0)
            return kinds[i].kind;
    return NONE;
}

/* Returns the first version that a subscription's newest state needs: the record that it refers to, unless the
 * subscription was removed or will restate the record. */
static uint64_t needed_from(const struct es_superseded *s, const struct es_sub_state *newest) {
    uint64_t version = (uint64_t)newest->version;
    if (newest->kind == ES_SUB_REMOVED)
        return version;
    if (newest->record > version)
        return 0;
    return s->restated && newest->record < version ? version + 1 : newest->record;
}

/* Sets *before by the newest event: keeps that event and, for a subscription, the record that it refers to. */
static int by_newest(const struct es_superseded *s, esdb *db, struct esdb_text stream, enum kind kind,
                     uint64_t end_position, uint64_t *before, struct esdb_error *err) {
    struct es_sub_state state;
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.to_position = end_position - 1;
    int rc = es_newest_event(db, stream, &q, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    if (kind == NEWEST)
        *before = e.version;
    else if (es_sub_decode(&e, &state))
        *before = needed_from(s, &state);
    esdb_cursor_close(c);
    return 0;
}

/* Sets *before by the policy: events that exceed either limit can go, but never the newest one. */
static int by_policy(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                     uint64_t *before, struct esdb_error *err) {
    const struct esdb_policy *p = es_policy_of(s->policies, s->policy_count, stream);
    uint64_t position = 0;
    int64_t last, older = -1;
    if (!p)
        return 0;
    int rc = es_stream_version_before(db, stream, end_position, &last, err);
    if (rc == 0 && p->max_age_us && p->max_age_us < s->now_us) {
        rc = esdb_position_at(db, s->now_us - p->max_age_us, &position, err);
        if (rc == 0)
            rc = es_stream_version_before(db, stream, position, &older, err);
    }
    if (rc < 0 || last < 0)
        return rc;
    if (older >= 0)
        *before = (uint64_t)older + 1;
    if (p->max_count && (uint64_t)last + 1 > p->max_count && (uint64_t)last + 1 - p->max_count > *before)
        *before = (uint64_t)last + 1 - p->max_count;
    if (*before > (uint64_t)last)
        *before = (uint64_t)last;
    return 0;
}

/* Keeps the snapshot of the highest version of `stream`, because events that it covers may have been removed
 * already. */
static int keep_highest(esdb *db, struct esdb_text stream, uint64_t end_position, uint64_t *before,
                        struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct fmt_snapshot found;
    struct esdb_event e;
    int rc = es_snapshot_walk_init(&w, db, stream, end_position - 1, err);
    if (rc < 0)
        return rc;
    while ((rc = es_snapshot_walk_next(&w, &e, &found, err)) == 0)
        if (w.has_latest && found.version == w.latest)
            break;
    if (rc == 0 && e.version < *before)
        *before = e.version;
    else if (rc == ESDB_END && (w.has_latest || !w.begun))
        *before = 0;
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

static int find(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position, uint64_t *before,
                struct esdb_error *err) {
    enum kind kind = kind_of(stream);
    int rc = 0;
    if (kind == NONE || end_position == 0)
        return 0;
    if (kind == STATES || kind == NEWEST)
        return by_newest(s, db, stream, kind, end_position, before, err);
    if (!s->loaded)
        rc = esdb_policies(db, &s->policies, &s->policy_count, err);
    if (rc == 0 && !s->loaded)
        s->now_us = es_clock_us();
    s->loaded |= rc == 0;
    if (rc == 0)
        rc = by_policy(s, db, stream, end_position, before, err);
    if (rc == 0 && kind == SNAPSHOTS && *before > 0)
        rc = keep_highest(db, fmt_name_after(stream, FMT_SNAPSHOT_PREFIX), end_position, before, err);
    return rc;
}

int es_superseded_before(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                         uint64_t *before, struct esdb_error *err) {
    struct esdb_error why = {0};
    *before = s->before;
    if (s->len == stream.len && memcmp(s->name, stream.at, stream.len) == 0)
        return 0;
    *before = 0;
    int rc = find(s, db, stream, end_position, before, &why);
    if (rc == ESDB_ECORRUPT) { /* remove nothing in case of doubt */
        *before = 0;
        rc = 0;
    }
    es_pass_on(err, rc, &why);
    s->len = 0;
    if (rc < 0 || stream.len > sizeof s->name)
        return rc;
    memcpy(s->name, stream.at, stream.len);
    s->len = stream.len;
    s->before = *before;
    return 0;
}

/* Adds the number of events of one stream below `before` to *count. */
static int count_in(struct es_view *v, struct esdb_text stream, uint64_t before, uint64_t *count,
                    struct esdb_error *err) {
    struct es_view_stream s;
    struct fmt_event first;
    uint32_t ordinal;
    int rc = es_view_stream(v, stream, &s, err);
    if (rc == 0)
        rc = es_view_ordinal(v, &s, 0, &ordinal, err);
    if (rc == 0)
        rc = es_view_event(v, ordinal, &first, err);
    if (rc == 0 && first.version < before)
        *count += before - first.version < s.count ? before - first.version : s.count;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

int es_superseded_count(struct es_superseded *s, struct es_view *v, uint64_t end_position, uint64_t *count,
                        struct esdb_error *err) {
    struct esdb_text prefix;
    int rc = 0;
    for (size_t i = 0; rc == 0 && es_superseded_prefix(i, &prefix); i++) {
        struct es_buffer names = {0};
        rc = es_view_names(v, prefix, &names, err);
        for (size_t at = 0; rc == 0 && at < names.len; at += 1u + names.at[at]) {
            struct esdb_text name = {(const char *)names.at + at + 1, names.at[at]};
            uint64_t before;
            rc = es_superseded_before(s, v->db, name, end_position, &before, err);
            if (rc == 0 && before > 0)
                rc = count_in(v, name, before, count, err);
        }
        es_buffer_release(&names);
    }
    return rc;
}

void es_superseded_release(struct es_superseded *s) {
    free(s->policies);
    *s = (struct es_superseded){0};
}

/* Returns whether the name consists of the prefix and the name of a permanently deleted stream. */
static bool names_closed(const struct es_tombstones *life, struct esdb_text name, const char *prefix) {
    size_t len = strlen(prefix);
    return fmt_name_has_prefix(name, prefix) && !fmt_is_system(fmt_name_after(name, prefix)) &&
           es_tombstones_first(life, (struct esdb_text){name.at + len, name.len - len}) == UINT64_MAX;
}

bool es_is_about_closed(const struct es_tombstones *life, bool with_meta, struct esdb_text name) {
    if (!fmt_is_system(name))
        return false;
    if (names_closed(life, name, FMT_SNAPSHOT_PREFIX) || names_closed(life, name, FMT_DS_PREFIX) ||
        (with_meta && names_closed(life, name, FMT_META_PREFIX)))
        return true;
    if (memchr(name.at, '*', name.len) || memchr(name.at, '?', name.len) || memchr(name.at, '\\', name.len))
        return false; /* as a policy, it also applies to other streams */
    return names_closed(life, name, FMT_POLICY_PREFIX) ||
           names_closed(life, name, FMT_POLICY_PREFIX FMT_SNAPSHOT_PREFIX);
}
