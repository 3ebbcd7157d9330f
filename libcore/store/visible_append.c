/* visible_append.c: see visible_append.h. */
#include "libcore/store/visible_append.h"

#include "libcore/append/roll.h"

int es_append_visibly(esdb *db, esdb_batch *b, struct esdb_error *err) {
    struct esdb_receipt receipt;
    const int rc = esdb_append(db, b, ESDB_USE_RESERVE, &receipt, err);
    return rc == 0 && db->settings.replicated ? es_await_visible(db, receipt.frame_index, err) : rc;
}
