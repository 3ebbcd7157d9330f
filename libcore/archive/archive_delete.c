/* archive_delete.c: deletes an archive on purpose, and records that, so that it does not count as missing. In a cluster,
 * the record also makes the other nodes delete their copies, and keeps them from sending one back. */
#include "libcore/archive/archive_evidence.h"
#include "libcore/archive/archive_successor.h"
#include "libcore/index/tombstones.h"
#include "libcore/store/store.h"
#include "libcore/stream/origin.h"

/* A damaged archive may be deleted, unless it is known to be another store's. */
static int check_owner(esdb_archive *a, const char *key, struct esdb_error *err) {
    enum es_archive_owner owner;
    struct esdb_error why = {0};
    int rc = es_archive_find(a, key, &why);
    if (rc == 0)
        rc = es_archive_owner_of(a, key, &owner, &why);
    if (rc == 0)
        return es_archive_may_change(a, key, owner, err);
    return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
}

/* If the notes cannot be read, try_to_record() records nothing either. */
static int check_successors(const esdb_archive *a, const struct es_archive_entry *e, struct esdb_error *err) {
    struct es_archive_notes notes;
    int rc = 0;
    if (es_archive_notes_load(a->db, &notes, NULL) == 0)
        rc = es_archive_check_successors(a, &notes, e, err);
    es_archive_notes_release(&notes);
    return rc;
}

/* Records the deletion, unless the events are still in the log or can never be read again. */
static int record(esdb *db, const struct es_archive_entry *e, bool has_copies, struct esdb_error *err) {
    struct es_archive_deletion d = {.stream = es_origin_name(db->settings.user.store_id, ES_ARCHIVE_STREAM(e)),
                                    .from = e->from,
                                    .to = e->to,
                                    .has_copies = has_copies,
                                    .copies_to = e->to};
    struct es_stream_tombstones tombstones;
    esdb *writer = db;
    int rc = es_tombstones_of(db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &tombstones, err);
    if (rc < 0 || tombstones.closed || tombstones.truncated_before <= e->from)
        return rc;
    if (db->settings.replicated && d.to >= tombstones.truncated_before) /* the rest may be archived again */
        d.to = tombstones.truncated_before - 1;
    if (!(db->flags & ESDB_APPEND) && (rc = es_open(db->path, ESDB_APPEND, &writer, err)) < 0)
        return rc;
    rc = es_archive_append_deletion(writer, &d, err);
    if (writer != db)
        esdb_close(writer);
    return rc;
}

/* Fails unless the archives whose keys cover an intact one really have its versions. Giving those versions up instead would
 * make other nodes delete their good copies of a file that is damaged only here. */
static int check_duplicate(esdb_archive *a, const struct es_archive_rules *rules, const struct es_archive_entry *e,
                           struct esdb_error *err) {
    struct es_evidence others = {0};
    es_evidence_want(&others, a->db, e);
    int rc = es_evidence_gather(&others, a, e->key, err);
    if (rc == 0 && es_coverage_lacks(&others.verified, rules, e))
        rc = es_fail(err, ESDB_ECONFLICT,
                     "%s: was not deleted, because another archive of these versions is damaged or not this store's; "
                     "find it with esdb-archive verify, and remove it first",
                     e->key);
    es_evidence_release(&others);
    return rc;
}

/* The cluster loses nothing with a duplicate, or with a damaged copy that another node can replace. A file that is not
 * an intact archive of the cluster never takes other copies with it. */
static int record_in_cluster(esdb_archive *a, const struct es_archive_entry *e, struct esdb_error *err) {
    struct es_coverage remaining = {0};
    struct es_archive_rules rules;
    struct es_archive_manifest m = {0};
    const bool is_intact =
        es_archive_load(a, e->key, NULL, NULL, &m, NULL) == 0 && es_archive_owner_by(a->db, &m) == ES_ARCHIVE_OWN;
    es_archive_manifest_release(&m);
    int rc = es_archive_rules_load(a->db, &rules, err);
    if (rc == 0)
        rc = es_coverage_add_others(&remaining, a, e->key, err);
    if (rc == 0 && !is_intact)
        rc = es_census_cover_others(a->db, false, &remaining, NULL, err);
    if (rc == 0 && es_coverage_lacks(&remaining, &rules, e))
        rc = record(a->db, e, is_intact, err);
    else if (rc == 0 && is_intact)
        rc = check_duplicate(a, &rules, e, err);
    es_archive_rules_release(&rules);
    es_coverage_release(&remaining);
    return rc;
}

