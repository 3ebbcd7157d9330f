#include "libcore/backup/backup_ends.h"

#include <errno.h>

#include "libcore/backup/backup_record.h"
#include "libcore/os/calls.h"

#define NAME "ends"
#define ENDS_MAX 1024

struct end {
    uint64_t index, checksum;
};

struct ends {
    struct end at[ENDS_MAX];
    size_t count;
};

/* Several nodes may write one backup in turn, and a backup is never written to. */
static bool keeps_list(const esdb *db) {
    return !db->settings.replicated && !db->settings.backup;
}

static bool read_ends(int fd, struct ends *out) {
    const ssize_t len = es_pread(fd, out->at, sizeof out->at, 0);
    out->count = len < 0 ? 0 : (size_t)len / sizeof *out->at;
    return len >= 0;
}

/* Returns the slot that has the frame, or else the one that it would take: the next free one, or that of the oldest frame. */
static size_t find_slot(const struct ends *list, struct end wanted) {
    size_t oldest = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (list->at[i].index == wanted.index && list->at[i].checksum == wanted.checksum)
            return i;
        if (list->at[i].index < list->at[oldest].index)
            oldest = i;
    }
    return list->count < ENDS_MAX ? list->count : oldest;
}

/* The file and its folder may be new. */
static bool sync_names(const esdb *db) {
    int folder = es_opendirat(db->dir, ES_RECORD_FOLDER);
    const bool is_synced = folder >= 0 && es_fsync(folder) == 0 && es_fsync(db->dir) == 0;
    es_close(&folder);
    return is_synced;
}

bool es_backup_end_add(const esdb *db, uint64_t index, uint64_t checksum) {
    const struct end end = {index, checksum};
    struct ends list;
    int fd = keeps_list(db) ? es_record_lock(db, NAME) : -1;
    const bool is_listed = fd >= 0 && read_ends(fd, &list) &&
                           es_pwrite(fd, &end, sizeof end, find_slot(&list, end) * sizeof end) == 0 &&
                           es_fsync(fd) == 0 && sync_names(db);
    es_close(&fd);
    return is_listed;
}

bool es_backup_end_is_lost(const esdb *db, uint64_t index, uint64_t checksum) {
    struct ends list;
    if (!keeps_list(db))
        return false;
    int fd = es_record_open(db, NAME);
    if (fd < 0)
        return fd == -ENOENT;
    const bool is_read = read_ends(fd, &list);
    es_close(&fd);
    if (!is_read)
        return false;
    const size_t slot = find_slot(&list, (struct end){index, checksum});
    if (slot == list.count)
        return true;
    const struct end *found = &list.at[slot];
    return found->index < index || (found->index == index && found->checksum != checksum);
}
