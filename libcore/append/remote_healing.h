/* remote_healing.h: what local programs ask of the daemon about damage. A daemon that cannot heal knows neither
 * question. */
#ifndef ES_APPEND_REMOTE_HEALING_H
#define ES_APPEND_REMOTE_HEALING_H

#include "libcore/files/handle.h"

#define ES_ASK_EXAMINE "examine " /* and the name of a segment, in 16 digits; nobody waits for the answer */
#define ES_ASK_HEAL "heal"        /* answered when all sealed segments were examined, and healed if possible */
#define ES_ASK_EXAMINE_ARCHIVE "archives examine " /* and the hash of a key, likewise */

/* An es_damage_fn that tells the daemon, if one runs and this user may connect to it. */
void es_tell_daemon_of_damage(const esdb *db, uint64_t segment);
/* The same for an archive in the store's own folder. Returns whether the report was sent. */
bool es_tell_daemon_of_damaged_archive(const esdb *db, const char *key);

/* Has the daemon heal the store now, and reports the result as a notice. ESDB_ECORRUPT: damage remains. ESDB_END: no
 * daemon that can heal is running. */
int es_ask_daemon_to_heal(esdb *db, struct esdb_error *err);

#endif
