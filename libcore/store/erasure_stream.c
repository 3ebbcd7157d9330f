/* erasure_stream.c: see erasure_stream.h. */
#include "libcore/store/erasure_stream.h"

#include <errno.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/files/handle.h"
#include "libcore/store/visible_append.h"

int es_erasure_stream_append(esdb *db, struct esdb_text stream, int64_t version, const char *type,
                             const struct es_buffer *data, struct esdb_error *err) {
    const struct esdb_new_event e = {
        .stream_id = stream, .event_type = fmt_text(type), .data = es_buffer_text(data), .system = true};
    esdb_batch *b = NULL;
    int rc = data->failed || esdb_batch_open(&b) < 0 ? es_fail(err, -ENOMEM, "%s", db->path) : 0;
    if (rc == 0 && version != ESDB_ANY)
        rc = esdb_batch_expect(b, stream, version, err);
    if (rc == 0)
        rc = esdb_batch_add(b, &e, err);
    if (rc == 0)
        rc = es_append_visibly(db, b, err);
    esdb_batch_close(b);
    return rc;
}
