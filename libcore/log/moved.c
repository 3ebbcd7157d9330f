#include "libcore/log/moved.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "libcore/files/segment.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"

#define GONE_MS 100
#define LOOK_MS 1000

int es_place_remember(esdb *db, const struct stat *st, struct esdb_error *err) {
    struct es_lock_path *p = &db->place;
    char *here = db->path[0] == '/' ? NULL : getcwd(NULL, 0); /* the process may change its working directory */
    p->device = st->st_dev;
    p->inode = st->st_ino;
    if (asprintf(&p->path, "%s/lock", db->path) < 0)
        p->path = NULL;
    if (here && asprintf(&p->absolute, "%s/%s/lock", here, db->path) < 0)
        p->absolute = NULL;
    free(here);
    return p->path ? 0 : es_fail(err, -ENOMEM, "%s", db->path);
}

void es_place_forget(esdb *db) {
    free(db->place.path);
    free(db->place.absolute);
}

/* Returns 1 if path leads to the inode, 0 if it leads to another one or to nothing, -errno if this cannot be
 * determined. */
static int leads_to(const char *path, dev_t device, ino_t inode) {
    struct stat st;
    int rc = es_fstatat(AT_FDCWD, path, &st);
    if (rc == -ENOENT || rc == -ENOTDIR)
        return 0;
    return rc < 0 ? rc : st.st_dev == device && st.st_ino == inode;
}

static int moved(const esdb *db, struct esdb_error *err) {
    return es_fail(err, ESDB_EUNAVAILABLE,
                   "%s: the store was moved away or replaced since this process opened it; check that its disk is "
                   "mounted, and restart the process",
                   db->path);
}

int es_check_directory(const esdb *db, struct esdb_error *err) {
    char *path;
    if (es_has_lost_contents(db))
        return moved(db, err);
    if (asprintf(&path, "%s/.", db->path) < 0)
        return 0;
    int rc = leads_to(path, db->device, db->inode);
    free(path);
    if (rc == 0 && db->place.absolute) {
        if (asprintf(&path, "%.*s.", (int)(strlen(db->place.absolute) - strlen("lock")), db->place.absolute) < 0)
            return 0;
        rc = leads_to(path, db->device, db->inode);
        free(path);
    }
    return rc == 0 ? moved(db, err) : 0;
}

int es_check_place(const esdb *db, struct esdb_error *err) {
    const struct es_lock_path *p = &db->place;
    if (!p->path || leads_to(p->path, p->device, p->inode) != 0 ||
        (p->absolute && leads_to(p->absolute, p->device, p->inode) != 0))
        return 0;
    int rc = es_check_directory(db, err);
    return rc < 0 ? rc
                  : es_fail(err, ESDB_EUNAVAILABLE,
                            "%s/lock: was removed or replaced since this process opened the store; nothing was "
                            "written; restart the process",
                            db->path);
}

int es_check_active(const esdb *db, struct esdb_error *err) {
    const struct es_active *a = &db->active;
    char path[ES_NAME_SIZE];
    struct stat st;
    es_segment_path(a->name, ES_NAME_LOG, path);
    int rc = es_fstatat(db->dir, path, &st);
    if (rc == 0 ? st.st_dev == a->device && st.st_ino == a->inode : rc != -ENOENT && rc != -ENOTDIR)
        return 0;
    return es_fail(err, ESDB_EUNAVAILABLE,
                   "%s/%s: was removed or replaced since this process opened it; restart the process", db->path, path);
}

/* Returns whether compaction has replaced a closed segment with a rewritten one. */
static bool was_rewritten(const esdb *db, const struct es_segment *s) {
    struct fmt_segment now;
    struct stat st;
    int fd = -1;
    bool known = es_segment_open_file(db, s->name, O_RDONLY, &fd, &st, NULL) == 0 &&
                 es_segment_read_header(db, fd, s->name, &now, NULL) == 0;
    es_close(&fd);
    return known && now.rewritten_us > s->header.rewritten_us;
}

int es_check_read(const esdb *db, struct esdb_error *err) {
    const struct es_segment *newest = NULL;
    char path[ES_NAME_SIZE];
    struct stat st;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            newest = !newest || s->name > newest->name ? s : newest;
    if (!newest || newest->is_compressed || db->settings.replicated) /* nodes install segments themselves */
        return 0;
    es_segment_path(newest->name, ES_NAME_LOG, path);
    if (es_fstatat(db->dir, path, &st) != 0 || (st.st_dev == newest->device && st.st_ino == newest->inode) ||
        was_rewritten(db, newest))
        return 0;
    return es_fail(err, ESDB_EUNAVAILABLE, "%s/%s: was replaced since this process opened it; restart the process",
                   db->path, path);
}

bool es_checked_by_appender(const esdb *db, uint64_t ms) {
    struct fmt_mark newest;
    if (db->settings.replicated || !es_head_valid(db) ||
        !es_mark_find(db->head->synced_mark, es_head_synced(db), &newest))
        return false;
    uint64_t now = es_clock_us();
    return newest.last_epoch_us <= now && now - newest.last_epoch_us < ms * 1000;
}

bool es_time_to_look(esdb *db) {
    uint64_t now = es_monotonic_ms();
    if (now - db->looked_ms < LOOK_MS)
        return false;
    db->looked_ms = now;
    return true;
}

/* ---- a lock file that was created again ---- */

/* Returns the inode of this handle's lock file as a word of the head page. */
static uint64_t own_word(const esdb *db) {
    return fmt_word_encode((uint64_t)db->place.inode & FMT_WORD_MAX);
}

/* Returns whether an appender that locked another lock file is still active after the time-out. A damaged word counts
 * as none. A dead appender leaves its word behind; its process id, stored after the word, shows after a moment that it
 * is gone. */
static bool other_appends(const esdb *db) {
    struct fmt_head *h = db->head;
    uint64_t begin = es_monotonic_ms(), seen, inode;
    while ((seen = h->appender) != own_word(db) && fmt_word_decode(seen, &inode)) {
        uint64_t waited = es_monotonic_ms() - begin;
        pid_t pid = (pid_t)h->appender_pid;
        if (waited >= GONE_MS && (pid == 0 || !es_process_exists(pid)))
            return false;
        if (waited >= (uint64_t)db->lock_timeout_ms)
            return true;
        es_sleep_ms(1);
    }
    return false;
}

int es_begin_appending(esdb *db, struct esdb_error *err) {
    assert(db->holds_append && db->head);
    struct fmt_head *h = db->head;
    uint64_t seen;
    do {
        seen = h->appender;
        if (es_head_valid(db) && other_appends(db))
            return es_fail(
                err, ESDB_EUNAVAILABLE,
                "%s/lock: was replaced while process %u was appending under the old lock; nothing was written",
                db->path, (unsigned)h->appender_pid);
    } while (!atomic_compare_exchange_strong(&h->appender, &seen, own_word(db)));
    h->appender_pid = (uint32_t)es_pid(); /* before the check: a process that recreates the lock file sees it */
    return es_check_place(db, err);
}

void es_end_appending(const esdb *db) {
    uint64_t own = own_word(db);
    if (db->head)
        atomic_compare_exchange_strong(&db->head->appender, &own, 0);
}

void es_forget_other_appender(const esdb *db) {
    assert(db->holds_append);
    if (db->head->appender != own_word(db))
        db->head->appender = 0;
}
