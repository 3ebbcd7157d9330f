#include "libcore/continuous/fetch.h"

#include <fcntl.h>

#include "libcore/archive/archive.h"
#include "libcore/os/calls.h"
#include "libcore/os/thread.h"

#define THREADS 4 /* each takes a file at a time, and often waits for the disk or the network */

struct job {
    struct es_fetch *f;
    struct es_saved_state *state;
    char active[ES_NAME_SIZE]; /* path of its last segment */
    int dir, newest;
    pthread_mutex_t mutex; /* for the rest, and for the results in *f */
    size_t left;           /* files; the newest come first, before a follower merges their runs */
    uint64_t total;
    int rc;
    struct esdb_error *err;
};

static void note_damage(struct job *j, const struct es_saved_file *file, const struct es_object *o, const char *text) {
    struct es_fetch *f = j->f;
    es_buffer_printf(&f->damage, "%s (%s)\n", text, file->path);
    if (o->kind == ES_RUN && o->number == f->manifest.key.number) {
        f->is_short = true;
        if (o->offset < j->state->offset) {
            j->state->offset = o->offset;
            j->state->end = o[-1].kind == ES_RUN ? o[-1].end : f->manifest.key.end;
        }
    } else if (file->kind == ES_FILE_ARCHIVE) {
        f->is_short = true;
    } else if (file->kind == ES_FILE_SEGMENT) {
        struct es_log_end before = ES_OBJECT(file->pieces, 0)->end;
        if (!f->has_gap || before.index < f->intact.index)
            f->intact = before;
        f->has_gap = true;
    }
}

/* Returns 1 after damage. */
static int get_pieces(struct job *j, const struct es_saved_file *file, int fd, struct esdb_error *err) {
    int result = 0;
    bool backwards = strcmp(file->path, j->active) == 0; /* its runs are short-lived */
    for (size_t count = ES_OBJECTS(file->pieces), i = 0; i < count; i++) {
        const struct es_object *o = ES_OBJECT(file->pieces, backwards ? count - 1 - i : i);
        struct esdb_error why = {0};
        int rc = es_target_get(&j->f->target, o, fd, &why);
        if (rc < 0 && rc != ESDB_ECORRUPT)
            return es_pass_on(err, rc, &why);
        if (fd >= 0)
            es_write_ahead(fd, o->offset, o->size);
        pthread_mutex_lock(&j->mutex);
        if (rc < 0)
            note_damage(j, file, o, why.text);
        j->f->objects++;
        j->f->bytes += o->size;
        j->f->progress(j->f->context, j->f->bytes, j->total);
        pthread_mutex_unlock(&j->mutex);
        result |= rc < 0;
    }
    return result;
}

static bool is_wanted(const struct job *j, const struct es_saved_file *file) {
    return j->dir < 0 || (es_state_has(j->state, file) && file->kind != ES_FILE_ARCHIVE);
}

