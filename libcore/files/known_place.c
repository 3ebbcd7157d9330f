#include "libcore/files/known_place.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/os/calls.h"
#include "libcore/os/private_tmp.h"

#define RECORDS_MAX 1024 /* backups with the date in their names are a new place every day; the oldest record goes */

/* The file is an array of these, oldest first, in host byte order. Device numbers change across reboots, so none is kept. */
struct record {
    uint64_t place;      /* checksum of the resolved path */
    uint64_t id;         /* of the file system, if it has one that lasts; else 0 */
    uint32_t type;       /* of the file system: statfs(2) */
    uint16_t mount_len;  /* its mount point is this many bytes of the path; 0: the root */
    uint16_t with_store; /* 1: the store was on it too */
    uint64_t checksum;   /* of the members above */
};
static_assert(sizeof(struct record) == 32, "a record has no padding");

char *es_resolve_path(const char *path) {
    struct es_buffer out = {0};
    char *head = strdup(path), *real = NULL;
    size_t len = strlen(path);
    while (head && !(real = realpath(len > 0 ? head : ".", NULL)) && len > 0) {
        do
            head[--len] = '\0';
        while (len > 0 && head[len - 1] != '/');
    }
    free(head);
    if (!real || !path[len])
        return real;
    es_buffer_printf(&out, "%s/%s", strcmp(real, "/") == 0 ? "" : real, path + len);
    free(real);
    while (out.len > 1 && out.chars[out.len - 1] == '/')
        out.len--;
    return es_buffer_take(&out);
}

/* ---- file systems ---- */

/* These two derive f_fsid from their UUID. Others, such as XFS, derive it from the device number, or have none. */
static uint64_t lasting_id(const struct statfs *fs) {
    const uint32_t type = (uint32_t)fs->f_type;
    return type == EXT4_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC ? fmt_checksum(&fs->f_fsid, sizeof fs->f_fsid) : 0;
}

/* Takes the last name off an absolute path. Returns false for the root. */
static bool go_up(char *path) {
    char *slash = strrchr(path, '/');
    if (!slash || strcmp(path, "/") == 0)
        return false;
    slash[slash == path] = '\0';
    return true;
}

/* Shortens the path as it goes. */
static uint16_t find_mount_len(char *path, dev_t device) {
    struct stat above;
    for (size_t len = strlen(path); go_up(path); len = strlen(path))
        if (es_fstatat(AT_FDCWD, path, &above) == 0 && above.st_dev != device)
            return (uint16_t)len;
    return 0;
}

static uint64_t checksum_of(const struct record *r) {
    return fmt_checksum(r, offsetof(struct record, checksum));
}

/* Opens as much of a resolved path as exists, and copies that part to `path`. Returns a descriptor, or -errno. */
static int open_existing_part(const char *place, char path[PATH_MAX]) {
    int dir;
    if (strlen(place) >= PATH_MAX)
        return -ENAMETOOLONG;
    memcpy(path, place, strlen(place) + 1);
    do
        dir = es_open_directory(path);
    while (dir == -ENOENT && go_up(path));
    return dir;
}

/* A store that is in a private /tmp itself, as in a test, does not outlive its copies there. */
static bool vanishes_before_store(const esdb *db, const char *place) {
    char path[PATH_MAX];
    int dir = open_existing_part(place, path);
    if (dir < 0)
        return false;
    const bool vanishes = es_is_in_private_tmp(dir) && !es_is_in_private_tmp(db->dir);
    es_close(&dir);
    return vanishes;
}

/* Describes the file system on which a resolved path is, or would be created. Returns false if that cannot be told. */
static bool describe(const esdb *db, const char *place, struct record *out) {
    char path[PATH_MAX];
    struct statfs fs;
    struct stat st;
    int dir = open_existing_part(place, path);
    if (dir < 0)
        return false;
    const bool is_known = es_fstat(dir, &st) == 0 && es_os.fstatfs(dir, &fs) == 0;
    es_close(&dir);
    if (!is_known)
        return false;
    *out = (struct record){.place = fmt_checksum(place, strlen(place)),
                           .id = lasting_id(&fs),
                           .type = (uint32_t)fs.f_type,
                           .mount_len = find_mount_len(path, st.st_dev),
                           .with_store = st.st_dev == db->device};
    out->checksum = checksum_of(out);
    return true;
}

static bool is_same_file_system(const struct record *was, const struct record *now) {
    if (was->with_store && now->with_store) /* even if both have moved to another disk or machine */
        return true;
    if (was->id != 0 && now->id != 0)
        return was->id == now->id;
    return was->type == now->type && was->mount_len == now->mount_len;
}

/* ---- the records ---- */

/* A file that cannot be read has no records. */
static void load_records(const esdb *db, struct es_buffer *out) {
    int fd = db->tables < 0 ? -ENOENT : es_openat(db->tables, ES_KNOWN_PLACES_FILE, O_RDONLY, 0);
    if (fd < 0)
        return;
    if (es_read_all(fd, 2 * RECORDS_MAX * sizeof(struct record), out) < 0 || out->len % sizeof(struct record) != 0)
        es_buffer_release(out);
    es_close(&fd);
}

static bool find_record(const struct es_buffer *records, const char *place, struct record *out) {
    const uint64_t wanted = fmt_checksum(place, strlen(place));
    for (ES_EACH(record, r, *records)) {
        if (r->place == wanted && r->checksum == checksum_of(r) && r->mount_len <= strlen(place)) {
            *out = *r;
            return true;
        }
    }
    return false;
}

