/* restore_source.c: see restore_source.h. */
#include "libcore/backup/restore_source.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/files/segment.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"

struct segment_file {
    uint64_t name, inode;
};

void es_source_list_files(const esdb *db, struct es_buffer *files) {
    uint64_t *names;
    size_t count;
    if (es_segment_list(db, &names, &count, NULL) < 0)
        return;
    for (size_t i = 0; i < count; i++) {
        struct stat st;
        const bool exists = es_segment_stat(db, names[i], ES_NAME_LOG, &st) == 0;
        const struct segment_file f = {names[i], exists ? (uint64_t)st.st_ino : 0};
        es_buffer_add(files, &f, sizeof f);
    }
    free(names);
}

bool es_source_was_rewritten(const esdb *db, const struct es_buffer *files) {
    for (ES_EACH(segment_file, f, *files)) {
        struct stat st;
        const int rc = es_segment_stat(db, f->name, ES_NAME_LOG, &st);
        if (rc == -ENOENT || (rc == 0 && (uint64_t)st.st_ino != f->inode))
            return true;
    }
    return files->failed;
}

static int pass_event(void *context, const struct esdb_event *e) {
    (void)context, (void)e;
    return 0;
}

static int read_erasures(esdb *db, struct esdb_error *err) {
    const struct esdb_query erasures = es_erasures_query(0);
    const struct esdb_query revocations = es_stream_query(&FMT_TEXT(FMT_TOKENS_STREAM), ESDB_WITH_SYSTEM);
    const struct esdb_query origins = es_stream_query(&FMT_TEXT(FMT_ORIGINS_STREAM), ESDB_WITH_SYSTEM);
    struct es_horizon visible;
    int rc = es_horizon_all(db, &visible, err);
    if (rc == 0)
        rc = es_each_event(db, &erasures, pass_event, NULL, err);
    if (rc == 0)
        rc = es_each_event(db, &origins, pass_event, NULL, err);
    return rc == 0 ? es_each_event(db, &revocations, pass_event, NULL, err) : rc;
}

bool es_source_has_damaged_erasures(const char *path, struct esdb_error *why) {
    esdb *db;
    if (es_open(path, ESDB_READ, &db, NULL) < 0)
        return false;
    const int rc = read_erasures(db, why);
    esdb_close(db);
    return rc == ESDB_ECORRUPT;
}

static bool is_absent(int dir, const char *name) {
    struct stat st;
    return es_fstatat(dir, name, &st) == -ENOENT;
}

static enum es_original judge_directory(const esdb *source, int dir, const char *path) {
    struct es_settings s;
    struct stat here, there;
    if (is_absent(dir, "store.yaml") && is_absent(dir, "log"))
        return ES_NO_ORIGINAL;
    if (es_settings_load(dir, path, &s, NULL) < 0)
        return ES_ORIGINAL;
    if (s.backup || memcmp(s.user.store_id, source->settings.user.store_id, sizeof s.user.store_id) != 0)
        return ES_NO_ORIGINAL;
    const bool is_source = es_fstat(dir, &here) == 0 && es_fstat(source->dir, &there) == 0 &&
                           here.st_dev == there.st_dev && here.st_ino == there.st_ino;
    return is_source ? ES_ORIGINAL_IS_SOURCE : ES_ORIGINAL;
}

enum es_original es_source_find_original(const esdb *source, const char *path) {
    int dir = es_open_directory(path);
    if (dir < 0)
        return dir == -ENOENT || dir == -ENOTDIR ? ES_NO_ORIGINAL : ES_ORIGINAL;
    const enum es_original found = judge_directory(source, dir, path);
    es_close(&dir);
    return found;
}
