/* append_parameters.c: see append_parameters.h. */
#include "serve/rest/append_parameters.h"

#include "libcore/archive/archive_set.h"
#include "libcore/base/shell_word.h"
#include "libcore/import/mapping.h"
#include "serve/auth/access.h"
#include "serve/http/server.h"
#include "serve/rest/binary_cloudevent.h"
#include "serve/rest/media_type.h"
#include "serve/rest/seen.h"

#define KEY_MAX 255

void sv_release_append(struct http_append_options *o) {
    es_append_release(&o->request);
    free(o->expected.list);
}

/* ---- the cause ---- */

bool sv_refuse_missing_cause(struct http_request *r) {
    const char *id = sv_parameter(r, "caused-by");

    return sv_problem(r, 404, ES_EXIT_NOT_FOUND,
                      "--caused-by: no event has the id %s; for an event of another store, use -m causation_id=%s", id,
                      ES_SHELL_WORD(id));
}

/* The reason for a failure could name a stream that the client may not read. */
int sv_find_archived_cause(struct http_request *r, const struct esdb_query *q, esdb_cursor **cursor,
                           struct esdb_event *out, struct esdb_error *err) {
    struct esdb_query with_archives = *q;

    with_archives.flags |= ESDB_WITH_ARCHIVES;
    esdb_cursor_close(*cursor);
    *cursor = NULL;

    int rc = esdb_cursor_open(r->db, &with_archives, cursor, NULL);

    while (rc == 0 && (rc = esdb_cursor_next(*cursor, out, NULL)) == 0 && !sv_may(r, ESDB_STREAM_READ, out->stream_id))
        continue;
    if (rc >= 0)
        return rc;
    return es_fail(err, ESDB_EINCOMPLETE,
                   "--caused-by: the cause may be in archives that cannot be read; to do without it, use -m "
                   "causation_id=%s",
                   ES_SHELL_TEXT(q->ids[0]));
}

/* An event that the client may not read does not exist for it. */
bool sv_find_cause(struct http_request *r, struct http_append_options *o) {
    struct esdb_text id = fmt_text(sv_parameter(r, "caused-by"));
    struct esdb_error err = {0};
    struct esdb_event cause;
    struct esdb_query q;
    esdb_cursor *cursor;
    int rc;

    if (!id.at)
        return true;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.ids = &id;
    q.id_count = 1;
    if ((rc = esdb_cursor_open(r->db, &q, &cursor, &err)) != 0)
        return sv_fail(r, rc, &err);
    while ((rc = esdb_cursor_next(cursor, &cause, &err)) == 0 && !sv_may(r, ESDB_STREAM_READ, cause.stream_id))
        continue;
    if (rc == ESDB_END)
        rc = sv_find_archived_cause(r, &q, &cursor, &cause, &err);
    o->lacks_cause = rc == ESDB_END;
    if (rc >= 0)
        rc = es_append_add_cause(&o->request, id, o->lacks_cause ? NULL : &cause, &err);
    esdb_cursor_close(cursor);
    if (rc != 0)
        return sv_fail(r, rc, &err);
    return !o->lacks_cause || o->key || o->request.import.idempotent || o->request.import.source.at ||
           sv_refuse_missing_cause(r);
}

/* ---- the other parameters ---- */

static bool take(struct http_request *r, const struct http_pair *p, struct es_append_arguments *a) {
    int id = sv_find_parameter(r->route, p->name)->id;

    if (es_option_find(sv_fail_if_parameters, p->name)) /* sv_expect_fail_if() takes these later */
        return sv_parameter(r, "fail-if") || sv_invalid(r, "%s requires fail-if", p->name);
    if (!sv_check_value(r, p->name, es_append_take(a, id, p->value, sv_error())))
        return false;
    if (a->timeout_ms > HTTP_WAIT_MAX_MS || a->import.linger_ms > HTTP_WAIT_MAX_MS)
        return sv_invalid(r, "--%s: at most %ds", p->name, HTTP_WAIT_MAX_MS / 1000);
    return true;
}

/* The parser gets such an event in JSON. That its body is the data is also what `raw` says. */
static bool take_binary_cloudevent(struct http_request *r, struct http_append_options *o) {
    struct esdb_import_options *i = &o->request.import;

    o->is_binary_cloudevent = sv_has_cloudevent_headers(r) && !sv_is_cloudevents_type(o->media_type);
    if (!o->is_binary_cloudevent)
        return true;
    if ((i->form != ESDB_IMPORT_JSON && i->form != ESDB_IMPORT_RAW) || i->map_count > 0 || !i->atomic)
        return sv_invalid(r, "with ce- headers, the body is the data of one CloudEvent: json, lines, csv, tsv, map and "
                             "batch cannot be used");
    i->form = ESDB_IMPORT_EVENT;
    i->content_type = fmt_text(NULL);
    return true;
}

