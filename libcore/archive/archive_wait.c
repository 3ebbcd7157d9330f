#include "libcore/archive/archive_wait.h"

#include <stdlib.h>

#include "libcore/archive/archive.h"

static bool allows_long_waits;

void es_archive_allow_long_waits(void) {
    allows_long_waits = true;
}

/* Processes that take their locks in the order of the paths cannot wait for each other. */
static bool is_in_lock_order(const esdb_archive *a) {
    char *wanted = es_archive_canonical(a->where);
    bool is_in_order = wanted != NULL;
    for (const esdb_archive *held = a->db->archives; held && is_in_order; held = held->next) {
        if (held == a || held->dir < 0 || es_archive_is_in_store(held))
            continue;
        char *path = es_archive_canonical(held->where);
        is_in_order = path && strcmp(path, wanted) < 0;
        free(path);
    }
    free(wanted);
    return is_in_order;
}

uint64_t es_archive_wait_ms(const esdb_archive *a) {
    const bool waits_long = allows_long_waits && !es_archive_is_in_store(a) && is_in_lock_order(a);
    return waits_long ? ES_ARCHIVE_LONG_WAIT_MS : (uint64_t)a->db->lock_timeout_ms;
}
