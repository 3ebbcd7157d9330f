/* fetch.c: turns one state of a manifest into an ordinary backup.
 *
 * Every part says where in its file it belongs, so several threads can fetch and write parts in any order. Each part
 * has exactly one thread, which only notes in it whether the object is missing or damaged. What that means for the
 * files and for the end of the log is decided after all threads have ended. */
#include "libcore/backup/continuous/fetch.h"

#include <fcntl.h>
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/os/calls.h"
#include "libcore/os/thread.h"

#define THREADS 4 /* they often wait for the disk or the network */

struct job {
    const struct es_target *t;
    struct es_target_manifest *m;
    struct es_state *state;
    int dir;                      /* -1: the objects are only read */
    struct es_file_part **wanted; /* in the order of the manifest; owned */
    uint64_t count;               /* of wanted parts */
    uint64_t total;               /* their bytes */
    _Atomic uint64_t done;        /* bytes that were fetched */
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
    int fd = es_openat(dir, path, O_WRONLY | O_CREAT, 0600);
    if (fd < 0)
        return fd;
    int rc = es_pwrite(fd, bytes, len, offset);
    if (rc == 0 && is_synced_later)
        es_write_ahead(fd, offset, len);
    es_close(&fd);
    return rc;
}

/* A restore copies the last segment and links the other files, so only those need to be synced here. */
static bool is_in_last_segment(const struct job *j, const struct es_file_part *p) {
    return p->segment == j->state->segment;
}

/* Reads all parts of an archive, and unpacks it: earlier versions sent archives without checking them. */
static int verify_archive(const struct job *j, struct es_tar_helper *helper, struct es_file_part *first,
                          struct es_buffer *content, struct esdb_error *err) {
    const struct es_file_part *end = es_file_parts_end(j->m, first);
    struct es_scratch file = ES_SCRATCH_NONE;
    struct es_archive_manifest m = {0};
    struct esdb_error why = {0};
    bool is_whole = true;
    int rc = 0;
    for (struct es_file_part *p = first; rc == 0 && p < end; p++) {
        rc = es_target_get(j->t, &p->object, true, content, &why);
        is_whole &= !p->object.fault;
        if (rc == 0 && is_whole)
            rc = es_scratch_add(&file, content->at, content->len, &why);
    }
    if (rc == 0 && is_whole)
        rc = es_scratch_flush(&file, &why);
    if (rc == 0 && is_whole)
        rc = es_archive_load_file(helper, file.fd, es_file_part_archive(j->m, first), NULL, NULL, &m, &why);
    es_archive_manifest_release(&m);
    es_scratch_release(&file);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    for (struct es_file_part *p = first; p < end; p++)
        p->object.fault = "part of a damaged archive";
    return 0;
}

static int fetch_part(const struct job *j, struct es_tar_helper *helper, struct es_file_part *p,
                      struct es_buffer *content, struct esdb_error *err) {
    if (j->dir < 0 && es_file_part_archive(j->m, p))
        return p->object.offset == 0 ? verify_archive(j, helper, p, content, err) : 0;
    const char *path = ES_PATH(j->m, p);
    int rc = es_target_get(j->t, &p->object, true, content, err);
    if (rc == 0 && j->dir >= 0)
        rc = write_at(j->dir, path, content->at, content->len, p->object.offset, !is_in_last_segment(j, p));
    if (rc < 0)
        return es_fail(err, rc, "restoring %s", path);
    return 0;
}

/* Goes backwards, to get the runs before a follower merges them. */
static void *work(void *context) {
    struct worker *w = context;
    struct job *j = w->j;
    const size_t first = j->count * w->nth / THREADS;
    const size_t end = j->count * (w->nth + 1) / THREADS;
    assert(end <= j->count);

    struct es_buffer content = {0};
    struct es_tar_helper helper = {0};
    for (size_t i = end; i > first && !j->has_failed; i--) {
        struct es_file_part *p = j->wanted[i - 1];
        if (fetch_part(j, &helper, p, &content, &w->why) < 0)
            j->has_failed = true;
        j->done += p->object.size;
        if (!w->has_thread) /* only the caller's thread may call back */
            j->t->progress(j->t->context, j->done, j->total);
    }
    es_tar_helper_release(&helper);
    es_buffer_release(&content);
    return NULL;
}

/* The caller's thread does the work of worker 0, and of any worker whose thread cannot be started. */
static int get_all(struct job *j, struct esdb_error *err) {
    struct worker all[THREADS];
    int rc = 0;
    for (size_t i = THREADS; i-- > 0;) {
        all[i] = (struct worker){.j = j, .nth = i, .has_thread = true};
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

/* A failure shows when the file is written. */
static void make_folders_of(int dir, char *path) {
    for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)es_mkdirat(dir, path, 0700);
        *slash = '/';
    }
}

