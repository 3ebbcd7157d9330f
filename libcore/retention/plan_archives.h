/* plan_archives.h: where the cuts of a plan are archived.
 *
 * A cut goes to the location that the caller has named, or else to that of its stream's archive policy, or else to the caller's
 * default, or else to where the stream was last archived (last_locations.h). If that location cannot be used, the events stay. */
#ifndef ES_RETENTION_PLAN_ARCHIVES_H
#define ES_RETENTION_PLAN_ARCHIVES_H

#include "libcore/esdb.h"

/* All of it is borrowed until the plan is closed. */
struct es_archiving {
    const char *where;   /* the caller's location; NULL: none */
    bool is_default;     /* archive policies come before it */
    bool is_last_resort; /* so does the location of the last archive */

    /* For the locations of archive policies, as in esdb_archive_set_codec() and esdb_archive_on_save(): */
    struct esdb_codec codec;
    void (*saved)(void *context, struct esdb_text stream_id, const char *key);
    void *context;
};

/* Comes after esdb_plan_set_archive(), which a plan with a location needs unless it is only previewed. */
void es_plan_set_archiving(esdb_plan *p, const struct es_archiving *how);

/* For a dry run: finds the locations as esdb_plan_apply() does. ESDB_EINCOMPLETE: one that the caller has not named could not be
 * used. ESDB_EUNAVAILABLE: the disk of the caller's location is not mounted. */
int es_plan_preview_archives(esdb *db, esdb_plan *p, struct esdb_error *err);

/* Applying and previewing a plan do this too. */
int es_plan_load_locations(esdb *db, esdb_plan *p, struct esdb_error *err);

/* After that: returns the location for a stream, or NULL if it is not archived. */
const char *es_plan_location_of(const esdb_plan *p, struct esdb_text stream);

/* Returns whether events have stayed because the location of their archive policy or last archive could not be used. */
bool es_plan_lacks_location(const esdb_plan *p);

/* ---- the steps of esdb_plan_apply() ---- */

/* Archives the cuts, and empties those that must stay, as es_archive_plan() does. The locations stay locked until the last step,
 * so that no erasure comes between an archive and its truncation. */
int es_plan_write_archives(esdb *db, esdb_plan *p, struct esdb_error *refusal, struct esdb_error *err);
bool es_plan_archives_in_store(const esdb_plan *p, struct esdb_text stream);
void es_plan_leave_archives(esdb_plan *p, bool was_applied);

#endif
