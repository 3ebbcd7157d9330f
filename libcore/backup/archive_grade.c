#include "libcore/backup/archive_grade.h"

#include <sys/param.h>

#include "libcore/archive/archive_evidence.h"
#include "libcore/archive/archive_links.h"
#include "libcore/base/each.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/calls.h"
#include "libcore/stream/origin.h"

int es_archive_grader_init(struct es_archive_grader *g, esdb *db, uint64_t end, struct esdb_error *err) {
    *g = (struct es_archive_grader){0};
    int rc = es_archive_rules_before(db, end, &g->rules, err);
    if (rc == 0)
        rc = es_erasure_records_load(db, &g->erasures, err);
    return rc == 0 ? es_erasure_records_ids(&g->erasures, &g->sought_ids, err) : rc;
}

void es_archive_grader_release(struct es_archive_grader *g) {
    es_buffer_release(&g->sought_ids);
    es_erasure_records_release(&g->erasures);
    es_archive_rules_release(&g->rules);
}

/* Returns whether an erasure has yet to search the archive, and its record does not tell for which events. */
static bool awaits_search(const struct es_archive_grader *g, const struct es_archive_entry *e) {
    for (ES_EACH(es_erasure_record, r, g->erasures.all))
        if (r->kind != ES_ERASURE_FINISHED && r->kind != ES_ERASURE_BY_IDS &&
            es_unsearched_may_have(&r->backlog, g->rules.db, e))
            return true;
    return false;
}

uint64_t es_archive_grade_identity(const struct es_archive_grader *g, const struct es_archive_entry *e,
                                   uint64_t file_identity) {
    const bool may_have_stale_copies =
        fmt_is_link_stream(ES_ARCHIVE_STREAM(e)) && es_tombstones_have_erasures(g->rules.tombstones);
    if (may_have_stale_copies || g->sought_ids.len > 0 || awaits_search(g, e))
        return 0;
    const uint64_t identity = fmt_fold(file_identity, g->rules.db->settings.incarnation);
    return fmt_fold(identity, es_archive_count_erased(&g->rules, e));
}

struct search {
    const struct es_archive_grader *grader;
    uint64_t first_erased; /* a version; UINT64_MAX: none */
};

static int note_if_erased(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct search *s = context;
    const struct es_archive_rules *rules = &s->grader->rules;
    const struct es_hashed_id *ids = (const void *)s->grader->sought_ids.at;
    const size_t id_count = s->grader->sought_ids.len / sizeof *ids;
    bool is_spared;
    (void)line, (void)err;
    if (es_tombstones_erased(rules->tombstones, e->stream_id, e->version) ||
        es_archived_copy_is_stale(rules->tombstones, e) ||
        (id_count > 0 && es_hashed_id_find(rules->db, ids, id_count, e, &is_spared)))
        s->first_erased = MIN(s->first_erased, e->version);
    return 0;
}

/* Narrows an archive of another history to the versions that it has for this one. */
static int find_shared_versions(esdb_archive *a, struct es_graded_archive *x, struct esdb_error *err) {
    struct es_archive_entry *e = &x->usable;
    const uint64_t name = es_origin_name(a->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    struct es_evidence evidence = {0};
    es_evidence_want(&evidence, a->db, e);
    int rc = es_coverage_join(&evidence.wanted, err);
    if (rc == 0)
        rc = es_evidence_examine(&evidence, a, e, err);
    if (rc == 0)
        rc = es_pass_on(err, evidence.fault.code, &evidence.fault);
    if (rc == 0)
        rc = es_coverage_join(&evidence.verified, err);
    if (rc == 0 && es_coverage_overlaps(&evidence.verified, name, e->from, e->to)) {
        x->grade = ES_GRADE_SPANS_FORK;
        while (!es_coverage_overlaps(&evidence.verified, name, e->to, e->to))
            e->to--;
    }
    es_evidence_release(&evidence);
    return rc;
}

int es_archive_grade(const struct es_archive_grader *g, esdb_archive *a, const struct es_archive_entry *e, int fd,
                     struct es_graded_archive *out, struct esdb_error *err) {
    struct search s = {g, UINT64_MAX};
    struct es_archive_manifest m;
    const struct es_archive_reading reading = {
        .key = e->key, .name = e->key, .fd = fd, .helper = &a->unpacker, .take = note_if_erased, .context = &s};
    es_drop_cache(fd);
    int rc = es_archive_unpack(&reading, &m, err);
    struct es_graded_archive x = {ES_GRADE_FOREIGN, *e, m.last_position};
    enum es_archive_owner owner = ES_ARCHIVE_OF_OTHER_STORE;
    if (rc == 0)
        rc = es_archive_decide_owner(a->db, &m, &owner, err);
    if (rc == 0 && owner == ES_ARCHIVE_OWN)
        x.grade = ES_GRADE_CURRENT;
    else if (rc == 0 && owner == ES_ARCHIVE_OF_OTHER_HISTORY)
        rc = find_shared_versions(a, &x, err);
    es_archive_manifest_release(&m);
    if (rc < 0)
        return rc;
    if (x.grade != ES_GRADE_FOREIGN && (s.first_erased <= x.usable.to || awaits_search(g, e)))
        x.grade = ES_GRADE_UNERASED;
    *out = x;
    return 0;
}
