#include "libcore/backup/continuous/fetch.h"

#include <fcntl.h>
#include <stdlib.h>

#include "libcore/os/calls.h"
#include "libcore/os/thread.h"

#define THREADS 4 /* they often wait for the disk or the network */

struct job {
    const struct es_target *t;
    struct es_target_manifest *m;
    struct es_state *state;
    int dir;
    struct es_file_part **wanted;
    uint64_t count, total;
    _Atomic uint64_t done;
    _Atomic bool has_failed;
};

/* Takes a quarter of the wanted parts, since threads that write to one file wait for each other. */
struct worker {
    struct job *j;
    size_t nth;
    pthread_t thread;
    bool has_thread;
    struct esdb_error why;
};

static int write_at(int dir, const char *path, const void *bytes, size_t len, uint64_t offset, bool is_synced_later) {
    int fd = es_openat(dir, path, O_WRONLY | O_CREAT, 0600), rc = fd < 0 ? fd : es_pwrite(fd, bytes, len, offset);
    if (rc == 0 && is_synced_later)
        es_write_ahead(fd, offset, len);
    es_close(&fd);
    return rc;
}

/* Goes backwards, to get the runs before a follower merges them. */
static void *work(void *context) {
    struct worker *w = context;
    struct job *j = w->j;
    struct es_buffer b = {0};
    for (size_t i = j->count * (w->nth + 1) / THREADS; i-- > j->count * w->nth / THREADS && !j->has_failed;) {
        struct es_file_part *p = j->wanted[i];
        int rc = es_target_get(j->t, &p->object, true, &b, &w->why);
        if (rc == 0 && j->dir >= 0)
            rc = write_at(j->dir, ES_PATH(j->m, p), b.at, b.len, p->object.offset, p->segment != j->state->segment);
        if (rc < 0) {
            es_fail(&w->why, rc, "restoring %s", ES_PATH(j->m, p));
            j->has_failed = true;
        }
        j->done += p->object.size;
        if (!w->has_thread)
            j->t->progress(j->t->context, j->done, j->total);
    }
    es_buffer_release(&b);
    return NULL;
}

static int get_all(struct job *j, struct esdb_error *err) {
    struct worker all[THREADS];
    int rc = 0;
    for (size_t i = THREADS; i-- > 0;) {
        all[i] = (struct worker){j, i, .has_thread = true};
        if (i == 0 || es_thread_start(&all[i].thread, work, &all[i]) != 0) {
            all[i].has_thread = false;
            work(&all[i]);
        }
    }
    for (size_t i = 0; i < THREADS; i++) {
        if (all[i].has_thread)
            pthread_join(all[i].thread, NULL);
        if (rc == 0)
            rc = es_pass_on(err, all[i].why.code, &all[i].why);
    }
    return rc;
}

/* Makes the folders of a part's file, and returns whether it must be fetched. Failures show when it is written. */
static bool prepare(const struct job *j, const struct es_file_part *p, int newest) {
    char *path = ES_PATH(j->m, p);
    for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        es_mkdirat(j->dir, path, 0700);
        *slash = '/';
    }
    if (p->segment == j->state->segment)
        return p->object.offset < j->state->offset;
    int rc = newest >= 0 && p->last == ES_STILL_THERE ? es_linkat(newest, path, j->dir, path) : -ENOENT;
    return rc < 0 && rc != -EEXIST;
}

static int finish_file(const struct job *j, const struct es_file_part *p, bool is_damaged) {
    if (is_damaged && !p->segment)
        return es_unlinkat(j->dir, ES_PATH(j->m, p));
    int fd = es_openat(j->dir, ES_PATH(j->m, p), O_WRONLY, 0);
    int rc = fd < 0 ? fd : es_set_mode(fd, 0400 | (j->m->mode & 0044));
    if (rc == 0) /* a restore copies the last segment, and links the others */
        rc = p->segment == j->state->segment ? es_ftruncate(fd, j->state->offset) : es_fsync(fd);
    es_close(&fd);
    return rc;
}

/* Its backup.manifest only says where the log ends: the hashes of the objects have vouched for the files. */
static int make_backup(const struct job *j) {
    struct es_backup_segment last = {.name = j->state->segment};
    const struct es_backup_manifest m = {.end_index = j->state->end.index,
                                         .end_position = j->state->end.position,
                                         .segments = {.at = (void *)&last, .len = sizeof last}};
    struct es_buffer text = {0};
    int rc = es_manifest_print(&m, &text);
    if (rc == 0)
        rc = write_at(j->dir, ES_BACKUP_MANIFEST, text.at, text.len, 0, false);
    if (rc == 0)
        rc = write_at(j->dir, "store.yaml", j->m->settings, strlen(j->m->settings), 0, false);
    es_buffer_release(&text);
    return rc == 0 ? es_set_mode(j->dir, 0700 | (j->m->mode & 07777)) : rc;
}

int es_fetch(const struct es_target *t, struct es_target_manifest *m, struct es_state *state, int dir, int newest,
             struct esdb_error *err) {
    struct job j = {t, m, state, dir, .wanted = calloc(m->parts.len / sizeof(struct es_file_part), sizeof *j.wanted)};
    for (ES_EACH(es_file_part, p, m->parts))
        if (j.wanted && (dir < 0 || (ES_STATE_HAS(state, p) && prepare(&j, p, newest)))) {
            j.wanted[j.count++] = p;
            j.total += p->object.size;
        }
    int rc = j.wanted ? get_all(&j, err) : -ENOMEM;
    for (const struct es_file_part *p = ES_LAST_PART(m); state == &m->now && p->object.kind == ES_RUN; p--)
        if (p->object.fault) {
            state->offset = p->object.offset;
            state->end = p[-1].object.kind == ES_RUN ? p[-1].object.end : m->key.end;
        }
    const struct es_file_part *damaged = NULL;
    for (size_t i = j.count; rc == 0 && dir >= 0 && i-- > 0;) {
        damaged = j.wanted[i]->object.fault ? j.wanted[i] : damaged;
        if (j.wanted[i]->object.offset == 0)
            rc = finish_file(&j, j.wanted[i], damaged && damaged->file == j.wanted[i]->file);
    }
    free(j.wanted);
    if (rc == 0 && dir >= 0)
        rc = make_backup(&j);
    return rc < 0 ? es_fail(err, rc, "restoring from %s", t->where) : 0;
}
