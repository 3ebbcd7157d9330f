#include "libcore/backup/backup_source.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/backup/backup_record.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/backup_ends.h"
#include "libcore/os/calls.h"
#include "libcore/retention/erased_remains.h"
#include "libcore/store/store.h"

int es_backup_begin(struct es_backup_source *s, esdb *db, const struct es_backup_request *request,
                    struct esdb_error *err) {
    *s = (struct es_backup_source){.db = db,
                                   .o = &request->o,
                                   .configured_archive = request->configured_archive,
                                   .outcome = request->outcome,
                                   .outside = request->outside,
                                   .start.clock_us = es_clock_us()};
    db->borrowers++; /* or a look-up on the way would follow a merge, and the listed segments would be missing */
    int rc = es_horizon_all(db, &s->visible, err);
    if (rc == 0)
        rc = es_segment_list_until(db, s->visible.segment, &s->names, &s->count, err);
    if (rc < 0)
        return rc;
    if (s->count == 0 || s->names[s->count - 1] != s->visible.segment)
        return es_fail_at(err, ESDB_ECORRUPT, "log", 0, "%s/log: a segment is missing", db->path);
    s->start.index = s->visible.index;
    s->total = s->visible.end_offset;
    for (size_t i = 0; i + 1 < s->count; i++) {
        char file[ES_NAME_SIZE];
        struct stat st;
        es_segment_name(s->names[i], ES_NAME_LOG, file);
        if (es_fstatat(db->log, file, &st) == 0)
            s->total += (uint64_t)st.st_size;
    }
    return 0;
}

/* A look-up leaves segments open, and a tar stream would keep all of those mapped. So it uses a handle of its own, without which
 * the backup searches for outside archives in any case. */
void es_backup_choose_archives(struct es_backup_source *s, const struct es_backup_manifest *was) {
    struct es_backup_manifest *m = &s->manifest;
    esdb *store = NULL;
    m->no_archive = s->outside == ES_OUTSIDE_AS_BEFORE ? was && was->no_archive : s->outside == ES_OUTSIDE_LEFT_OUT;
    s->drops_outside = m->no_archive && was && !was->no_archive;
    if (m->no_archive)
        return;
    const bool can_ask = es_open(s->db->path, ESDB_READ, &store, NULL) == 0 && store->inode == s->db->inode;
    m->with_archive = s->outside == ES_OUTSIDE_WANTED || (was && was->with_archive) || s->configured_archive ||
                      !can_ask || es_may_have_outside_archives(store);
    s->began_with_erased_data = m->with_archive && can_ask && es_log_may_have_erased_data(store);
    esdb_close(store);
}

int es_backup_add(struct es_backup_source *s, const struct es_backup_segment *segment) {
    assert(es_manifest_count(&s->manifest) < s->count && segment->name == s->names[es_manifest_count(&s->manifest)]);
    assert(segment->checksum == s->end.checksum);
    if (s->o->progress)
        s->o->progress(s->o->context, s->r.bytes, s->total);
    return es_buffer_add(&s->manifest.segments, segment, sizeof *segment);
}

size_t es_backup_settings(const struct es_backup_source *s, char *text, size_t room) {
    struct es_settings settings = s->db->settings;
    es_take_features(s->db, &settings);
    settings.backup = true;
    settings.replicated = false;
    return es_settings_print(&settings, text, room);
}

int es_backup_manifest(struct es_backup_source *s, struct es_buffer *out) {
    struct es_backup_manifest *m = &s->manifest;
    assert(es_manifest_count(m) == s->count && s->end.index == s->visible.index);
    memcpy(m->store_id, s->db->settings.user.store_id, sizeof m->store_id);
    m->incarnation = s->db->settings.incarnation;
    m->made_us = es_clock_us();
    m->end_index = s->end.index;
    m->end_position = s->r.end_position = s->end.position;
    m->end_checksum = s->end.checksum;
    m->last_epoch_us = s->r.last_epoch_us = s->end.last_epoch_us;
    s->listing_error = es_backup_ends_add(s->db, &(struct es_listed_end){m->end_index, m->end_checksum}, 1);
    m->end_listed = s->listing_error == 0;
    es_backup_ends_get(s->db, &m->known_ends);
    return es_manifest_print(m, out);
}

/* The log is asked before it is copied, because a scavenge may clean it meanwhile, and afterwards, because of new erasures. */
static void warn_of_erased_data(const struct es_backup_source *s) {
    if (s->began_with_erased_data || es_log_may_have_erased_data(s->db))
        es_warn(ES_WARN_REMAINING_COPIES,
                "the backup may hold erased data that no scavenge had removed from the log; run esdb-scavenge -S %s "
                "--compact-only, and back up again",
                ES_SHELL_WORD(s->db->path));
}

int es_backup_finish(struct es_backup_source *s, int rc, struct esdb_backup_result *out, struct esdb_error *err) {
    if (rc >= 0 && s->outcome)
        *s->outcome = (struct es_backup_outcome){.archives = es_manifest_archive_count(&s->manifest),
                                                 .lacks_archives = s->gaps.len > 0,
                                                 .no_archive = s->manifest.no_archive != 0,
                                                 .drops_outside = s->drops_outside};
    s->db->borrowers--;
    if (rc >= 0 && s->manifest.with_archive)
        warn_of_erased_data(s);
    free(s->names);
    es_buffer_release(&s->gaps);
    es_manifest_release(&s->manifest);
    if (rc >= 0)
        *out = s->r;
    if (rc >= 0 && (es_is_full(s->listing_error) || s->listing_error == -EIO))
        es_warn(ES_WARN_REPLACED_BACKUP,
                "%s: could not record this backup in the store: %s; if an older copy of the store is put "
                "back, a later backup may overwrite this one, so back up again once the store's disk can be written",
                s->db->path, esdb_strerror(s->listing_error));
    if (rc == 0 && s->flaw)
        return es_fail(err, ESDB_EINCOMPLETE, "%s", s->flaw);
    return rc;
}
