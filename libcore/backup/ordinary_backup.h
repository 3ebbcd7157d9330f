/* ordinary_backup.h: esdb_backup() and esdb_backup_tar(), with the choices that the public functions lack. */
#ifndef ES_BACKUP_ORDINARY_BACKUP_H
#define ES_BACKUP_ORDINARY_BACKUP_H

#include "libcore/esdb.h"

struct es_backup_request {
    struct esdb_backup_options o;
    bool with_archive;              /* includes the archives in outside directories; a target remembers this */
    const char *configured_archive; /* defaults.retention.archive; may be NULL */
    bool *keeps_earlier;            /* may be NULL; es_backup_tar() sets whether an earlier file must be kept */
};

int es_backup(esdb *db, const char *target, const struct es_backup_request *request, struct esdb_backup_result *out,
              struct esdb_error *err);
int es_backup_tar(esdb *db, const char *name, int (*write)(void *context, const void *bytes, size_t len),
                  const struct es_backup_request *request, struct esdb_backup_result *out, struct esdb_error *err);

#define ES_MAY_HAVE_LACKING_EVENTS "a backup that may have archived events which the new one lacks"

/* Gives a backup in `dir` the first free name NAME.kept-N, and warns of that. Does not sync. Returns 0 or -errno. */
int es_keep_earlier_backup(int dir, const char *name, const char *reason);

#endif
