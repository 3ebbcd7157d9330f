/* stopped_imports.h: remembers which imports have stopped at an error, for esdb-doctor. FORMAT.md, "Imports".
 *
 * The log cannot tell such an import from one whose source is idle, since neither appends anything. So a run that fails leaves
 * a derived file, which the next good run removes. It has no message, since that may quote data that will be erased. */
#ifndef ES_OPS_STOPPED_IMPORTS_H
#define ES_OPS_STOPPED_IMPORTS_H

#include "libcore/esdb.h"

/* Records the exit status of the import with that name for --resume; 0: it works. Writes only if that is news, and ignores
 * failures, which must not hide the import's own. `refusals` is empty, or has strings that each end in NUL: the working
 * directory, the arguments of esdb-append, and the paths of the files that are refused. */
void es_import_note_status(const esdb *db, const char *name, int status, struct esdb_text refusals);

/* The texts are valid during the call. */
struct es_stopped_import {
    const char *name;
    const char *file; /* in tables/ */
    int status;
    uint64_t since_us;
    struct esdb_text refusals; /* a NUL follows, even if the file is damaged */
};

typedef void (*es_on_stopped_import)(void *context, const struct es_stopped_import *import);
int es_each_stopped_import(const esdb *db, es_on_stopped_import fn, void *context, struct esdb_error *err);

#endif
