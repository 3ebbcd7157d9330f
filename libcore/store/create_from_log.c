/* create_from_log.c: recreates a lost store.yaml from the contents of the log. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"
#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/files/segment.h"
#include "libcore/log/lock.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"

/* Takes the incarnation from the segment's frames. Where it first changes, the store was restored from a backup. */
static int learn_segment(esdb *db, uint64_t name, struct esdb_error *err) {
    struct es_settings *s = &db->settings;
    struct es_segment *seg;
    struct fmt_walk w;
    struct fmt_frame f;
    int rc = es_segment_get(db, name, &seg, err);
    if (rc < 0)
        return rc;
    if (fmt_is_merged(&seg->header)) {
        s->features_optional |= ES_OPTION_UPGRADED;
        s->features_required |= ES_FEATURE_MERGED;
    }
    es_segment_walk(seg, &w);
    while (fmt_walk_peek(&w, &f) == FMT_OK) {
        if (!s->restored && s->incarnation != 0 && f.incarnation != s->incarnation) {
            s->restored = true;
            s->restored_position = f.first_position;
        }
        s->replicated = f.kind == FMT_FRAME_CONFIGURATION || (s->replicated && f.incarnation == s->incarnation);
        s->incarnation = f.incarnation;
        fmt_walk_pass(&w, &f);
    }
    es_segment_close(db, name);
    return 0;
}

/* Takes the id from the header of the oldest segment; es_segment_get then compares it with the others. */
static int learn_id(esdb *db, uint64_t name, const struct esdb_settings *wanted, struct esdb_error *err) {
    static const unsigned char none[16];
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    char path[ES_NAME_SIZE];
    struct fmt_segment header;
    bool newer;
    es_segment_path(name, ES_NAME_LOG, path);
    int fd = es_openat(db->dir, path, O_RDONLY, 0);
    ssize_t n = fd < 0 ? fd : es_pread(fd, bytes, sizeof bytes, 0);
    es_close(&fd);
    if (n < 0)
        return es_fail_open(err, (int)n, db->path, path);
    const char *wrong = fmt_segment_decode(bytes, (size_t)n, &header, &newer);
    if (wrong)
        return es_fail_at(err, ESDB_ECORRUPT, path, 0, "%s/%s: %s", db->path, path, wrong);
    if (memcmp(wanted->store_id, none, sizeof none) != 0 && memcmp(wanted->store_id, header.store_id, sizeof none) != 0)
        return es_fail(err, ESDB_EUSAGE, "%s: the log belongs to a store with a different id", db->path);
    memcpy(db->settings.user.store_id, header.store_id, sizeof header.store_id);
    db->settings.created_us = header.created_us;
    db->settings.features_optional = header.features_optional & ES_OPTION_UPGRADED;
    return 0;
}

/* Chooses the segment size if none was given: no smaller than the largest segment. */
static int learn_size(esdb *db, const uint64_t *names, size_t count, struct esdb_error *err) {
    struct es_segment *seg;
    uint64_t size = FMT_SEGMENT_SIZE_DEFAULT;
    for (size_t i = 0; i < count && db->settings.user.segment_size == 0; i++) {
        int rc = es_segment_open(db, names[i], &seg, err);
        if (rc < 0)
            return rc;
        if (seg->size > size)
            size = seg->size < FMT_SEGMENT_SIZE_MAX ? seg->size : FMT_SEGMENT_SIZE_MAX;
    }
    if (db->settings.user.segment_size == 0)
        db->settings.user.segment_size = size;
    return 0;
}

static int learn(esdb *db, const struct esdb_settings *wanted, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    rc = count ? learn_id(db, names[0], wanted, err) : es_fail(err, ESDB_EUSAGE, "%s: has no log", db->path);
    if (rc == 0)
        rc = learn_size(db, names, count, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        bool last = i + 1 == count; /* other segments may be damaged */
        int learned = learn_segment(db, names[i], last ? err : NULL);
        rc = last ? learned : 0;
    }
    free(names);
    if (rc == 0 && db->settings.replicated) /* as a standalone store it would fork the cluster's history */
        rc = es_fail(err, ESDB_EUSAGE,
                     "%s: the log belongs to a replicated store; copy store.yaml from another node, not from a backup",
                     db->path);
    if (rc == 0 && db->settings.incarnation == 0)
        rc = es_fail(err, ESDB_EUSAGE, "%s: the log contains no events; run esdb-init without --from-log", db->path);
    return rc;
}

/* Refuses directories that a store.yaml alone would turn into something else. */
static int refuse_others(const esdb *db, struct esdb_error *err) {
    struct stat st;
    if (es_fstatat(db->dir, "store.yaml", &st) == 0 && st.st_size > 0)
        return es_fail(err, -EEXIST, "%s: is already an esdb store", db->path);
    if (es_fstatat(db->dir, "backup.manifest", &st) == 0)
        return es_fail(err, ESDB_EUSAGE, "%s: is a backup: copy store.yaml from another backup", db->path);
    if (es_fstatat(db->dir, "raft", &st) == 0)
        return es_fail(err, ESDB_EUSAGE, "%s: is a node of a replicated store: copy store.yaml from another node",
                       db->path);
    return 0;
}

/* A summary of truncations that adds no events needs ES_FEATURE_MERGED. */
static int stop_at_empty_summary(void *context, const struct esdb_event *e) {
    bool *is_found = context;
    uint64_t added, last;
    *is_found = es_json_number(e->metadata, "added_version", &added) &&
                es_json_number(e->metadata, "last_version", &last) && added > last;
    return *is_found ? ESDB_END : 0;
}

/* Adds the features that only events show, and so only an open store. */
static int add_features_of_events(const char *path, struct esdb_error *err) {
    struct esdb_query records = es_stream_query(&FMT_TEXT(FMT_META_PREFIX "*"), 0);
    bool has_proofs, has_summary = false;
    esdb *db = NULL;
    records.flags = ESDB_WITH_SYSTEM; /* a pattern */
    int rc = es_open(path, ESDB_READ, &db, err);
    if (rc == 0)
        rc = es_has_proofs(db, &has_proofs, err);
    if (rc == 0 && has_proofs)
        rc = es_settings_require_proofs(db, err);
    if (rc == 0)
        rc = es_each_event(db, &records, stop_at_empty_summary, &has_summary, err);
    if (has_summary)
        rc = es_settings_add_features(db, ES_OPTION_UPGRADED, ES_FEATURE_MERGED, err);
    esdb_close(db);
    return rc;
}

int esdb_create_from_log(const char *path, const struct esdb_settings *settings, struct esdb_error *err) {
    esdb *db;
    int rc = es_open_bare(path, settings, &db, err);
    if (rc < 0)
        return rc;
    rc = es_lock_bare(db, err);
    if (rc == 0) {
        rc = refuse_others(db, err);
        if (rc == 0)
            rc = learn(db, settings, err);
        if (rc == 0)
            rc = es_settings_create(db, err);
        if (rc == 0)
            es_notice("%s: the log does not record its settings; using segment size %llu, durability %s, shared %s",
                      path, (unsigned long long)db->settings.user.segment_size,
                      settings->durability == ESDB_DURABLE ? "fsync" : "none", settings->shared_group ? "group" : "no");
        es_unlock_bare(db);
    }
    esdb_close(db);
    struct esdb_error why = {0};
    if (rc == 0 && add_features_of_events(path, &why) < 0) /* a damaged log needs its store.yaml to be repaired */
        es_warn(ES_WARN_UNNAMED, "store.yaml may lack features that the log requires: %s", why.text);
    return rc;
}
