/* backup_source.h: what a backup has whether it goes to a directory or to a tar stream: the part of the store that it
 * takes, its store.yaml and its manifest. */
#ifndef ES_BACKUP_SOURCE_H
#define ES_BACKUP_SOURCE_H

#include "libcore/backup/backup_files.h"
#include "libcore/backup/ordinary_backup.h"
#include "libcore/log/read_horizon.h"

/* Archived versions of a stream that a backup lacks. */
struct es_backup_gap {
    uint64_t stream; /* es_origin_name() */
    uint64_t from, to;
    uint64_t position; /* of the record that says that they were archived */
};

struct es_backup_source {
    esdb *db;
    const struct esdb_backup_options *o;
    enum es_outside_archives outside;
    const char *configured_archive;
    struct es_backup_outcome *outcome; /* may be NULL */
    struct es_horizon visible;         /* the backup ends there, even if events are appended meanwhile */
    struct es_backup_start start;
    uint64_t *names; /* segments up to the visible end; owned */
    size_t count;
    uint64_t total; /* their bytes */
    /* of the segments that were taken so far */
    struct es_log_end end;
    struct es_backup_manifest manifest;
    struct esdb_backup_result r;
    const char *flaw;            /* static text: why the backup is incomplete; NULL: it is not */
    struct es_buffer gaps;       /* struct es_backup_gap */
    int listing_error;           /* why the store has not listed the end */
    bool began_with_erased_data; /* in the log */
    bool drops_outside;          /* as in struct es_backup_outcome */
};

/* Call es_backup_finish() in any case. */
int es_backup_begin(struct es_backup_source *s, esdb *db, const struct es_backup_request *request,
                    struct esdb_error *err);

/* Before the first segment: decides about the archives outside the store. `was` is the manifest of the backup that is being
 * replaced, or NULL. */
void es_backup_choose_archives(struct es_backup_source *s, const struct es_backup_manifest *was);

/* Lists a segment that was taken and counted in the manifest, and reports progress. 0 or -ENOMEM. */
int es_backup_add(struct es_backup_source *s, const struct es_backup_segment *segment);

/* Prints store.yaml. Returns its length. */
size_t es_backup_settings(const struct es_backup_source *s, char *text, size_t room);

/* After the last segment: lists the end in the store, and completes and prints the manifest. 0 or -ENOMEM. */
int es_backup_manifest(struct es_backup_source *s, struct es_buffer *out);

/* Releases s, and sets *out unless rc is an error. Returns rc, or ESDB_EINCOMPLETE if the backup has a flaw.
 * Warns if the store's disk kept it from listing the end. */
int es_backup_finish(struct es_backup_source *s, int rc, struct esdb_backup_result *out, struct esdb_error *err);

#endif