/* Clients send all kinds of types by default, so a type decides only if it is specific, and no parameter does. */
static bool take_media_type(struct http_request *r, struct http_append_options *o) {
    struct esdb_import_options *i = &o->request.import;
    const char *type = o->media_type;

    if (o->is_binary_cloudevent || i->form == ESDB_IMPORT_RAW)
        return true;
    if (sv_type_begins(type, "multipart/"))
        return sv_problem(r, 415, ES_EXIT_INVALID,
                          "multipart bodies are not supported; send the file itself, as curl --data-binary @FILE does");
    if (i->form != ESDB_IMPORT_JSON)
        return true;
    if (sv_is_cloudevents_type(type) && !sv_is_json_type(type) && !sv_is_type(type, HTTP_CLOUDEVENTS))
        return sv_problem(r, 415, ES_EXIT_INVALID, "of the formats of CloudEvents, only JSON is supported");
    if (sv_is_type(type, "text/csv"))
        i->form = ESDB_IMPORT_CSV;
    else if (sv_is_type(type, "text/tab-separated-values"))
        i->form = ESDB_IMPORT_TSV;
    return true;
}

static bool check_header_row(struct http_request *r, const struct http_append_options *o) {
    bool is_rows = o->request.import.form == ESDB_IMPORT_CSV || o->request.import.form == ESDB_IMPORT_TSV;

    return !is_rows || !sv_lacks_header_row(o->media_type) ||
           sv_problem(r, 415, ES_EXIT_INVALID, "header=absent is not supported: the first row must name the columns");
}

/* For a missing type, the library would name -t, which is no parameter. */
static bool check_options(struct http_request *r, const struct es_append_arguments *a) {
    const struct esdb_import_options *i = &a->import;
    bool is_json = i->form == ESDB_IMPORT_JSON || i->form == ESDB_IMPORT_EVENT;
    bool is_rows = i->form == ESDB_IMPORT_CSV || i->form == ESDB_IMPORT_TSV;
    struct esdb_error *err = sv_error();

    if (!is_json && !i->event_type.at && i->map_count == 0)
        return sv_invalid(r, "missing event type; use the parameter type=TYPE%s",
                          is_rows ? ", or map one, as in map=event_type=.kind" : "");
    return (esdb_import_options_check(i, err) == 0 && es_append_check_dialect(a, err) == 0) ||
           sv_invalid(r, "%s", err->text);
}

static bool take_key(struct http_request *r, struct http_append_options *o) {
    o->key = sv_header(r, "Idempotency-Key");
    if (!o->key)
        return true;
    if (*o->key == '\0' || strlen(o->key) > KEY_MAX)
        return sv_invalid(r, "Idempotency-Key must have 1 to %d bytes", KEY_MAX);
    return !o->request.import.source.at || sv_invalid(r, "Idempotency-Key and source are mutually exclusive");
}

/* Returns what asks for a single frame, or NULL. */
static const char *single_frame(const struct http_request *r, const struct http_append_options *o) {
    if (sv_header(r, HTTP_SEEN))
        return HTTP_SEEN;
    if (sv_parameter(r, "fail-if"))
        return "fail-if";
    if (o->key)
        return "Idempotency-Key";
    if (o->request.import.source.at)
        return "--source";
    return o->request.import.atomic ? "--atomic" : NULL;
}

/* Unlike the input of the tool, a body is one frame by default. */
static bool choose_frames(struct http_request *r, struct http_append_options *o) {
    struct es_append_arguments *a = &o->request;

    if (a->has_batch && single_frame(r, o))
        return sv_invalid(r, "%s makes one frame: --batch and --linger cannot be used with it", single_frame(r, o));
    if (!a->has_batch && (a->import.skip_bad || a->has_linger))
        return sv_invalid(r, "linger and on-error=skip require batch=N: otherwise the body is one frame");
    a->import.atomic = !a->has_batch;
    return true;
}

bool sv_parse_append(struct http_request *r, struct http_append_options *o) {
    struct es_append_arguments *a = &o->request;

    esdb_import_options_init(&a->import);
    a->import.stream_id = fmt_text(r->names[0]);
    a->timeout_ms = HTTP_LOCK_MS;
    o->media_type = sv_header(r, "Content-Type");
    for (size_t i = 0; i < r->target.pair_count; i++)
        if (!take(r, &r->target.pairs[i], a))
            return false;
    if (!sv_ok(r, es_append_finish(a, sv_error())))
        return false;
    if (es_mapping_gives(&a->import, FMT_KEY_EPOCH_US))
        return sv_problem(r, 403, ES_EXIT_DENIED, "--map epoch_us: the times of events cannot be set over HTTP");
    if (!take_key(r, o) || !choose_frames(r, o) || !take_binary_cloudevent(r, o) || !take_media_type(r, o) ||
        !sv_parse_expected(r, &o->expected))
        return false;
    return check_header_row(r, o) && check_options(r, a);
}
