/* poison.h: after an I/O error a store is poisoned and refuses appends. FORMAT.md section 12. */
#ifndef ES_LOG_POISON_H
#define ES_LOG_POISON_H

#include "libcore/files/handle.h"

/* Handles a failed write to the log: poisons the store if the error leaves in doubt what the disk contains. A refusal,
 * such as a full disk, does not, nor does any of the library's own codes. Returns the code to pass on. */
int es_write_failed(esdb *db, const char *what, int code, struct esdb_error *err);

/* Records an I/O error for all processes: the poison file, the word in the head page, a wake-up. Returns
 * ESDB_EPOISONED. */
int es_poison(esdb *db, const char *what, int code, struct esdb_error *err);

/* Returns ESDB_EPOISONED, with the recorded text, if the store is poisoned, else 0. */
int es_check_poison(esdb *db, struct esdb_error *err);

#endif
