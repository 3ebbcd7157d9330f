/* small_fold.c: see small_fold.h. */
#include "serve/rest/small_fold.h"

#include <stdatomic.h>

#include "format/text/json.h"
#include "libcore/base/warning.h"
#include "serve/auth/access.h"
#include "serve/rest/query.h"

#define PARAMETERS "reduce init upcast absent seen consistent wait-for"
#define EVENTS_MAX 1000u
#define BYTES_MAX (1u << 20)
#define JQ_MS 50u  /* a program that needs more gets its full time from the tool */
#define AT_ONCE 4u /* half of the readers, so that slow programs cannot hold up other requests */

static bool is_plain(const struct http_request *r) {
    const char *absent = sv_parameter(r, "absent");
    struct fmt_json_value value;
    struct fmt_json_error wrong;

    if (!fmt_begins(r->route->tool, "esdb-fold"))
        return false;
    for (size_t i = 0; i < r->target.pair_count; i++) {
        const char *name = r->target.pairs[i].name;
        size_t after = i + 1;

        if (!es_has_word(PARAMETERS, name) || sv_next_parameter(r, name, &after))
            return false;
    }
    return !absent || fmt_json_scan(absent, strlen(absent), &value, &wrong) == FMT_JSON_OK;
}

static bool is_small(esdb *db, const struct esdb_query *q) {
    struct esdb_event e;
    esdb_cursor *c = NULL;
    size_t bytes = 0;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &c, NULL);

    while (rc == 0 && bytes <= BYTES_MAX) {
        rc = esdb_cursor_next(c, &e, NULL);
        if (rc == 0)
            bytes += e.data.len + e.metadata.len;
    }
    esdb_cursor_close(c);
    return rc == ESDB_END;
}

static bool put_state(struct http_request *r, const struct esdb_query *q) {
    const char *program = sv_parameter(r, "reduce");
    const struct esdb_fold_options o = {.kind = program ? ESDB_FOLD_REDUCE : ESDB_FOLD_TAGGED,
                                        .flags =
                                            sv_may(r, ESDB_SNAPSHOT_READ, q->streams[0]) ? 0 : ESDB_FOLD_ALL_EVENTS,
                                        .program = fmt_text(program),
                                        .init = fmt_text(sv_parameter(r, "init")),
                                        .timeout_ms = JQ_MS};
    struct esdb_error err = {0};
    struct esdb_fold_result result;
    struct esdb_stream_info now;
    /* After a warning the tool folds again, and gives it with its advice. */
    struct es_audience trial = {.silenced = es_audience()->silenced}, *client = es_audience_swap(&trial);
    esdb_fold *f = NULL;
    int rc = esdb_fold_open(&o, &f, &err);

    es_jq_warn_of_environment(o.program, NULL);
    if (rc == 0)
        rc = esdb_fold_read(f, r->db, q, &err);
    if (rc == 0) /* it may have been deleted meanwhile */
        rc = esdb_stream_info(r->db, q->streams[0], &now, &err);
    bool is_done =
        rc == 0 && esdb_fold_next(f, &result, &err) == 0 && trial.heard == 0 && result.state.len <= BYTES_MAX;

    if (is_done) {
        es_buffer_add_text(&r->out, result.state);
        es_buffer_add_string(&r->out, "\n");
    }
    esdb_fold_close(f);
    es_audience_swap(client);
    return is_done;
}

bool sv_fold_small(struct http_request *r, const struct esdb_stream_info *info) {
    static atomic_uint running;
    const struct esdb_text stream = fmt_text(r->names[0]);
    struct esdb_query q;

    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.flags = ESDB_LITERAL;
    q.to_version = info->last_version;
    if (!is_plain(r) || info->count == 0 || info->count > EVENTS_MAX || !is_small(r->db, &q))
        return false;
    if (sv_parameter(r, "upcast"))
        q.flags |= ESDB_UPCAST;
    unsigned others = running++;
    bool is_done = others < AT_ONCE && put_state(r, &q);

    running--;
    return is_done;
}
