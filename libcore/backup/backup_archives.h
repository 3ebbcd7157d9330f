/* backup_archives.h: puts archives into an ordinary backup: the store's own by the rules of archive_tally.h, or all of them. */
#ifndef ES_BACKUP_ARCHIVES_H
#define ES_BACKUP_ARCHIVES_H

#include "libcore/backup/backup_source.h"

#define ES_ARCHIVES_CHANGED "%s: archives were changed during the backup; try again"
#define ES_COPY_UNREADABLE 2 /* it may be good all the same, so only a new copy may replace it */

/* Where the archives go. */
struct es_archive_sink {
    int (*put)(void *context, const char *key, int fd, const struct es_backup_archive *a);
    uint64_t (*room)(void *context); /* how many more bytes can be written; UINT64_MAX: that is not known */
    void *context;
    /* Only with an earlier backup: */
    const struct es_backup_manifest *was;
    struct esdb_text earlier; /* the key list of its files */
    int earlier_folder;       /* in which they are */
    /* Takes over one of them and returns 1. Returns 0 if it is damaged, or ES_COPY_UNREADABLE. */
    int (*keep)(void *context, const char *key, const struct es_backup_archive *a);
};

/* After the segments: takes the archives, lists them in the manifest, and sets s->flaw and s->gaps. ESDB_EUNAVAILABLE: an
 * erasure or a deletion has overtaken the backup. */
int es_backup_archives(struct es_backup_source *s, const struct es_archive_sink *sink, struct esdb_error *err);

/* Adds a gap to s->gaps. */
struct es_archive_gap;
int es_backup_note_gap(struct es_backup_source *s, const struct es_archive_gap *gap, struct esdb_error *err);

/* What es_backup_archives() does if the manifest has with_archive. In backup_all_archives.c. */
int es_backup_all_archives(struct es_backup_source *s, const struct es_archive_sink *sink, struct esdb_error *err);

/* ---- backup_archive_folder.c ---- */

/* The same for the new directory `dir`, which replaces the backup `old` (-1: none) at `path`. ESDB_EUSAGE: that has files
 * among its archives that its manifest `was` does not list. */
int es_backup_archive_folder(struct es_backup_source *s, int dir, int old, const struct es_backup_manifest *was,
                             const char *path, struct esdb_error *err);

/* Calls fn with the path of each file below the archive folder of a backup, relative to that folder. */
int es_backup_each_archive(int backup, int (*fn)(void *context, int folder, const char *key), void *context);

/* Returns 0 if the file has the size and the digest that the manifest lists, ESDB_ECORRUPT, or -errno. */
int es_backup_compare_archive(int folder, const char *key, const struct es_backup_archive *a);

/* Returns the error with which that refuses an earlier backup that holds an archive which its manifest lacks. */
int es_refuse_unknown_archives(int old, const struct es_backup_manifest *was, const char *path, struct esdb_error *err);

#endif
