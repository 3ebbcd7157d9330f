#include "libcore/retention/log_streams.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/base/each.h"
#include "libcore/index/stream_names.h"
#include "libcore/retention/retention.h"
#include "libcore/retention/size_limit.h"
#include "libcore/snapshot/snapshot.h"

/* A stream in the group of those that are similar by one policy or size limit. */
struct member {
    size_t rule;           /* 0 .. limit_count - 1 are the size limits, and the policies follow */
    struct esdb_text stem; /* empty unless the pattern is "*" */
    struct esdb_text stream;

    /* The first member keeps the answer for its group. */
    bool is_answered;
    struct esdb_text with_snapshot; /* at == NULL: no member has one */
};

/* ---- groups ---- */

struct esdb_text es_stream_stem(struct esdb_text stream) {
    size_t len = 0;
    for (; len < stream.len; len++) {
        const unsigned char lower = (unsigned char)stream.at[len] | 0x20;
        if (lower < 0x80 && (lower < 'a' || lower > 'z'))
            break;
    }
    return (struct esdb_text){stream.at, len};
}

static struct esdb_text pattern_of(const struct es_log_streams *l, size_t rule) {
    return rule < l->limit_count ? l->limits[rule].pattern : l->policies.all[rule - l->limit_count].pattern;
}

/* Finds the next group of a stream. *step begins as 0. */
static bool next_group(const struct es_log_streams *l, struct esdb_text stream, size_t *step, struct member *out) {
    while (*step < l->limit_count && !es_size_limit_matches(&l->limits[*step], stream))
        ++*step;
    size_t rule = (*step)++;
    if (rule >= l->limit_count) {
        const struct esdb_policy *p = rule == l->limit_count ? es_policy_of(&l->policies, stream) : NULL;
        if (!p)
            return false;
        rule += (size_t)(p - l->policies.all);
    }
    const bool is_for_all = fmt_text_is(pattern_of(l, rule), "*");
    *out = (struct member){.rule = rule, .stem = is_for_all ? es_stream_stem(stream) : FMT_TEXT(""), .stream = stream};
    return true;
}

static int compare_groups(const struct member *a, const struct member *b) {
    return a->rule != b->rule ? (a->rule < b->rule ? -1 : 1) : fmt_text_compare(a->stem, b->stem);
}

static int by_group(const void *a, const void *b) {
    const struct member *x = a, *y = b;
    const int order = compare_groups(x, y);
    return order ? order : fmt_text_compare(x->stream, y->stream);
}

static int load_members(struct es_log_streams *l, struct esdb_error *err) {
    struct member m;
    if (l->has_members)
        return 0;
    l->has_members = true;
    int rc = es_stream_names(l->db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &l->saved, &l->saved_count, err);
    if (rc != 0 || l->saved_count == 0)
        return rc;
    rc = es_policies_load(l->db, &l->policies, err);
    if (rc == 0 && l->with_size_limits)
        rc = esdb_size_limits(l->db, &l->limits, &l->limit_count, err);
    for (size_t i = 0; rc == 0 && i < l->saved_count; i++) {
        l->saved[i] = fmt_name_after(l->saved[i], FMT_SNAPSHOT_PREFIX);
        for (size_t step = 0; next_group(l, l->saved[i], &step, &m);)
            es_buffer_add(&l->members, &m, sizeof m);
    }
    if (l->members.failed)
        return es_fail(err, -ENOMEM, "snapshots");
    if (l->members.len > 0)
        qsort(l->members.at, l->members.len / sizeof m, sizeof m, by_group);
    return rc;
}

void es_log_streams_release(struct es_log_streams *l) {
    es_policies_release(&l->policies);
    es_log_declarations_release(&l->declarations);
    es_buffer_release(&l->members);
    free(l->limits);
    free(l->saved);
}

/* ---- the question ---- */

/* Returns 0 if the stream has a valid snapshot, and ESDB_END if it has none. */
static int look_for_snapshot(esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct fmt_snapshot found;
    struct esdb_event e;
    int rc = es_snapshot_walk_init(&w, db, stream, UINT64_MAX, err);
    if (rc == 0)
        rc = es_snapshot_walk_next(&w, &e, &found, err);
    es_snapshot_walk_release(&w);
    return rc;
}

