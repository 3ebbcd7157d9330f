#include "libcore/archive/archive_wait.h"

#include <stdlib.h>

#include "libcore/archive/archive.h"

static bool allows_long_waits;

void es_archive_allow_long_waits(void) {
    allows_long_waits = true;
}

/* Processes that take their locks in the order of the paths cannot wait for each other. The store's own folder comes first. */
static bool is_in_lock_order(const esdb_archive *a) {
    char *wanted = es_archive_canonical(a->where);
    bool is_in_order = wanted != NULL;
    for (const esdb_archive *held = a->db->archives; held && is_in_order; held = held->next) {
        if (held == a || held->dir < 0 || es_archive_is_in_store(held))
            continue;
        char *path = es_archive_canonical(held->where);
        is_in_order = !es_archive_is_in_store(a) && path && strcmp(path, wanted) < 0;
        free(path);
    }
    free(wanted);
    return is_in_order;
}

struct es_wait es_archive_wait_begin(const esdb_archive *a) {
    const bool is_in_order = is_in_lock_order(a);
    const bool waits_long = allows_long_waits && !es_archive_is_in_store(a) && is_in_order;
    struct es_wait wait = es_wait_begin(waits_long ? ES_ARCHIVE_LONG_WAIT_MS : (uint64_t)a->db->lock_timeout_ms);
    wait.is_fixed |= !is_in_order;
    wait.notice = ES_TELL_ONLY_A_PERSON;
    return wait;
}
