/* backup_reader.h: reads an ordinary or a continuous backup, which may be brought up to date meanwhile. It opens single
 * files, so that a repair or a comparison downloads only what it needs.
 *
 * Readers take no lock. esdb-backup replaces the directory of an ordinary backup and then deletes the old files, and a
 * follower deletes objects once a newer manifest is listed. A reader that misses something therefore looks again: if the
 * backup has changed, it starts over, and otherwise the damage is real. */
#ifndef ES_BACKUP_BACKUP_READER_H
#define ES_BACKUP_BACKUP_READER_H

#include "libcore/backup/target_manifest.h"

/* Writes what is readable of a file of a packed backup into the empty file `copy`. Returns 0, or the error of writing. */
typedef int es_backup_unpack(void *context, const char *path, int copy);

struct es_backup_reader {
    const char *where;       /* borrowed */
    struct es_target target; /* its history is the chosen one */
    /* of a continuous backup */
    struct es_buffer listing; /* struct es_object */
    struct es_target_manifest manifest;
    /* set by es_backup_reader_choose() */
    struct es_settings settings;
    struct es_log_end end;              /* only ES_CHAIN() of its checksum is known */
    bool is_end_listed;                 /* backup_ends.h */
    struct es_buffer segments;          /* uint64_t: their names, ascending */
    struct es_backup_manifest contents; /* of an ordinary backup */
    /* internal */
    int dir;                  /* -1: it is continuous or packed */
    es_backup_unpack *unpack; /* NULL: it is not packed */
    void *context;
    bool lists_pieces;
    uint64_t held; /* the segment that was opened last */
    int held_fd;
};

/* One that is not open, and may be released. */
#define ES_NO_BACKUP_READER ((struct es_backup_reader){.dir = -1, .held_fd = -1})

bool es_is_continuous(const char *where);

/* Opens the directory, or lists the target: also its pieces if `lists_pieces`. Call es_backup_reader_release() in any case.
 * ESDB_EUSAGE: there is no such backup. */
int es_backup_reader_init(struct es_backup_reader *b, const struct es_target *t, bool lists_pieces,
                          struct esdb_error *err);
void es_backup_reader_release(struct es_backup_reader *b);

/* The same for an ordinary backup in a tar archive, which the caller reads. Its history is chosen already. It offers only segments,
 * and of the settings only the store's id and incarnation. ESDB_ECORRUPT: the text is no intact manifest. */
int es_backup_reader_init_packed(struct es_backup_reader *b, const char *where, struct esdb_text manifest,
                                 es_backup_unpack *unpack, void *context, struct esdb_error *err);

/* Adds the ids of the histories to `out`, the furthest first. An ordinary backup has one, whose id is 0. ESDB_EUSAGE: the
 * target has none. */
int es_backup_histories(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err);

/* Chooses a history of a continuous backup, and reads its manifest. manifest.now.id is 0 if there is no intact one. */
int es_backup_read_manifest(struct es_backup_reader *b, uint64_t history, struct esdb_error *err);

/* Chooses a history of either kind of backup, for all that follows. ESDB_ECORRUPT: its manifest is damaged. */
int es_backup_reader_choose(struct es_backup_reader *b, uint64_t history, struct esdb_error *err);

/* One attempt to read. Returns 0, an error, or ES_MISSING if something was missing or damaged. */
typedef int es_backup_attempt(struct es_backup_reader *b, void *context, struct esdb_error *err);

/* Repeats an attempt while a change of the backup explains its ES_MISSING, and returns its last result. The listing and
 * the manifest follow the changes. ESDB_EUNAVAILABLE: the backup changes faster than it can be read. */
int es_backup_read(struct es_backup_reader *b, es_backup_attempt *attempt, void *context, struct esdb_error *err);

/* Returns the name of the last segment that begins at or before a frame; 0: there is none. */
uint64_t es_backup_segment_of(const struct es_backup_reader *b, uint64_t index);

/* Adds the keys of the archives to a key list (archive_cluster.h), also those that only earlier states have. */
int es_backup_archive_keys(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err);

/* Returns the key within `path` if the manifest of an ordinary backup lists that file as an archive, or else NULL. */
const char *es_backup_archive_key_of(const struct es_backup_reader *b, const char *path);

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