static int get_file(struct job *j, const struct es_saved_file *file, struct esdb_error *err) {
    bool is_active = strcmp(file->path, j->active) == 0;
    if (j->dir < 0)
        return get_pieces(j, file, -1, err);
    if (j->newest >= 0 && file->last == ES_STILL_THERE && !is_active &&
        es_linkat(j->newest, file->path, j->dir, file->path) == 0)
        return 0;
    int fd = es_openat(j->dir, file->path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    int rc = fd < 0 ? fd : get_pieces(j, file, fd, err);
    if (rc == 1 && file->kind == ES_FILE_DERIVED)
        rc = es_unlinkat(j->dir, file->path);
    if (rc >= 0)
        rc = es_set_mode(fd, 0400 | (j->f->manifest.mode & 0044));
    if (rc == 0) /* a restore copies the last segment, and links the others */
        rc = is_active ? es_ftruncate(fd, j->state->offset) : es_fsync(fd);
    es_close(&fd);
    return rc < 0 ? es_fail(err, rc, "restoring %s", file->path) : 0;
}

static void *work(void *context) {
    struct job *j = context;
    pthread_mutex_lock(&j->mutex);
    while (j->rc == 0 && j->left > 0) {
        const struct es_saved_file *file = ES_FILE(&j->f->manifest, --j->left);
        struct esdb_error why = {0};
        pthread_mutex_unlock(&j->mutex);
        int rc = is_wanted(j, file) ? get_file(j, file, &why) : 0;
        pthread_mutex_lock(&j->mutex);
        if (rc < 0 && j->rc == 0)
            j->rc = es_pass_on(j->err, rc, &why);
    }
    pthread_mutex_unlock(&j->mutex);
    return NULL;
}

static int write_text(int dir, const char *name, const void *text, size_t len) {
    int fd = es_openat(dir, name, O_WRONLY | O_CREAT | O_EXCL, 0600), rc = fd < 0 ? fd : es_pwrite(fd, text, len, 0);
    es_close(&fd);
    return rc;
}

/* Its backup.manifest only says where the log ends: the hashes of the objects have vouched for the files. */
static int make_backup(const struct job *j) {
    const struct es_backup_segment last = {.name = j->state->segment};
    struct es_backup_manifest m = {.end_index = j->state->end.index, .end_position = j->state->end.position};
    struct es_buffer text = {0};
    char settings[1024];
    int rc = es_buffer_add(&m.segments, &last, sizeof last);
    if (rc == 0)
        rc = es_manifest_print(&m, &text);
    if (rc == 0)
        rc = write_text(j->dir, ES_BACKUP_MANIFEST, text.at, text.len);
    if (rc == 0)
        rc = write_text(j->dir, "store.yaml", settings,
                        es_settings_print(&j->f->manifest.settings, settings, sizeof settings));
    es_buffer_release(&text);
    es_manifest_release(&m);
    return rc == 0 ? es_set_mode(j->dir, 0700 | (j->f->manifest.mode & 07777)) : rc;
}

int es_fetch_state(struct es_fetch *f, struct es_saved_state *state, int dir, int newest, struct esdb_error *err) {
    struct job j = {
        f, state, .dir = dir, .newest = newest, .mutex = PTHREAD_MUTEX_INITIALIZER, .total = f->bytes, .err = err};
    pthread_t threads[THREADS - 1];
    size_t started = 0;
    es_segment_path(state->segment, ES_NAME_LOG, j.active);
    j.left = ES_FILES(&f->manifest);
    for (size_t i = 0; i < j.left; i++)
        j.total += is_wanted(&j, ES_FILE(&f->manifest, i)) ? es_saved_size(ES_FILE(&f->manifest, i)) : 0;
    if (dir >= 0)
        j.rc = es_mkdirat(dir, "log", 0700);
    if (dir >= 0 && j.rc == 0)
        j.rc = es_mkdirat(dir, "tables", 0700);
    while (started < THREADS - 1 && es_thread_start(&threads[started], work, &j) == 0)
        started++;
    work(&j);
    while (started > 0)
        pthread_join(threads[--started], NULL);
    if (dir >= 0 && j.rc == 0)
        j.rc = make_backup(&j);
    return j.rc < 0 ? es_fail(err, j.rc, "restoring from %s", f->target.where) : es_buffer_check(&f->damage);
}

int es_fetch_archives(struct es_fetch *f, const struct es_saved_state *state, bool is_cut, esdb *db,
                      struct esdb_error *err) {
    struct es_saved_state copy = *state;
    struct job j = {f, &copy, .mutex = PTHREAD_MUTEX_INITIALIZER};
    esdb_archive *a = NULL;
    int rc = esdb_archive_open(db, NULL, ESDB_APPEND, &a, err);
    for (size_t i = 0; rc >= 0 && i < ES_FILES(&f->manifest); i++) {
        const struct es_saved_file *file = ES_FILE(&f->manifest, i);
        if (file->kind != ES_FILE_ARCHIVE || !es_state_has(state, file))
            continue;
        const char *key = strchr(file->path, '/') + 1;
        int fd = es_scratch_file();
        rc = fd < 0 ? es_fail(err, fd, "a temporary file") : get_pieces(&j, file, fd, err);
        if (rc == 0)
            rc = es_archive_put(a, key, fd, es_saved_size(file), err);
        if (rc == 0 && is_cut && es_archive_is_foreign(a, key)) /* no erasure would reach it */
            rc = es_archive_remove(a, key, err);
        es_close(&fd);
    }
    esdb_archive_close(a);
    return rc < 0 ? rc : 0;
}
