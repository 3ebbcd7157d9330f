/* earlier_tar.c: compares the store with the file that esdb-backup --tar is about to replace.
 *
 * The manifest is at the end of the archive, which is expensive to reach if that is compressed. But the first file, store.yaml,
 * notes the last frame too, and normally the store confirms it. Only otherwise is the archive compared as a directory would be. */
#include <stdlib.h>

#include "cmd/backup/backup_actions.h"
#include "cmd/backup/tar_reader.h"
#include "libcore/backup/backup_history.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/backup/kept_backup.h"
#include "libcore/os/calls.h"

/* Returns whether the archive notes its last frame. Those of esdb 0.4 do not. */
static bool read_noted_end(struct cmd_tar_reader *r, struct es_listed_end *out) {
    char line[ES_END_NOTE_SIZE] = "";
    uint64_t size;
    return cmd_tar_find(r, "store.yaml", &size) && size >= sizeof line && cmd_tar_read(r, line, sizeof line - 1) &&
           sscanf(line, ES_END_NOTE, &out->index, &out->checksum) == 2;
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

static int compare(esdb *db, const char *file, struct es_backup_reader *b, const char **reason_to_keep) {
    enum es_backup_relation relation;
    struct esdb_error err = {0};
    const int rc = es_compare_with_backup(db, b, &relation, &err);
    if (rc == ESDB_ECORRUPT || rc == ESDB_EUNAVAILABLE) /* the new backup would fail in the same way */
        return cmd_backup_report(rc, &err);
    if (rc < 0)
        es_warn(ES_WARN_REPLACED_BACKUP, "%s: replacing a backup that could not be compared with the store: %s", file,
                err.text);
    else if (relation == ES_BACKUP_OF_OTHER_STORE)
        *reason_to_keep = "a backup of another store";
    else if (relation != ES_BACKUP_OF_STORE)
        return cmd_report(es_refuse_backup(file, relation, "file", &err), &err);
    return 0;
}

static int check_archive(esdb *db, const char *file, struct cmd_tar_reader *r, const char **reason_to_keep) {
    struct es_backup_reader b;
    struct es_listed_end end;
    const bool has_end = read_noted_end(r, &end);
    int status = 0;
    if (has_end && es_store_confirms_end(db, end))
        return 0;
    if (open_backup(r, file, &b))
        status = compare(db, file, &b, reason_to_keep);
    else if (has_end)
        *reason_to_keep = "a damaged backup, which may have events that the store lacks";
    es_backup_reader_release(&b);
    return status;
}

int cmd_backup_check_earlier_tar(esdb *db, const char *file, const char **reason_to_keep) {
    struct cmd_tar_reader r;
    struct stat st;
    int status = 0;
    *reason_to_keep = NULL;
    if (lstat(file, &st) < 0 || !S_ISREG(st.st_mode)) /* of a symbolic link, only the link is replaced */
        return 0;
    int fd = es_open_input(file);
    if (fd < 0)
        return 0;
    if (cmd_tar_reader_init(&r, fd) == 0)
        status = check_archive(db, file, &r, reason_to_keep);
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