/* Makes the folders of a part's file, and links the file if it can. Returns whether the part must be fetched. */
static bool prepare(const struct job *j, const struct es_file_part *p, int newest) {
    if (j->dir < 0)
        return !p->is_verified;
    if (!ES_STATE_HAS(j->state, p))
        return false;

    char *path = ES_PATH(j->m, p);
    make_folders_of(j->dir, path);
    if (is_in_last_segment(j, p))
        return p->object.offset < j->state->offset;
    if (newest < 0 || p->last != ES_STILL_THERE)
        return true;
    int rc = es_linkat(newest, path, j->dir, path);
    return rc < 0 && rc != -EEXIST; /* it exists if it was linked for an earlier part */
}

static int choose_parts(struct job *j, int newest) {
    size_t part_count = j->m->parts.len / sizeof(struct es_file_part);
    j->wanted = calloc(part_count, sizeof *j->wanted);
    if (!j->wanted)
        return -ENOMEM;
    for (ES_EACH(es_file_part, p, j->m->parts)) {
        if (prepare(j, p, newest)) {
            j->wanted[j->count++] = p;
            j->total += p->object.size;
        }
    }
    return 0;
}

/* Runs hold whole frames, so the log before the first damaged run is a valid, shorter log. */
static void end_before_damaged_runs(struct es_target_manifest *m) {
    for (const struct es_file_part *p = ES_LAST_PART(m); p->object.kind == ES_RUN; p--) {
        if (!p->object.fault)
            continue;
        const struct es_object *previous = &p[-1].object; /* a run never begins a file */
        m->now.offset = p->object.offset;
        m->now.end = previous->kind == ES_RUN ? previous->end : m->key.end;
    }
}

static int finish_file(const struct job *j, const struct es_file_part *p, bool is_damaged) {
    const char *path = ES_PATH(j->m, p);
    if (is_damaged && !p->segment)
        return es_unlinkat(j->dir, path);

    int fd = es_openat(j->dir, path, O_WRONLY, 0);
    if (fd < 0)
        return fd;
    int rc = es_set_mode(fd, 0400 | (j->m->mode & 0044));
    if (rc == 0 && is_in_last_segment(j, p))
        rc = es_ftruncate(fd, j->state->offset);
    else if (rc == 0)
        rc = es_fsync(fd);
    es_close(&fd);
    return rc;
}

/* Goes backwards, so that it has seen all parts of a file when it reaches the first. */
static int finish_files(const struct job *j) {
    const struct es_file_part *damaged = NULL;
    for (size_t i = j->count; i > 0; i--) {
        const struct es_file_part *p = j->wanted[i - 1];
        if (p->object.fault)
            damaged = p;
        if (p->object.offset != 0)
            continue;
        bool is_damaged = damaged && damaged->file == p->file;
        int rc = finish_file(j, p, is_damaged);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* Its backup.manifest only says where the log ends: the hashes of the objects have vouched for the files. */
static int make_backup(const struct job *j) {
    struct es_backup_segment last = {.name = j->state->segment};
    const struct es_backup_manifest m = {.end_index = j->state->end.index,
                                         .end_position = j->state->end.position,
                                         .archive_runs = 1,
                                         .segments = {.at = (void *)&last, .len = sizeof last}};
    struct es_buffer text = {0};
    int rc = es_manifest_print(&m, &text);
    if (rc == 0)
        rc = write_at(j->dir, ES_BACKUP_MANIFEST, text.at, text.len, 0, false);
    if (rc == 0)
        rc = write_at(j->dir, "store.yaml", j->m->settings, strlen(j->m->settings), 0, false);
    es_buffer_release(&text);
    return rc;
}

int es_fetch(const struct es_target *t, struct es_target_manifest *m, struct es_state *state, int dir, int newest,
             struct esdb_error *err) {
    assert(m->parts.len > 0); /* the parser refuses a manifest without parts */
    assert(newest < 0 || state != &m->now);
    struct job j = {.t = t, .m = m, .state = state, .dir = dir};
    int rc = choose_parts(&j, newest);
    if (rc == 0)
        rc = get_all(&j, err);
    if (state == &m->now)
        end_before_damaged_runs(m);
    if (rc == 0 && dir >= 0)
        rc = finish_files(&j);
    free(j.wanted);
    if (rc == 0 && dir >= 0)
        rc = make_backup(&j);
    if (rc < 0)
        return es_fail(err, rc, "restoring from %s", t->where);
    return 0;
}
