/* backup_reader.h: opens single files of an ordinary or a continuous backup, so that a repair downloads only what it needs. */
#ifndef ES_REPAIR_BACKUP_READER_H
#define ES_REPAIR_BACKUP_READER_H

#include "libcore/backup/continuous/target_manifest.h"

struct es_backup_reader {
    const char *where;    /* borrowed */
    size_t history_count; /* an ordinary backup has one */
    /* of the chosen history */
    struct es_settings settings;
    struct es_log_end end;     /* only ES_CHAIN() of its checksum is known */
    struct es_buffer segments; /* uint64_t: their names, ascending */
    /* internal */
    int dir; /* -1: it is continuous */
    struct es_target target;
    struct es_buffer listing;
    struct es_buffer histories; /* struct es_object: the furthest key of each, the furthest first */
    struct es_target_manifest manifest;
    uint64_t held; /* the segment that was opened last */
    int held_fd;
};

/* Call es_backup_reader_release in any case. ESDB_EUSAGE: there is no such backup. */
int es_backup_reader_init(struct es_backup_reader *b, const char *where, struct esdb_error *err);
void es_backup_reader_release(struct es_backup_reader *b);

/* Chooses a history, for all that follows. ESDB_ECORRUPT: its manifest is damaged. */
int es_backup_reader_choose(struct es_backup_reader *b, size_t nth, struct esdb_error *err);

/* Returns the name of the last segment that begins at or before a frame; 0: there is none. */
uint64_t es_backup_segment_of(const struct es_backup_reader *b, uint64_t index);

/* Adds the keys of the archives to a key list (archive_cluster.h), also those that only earlier states have. */
int es_backup_archive_keys(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err);

/* These return the descriptor of a temporary copy of a file. What is lost of it reads as zeros, and a missing file is
 * empty. The caller closes an archive. A segment stays open until another one is asked for. */
int es_backup_get_archive(struct es_backup_reader *b, const char *key, struct esdb_error *err);
int es_backup_get_segment(struct es_backup_reader *b, uint64_t name, struct esdb_error *err);

/* Returns whether the store's segment and the backup's are one file with two names. */
bool es_backup_shares_segment(const struct es_backup_reader *b, const esdb *db, uint64_t name);

/* Makes such a copy of an open file, or of none if fd is negative. Unlike a file on a failing disk, it is safe to map. */
int es_readable_copy(int fd, struct esdb_error *err);

/* Like es_fail() for a temporary file. */
int es_fail_temporary(int rc, struct esdb_error *err);

#endif
