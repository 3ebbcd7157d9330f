/* backup_manifest.h: backup.manifest, the file that makes a directory a backup and lists its contents. FORMAT.md
 * section 2. */
#ifndef ES_BACKUP_MANIFEST_H
#define ES_BACKUP_MANIFEST_H

#include "libcore/backup/backup_kind.h"
#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"

/* A segment in the backup. */
struct es_backup_segment {
    uint64_t name;
    uint64_t size;     /* of the file */
    uint64_t digest;   /* XXH3-64 of the whole file */
    uint64_t checksum; /* of its last frame, or else of the frame before it */
    uint64_t inode;    /* of the store's file when the backup was made; differs once the segment was rewritten */
};

/* An archive in the backup. */
struct es_backup_archive {
    uint64_t key; /* its checksum, which keeps the line short */
    uint64_t size, digest;
    uint64_t identity; /* of the store's file: es_file_identity(), or es_archive_grade_identity() */
};

struct es_backup_manifest {
    unsigned char store_id[16];
    uint64_t incarnation;
    uint64_t made_us;
    uint64_t end_index; /* of the last frame */
    uint64_t end_position;
    uint64_t last_epoch_us;
    uint64_t end_checksum; /* of the last frame; through the chain, it covers the entire history */
    uint64_t checked;      /* last kept segment that was reread; the next backup continues after it; 0: none yet */
    uint64_t end_listed;   /* 1: the store has listed the last frame (backup_ends.h) */
    struct es_buffer known_ends; /* struct es_listed_end: the store's list, for a store that is restored */
    struct es_buffer segments;   /* struct es_backup_segment, ascending */
    uint64_t archive_runs;       /* how many backups to this target have included archives; 0: this one does not */
    uint64_t with_archive;       /* 1: this target includes the archives in outside directories */
    uint64_t no_archive;         /* 1: this target leaves them out, because the user has said so */
    struct es_buffer archives;   /* struct es_backup_archive; ascending once it was parsed */
};

static inline size_t es_manifest_count(const struct es_backup_manifest *m) {
    return m->segments.len / sizeof(struct es_backup_segment);
}
static inline struct es_backup_segment *es_manifest_segment(const struct es_backup_manifest *m, size_t i) {
    return (struct es_backup_segment *)(void *)m->segments.at + i;
}
/* Returns NULL if the segment is not listed. */
struct es_backup_segment *es_manifest_find(const struct es_backup_manifest *m, uint64_t name);

static inline size_t es_manifest_archive_count(const struct es_backup_manifest *m) {
    return m->archives.len / sizeof(struct es_backup_archive);
}
static inline struct es_backup_archive *es_manifest_archive(const struct es_backup_manifest *m, size_t i) {
    return (struct es_backup_archive *)(void *)m->archives.at + i;
}
/* Returns NULL if the archive is not listed. */
const struct es_backup_archive *es_manifest_find_archive(const struct es_backup_manifest *m, const char *key);

/* Reads the manifest of the directory. ESDB_EUSAGE: missing, or from a newer version; ESDB_ECORRUPT. The caller
 * releases *out. */
int es_manifest_load(int dir, const char *path, struct es_backup_manifest *out, struct esdb_error *err);
void es_manifest_release(struct es_backup_manifest *m);

/* Prints the manifest into an empty buffer. 0 or -ENOMEM. */
int es_manifest_print(const struct es_backup_manifest *m, struct es_buffer *out);
/* Returns NULL, or what is wrong with the text. */
const char *es_manifest_parse(const char *text, size_t len, struct es_backup_manifest *out);

#endif
