#include "libcore/subscription/system_events.h"

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/files/handle.h"
#include "libcore/store/store.h"

int es_system_add(esdb_batch *b, struct esdb_text stream, const char *type, struct esdb_text data,
                  struct esdb_error *err) {
    struct esdb_new_event e = {.stream_id = stream, .event_type = fmt_text(type), .data = data, .system = true};
    return esdb_batch_add(b, &e, err);
}

int es_system_add_next(esdb_batch *b, struct esdb_text stream, int64_t expected, const char *type,
                       struct es_buffer *data, struct esdb_error *err) {
    int rc = es_buffer_check(data);
    if (rc == 0 && expected != ESDB_ANY)
        rc = esdb_batch_expect(b, stream, expected, err);
    if (rc == 0)
        rc = es_system_add(b, stream, type, es_buffer_text(data), err);
    es_buffer_release(data);
    return rc == -ENOMEM ? es_fail(err, rc, "%.*s", (int)stream.len, stream.at) : rc;
}

int es_append_record(esdb *db, struct esdb_text stream, struct esdb_text type, struct es_buffer *data, unsigned flags,
                     struct esdb_error *err) {
    es_put_end(data);
    const struct esdb_new_event e = {
        .stream_id = stream, .event_type = type, .data = es_buffer_text(data), .system = true};
    struct esdb_error why = {0};
    int rc = data->failed ? es_fail(&why, -ENOMEM, "%s", db->path) : es_append_one(db, &e, flags, &why);
    es_buffer_release(data);
    const bool is_for_closed = rc == ESDB_ECONFLICT && fmt_begins(why.stream_id, FMT_POLICY_PREFIX);
    return is_for_closed ? 0 : es_pass_on(err, rc, &why);
}

int es_system_append(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = esdb_append(db, b, flags, out, &why);
    return rc == ESDB_ECONFLICT ? ES_SUB_OVERTAKEN : es_pass_on(err, rc, &why);
}

int es_system_contended(struct esdb_text name, struct esdb_error *err) {
    return es_fail(err, ESDB_EUNAVAILABLE, "%.*s: is being changed by other processes; try again", (int)name.len,
                   name.at);
}
