#include "libcore/backup/kept_backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/backup/intact_frames.h"
#include "libcore/base/number.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"
#include "libcore/stream/origin.h"

#define KEPT ".kept-"

/* A search of the earlier backup for the versions that the new one lacks. */
struct search {
    const struct es_backup_source *from;
    struct es_backup_reader *earlier;
    esdb *store; /* opened after the new backup took the log, so it shows no event that had left by then */
    struct es_coverage lacking; /* all of those versions */
    struct es_coverage recent;  /* those that were archived after the earlier backup was made */
    bool has_found;
};

static int cover_gaps(struct search *s) {
    for (ES_EACH(es_backup_gap, gap, s->from->gaps)) {
        es_coverage_put(&s->lacking, gap->stream, gap->from, gap->to);
        if (gap->position >= s->earlier->end.position)
            es_coverage_put(&s->recent, gap->stream, gap->from, gap->to);
    }
    const int rc = es_coverage_join(&s->lacking, NULL);
    return rc == 0 ? es_coverage_join(&s->recent, NULL) : rc;
}

static uint64_t name_of(const struct search *s, struct esdb_text stream) {
    return es_origin_name(s->from->db->settings.user.store_id, stream);
}

static bool has_lacking_archive(const struct search *s, struct esdb_text keys) {
    struct es_archive_entry e;
    while (es_key_list_next(&keys, &e))
        if (es_coverage_overlaps(&s->lacking, name_of(s, ES_ARCHIVE_STREAM(&e)), e.from, e.to))
            return true;
    return false;
}

static bool is_still_in_log(const struct search *s, const struct fmt_event *e) {
    struct es_event_trace trace;
    return es_stream_trace(s->store, e->stream_id, e->version, &trace, NULL) == 0 && trace.checksum == e->checksum;
}

/* An archived event stays hidden in the log until it is compacted away, and a restore to an earlier time shows it. If it is
 * hidden in both backups, the new one is as good as the earlier one. */
static void check_event(void *context, const unsigned char *at, const struct fmt_event *e, uint32_t ordinal) {
    struct search *s = context;
    (void)at, (void)ordinal;
    if (s->has_found || (e->flags & FMT_EVENT_ERASED))
        return;
    const uint64_t stream = name_of(s, e->stream_id);
    if (es_coverage_overlaps(&s->lacking, stream, e->version, e->version))
        s->has_found = es_coverage_overlaps(&s->recent, stream, e->version, e->version) || !is_still_in_log(s, e);
}

/* Returns whether all frames of the segment, up to `last`, are intact and have no event that is sought. */
static bool is_segment_dispensable(struct search *s, uint64_t name, uint64_t last) {
    struct es_intact_frames frames = {0};
    uint64_t index = name;
    const int rc = es_frames_of_backup(&frames, s->earlier, name, NULL);
    while (rc == 0 && !s->has_found && index <= last && es_frames_seek(&frames, index) && frames.frame.index <= index) {
        if (fmt_frame_has_events(&frames.frame))
            fmt_frame_visit(&frames.frame, frames.bytes, check_event, s);
        index = frames.end.last_index + 1;
    }
    es_frames_release(&frames);
    return !s->has_found && index > last;
}

static bool is_in_new_backup(const struct search *s, const struct es_backup_segment *was) {
    const struct es_backup_segment *now = es_manifest_find(&s->from->manifest, was->name);
    return now && now->size == was->size && now->digest == was->digest;
}

/* While a disk of archives stays away, each run reads only the segments that have changed. */
static bool is_log_dispensable(struct search *s) {
    const struct es_backup_manifest *m = &s->earlier->contents;
    const size_t count = es_manifest_count(m);
    for (size_t i = 0; i < count; i++) {
        const struct es_backup_segment *segment = es_manifest_segment(m, i);
        const uint64_t last = i + 1 < count ? es_manifest_segment(m, i + 1)->name - 1 : m->end_index;
        if (s->recent.ranges.len == 0 && is_in_new_backup(s, segment))
            continue;
        if (!is_segment_dispensable(s, segment->name, last))
            return false;
    }
    return true;
}

bool es_earlier_backup_is_needed(const struct es_backup_source *from, struct es_backup_reader *earlier,
                                 struct esdb_text archives) {
    struct search s = {.from = from, .earlier = earlier};
    bool is_needed = true;
    if (cover_gaps(&s) == 0 && !has_lacking_archive(&s, archives) &&
        es_open(from->db->path, ESDB_READ, &s.store, NULL) == 0) {
        is_needed = !is_log_dispensable(&s);
        esdb_close(s.store);
    }
    es_coverage_release(&s.recent);
    es_coverage_release(&s.lacking);
    return is_needed;
}

int es_keep_earlier_backup(int dir, const char *name, const char *reason) {
    char kept[PATH_MAX + sizeof KEPT "4294967295"];
    struct stat st;
    int rc = 0;
    for (unsigned number = 1; rc == 0; number++) {
        snprintf(kept, sizeof kept, "%s" KEPT "%u", name, number);
        rc = es_fstatat(dir, kept, &st);
    }
    if (rc == -ENOENT)
        rc = es_renameat(dir, name, kept);
    if (rc == 0)
        es_warn(ES_WARN_REPLACED_BACKUP, "%s: was %s; it is kept as %s", name, reason, kept);
    return rc;
}

struct listing {
    const char *prefix;       /* NAME.kept- */
    struct es_buffer numbers; /* uint64_t */
};

static int note_number(void *context, const char *name) {
    struct listing *l = context;
    if (!fmt_begins(name, l->prefix))
        return 0;
    const char *digits = name + strlen(l->prefix);
    const size_t len = strlen(digits);
    if (len == 0 || len > 10 || digits[0] == '0' || strspn(digits, "0123456789") != len)
        return 0;
    const uint64_t number = strtoull(digits, NULL, 10);
    return es_buffer_add(&l->numbers, &number, sizeof number);
}

int es_kept_backups_each(const char *target, int (*fn)(void *context, const char *path), void *context) {
    char prefix[PATH_MAX], parent[PATH_MAX], path[PATH_MAX + 32];
    size_t len = strlen(target);
    while (len > 0 && target[len - 1] == '/')
        len--;
    if ((size_t)snprintf(prefix, sizeof prefix, "%.*s" KEPT, (int)len, target) >= sizeof prefix)
        return -ENAMETOOLONG;
    const char *slash = strrchr(prefix, '/');
    struct listing l = {.prefix = slash ? slash + 1 : prefix};
    snprintf(parent, sizeof parent, "%.*s.", (int)(l.prefix - prefix), prefix);
    int rc = es_list_all(AT_FDCWD, parent, note_number, &l);
    uint64_t *numbers = (void *)l.numbers.at;
    const size_t count = l.numbers.len / sizeof *numbers;
    if (count > 0)
        qsort(numbers, count, sizeof *numbers, es_by_number);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        snprintf(path, sizeof path, "%s%" PRIu64, prefix, numbers[i]);
        rc = fn(context, path);
    }
    es_buffer_release(&l.numbers);
    return rc;
}
