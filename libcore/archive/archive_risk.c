/* archive_risk.c: decides whether a node may have the only copy of an archive. Only nodes that respond count as having
 * a copy, and what cannot be known counts as a risk. */
#include <stdarg.h>
#include <stdio.h>

#include "libcore/archive/archive_cluster.h"

static const char *const advice[] = {
    [ES_RISK_NOT_COPIED] = "keep NODE running until another node has copied it, which needs this version there",
    [ES_RISK_UNKNOWN] =
        "start this version of esdb-raftd on NODE, or copy the contents of the directory archive in its "
        "store to that of another node",
    [ES_RISK_PLACE] = "move them into the directory archive in the store, from which all nodes copy them; or, if the "
                      "location is shared, run esdb-scavenge --archive=WHERE on each node",
};

__attribute__((format(printf, 3, 4))) static void describe(struct es_archive_risk *out, enum es_archive_risk_kind kind,
                                                           const char *format, ...) {
    va_list args;
    out->kind = kind;
    out->advice = advice[kind];
    va_start(args, format);
    vsnprintf(out->text, sizeof out->text, format, args);
    va_end(args);
}

static const struct es_census_node *find_node(const struct es_census *c, const char *name) {
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->nodes[i].name, name) == 0)
            return &c->nodes[i];
    return NULL;
}

/* ---- places outside the store ---- */

/* Returns whether a node that remains without `node` has recorded a sample. */
static bool is_shared(const struct es_census *c, const struct es_archive_notes *notes, const char *node,
                      uint64_t sample) {
    const struct es_archive_reach *r;
    for (size_t i = 0; (r = es_archive_reach_at(notes, i)); i++) {
        const struct es_census_node *n = find_node(c, r->node);
        if (n && !n->leaves && strcmp(r->node, node) != 0 && es_reach_finds(r, sample))
            return true;
    }
    return false;
}

static bool shares_all(const struct es_census *c, const struct es_archive_notes *notes,
                       const struct es_archive_reach *r) {
    for (size_t i = 0; i < r->sample_count; i++)
        if (!is_shared(c, notes, r->node, r->samples[i]))
            return false;
    return true;
}

/* Returns whether a node has found every archive of the store, so that none from before was hidden on another host. */
static bool were_all_found(const struct es_census *c, const struct es_archive_notes *notes) {
    const struct es_archive_reach *r;
    for (size_t i = 0; (r = es_archive_reach_at(notes, i)); i++)
        if (r->complete && find_node(c, r->node))
            return true;
    return false;
}

/* A node that has recorded nothing about a place may have written to it with an earlier version. */
static bool is_accounted_for(const struct es_census *c, const struct es_archive_notes *notes, uint64_t place) {
    const struct es_archive_reach *r;
    for (size_t i = 0; (r = es_archive_reach_at(notes, i)); i++)
        if (r->place == place && r->sample_count > 0 && shares_all(c, notes, r))
            return true;
    return were_all_found(c, notes);
}

static void judge_places(const struct es_census *c, const struct es_archive_notes *notes, const char *node,
                         struct es_archive_risk *out) {
    const struct es_archive_place *p;
    for (size_t i = 0; out->kind != ES_RISK_PLACE && (p = es_archive_place_at(notes, i)); i++) {
        const uint64_t place = fmt_checksum(p->where, strlen(p->where));
        const struct es_archive_reach *r = es_archive_reach_find(notes, place, node);
        if (r && !shares_all(c, notes, r))
            describe(out, ES_RISK_PLACE, "is the only node that is known to reach its archives in %.200s", p->where);
        else if (!r && !is_accounted_for(c, notes, place))
            describe(out, ES_RISK_PLACE, "may be the only node that reaches some archives in %.200s", p->where);
    }
}

/* ---- one node ---- */

/* Judges a node by the archives that no node has in its own folder, as far as is known. */
static int judge_missing(const struct es_census *c, const struct es_archive_rules *r, const struct es_census_node *n,
                         const struct es_coverage *known, struct es_archive_risk *out, struct esdb_error *err) {
    struct es_archive_entry first;
    if (n->state == ES_CENSUS_LISTED && r->notes.places.len == 0)
        return 0;
    int missing = es_coverage_find_missing(known, r, &first, err);
    if (missing != 1)
        return missing;
    if (n->state != ES_CENSUS_LISTED && !were_all_found(c, &r->notes))
        describe(out, ES_RISK_UNKNOWN, "does not answer, and may have the only copy of the archive %.200s", first.key);
    judge_places(c, &r->notes, n->name, out);
    return 0;
}

int es_archive_risk_of(const struct es_census *c, const struct es_archive_rules *r, const char *node,
                       struct es_archive_risk *out, struct esdb_error *err) {
    const struct es_census_node *n = find_node(c, node);
    struct es_coverage known = {0};
    struct es_archive_entry first;
    *out = (struct es_archive_risk){0};
    if (!n)
        return 0;
    int rc = es_census_cover(c, r->db, node, &known, err);
    const size_t count = rc == 0 ? es_coverage_count_lacking(&known, r, n->keys, true, &first) : 0;
    out->has_only_copy = count > 0;
    if (count > 0)
        describe(out, ES_RISK_NOT_COPIED, "has the only copy of the archive %.200s%s", first.key,
                 count > 1 ? ", and of others" : "");
    for (size_t i = 0; rc == 0 && i < c->count; i++)
        if (c->nodes[i].leaves || &c->nodes[i] == n)
            rc = es_coverage_add(&known, r->db, c->nodes[i].keys, err);
    if (rc == 0)
        rc = judge_missing(c, r, n, &known, out, err);
    es_coverage_release(&known);
    return rc;
}

/* ---- for erasures ---- */

/* Returns a place in which another member has archives that this node is known not to find; NULL: none. */
static const char *find_unshared(const struct es_census *c, const struct es_archive_notes *notes, const char *node) {
    const struct es_archive_place *p;
    for (size_t i = 0; (p = es_archive_place_at(notes, i)); i++) {
        const uint64_t place = fmt_checksum(p->where, strlen(p->where));
        const struct es_archive_reach *theirs = es_archive_reach_find(notes, place, node);
        const struct es_archive_reach *own = es_archive_reach_find(notes, place, c->self);
        for (size_t k = 0; theirs && own && !own->complete && k < theirs->sample_count; k++)
            if (!es_reach_finds(own, theirs->samples[k]))
                return p->where;
    }
    return NULL;
}

int es_archive_check_elsewhere(const struct es_census *c, const struct es_archive_rules *r, struct esdb_error *err) {
    int rc = 0;
    for (const struct es_census_node *n = c->nodes; rc == 0 && n < c->nodes + c->count; n++) {
        struct es_archive_risk risk = {0};
        if (strcmp(n->name, c->self) == 0)
            continue;
        const char *place = find_unshared(c, &r->notes, n->name);
        if (place)
            return es_fail(err, ESDB_EINCOMPLETE, "not examined: the archives that %s has in %s; erase there, too",
                           n->name, place);
        if (n->state != ES_CENSUS_LISTED)
            rc = es_archive_risk_of(c, r, n->name, &risk, err);
        if (rc == 0 && risk.kind == ES_RISK_UNKNOWN)
            rc = es_fail(err, ESDB_EINCOMPLETE, "not examined: %s %s; erase there, too", n->name, risk.text);
    }
    return rc;
}