/* Sets m->with_snapshot to that of its group. */
static int ask_group(struct es_log_streams *l, struct member *m, struct esdb_error *err) {
    struct member *all = (void *)l->members.at;
    const size_t count = l->members.len / sizeof *all;
    size_t first = 0;
    for (size_t end = count; first < end;) {
        const size_t middle = first + (end - first) / 2;
        if (compare_groups(&all[middle], m) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    if (first == count || compare_groups(&all[first], m) != 0)
        return 0;
    for (size_t i = first; !all[first].is_answered && i < count && compare_groups(&all[i], m) == 0; i++) {
        const int rc = look_for_snapshot(l->db, all[i].stream, err);
        if (rc < 0)
            return rc;
        if (rc == 0) {
            all[first].with_snapshot = all[i].stream;
            break;
        }
    }
    all[first].is_answered = true;
    m->with_snapshot = all[first].with_snapshot;
    return 0;
}

static bool has_had_snapshots(const struct es_log_streams *l, struct esdb_text stream) {
    return l->saved_count > 0 && bsearch(&stream, l->saved, l->saved_count, sizeof *l->saved, fmt_text_order);
}

/* Finds a group of the stream in which a stream has a snapshot. If there is none, out->with_snapshot.at is NULL. */
static int find_similar(struct es_log_streams *l, struct esdb_text stream, struct member *out, struct esdb_error *err) {
    int rc = load_members(l, err);
    *out = (struct member){0};
    for (size_t step = 0; rc == 0 && !out->with_snapshot.at && next_group(l, stream, &step, out);)
        rc = ask_group(l, out, err);
    return rc;
}

int es_log_streams_presume(struct es_log_streams *l, struct esdb_text stream, bool *is_log, struct esdb_error *err) {
    struct member m;
    const int rc = find_similar(l, stream, &m, err);
    *is_log = rc == 0 && !m.with_snapshot.at;
    return rc;
}

int es_log_streams_are_declared(struct es_log_streams *l, struct esdb_text stream, bool *is_log,
                                struct esdb_error *err) {
    const int rc = l->has_declarations ? 0 : es_log_declarations_load(l->db, &l->declarations, err);
    l->has_declarations = true;
    *is_log = rc == 0 && es_pattern_list_find(&l->declarations.patterns, stream);
    return rc;
}

/* ---- advice ---- */

/* Under "*", the pattern includes the separator after the stem, so that it leaves out "login-1" when it is meant for "log-1". */
static void describe(const struct es_log_streams *l, const struct member *m, struct es_unsaved_streams *out) {
    struct esdb_text pattern = pattern_of(l, m->rule);
    const bool is_for_all = fmt_text_is(pattern, "*");
    if (is_for_all) {
        pattern = m->stem;
        if (pattern.len < m->stream.len && strchr("-_:./", m->stream.at[pattern.len]))
            pattern.len++;
    }
    out->first = m->stream;
    snprintf(out->similar, sizeof out->similar, "%.*s", (int)m->with_snapshot.len, m->with_snapshot.at);
    snprintf(out->pattern, sizeof out->pattern, "%.*s%s", (int)pattern.len, pattern.at, is_for_all ? "*" : "");
}

int es_plan_find_unsaved(esdb *db, const esdb_plan *p, struct es_unsaved_streams *out, struct esdb_error *err) {
    struct es_log_streams l = {.db = db, .with_size_limits = p->by_size};
    int rc = 0;
    *out = (struct es_unsaved_streams){0};
    if (!(p->by_policy || p->by_size) || p->r.require_snapshot)
        return 0;
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        struct member m;
        if (cut->held != ESDB_HELD_BY_SNAPSHOT)
            continue;
        rc = find_similar(&l, cut->stream_id, &m, err);
        if (rc != 0)
            break;
        if (m.with_snapshot.at && !has_had_snapshots(&l, cut->stream_id) && out->count++ == 0)
            describe(&l, &m, out);
    }
    es_log_streams_release(&l);
    return rc;
}
