#include "libcore/retention/freed_space.h"

#include <stdlib.h>

#include "libcore/append/remote.h"
#include "libcore/base/wait.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"

#define HANGS_MS 60000u
#define POLL_MS 50
#define NEGLIGIBLE_PART 16 /* of the free space: the records of the file system grow and shrink too */

/* A daemon that is not running has no files open. */
static bool daemon_may_hold_files(esdb *db) {
    char *answer = NULL;
    es_close(&db->daemon);
    const int fd = es_connect_local(db->dir, ES_SOCKET);
    if (fd < 0)
        return false;
    db->daemon = fd;
    const int rc = esdb_cluster_ask(db, ES_CLOSED_QUESTION, &answer, NULL);
    free(answer);
    return rc == ESDB_EUNAVAILABLE;
}

static void await_daemon(esdb *db, uint64_t began_ms) {
    const struct es_wait wait = {.began_ms = began_ms, .limit_ms = HANGS_MS, .notice = ES_TELL_EVERYBODY};
    while (daemon_may_hold_files(db) &&
           es_wait_goes_on(&wait, "%s: the disk is nearly full, and esdb-raftd has not closed the replaced segments",
                           db->path))
        es_sleep_ms(POLL_MS);
}

/* Pauses, unless the time is over. The limit is fixed, because a reader that is blocked may never close its files. */
static bool pause_for_readers(const esdb *db, uint64_t began_ms) {
    const struct es_wait wait = {.began_ms = began_ms, .limit_ms = ES_USUAL_WAIT_MS, .is_fixed = true};
    if (!es_wait_goes_on(&wait, "%s: the space of the replaced segments is not free yet", db->path))
        return false;
    es_sleep_ms(POLL_MS);
    return true;
}

struct space {
    int dir;
    uint64_t bytes;
};

static int add_file(void *context, const char *name) {
    struct space *s = context;
    struct stat st;
    if (es_fstatat(s->dir, name, &st) == 0)
        s->bytes += (uint64_t)st.st_blocks * S_BLKSIZE;
    return 0;
}

static uint64_t space_of_files(int dir) {
    struct space s = {.dir = dir};
    (void)es_list_all(dir, ".", add_file, &s);
    return s.bytes;
}

uint64_t es_usable_space(const esdb *db) {
    const uint64_t available = es_disk_available(db->log);
    return available == UINT64_MAX ? 0 : available + space_of_files(db->log) + space_of_files(db->tables);
}

static uint64_t lacking_space(const esdb *db, const struct esdb_compaction *done, uint64_t usable_before) {
    const uint64_t available = es_disk_available(db->log);
    if (available >= done->bytes_before)
        return 0;
    const uint64_t usable = es_usable_space(db);
    return usable + available / NEGLIGIBLE_PART < usable_before ? usable_before - usable : 0;
}

struct es_freed_space es_await_freed_space(esdb *db, const struct esdb_compaction *done, uint64_t usable_before) {
    const uint64_t began_ms = es_monotonic_ms();
    uint64_t lacking;
    const uint64_t available = es_disk_available(db->log);
    if (available >= done->bytes_before)
        return (struct es_freed_space){available, 0};
    es_release_replaced(db);
    await_daemon(db, began_ms);
    do {
        lacking = lacking_space(db, done, usable_before);
    } while (lacking > 0 && pause_for_readers(db, began_ms));
    return (struct es_freed_space){es_disk_available(db->log), lacking};
}

bool es_await_more_space(esdb *db, uint64_t began_ms) {
    const uint64_t available = es_disk_available(db->log);
    await_daemon(db, began_ms);
    while (pause_for_readers(db, began_ms))
        if (es_disk_available(db->log) > available)
            return true;
    return false;
}
