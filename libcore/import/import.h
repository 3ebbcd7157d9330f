/* import.h: what ops/ needs of an import besides esdb/imports.h. */
#ifndef ES_IMPORT_H
#define ES_IMPORT_H

#include "libcore/import/framer.h"

/* esdb_import_open(), where one of db and remote is NULL. */
int es_import_open(esdb *db, const struct es_remote_store *remote, const struct esdb_import_options *o,
                   esdb_import **out, struct esdb_error *err);

struct es_framer *es_import_framer(esdb_import *i);

/* Makes the import sort its input; the options must allow that. Call before the first input. esdb_import_close() reports a
 * failure. */
void es_import_begin_sorting(esdb_import *i, const struct es_sorting *sorting);

/* Returns whether the events get their times from the input. */
bool es_import_keeps_times(const struct esdb_import_options *o);

#endif
