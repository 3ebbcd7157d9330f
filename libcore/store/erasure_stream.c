/* erasure_stream.c: see erasure_stream.h. */
#include "libcore/store/erasure_stream.h"

#include <errno.h>

#include "libcore/append/roll.h"
#include "libcore/base/error.h"

int es_erasure_stream_append(esdb *db, struct esdb_text stream, int64_t version, const char *type,
                             const struct es_buffer *data, struct esdb_error *err) {
    const struct esdb_new_event e = {
        .stream_id = stream, .event_type = fmt_text(type), .data = es_buffer_text(data), .system = true};
    struct esdb_receipt receipt;
    esdb_batch *b = NULL;
    int rc = data->failed || esdb_batch_open(&b) < 0 ? es_fail(err, -ENOMEM, "%s", db->path) : 0;
    if (rc == 0 && version != ESDB_ANY)
        rc = esdb_batch_expect(b, stream, version, err);
    if (rc == 0)
        rc = esdb_batch_add(b, &e, err);
    if (rc == 0)
        rc = esdb_append(db, b, ESDB_USE_RESERVE, &receipt, err);
    if (rc == 0 && db->settings.replicated)
        rc = es_await_visible(db, receipt.frame_index, err);
    esdb_batch_close(b);
    return rc;
}
