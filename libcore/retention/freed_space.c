#include "libcore/retention/freed_space.h"

#include <stdlib.h>

#include "libcore/append/remote.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"

#define HANGS_MS 60000u
#define POLL_MS 50

/* A daemon that is not running has no files open. One of release 1.0 or earlier does not know the question. */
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

bool es_needs_freed_space(const esdb *db, const struct esdb_compaction *done) {
    return es_disk_available(db->log) < done->bytes_before;
}

void es_await_freed_space(esdb *db) {
    const uint64_t deadline = es_monotonic_ms() + HANGS_MS;
    es_sleep_ms(ES_RELEASE_MS); /* for servers and readers, which cannot be asked */
    while (daemon_may_hold_files(db) && es_monotonic_ms() < deadline)
        es_sleep_ms(POLL_MS);
}
