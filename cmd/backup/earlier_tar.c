/* earlier_tar.c: compares the store with the file that esdb-backup --tar is about to replace.
 *
 * The manifest is at the end of the archive, which is expensive to reach if that is compressed. But the first file, store.yaml,
 * notes the last frame and --no-archive too, and normally the store confirms that frame. Only otherwise is the archive compared
 * as a directory would be. */
#include <stdlib.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/backup/tar_reader.h"
#include "libcore/backup/backup_history.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/backup/kept_backup.h"
#include "libcore/os/calls.h"

/* What the first lines of store.yaml repeat of the manifest. */
struct notes {
    bool has_end; /* archives of esdb 0.4 lack it */
    struct es_listed_end end;
    int no_archive;
};

static struct notes read_notes(struct cmd_tar_reader *r) {
    char text[ES_END_NOTE_SIZE + ES_OPTION_NOTE_SIZE] = "";
    struct notes n = {0};
    uint64_t size;
    if (!cmd_tar_find(r, "store.yaml", &size) ||
        !cmd_tar_read(r, text, size < sizeof text ? (size_t)size : sizeof text - 1))
        return n;
    const int count = sscanf(text, ES_END_NOTE ES_OPTION_NOTE, &n.end.index, &n.end.checksum, &n.no_archive);
    n.has_end = count >= 2;
    return n;
}

/* An es_backup_unpack. */
static int unpack(void *context, const char *path, int copy) {
    struct cmd_tar_reader *r = context;
    unsigned char block[64 << 10];
    uint64_t size;
    if (!cmd_tar_find(r, path, &size)) {
        cmd_tar_rewind(r);
        if (!cmd_tar_find(r, path, &size))
            return 0;
    }
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && at < size; at += sizeof block) {
        const size_t len = size - at < sizeof block ? (size_t)(size - at) : sizeof block;
        if (!cmd_tar_read(r, block, len))
            break;
        rc = es_pwrite(copy, block, len, at);
    }
    return rc;
}

/* Returns whether the archive has an intact manifest. Release *out in any case. */
static bool open_backup(struct cmd_tar_reader *r, const char *file, struct es_backup_reader *out) {
    uint64_t size;
    *out = ES_NO_BACKUP_READER;
    cmd_tar_rewind(r);
    if (!cmd_tar_find(r, ES_BACKUP_MANIFEST, &size) || size > ES_MANIFEST_SIZE_MAX)
        return false;
    char *text = cmd_grow(NULL, (size_t)size + 1);
    const bool is_open =
        cmd_tar_read(r, text, (size_t)size) &&
        es_backup_reader_init_packed(out, file, (struct esdb_text){text, (size_t)size}, unpack, r, NULL) == 0;
    free(text);
    return is_open;
}

static int compare(esdb *db, const char *file, struct es_backup_reader *b, struct cmd_earlier_tar *out) {
    enum es_backup_relation relation;
    struct esdb_error err = {0};
    const int rc = es_compare_with_backup(db, b, &relation, &err);
    if (rc == ESDB_ECORRUPT || rc == ESDB_EUNAVAILABLE) /* the new backup would fail in the same way */
        return cmd_backup_report(rc, &err);
    if (rc < 0)
        es_warn(ES_WARN_REPLACED_BACKUP, "%s: replacing a backup that could not be compared with the store: %s", file,
                err.text);
    else if (relation == ES_BACKUP_OF_OTHER_STORE)
        *out = (struct cmd_earlier_tar){.reason_to_keep = "a backup of another store"};
    else if (relation != ES_BACKUP_OF_STORE)
        return cmd_report(es_refuse_backup(file, relation, "file", &err), &err);
    return 0;
}

static int check_archive(esdb *db, const char *file, struct cmd_tar_reader *r, struct cmd_earlier_tar *out) {
    struct es_backup_reader b;
    const struct notes noted = read_notes(r);
    const bool is_confirmed = noted.has_end && es_store_confirms_end(db, noted.end);
    int status = 0;
    out->is_backup = noted.has_end;
    out->no_archive = noted.no_archive != 0;
    if (is_confirmed)
        return 0;
    if (open_backup(r, file, &b))
        status = compare(db, file, &b, out);
    else if (noted.has_end)
        out->reason_to_keep = "a damaged backup, which may have events that the store lacks";
    es_backup_reader_release(&b);
    return status;
}

int cmd_backup_check_earlier_tar(esdb *db, const char *file, struct cmd_earlier_tar *out) {
    struct cmd_tar_reader r;
    struct stat st;
    int status = 0;
    *out = (struct cmd_earlier_tar){0};
    if (lstat(file, &st) < 0 || !S_ISREG(st.st_mode)) /* of a symbolic link, only the link is replaced */
        return 0;
    int fd = es_open_input(file);
    if (fd < 0)
        return 0;
    if (cmd_tar_reader_init(&r, fd) == 0)
        status = check_archive(db, file, &r, out);
    cmd_tar_reader_release(&r);
    es_close(&fd);
    return status;
}

/* The manifest has only the checksums of the keys. Returns whether the key list is complete. */
static bool list_archives(struct cmd_tar_reader *r, const struct es_backup_reader *b, struct es_buffer *keys) {
    const size_t expected = es_manifest_archive_count(&b->contents);
    size_t count = 0;
    uint64_t size;
    cmd_tar_rewind(r);
    for (const char *path; count < expected && (path = cmd_tar_next(r, &size));) {
        const char *key = es_backup_archive_key_of(b, path);
        if (key) {
            es_buffer_printf(keys, "%s\n", key);
            count++;
        }
    }
    return count == expected && !keys->failed;
}

static bool is_of_store(esdb *db, struct es_backup_reader *b) {
    enum es_backup_relation relation;
    return es_compare_with_backup(db, b, &relation, NULL) == 0 && relation == ES_BACKUP_OF_STORE;
}

static bool is_needed(const struct es_backup_source *s, const char *file, struct cmd_tar_reader *r) {
    struct es_backup_reader b;
    struct es_buffer keys = {0};
    const bool is_known = open_backup(r, file, &b) && is_of_store(s->db, &b) && list_archives(r, &b, &keys);
    const bool must_stay = !is_known || es_earlier_backup_is_needed(s, &b, es_buffer_text(&keys));
    es_buffer_release(&keys);
    es_backup_reader_release(&b);
    return must_stay;
}

bool cmd_backup_needs_earlier_tar(const struct es_backup_source *s, const char *file) {
    struct cmd_tar_reader r;
    struct stat st;
    if (lstat(file, &st) < 0 || !S_ISREG(st.st_mode))
        return false;
    int fd = es_open_input(file);
    if (fd < 0)
        return true;
    const bool must_stay = cmd_tar_reader_init(&r, fd) < 0 || is_needed(s, file, &r);
    cmd_tar_reader_release(&r);
    es_close(&fd);
    return must_stay;
}
