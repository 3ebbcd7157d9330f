#include "libcore/archive/archive_evidence.h"

#include <stdlib.h>
#include <sys/param.h>

#include "libcore/archive/archive_check.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/each.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/origin.h"

static uint64_t name_of(const esdb *db, const struct es_archive_entry *e) {
    return es_origin_name(db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
}

void es_evidence_want(struct es_evidence *v, const esdb *db, const struct es_archive_entry *versions) {
    es_coverage_put(&v->wanted, name_of(db, versions), versions->from, versions->to);
}

void es_evidence_release(struct es_evidence *v) {
    es_coverage_release(&v->wanted);
    es_coverage_release(&v->verified);
}

/* ---- one archive ---- */

struct shared_part {
    esdb *db;
    struct es_archive_fork fork;
    uint64_t before;     /* the version after that of the last shared event */
    uint64_t other_from; /* the version of the first event that is not shared */
};

static int note_if_shared(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct shared_part *part = context;
    const int shared = es_archive_fork_shares(part->db, &part->fork, e, err);
    (void)line;
    if (shared < 0)
        return shared;
    if (shared) {
        part->before = e->version + 1;
    } else {
        part->other_from = MIN(part->other_from, e->version);
        es_archive_fork_note_other(&part->fork, e);
    }
    return 0;
}

static int find_shared_part(esdb_archive *a, const char *key, const struct es_archive_manifest *m,
                            struct shared_part *out, struct esdb_error *err) {
    struct es_archive_manifest again;
    *out = (struct shared_part){.db = a->db, .other_from = UINT64_MAX};
    int rc = es_archive_fork_find(a->db, m, &out->fork, err);
    if (rc < 0)
        return rc;
    rc = es_archive_load(a, key, note_if_shared, out, &again, err);
    es_archive_manifest_release(&again);
    return rc;
}

static int add_shared_part(struct es_evidence *v, esdb_archive *a, const struct es_archive_entry *e,
                           const struct es_archive_manifest *m, struct esdb_error *err) {
    struct shared_part part;
    const int rc = find_shared_part(a, e->key, m, &part, err);
    if (rc < 0)
        return rc;
    if (part.before > e->from)
        es_coverage_put(&v->verified, name_of(a->db, e), e->from, part.before - 1);
    return es_archive_fork_cover(a->db, &part.fork, ES_ARCHIVE_STREAM(e), (struct es_version_range){e->from, e->to},
                                 &v->verified, err);
}

int es_evidence_examine(struct es_evidence *v, esdb_archive *a, const struct es_archive_entry *e,
                        struct esdb_error *err) {
    struct es_archive_manifest m;
    struct esdb_error why = {0};
    if (!es_coverage_overlaps(&v->wanted, name_of(a->db, e), e->from, e->to))
        return 0;
    int rc = es_archive_load(a, e->key, NULL, NULL, &m, &why);
    enum es_archive_owner owner = ES_ARCHIVE_OF_OTHER_STORE;
    if (rc == 0)
        rc = es_archive_decide_owner(a->db, &m, &owner, &why);
    if (rc == 0 && owner == ES_ARCHIVE_OWN)
        es_coverage_put(&v->verified, name_of(a->db, e), e->from, e->to);
    else if (rc == 0 && es_archive_is_of(a->db, &m))
        rc = add_shared_part(v, a, e, &m, &why);
    es_archive_manifest_release(&m);
    if (es_is_shortage(rc))
        return es_pass_on(err, rc, &why);
    if (rc != ESDB_ENOTFOUND)
        es_pass_on(&v->fault, rc, &why);
    return 0;
}

uint64_t es_archive_skip_shared(esdb_archive *a, const char *key, uint64_t version) {
    struct es_evidence v = {0};
    struct es_archive_entry e;
    if (es_archive_entry_parse(key, &e, NULL) < 0)
        return version;
    es_evidence_want(&v, a->db, &e);
    if (es_coverage_join(&v.wanted, NULL) == 0 && es_evidence_examine(&v, a, &e, NULL) == 0 &&
        es_coverage_join(&v.verified, NULL) == 0)
        while (version <= e.to && es_coverage_overlaps(&v.verified, name_of(a->db, &e), version, version))
            version++;
    es_evidence_release(&v);
    return version;
}

/* ---- locations ---- */

int es_evidence_gather(struct es_evidence *v, esdb_archive *a, const char *except, struct esdb_error *err) {
    struct es_buffer list = {0};
    struct es_archive_entry e;
    int rc = es_coverage_join(&v->wanted, err);
    if (rc == 0)
        rc = es_key_list_of(a, &list, err);
    for (struct esdb_text keys = es_buffer_text(&list); rc == 0 && es_key_list_next(&keys, &e);)
        if (!except || strcmp(e.key, except) != 0)
            rc = es_evidence_examine(v, a, &e, err);
    es_buffer_release(&list);
    return rc == 0 ? es_coverage_join(&v->verified, err) : rc;
}

static bool is_named(const esdb_archive *a, const char *where) {
    if (!where)
        return false;
    char *x = es_archive_canonical(a->where), *y = es_archive_canonical(where);
    const bool is_same = !x || !y || strcmp(x, y) == 0; /* without memory, it may be */
    free(x);
    free(y);
    return is_same;
}

static int gather_in(struct es_evidence *v, esdb *db, const char *where, const char *except, const char *also_except,
                     struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_archive *a = NULL;
    int rc = es_archive_open_checked(db, where, ESDB_READ, &a, &why);
    if (rc == 0 && !is_named(a, except) && !is_named(a, also_except))
        rc = es_evidence_gather(v, a, NULL, &why);
    esdb_archive_close(a);
    return es_is_shortage(rc) ? es_pass_on(err, rc, &why) : 0;
}

int es_evidence_gather_elsewhere(struct es_evidence *v, esdb *db, const char *except, const char *also_except,
                                 struct esdb_error *err) {
    struct es_locations list;
    int rc = es_locations_load(db, NULL, &list, err);
    for (ES_EACH(es_location, l, list.all))
        if (rc == 0 && l->kind != ES_LOCATION_COMMAND && !es_coverage_includes(&v->verified, &v->wanted))
            rc = gather_in(v, db, l->kind == ES_LOCATION_OWN ? NULL : l->where, except, also_except, err);
    es_locations_release(&list);
    return rc;
}

struct arrival {
    const esdb *db;
    const struct es_coverage *copies;
    uint64_t since; /* the directory is expected to have only what was archived after this position */
};

static int stop_if_unexpected(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    const struct arrival *x = context;
    const struct es_archive_entry *e = &gap->versions;
    (void)err;
    return gap->position < x->since && es_coverage_overlaps(x->copies, name_of(x->db, e), e->from, e->to) ? ESDB_END
                                                                                                          : 0;
}

/* Checks and erasures look in a directory only for what may have been archived or moved there. */
static int expect_copies(esdb *writer, const struct es_archive_rules *rules, const char *where,
                         const struct es_coverage *copies, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    const struct es_archive_place *place = es_archive_place_find(&rules->notes, where);
    struct arrival x = {rules->db, copies, place ? place->since : UINT64_MAX};
    const int rc = x.since > 0 ? es_coverage_each_gap(&nothing, rules, UINT64_MAX, stop_if_unexpected, &x, err) : 0;
    return rc == ESDB_END ? es_archive_append_move(writer, where, 0, err) : rc;
}

static bool is_destination(const struct es_archive_rules *rules, const char *where) {
    const struct es_archive_place *place = es_archive_place_find(&rules->notes, where);
    return place && place->since == 0;
}

int es_evidence_gather_moved_out(struct es_evidence *v, const esdb_archive *a, const struct es_archive_rules *rules,
                                 esdb *writer, struct esdb_error *err) {
    struct es_locations list;
    if (v->wanted.ranges.len == 0 || !es_archive_is_in_store(a) || a->db->settings.replicated)
        return 0;
    int rc = es_locations_load(a->db, NULL, &list, err);
    for (ES_EACH(es_location, l, list.all)) {
        if (rc != 0 || l->kind == ES_LOCATION_OWN || l->kind == ES_LOCATION_COMMAND)
            continue;
        if (!writer && !is_destination(rules, l->where))
            continue;
        struct es_evidence here = {0};
        es_buffer_add_text(&here.wanted.ranges, es_buffer_text(&v->wanted.ranges));
        rc = gather_in(&here, a->db, l->where, a->where, NULL, err);
        if (rc == 0 && here.verified.ranges.len > 0) {
            es_buffer_add_text(&v->verified.ranges, es_buffer_text(&here.verified.ranges));
            rc = writer ? expect_copies(writer, rules, l->where, &here.verified, err) : 0;
        }
        es_evidence_release(&here);
    }
    es_locations_release(&list);
    return rc == 0 ? es_coverage_join(&v->verified, err) : rc;
}

bool es_archive_is_named_by_policy(const esdb_archive *a, const struct es_archive_policies *all,
                                   struct esdb_text stream) {
    const struct es_archive_policy *p = es_archive_policy_of(all, stream);
    return p && is_named(a, p->directory);
}

bool es_archive_is_mirror(esdb_archive *a, struct esdb_text stream) {
    struct es_archive_policies all;
    if (es_archive_is_known(a))
        return false;
    (void)es_archive_policies_load(a->db, &all, NULL);
    const bool is_mirror = es_archive_policy_of(&all, stream) && !es_archive_is_named_by_policy(a, &all, stream);
    es_archive_policies_release(&all);
    return is_mirror;
}

/* ---- versions that a restore has skipped ---- */

static int add_unused(const struct es_listed_archive *e, struct es_coverage *unused, struct esdb_error *err) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    struct es_archive_manifest m;
    struct shared_part part = {.other_from = UINT64_MAX};
    enum es_archive_owner owner;
    int rc = es_archive_load_own(e->location, es_listed_archive_key(e, key), NULL, NULL, &m, &owner, err);
    if (rc == 0 && owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        rc = find_shared_part(e->location, key, &m, &part, err);
    es_archive_manifest_release(&m);
    if (rc < 0 || part.other_from > e->to)
        return rc;
    return es_archive_fork_cover(part.db, &part.fork, e->stream, (struct es_version_range){part.other_from, e->to},
                                 unused, err);
}

int es_archive_skip_unused(esdb_archive *a, struct esdb_text stream, uint64_t *version, uint64_t before,
                           struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    struct es_archive_catalog catalog;
    struct es_coverage unused = {0};
    if (!a->db->settings.restored || *version >= before)
        return 0;
    q.from_version = *version;
    q.to_version = before - 1;
    int rc = es_archive_catalog_for(a, &q, false, &catalog, err);
    for (size_t i = 0; rc == 0 && i < catalog.count; i++)
        if (catalog.archives[i].to >= *version && catalog.archives[i].from < before)
            rc = add_unused(&catalog.archives[i], &unused, err);
    const uint64_t name = es_origin_name(a->db->settings.user.store_id, stream);
    while (rc == 0 && *version < before && es_coverage_overlaps(&unused, name, *version, *version))
        ++*version;
    es_coverage_release(&unused);
    es_archive_catalog_release(&catalog);
    return rc;
}
