/* esdb_backup_verify: checks a backup against its manifest. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "libcore/archive/archive.h"
#include "libcore/backup/backup_archives.h"
#include "libcore/backup/backup_gaps.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"

static int find(const struct esdb_verify_options *o, struct esdb_verify_result *r, const char *file, const char *text) {
    struct esdb_finding f = {.kind = ESDB_FINDING_DAMAGE};
    r->damaged++;
    snprintf(f.file, sizeof f.file, "%s", file);
    snprintf(f.text, sizeof f.text, "%s", text);
    return o->finding ? o->finding(o->context, &f) : 0;
}

static int verify_segment(int dir, const struct es_backup_segment *s, const struct esdb_verify_options *o,
                          struct esdb_verify_result *r, struct esdb_error *err) {
    char file[ES_NAME_SIZE];
    struct stat st;
    uint64_t digest;
    es_segment_path(s->name, ES_NAME_LOG, file);
    int fd = es_openat_stat(dir, file, O_RDONLY, 0, &st);
    r->segments++;
    if (fd == -ENOENT)
        return find(o, r, file, "is missing");
    if (fd < 0)
        return es_fail_open(err, fd, "backup", file);
    int rc = 0;
    if ((uint64_t)st.st_size != s->size || s->size == 0)
        rc = find(o, r, file, "size does not match the manifest");
    else if ((rc = es_file_digest(fd, s->size, &digest)) == 0) {
        if (digest != s->digest)
            rc = find(o, r, file, "differs from what was backed up: checksum mismatch");
        r->bytes += s->size;
    } else
        es_fail(err, rc, "%s", file);
    es_close(&fd);
    return rc;
}

struct archives {
    const struct es_backup_manifest *m;
    const struct esdb_verify_options *o;
    struct esdb_verify_result *r;
    size_t found;
};

static int verify_archive(void *context, int folder, const char *key) {
    struct archives *all = context;
    const struct es_backup_archive *a = es_manifest_find_archive(all->m, key);
    char text[256];
    if (!a)
        return 0;
    all->found++;
    int rc = es_backup_compare_archive(folder, key, a);
    if (rc != ESDB_ECORRUPT)
        return rc;
    snprintf(text, sizeof text, "%.200s differs from what was backed up", key);
    return find(all->o, all->r, ES_ARCHIVE_FOLDER, text);
}

static int verify_archives(int dir, const char *path, struct archives *all, struct esdb_error *err) {
    const size_t listed = es_manifest_archive_count(all->m);
    int rc = listed > 0 ? es_backup_each_archive(dir, verify_archive, all) : 0;
    if (rc == 0 && all->found < listed)
        return find(all->o, all->r, ES_ARCHIVE_FOLDER, "archives that the manifest lists are missing");
    return rc < 0 ? es_fail_open(err, rc, path, ES_ARCHIVE_FOLDER) : rc;
}

static int verify_settings(int dir, const struct es_backup_manifest *m, const char *path,
                           const struct esdb_verify_options *o, struct esdb_verify_result *r) {
    struct es_settings s;
    struct esdb_error why = {0};
    if (es_settings_load(dir, path, &s, &why) < 0)
        return find(o, r, "store.yaml", why.text);
    bool same = memcmp(s.user.store_id, m->store_id, sizeof m->store_id) == 0 && s.incarnation == m->incarnation;
    return same ? 0 : find(o, r, "store.yaml", "store id or incarnation does not match the manifest");
}

static int check_gaps(const char *path, struct esdb_error *err) {
    esdb *backup;
    int rc = es_open(path, ESDB_EXAMINE, &backup, err);
    if (rc < 0)
        return rc;
    rc = es_backup_check_gaps(backup, NULL, err);
    esdb_close(backup);
    return rc;
}

int esdb_backup_verify(const char *path, const struct esdb_verify_options *o, struct esdb_verify_result *out,
                       struct esdb_error *err) {
    struct es_backup_manifest m = {0};
    struct esdb_verify_result r = {0};
    uint64_t total = 0;
    int dir = es_open_directory(path);
    if (dir < 0)
        return es_fail(err, dir == -ENOENT || dir == -ENOTDIR ? ESDB_EUSAGE : dir, "%s: no such backup", path);
    int rc = es_manifest_load(dir, path, &m, err);
    for (size_t i = 0; rc == 0 && i < es_manifest_count(&m); i++)
        total += es_manifest_segment(&m, i)->size;
    if (rc == 0)
        rc = verify_settings(dir, &m, path, o, &r);
    for (size_t i = 0; rc == 0 && i < es_manifest_count(&m); i++) {
        rc = verify_segment(dir, es_manifest_segment(&m, i), o, &r, err);
        if (o->progress)
            o->progress(o->context, r.bytes, total);
    }
    if (rc == 0)
        rc = verify_archives(dir, path, &(struct archives){.m = &m, .o = o, .r = &r}, err);
    const bool expects_all = m.with_archive;
    es_close(&dir);
    es_manifest_release(&m);
    if (rc != 0)
        return rc;
    *out = r;
    if (r.damaged)
        return es_fail(err, ESDB_ECORRUPT, "%s: %llu files differ from the manifest", path,
                       (unsigned long long)r.damaged);
    return expects_all ? check_gaps(path, err) : 0;
}
