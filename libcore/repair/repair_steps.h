/* repair_steps.h: the steps of es_repair_from_backup(). What the backup cannot mend is no error of a step: the step names
 * it in a notice, counts it, and goes on. */
#ifndef ES_REPAIR_REPAIR_STEPS_H
#define ES_REPAIR_REPAIR_STEPS_H

#include "libcore/backup/backup_reader.h"

struct es_repairing {
    struct es_backup_reader backup;
    bool has_outside_archives; /* the backup includes the archives outside the store */
    uint64_t repaired;         /* files */
    bool has_taken_frames;
    uint64_t segments_left; /* that remain damaged or missing */
    bool end_is_damaged;    /* so the newest erasures may be unknown */
    bool backup_has_more;   /* the newest segment is lost, and the backup has every frame that the store still has */
    bool needs_recovery;    /* by esdb_repair() */
};

/* ESDB_ECONFLICT: the chosen history of the backup does not lead to this store. */
int es_check_history(esdb *db, struct es_backup_reader *b, struct esdb_error *err);

/* Reports and counts a segment that has got so many frames from the backup. */
void es_tell_repaired(struct es_repairing *r, const esdb *db, uint64_t segment, uint64_t frames);

/* Finds the newest frame that the head page knows to have been acknowledged. False: the page is lost or damaged. */
bool es_last_acknowledged(const esdb *db, struct fmt_mark *out);

/* Does nothing if store.yaml is intact. ESDB_ECONFLICT: the backup's is not that of this store. */
int es_repair_settings(struct es_repairing *r, const char *store, struct esdb_error *err);

/* In each, db is open for appending. */
int es_repair_active(struct es_repairing *r, esdb *db, struct esdb_error *err);
int es_repair_sealed(struct es_repairing *r, esdb *db, struct esdb_error *err);
int es_repair_archives(struct es_repairing *r, esdb *db, struct esdb_error *err);

#endif
