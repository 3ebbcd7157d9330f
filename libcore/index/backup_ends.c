#include "libcore/index/backup_ends.h"

#include <errno.h>

#include "libcore/files/backup_state.h"
#include "libcore/index/bookmark.h"
#include "libcore/os/calls.h"

#define NAME "ends"
#define ENDS_MAX 1024

struct list {
    struct es_listed_end at[ENDS_MAX];
    size_t count;
};

/* Several nodes may write one backup in turn, and a backup is never written to. */
static bool keeps_list(const esdb *db) {
    return !db->settings.replicated && !db->settings.backup;
}

static bool is_same(struct es_listed_end a, struct es_listed_end b) {
    return a.index == b.index && a.checksum == b.checksum;
}

static int read_list(int fd, struct list *out) {
    const ssize_t len = es_pread(fd, out->at, sizeof out->at, 0);
    out->count = len < 0 ? 0 : (size_t)len / sizeof *out->at;
    return len < 0 ? (int)len : 0;
}

/* The list is empty after an error. */
static int load_list(const esdb *db, struct list *out) {
    out->count = 0;
    int fd = keeps_list(db) ? es_record_open(db, NAME) : -ENOTSUP;
    const int rc = fd < 0 ? fd : read_list(fd, out);
    es_close(&fd);
    return rc;
}

/* Returns the slot that has the frame, or else the one that it would take: the next new one, or that of the oldest frame. */
static size_t find_slot(const struct list *list, struct es_listed_end wanted) {
    size_t oldest = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (is_same(list->at[i], wanted))
            return i;
        if (list->at[i].index < list->at[oldest].index)
            oldest = i;
    }
    return list->count < ENDS_MAX ? list->count : oldest;
}

static int write_slot(int fd, struct list *list, size_t slot, struct es_listed_end end) {
    list->at[slot] = end;
    list->count += slot == list->count;
    return es_pwrite(fd, &end, sizeof end, slot * sizeof end);
}

/* The file and its folder may be new. */
static int sync_names(const esdb *db) {
    int folder = es_opendirat(db->dir, ES_RECORD_FOLDER);
    const int rc = folder < 0 ? folder : es_fsync(folder);
    es_close(&folder);
    return rc < 0 ? rc : es_fsync(db->dir);
}

int es_backup_ends_add(const esdb *db, const struct es_listed_end *ends, size_t count) {
    struct list list;
    int fd = keeps_list(db) ? es_record_lock(db, NAME) : -ENOTSUP;
    int rc = fd < 0 ? fd : read_list(fd, &list);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = write_slot(fd, &list, find_slot(&list, ends[i]), ends[i]);
    if (rc == 0)
        rc = es_fsync(fd);
    if (rc == 0)
        rc = sync_names(db);
    es_close(&fd);
    return rc;
}

void es_backup_ends_get(const esdb *db, struct es_buffer *out) {
    struct list list;
    (void)load_list(db, &list);
    for (size_t i = 0; i < list.count; i++)
        if (list.at[i].index > 0)
            es_buffer_add(out, &list.at[i], sizeof *list.at);
}

bool es_backup_end_is_listed(const esdb *db, struct es_listed_end end) {
    struct list list;
    (void)load_list(db, &list);
    const size_t slot = find_slot(&list, end);
    return slot < list.count && is_same(list.at[slot], end);
}

bool es_backup_end_is_lost(const esdb *db, struct es_listed_end end) {
    struct list list;
    const int rc = load_list(db, &list);
    if (rc < 0)
        return rc == -ENOENT;
    const size_t slot = find_slot(&list, end);
    return slot == list.count || (list.at[slot].index <= end.index && !is_same(list.at[slot], end));
}

static void take_off(const esdb *db, struct es_listed_end end) {
    struct list list;
    int fd = es_record_lock(db, NAME);
    if (fd >= 0 && read_list(fd, &list) == 0) {
        const size_t slot = find_slot(&list, end);
        if (slot < list.count && is_same(list.at[slot], end) &&
            write_slot(fd, &list, slot, (struct es_listed_end){0}) == 0)
            (void)es_fsync(fd);
    }
    es_close(&fd);
}

void es_backup_ends_check(esdb *db, uint64_t first, uint64_t next) {
    struct list list;
    (void)load_list(db, &list);
    for (size_t i = 0; i < list.count; i++) {
        const struct es_listed_end end = list.at[i];
        struct es_frame_at at;
        if (end.index >= first && end.index < next && es_frame_by_index(db, end.index, &at, NULL) == 0 &&
            at.last_index == end.index && at.checksum != end.checksum)
            take_off(db, end);
    }
}
