/* import.h: what esdb-append needs of an import besides esdb/imports.h. */
#ifndef ES_IMPORT_H
#define ES_IMPORT_H

#include "libcore/esdb.h"

/* See es_ingest_require_cause() and, if the cause is gone, es_ingest_expect_repeat(). Call before the first input. */
void es_import_require_cause(esdb_import *i, bool is_gone);

#endif
