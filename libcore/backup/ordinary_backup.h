/* ordinary_backup.h: esdb_backup() and esdb_backup_tar(), with the choices that the public functions lack. */
#ifndef ES_BACKUP_ORDINARY_BACKUP_H
#define ES_BACKUP_ORDINARY_BACKUP_H

#include "libcore/esdb.h"

struct es_backup_source;

/* What struct esdb_backup_result has no room for. */
struct es_backup_outcome {
    size_t archives;
    bool lacks_requested; /* it was to include all archives, and lacks some */
};

struct es_backup_request {
    struct esdb_backup_options o;
    bool with_archive;              /* includes the archives in outside directories; a target remembers this */
    const char *configured_archive; /* defaults.retention.archive; may be NULL */
    /* May be NULL. es_backup_tar() calls it with o.context if the finished backup has gaps: see kept_backup.h. */
    void (*on_gaps)(void *context, const struct es_backup_source *s);
    struct es_backup_outcome *outcome; /* is set together with the result; may be NULL */
};

int es_backup(esdb *db, const char *target, const struct es_backup_request *request, struct esdb_backup_result *out,
              struct esdb_error *err);
int es_backup_tar(esdb *db, const char *name, int (*write)(void *context, const void *bytes, size_t len),
                  const struct es_backup_request *request, struct esdb_backup_result *out, struct esdb_error *err);

#endif
