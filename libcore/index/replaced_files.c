#include "libcore/index/replaced_files.h"

#include <errno.h>

#include "libcore/files/active_segment.h"
#include "libcore/files/seams.h"
#include "libcore/files/segment.h"
#include "libcore/index/directory.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/version_cache.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

#define SETTLED_US 2000000u /* file times are coarse: two changes within this interval may get the same time */
#define SEGMENTS_PER_MS 16u /* checking so many open segments delays the next check by a millisecond */

void es_borrower_add(esdb *db, struct es_borrower *b) {
    b->link = &db->replaced.borrowers;
    b->next = *b->link;
    if (b->next)
        b->next->link = &b->next;
    *b->link = b;
    db->replaced.borrower_count++;
    db->borrowers++;
}

void es_borrower_remove(esdb *db, struct es_borrower *b) {
    assert(*b->link == b && db->replaced.borrower_count > 0);
    *b->link = b->next;
    if (b->next)
        b->next->link = b->link;
    db->replaced.borrower_count--;
    db->borrowers--;
}

static bool is_borrowed(const esdb *db, const struct es_segment *s) {
    for (const struct es_borrower *b = db->replaced.borrowers; b; b = b->next)
        if (b->needs(b->context, s))
            return true;
    return false;
}

/* Returns the segment in which the committed log ends; 0: unknown. Compaction replaces only earlier ones. If this one was
 * replaced, the store was overwritten, which log/moved.c can only report as long as the old file is open. */
static uint64_t current_segment(const esdb *db) {
    struct fmt_mark m;
    if (!es_head_valid(db))
        return 0;
    uint64_t committed = es_head_committed(db);
    if (es_mark_find(db->head->synced_mark, committed, &m) || es_mark_find(db->head->committed_mark, committed, &m))
        return m.segment;
    return 0;
}

static bool is_gone(const esdb *db, uint64_t segment, enum es_name_kind kind, ino_t inode) {
    struct stat st;
    int rc = es_segment_stat(db, segment, kind, &st);
    return rc == -ENOENT || (rc == 0 && st.st_ino != inode);
}

bool es_segment_is_outdated(const esdb *db, const struct es_segment *s) {
    const struct es_table *index = s->spoiled ? s->spoiled : &s->index;
    return s->is_slice || is_gone(db, s->name, ES_NAME_LOG, s->inode) ||
           (index->inode != 0 && is_gone(db, s->name, ES_NAME_INDEX, index->inode));
}

void es_release_unborrowed(esdb *db) {
    uint64_t current = current_segment(db);
    struct stat st;
    if (db->active.name != 0 && db->active.name < current)
        es_active_close(db);
    if (db->live.fd >= 0 && db->live.segment < current && es_fstat(db->live.fd, &st) == 0 && st.st_nlink == 0)
        es_live_close(db);
    if (db->directory && es_directory_is_outdated(db->directory)) {
        es_directory_close(db->directory);
        db->directory = NULL;
    }
}

void es_release_log(esdb *db) {
    assert(db->borrowers == 0);
    es_version_cache_release(db);
    es_directory_close(db->directory);
    db->directory = NULL;
    es_active_close(db);
    es_live_close(db);
    es_segments_close(db);
}

/* Returns false if a borrower still needs one of the outdated segments. */
static bool release_segments(esdb *db, uint64_t current) {
    bool is_complete = es_segments_close_abandoned(db, is_borrowed);
    unsigned checked = 0;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (struct es_segment *s = db->segments[i], *next; s; s = next) {
            next = s->next;
            checked++;
            if (s->name >= current || !es_segment_is_outdated(db, s))
                continue;
            if (is_borrowed(db, s)) {
                is_complete = false;
                continue;
            }
            es_version_cache_release(db);
            es_segment_drop(db, s->name);
        }
    db->replaced.quiet_until_ms += checked / SEGMENTS_PER_MS;
    return is_complete;
}

static bool is_borrowed_until(const esdb *db, uint64_t last) {
    for (const struct es_borrower *b = db->replaced.borrowers; b; b = b->next)
        if (!b->is_past(b->context, last))
            return true;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            if (s->name <= last && is_borrowed(db, s))
                return true;
    return false;
}

enum es_following es_follow_merges(esdb *db, uint64_t needed) {
    const struct es_merges merges = es_seams_update(db);
    uint64_t last = merges.last;
    if (last == 0)
        return ES_NO_MERGES;
    if (last == UINT64_MAX) { /* any sealed segment may have been merged */
        const uint64_t current = current_segment(db);
        last = (current != 0 ? current : needed) - 1;
    }
    if (last >= needed || is_borrowed_until(db, last) || !merges.is_known)
        return ES_STILL_BEHIND;
    es_seams_advance(db, &merges);
    es_version_cache_release(db);
    es_directory_close(db->directory);
    db->directory = NULL;
    if (db->active.name <= last)
        es_active_close(db);
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (struct es_segment *s = db->segments[i], *next; s; s = next) {
            next = s->next;
            if (s->name <= last)
                es_segment_close(db, s->name);
        }
    return ES_FOLLOWED;
}

int es_require_merges(esdb *db, struct esdb_error *err) {
    const bool can_follow = db->borrowers == db->replaced.borrower_count;
    const bool is_behind =
        can_follow ? es_follow_merges(db, UINT64_MAX) == ES_STILL_BEHIND : es_seams_update(db).last != 0;
    return is_behind ? es_fail(err, ESDB_EUNAVAILABLE,
                               "%s: segments were merged while this handle was reading; try again", db->path)
                     : 0;
}

/* Returns when a name in the folder last changed; 0: unknown. */
static uint64_t changed_us(int folder) {
    struct stat st;
    if (folder < 0 || es_fstat_with_times(folder, &st) < 0)
        return 0;
    return (uint64_t)st.st_ctim.tv_sec * 1000000u + (uint64_t)st.st_ctim.tv_nsec / 1000u;
}

static bool is_settled(uint64_t time_us) {
    return time_us + SETTLED_US < es_clock_us();
}

void es_release_replaced(esdb *db) {
    struct es_replaced *r = &db->replaced;
    if (db->borrowers > r->borrower_count || db->holds_append || db->holds_sync || db->holds_compaction)
        return;
    uint64_t now = es_coarse_ms();
    if (now <= r->quiet_until_ms)
        return;
    bool is_first_call = r->quiet_until_ms == 0;
    r->quiet_until_ms = now;
    uint64_t current = current_segment(db);
    if (current <= 1 || (is_first_call && db->segment_files == 0)) /* nothing that is open can have been replaced */
        return;
    uint64_t log_us = changed_us(db->log);
    uint64_t tables_us = changed_us(db->tables);
    if (r->is_complete && log_us == r->log_us && tables_us == r->tables_us)
        return;
    bool are_times_reliable = is_settled(log_us) && is_settled(tables_us);
    es_release_unborrowed(db);
    const bool is_behind = es_follow_merges(db, UINT64_MAX) == ES_STILL_BEHIND;
    r->is_complete = release_segments(db, current) && !is_behind && are_times_reliable;
    r->log_us = log_us;
    r->tables_us = tables_us;
}