/* In the store's own folder: tries to record that the versions of which another directory has a verified copy have moved out,
 * and adds them to *remaining. */
static int note_copies(esdb_archive *a, const struct es_archive_rules *rules, const struct es_archive_entry *e,
                       struct es_coverage *remaining) {
    const uint64_t stream = es_origin_name(a->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    struct es_evidence copies = {0};
    esdb *writer;
    int rc = es_open(a->db->path, ESDB_APPEND, &writer, NULL);
    if (rc < 0)
        return rc;
    es_evidence_want(&copies, a->db, e);
    rc = es_evidence_gather_moved_out(&copies, a, rules, writer, NULL);
    if (rc == 0 && copies.verified.ranges.len > 0) {
        es_buffer_add_text(&remaining->ranges, es_buffer_text(&copies.verified.ranges));
        rc = es_coverage_join(remaining, NULL);
        if (rc == 0) /* a deletion takes precedence for the versions that have no copy */
            rc = es_archive_append_moved_out(writer, stream, e->from, e->to, NULL);
    }
    es_evidence_release(&copies);
    esdb_close(writer);
    return rc;
}

/* For an archive that no node copies: gives up only those versions that no remaining archive has. */
static void try_to_record(esdb_archive *a, const struct es_archive_entry *e) {
    struct es_evidence remaining = {0};
    struct es_archive_rules rules;
    struct es_archive_entry lost = *e;
    if (es_archive_is_mirror(a, ES_ARCHIVE_STREAM(e)))
        return;
    es_evidence_want(&remaining, a->db, e);
    int rc = es_archive_rules_load(a->db, &rules, NULL);
    if (rc == 0)
        rc = es_evidence_gather(&remaining, a, e->key, NULL);
    if (rc == 0 && !es_archive_is_in_store(a))
        rc = es_evidence_gather_elsewhere(&remaining, a->db, a->where, NULL, NULL);
    else if (rc == 0 && es_coverage_lacks(&remaining.verified, &rules, e))
        rc = note_copies(a, &rules, e, &remaining.verified);
    while (rc == 0 && es_coverage_narrow(&remaining.verified, &rules, &lost)) {
        rc = record(a->db, &lost, false, NULL);
        lost.from = lost.to + 1;
        lost.to = e->to;
    }
    es_archive_rules_release(&rules);
    es_evidence_release(&remaining);
}

/* Deleting needs no write access to the store; without it, readers later report the archive as missing. But an archive
 * that other nodes copy would come back. In a directory the record comes first, so that no audit misses the file meanwhile;
 * a command is too likely to fail for that. */
int esdb_archive_delete(esdb_archive *a, const char *key, struct esdb_error *err) {
    const bool is_copied = a->db->settings.replicated && es_archive_is_in_store(a);
    struct es_archive_entry e;
    int rc = check_owner(a, key, err);
    if (rc == 0)
        rc = es_archive_entry_parse(key, &e, err);
    if (rc == 0)
        rc = check_successors(a, &e, err);
    if (rc == 0 && !a->command)
        rc = es_archive_check_removable(a, key, err);
    if (rc == 0 && is_copied)
        rc = record_in_cluster(a, &e, err);
    if (rc == 0 && !is_copied && !a->command)
        try_to_record(a, &e);
    if (rc == 0)
        rc = es_archive_remove(a, key, err);
    if (rc == 0 && is_copied)
        es_census_request(a->db);
    if (rc == 0 && a->command)
        try_to_record(a, &e);
    return rc;
}
