/* restore_omitted.h: the archives that a restore leaves out of the new store, because a directory outside it has them.
 *
 * An archive is omitted if and only if it needs no cut and no erasure, and the directory has a file with the same key and the same
 * bytes. The directory is only read, since the original store may still use it. */
#ifndef ES_BACKUP_RESTORE_OMITTED_H
#define ES_BACKUP_RESTORE_OMITTED_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* All zero: there is no such directory, and nothing is omitted. */
struct es_omitted_archives {
    esdb_archive *directory; /* owned; opened for the new store */
    struct es_buffer keys;   /* a key list of the omitted archives */
    struct es_buffer stale;  /* a key list of those that the directory has too, but that need an erasure */
};

/* For use before a restore begins. ESDB_EUSAGE: it is a command, or lies in the backup or the new store. ESDB_ENOTFOUND. */
int es_omitted_check_directory(const char *directory, const char *backup, const char *target, struct esdb_error *err);

/* Fails if the readers of `db`, the new store, would not open the directory. The caller releases *o in any case. */
int es_omitted_open(struct es_omitted_archives *o, esdb *db, const char *directory, struct esdb_error *err);
void es_omitted_release(struct es_omitted_archives *o);

/* Omits the archive in `fd` if the directory has an identical file. Returns 1 if so, 0 if not, or an error. */
int es_omitted_add_if_identical(struct es_omitted_archives *o, const char *key, int fd, uint64_t size,
                                struct esdb_error *err);

/* Once the new store has recorded all erasures: moves the archives that need one from `keys` to `stale`. The caller copies these. */
int es_omitted_find_stale(struct es_omitted_archives *o, struct esdb_error *err);

/* Records which archives the directory has, unless the store expects them there anyway. Returns 1 if the directory has any that were
 * omitted or are news to the store, 0 if not, or an error. */
int es_omitted_record(struct es_omitted_archives *o, struct esdb_error *err);

#endif