/* If two processes do this at once, one record is lost until its place is used again. */
static void save_with(const esdb *db, const struct es_buffer *records, const struct record *newest) {
    struct es_buffer file = {0};
    size_t left = records->len / sizeof *newest;
    for (ES_EACH(record, r, *records))
        if (left-- < RECORDS_MAX && r->place != newest->place)
            es_buffer_add(&file, r, sizeof *r);
    if (es_buffer_add(&file, newest, sizeof *newest) == 0 && !file.failed)
        (void)es_create_file(db, db->tables, ES_KNOWN_PLACES_FILE, file.at, file.len);
    es_buffer_release(&file);
}

static void remember(const esdb *db, const char *place, struct record *now) {
    struct es_buffer records = {0};
    struct record was;
    load_records(db, &records);
    if (describe(db, place, now) && !(find_record(&records, place, &was) && was.checksum == now->checksum))
        save_with(db, &records, now);
    es_buffer_release(&records);
}

/* The mount point gets a record too, since the next directory on that disk may have another name, such as the date. */
void es_known_place_remember(const esdb *db, const char *path) {
    struct record now = {0};
    char *place = db->tables < 0 || db->settings.backup ? NULL : es_resolve_path(path);
    if (!place)
        return;
    remember(db, place, &now);
    if (now.mount_len > 0 && !now.with_store) {
        place[now.mount_len] = '\0';
        remember(db, place, &now);
    }
    free(place);
}

/* An existing record stays: nothing shows that this is the disk that has the contents. */
void es_known_place_remember_disk(const esdb *db, const char *path) {
    struct es_buffer records = {0};
    struct record was, now;
    char *place = db->tables < 0 || db->settings.backup ? NULL : es_resolve_path(path);
    if (place && describe(db, place, &now) && now.mount_len > 0 && !now.with_store) {
        place[now.mount_len] = '\0';
        load_records(db, &records);
        if (!find_record(&records, place, &was))
            remember(db, place, &now);
    }
    es_buffer_release(&records);
    free(place);
}

static bool is_store_below(const esdb *db, const char *place, size_t mount_len) {
    char *store = es_resolve_path(db->path);
    const bool is_below =
        store && strncmp(store, place, mount_len) == 0 && (store[mount_len] == '/' || store[mount_len] == '\0');
    free(store);
    return is_below;
}

/* A container's volume is a mount point even if the host has not mounted the disk, but then it leads to the store's file
 * system. That is harmless only if it is the store that has moved to this disk. */
static bool has_lost_its_disk(const esdb *db, const char *place, const struct record *was, const struct record *now) {
    if (was->with_store && now->with_store)
        return false;
    if (was->mount_len != now->mount_len)
        return was->mount_len > now->mount_len;
    const bool is_same_disk = was->id != 0 && was->id == now->id;
    return now->with_store && !is_same_disk && !is_store_below(db, place, now->mount_len);
}

/* Finds the record of a mount point above a resolved path, if its disk is not mounted now. */
static bool find_unmounted(const esdb *db, const struct es_buffer *records, const char *place, const struct record *now,
                           struct record *out) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s", place);
    for (bool is_below = true; is_below && strlen(path) >= now->mount_len; is_below = go_up(path))
        if (find_record(records, path, out) && has_lost_its_disk(db, place, out, now))
            return true;
    return false;
}

static int judge(const esdb *db, const char *path, const char *contents, bool accepts_other_disk,
                 struct esdb_error *err) {
    struct es_buffer records = {0};
    struct record was, now;
    char *place = es_resolve_path(path);
    if (!place)
        return es_fail(err, errno == ENOENT ? -ENOENT : -ENOMEM, "%s", path);
    load_records(db, &records);
    const bool is_known = find_record(&records, place, &was);
    int rc = is_known ? ES_PLACE_EMPTIED : ES_PLACE_NOT_REMEMBERED;
    if (vanishes_before_store(db, place))
        rc = es_fail(err, ESDB_EUNAVAILABLE,
                     "%s: is in the private temporary directory of a systemd unit, so %s would be deleted when the "
                     "unit stops; use a directory outside /tmp and /var/tmp",
                     path, contents);
    else if (records.len > 0 && describe(db, place, &now) &&
             ((is_known && !accepts_other_disk && !is_same_file_system(&was, &now)) ||
              find_unmounted(db, &records, place, &now, &was)))
        rc = es_fail(err, ESDB_EUNAVAILABLE,
                     "%s: %s %s on another file system, mounted at %.*s; mount it, or accept the present one: "
                     "rm %s/tables/" ES_KNOWN_PLACES_FILE,
                     path, is_known ? "had" : "would have", contents, was.mount_len > 0 ? (int)was.mount_len : 1, place,
                     ES_SHELL_OPERAND(db->path));
    es_buffer_release(&records);
    free(place);
    return rc;
}

int es_known_place_judge(const esdb *db, const char *path, const char *contents, struct esdb_error *err) {
    return judge(db, path, contents, false, err);
}

int es_known_place_check_mounted(const esdb *db, const char *path, const char *contents, struct esdb_error *err) {
    const int rc = judge(db, path, contents, true, err);
    return rc < 0 ? rc : 0;
}
