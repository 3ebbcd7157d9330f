/* stamp.c: attributes the events of a batch to the client that has sent them. See audit.h. */
#include "libcore/batch/stamp.h"

#include "format/system_streams.h"
#include "libcore/batch/batch.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"

#define STAMP_KEY "authid" /* as in the Auth Context extension of CloudEvents */

const char *sv_sender(const struct http_request *r) {
    const esdb_token *token = sv_guard->token(r);

    if (token)
        return esdb_token_link(token, 0)->issuer;
    return sv_options.without_token ? "anonymous" : "local";
}

const char *sv_why_no_stamp(struct esdb_text metadata) {
    return sv_options.stamps && !es_can_stamp(metadata) ? ES_STAMP_NEEDS_OBJECT : NULL;
}

static bool stamp(struct http_request *r, esdb_batch *b) {
    struct esdb_error *err = sv_error();
    int rc = es_batch_stamp(b, STAMP_KEY, sv_sender(r), err);

    if (rc == ESDB_EUSAGE)
        return sv_problem(r, 413, ES_EXIT_INVALID, "%s", err->text);
    return rc == -ENOMEM ? sv_unavailable(r, "out of memory") : sv_ok(r, rc);
}

bool sv_attribute(struct http_request *r, esdb_batch *b) {
    for (uint32_t i = 0; sv_options.access_log && i < es_batch_streams(b); i++) {
        struct esdb_text name = es_batch_name(b, es_batch_stream_at(b, i));

        if (!fmt_is_system(name))
            sv_log_name(r, ESDB_STREAM_APPEND, name);
    }
    return !sv_options.stamps || stamp(r, b);
}
