#include "libcore/ops/importing.h"

#include "libcore/append/append_wire.h"
#include "libcore/base/error.h"
#include "libcore/import/import.h"

void es_import_require_cause(esdb_import *i, bool is_gone) {
    es_framer_require_cause(es_import_framer(i), is_gone);
}

int es_import_open_remote(const struct es_remote_store *store, const struct esdb_import_options *o, esdb_import **out,
                          struct esdb_error *err) {
    if (o->system)
        return es_fail(err, ESDB_EUSAGE,
                       "--system cannot be used with an address: system streams decide whom a store trusts, so no "
                       "grant covers them; copy the store on its host");
    if (o->resume)
        return es_fail(err, ESDB_EUSAGE,
                       "--resume cannot be used with an address: its progress is kept in a system stream, which no "
                       "grant covers; use --idempotent with ids from the input, or import on the store's host");
    if (es_import_keeps_times(o))
        return es_fail(err, ESDB_EUSAGE,
                       "%s cannot be used with an address: a time from a client would bound those of all later "
                       "events; keep it in the data, or import on the store's host",
                       o->preserve ? "--preserve" : "--map epoch_us");
    int rc = es_import_open(NULL, store, o, out, err);

    if (rc == 0)
        es_import_framer(*out)->bytes_max = store->frame_bytes_max;
    return rc;
}

int es_remote_request(const esdb_batch *b, unsigned flags, uint32_t timeout_ms, struct es_buffer *out) {
    struct es_append_request r = {.flags = flags & (ESDB_IDEMPOTENT | ESDB_IDEMPOTENT_ANYWHERE),
                                  .timeout_ms = timeout_ms};

    return es_append_encode(&r, b, out);
}

int es_remote_answer(struct esdb_text answer, esdb_batch *b, struct esdb_receipt *out, struct esdb_error *err) {
    return es_answer_decode((const unsigned char *)answer.at, answer.len, b, out, err);
}

bool es_remote_may_repeat(const esdb_batch *b) {
    return !b->keeps;
}
