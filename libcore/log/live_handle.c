#include "libcore/log/live_handle.h"

#include <fcntl.h>
#include <stddef.h>

#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

void es_live_close(esdb *db) {
    es_munmap(db->live.map, db->live.size);
    es_close(&db->live.fd);
    db->live = (struct es_live){.fd = -1};
}

void es_live_share(esdb *db) {
    db->live.ours = false;
    for (unsigned i = 0; i < ES_LIVE_FOUND; i++)
        db->live.found[i].hash = 0;
}

bool es_live_serves(const esdb *db, uint64_t segment) {
    return db->live.fd >= 0 && db->live.segment == segment;
}

void es_live_retire(struct es_live *l) {
    _Atomic uint64_t word;
    es_word_set(&word, 1);
    if (l->fd >= 0 && l->writable)
        (void)es_pwrite(l->fd, &word, sizeof word, offsetof(struct fmt_live_header, retired));
    es_munmap(l->map, l->size);
    es_close(&l->fd);
    *l = (struct es_live){.fd = -1};
}

void es_live_retire_file(const esdb *db, uint64_t segment) {
    char name[ES_NAME_SIZE];
    es_segment_name(segment, ES_NAME_LIVE, name);
    struct es_live file = {.fd = es_openat(db->log, name, O_RDWR, 0), .writable = true};
    if (file.fd >= 0)
        es_live_retire(&file);
}

void es_live_discard(esdb *db, uint64_t segment) {
    char name[ES_NAME_SIZE];
    es_segment_name(segment, ES_NAME_LIVE, name);
    if (es_live_serves(db, segment))
        es_live_retire(&db->live);
    (void)es_unlinkat(db->log, name);
}
