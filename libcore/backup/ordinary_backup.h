/* ordinary_backup.h: esdb_backup() and esdb_backup_tar(), with the choices that the public functions lack. */
#ifndef ES_BACKUP_ORDINARY_BACKUP_H
#define ES_BACKUP_ORDINARY_BACKUP_H

#include "libcore/esdb.h"

struct es_backup_source;

/* What the user says about the archives outside the store. A target remembers it. */
enum es_outside_archives {
    ES_OUTSIDE_AS_BEFORE, /* a new target wants them */
    ES_OUTSIDE_WANTED,    /* --with-archive */
    ES_OUTSIDE_LEFT_OUT,  /* --no-archive */
};

/* What struct esdb_backup_result has no room for. */
struct es_backup_outcome {
    size_t archives;
    bool lacks_archives; /* that it was to include */
    bool no_archive;     /* it leaves out those outside the store */
    bool drops_outside;  /* and the backup that it has replaced did not */
};

struct es_backup_request {
    struct esdb_backup_options o;
    enum es_outside_archives outside;
    const char *configured_archive; /* defaults.retention.archive; may be NULL */
    /* May be NULL. es_backup_tar() calls it with o.context to learn how many more bytes can be written. */
    uint64_t (*room)(void *context);
    /* May be NULL. es_backup_tar() calls it with o.context if the finished backup has gaps: see kept_backup.h. */
    void (*on_gaps)(void *context, const struct es_backup_source *s);
    struct es_backup_outcome *outcome; /* is set together with the result; may be NULL */
};

int es_backup(esdb *db, const char *target, const struct es_backup_request *request, struct esdb_backup_result *out,
              struct esdb_error *err);
int es_backup_tar(esdb *db, const char *name, int (*write)(void *context, const void *bytes, size_t len),
                  const struct es_backup_request *request, struct esdb_backup_result *out, struct esdb_error *err);

#endif
