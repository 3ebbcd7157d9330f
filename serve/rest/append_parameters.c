/* append_parameters.c: see append_parameters.h. */
#include "serve/rest/append_parameters.h"

#include "serve/auth/access.h"
#include "serve/rest/binary_cloudevent.h"
#include "serve/rest/seen.h"

#define KEY_MAX 255

const struct http_parameter sv_append_parameters[] = {
    {"expect", "VERSION", "any, no-stream, exists, N, or STREAM=VERSION", HTTP_MANY},
    {"idempotent", NULL, "events whose ids exist already are not written again", 0},
    {"source", "NAME:POSITION", "exactly once: ids are derived from this, and a repeat writes nothing", 0},
    {"check", NULL, "check events against their schemas, even if these are not enforced", 0},
    {"atomic", NULL, "the whole body in one frame; the default", 0},
    {"batch", "N", "stream the body, of any size, in frames of at most N events", 0},
    {"linger", "TIME", "with batch: how long a frame waits for more of the body; default 50ms", 0},
    {"on-error", "WHAT", "with batch: stop (default) at an invalid event, or skip it", 0},
    {"timeout", "TIME", "how long to wait for a lock, or a cluster's majority; default 5s", 0},
    {"type", "TYPE", "the event type of events that name none", 0},
    {"metadata", "KEY=VALUE", "add to each event's metadata", HTTP_MANY},
    {"tag", "TAG", "add to metadata.tags", HTTP_MANY},
    {"caused-by", "EVENT_ID", "add causation_id, and the correlation_id of that event", 0},
    {"ignore-unknown", NULL, "drop unknown keys instead of refusing them", 0},
    {"lines", NULL, "each line is the data of one event", 0},
    {"raw", NULL, "the whole body is the data of one event", 0},
    {"content-type", "TYPE", "of the data, with lines and raw", 0},
    {"csv", NULL, "a header, then a row for each event", 0},
    {"tsv", NULL, "the same, separated by tabs", 0},
    {"text", "COLUMN", "a column that stays text where it looks like a number", HTTP_MANY},
    {"map", "KEY=PATH", "where other JSON, or a row, has event_type, stream_id, event_id or metadata.NAME", HTTP_MANY},
    {0},
};

void sv_release_append(struct http_append_options *o) {
    es_buffer_release(&o->metadata);
    free(o->expected.list);
    free(o->maps);
    free(o->columns);
}

/* ---- metadata ---- */

static bool use_metadata(struct http_request *r, struct http_append_options *o) {
    o->import.metadata = es_buffer_text(&o->metadata);
    return sv_check_buffer(r, &o->metadata);
}

static bool take_metadata(struct http_request *r, struct http_append_options *o) {
    struct es_buffer tags = {0};
    const char *value, *equals;
    bool is_valid = true;

    for (size_t at = 0; (value = sv_next_parameter(r, "metadata", &at)) != NULL;) {
        if (!(equals = strchr(value, '=')) || equals == value)
            return sv_invalid(r, "--metadata: '%s' must be KEY=VALUE", value);
        if (!es_object_add_text(&o->metadata, (struct esdb_text){value, (size_t)(equals - value)},
                                fmt_text(equals + 1)))
            return sv_invalid(r, "--metadata: '%s' names a key that was given before", value);
    }
    for (size_t at = 0; is_valid && (value = sv_next_parameter(r, "tag", &at)) != NULL;)
        if ((is_valid = *value != '\0' || sv_invalid(r, "--tag: is empty")))
            es_array_add_text(&tags, fmt_text(value));
    if (is_valid && tags.len > 0 && !es_object_add_json(&o->metadata, fmt_text("tags"), es_buffer_text(&tags)))
        is_valid = sv_invalid(r, "-m tags=...: use --tag alone");
    o->metadata.failed |= tags.failed;
    es_buffer_release(&tags);
    return is_valid && use_metadata(r, o);
}

bool sv_refuse_missing_cause(struct http_request *r) {
    const char *id = sv_parameter(r, "caused-by");

    return sv_problem(r, 404, ES_EXIT_NOT_FOUND,
                      "--caused-by: no event has the id %s; of one in another store: -m causation_id=%s", id, id);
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
    if (!es_object_add_text(&o->metadata, fmt_text("causation_id"), id))
        return sv_invalid(r, "-m causation_id=...: --caused-by gives it");
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.ids = &id;
    q.id_count = 1;
    if ((rc = esdb_cursor_open(r->db, &q, &cursor, &err)) != 0)
        return sv_fail(r, rc, &err);
    while ((rc = esdb_cursor_next(cursor, &cause, &err)) == 0 && !sv_may(r, ESDB_STREAM_READ, cause.stream_id))
        continue;
    if (rc == 0)
        es_object_add_correlation(&o->metadata, &cause);
    esdb_cursor_close(cursor);
    if (!use_metadata(r, o))
        return false;
    o->lacks_cause = rc == ESDB_END;
    if (o->lacks_cause)
        return o->key || o->import.idempotent || o->import.source.at || sv_refuse_missing_cause(r);
    return rc == 0 || sv_fail(r, rc, &err);
}

/* ---- the form of the body ---- */

static bool take_form(struct http_request *r, struct esdb_import_options *i) {
    static const struct {
        const char *name;
        enum esdb_import_form form;
    } forms[] = {
        {"lines", ESDB_IMPORT_LINES}, {"raw", ESDB_IMPORT_RAW}, {"csv", ESDB_IMPORT_CSV}, {"tsv", ESDB_IMPORT_TSV}};

    for (size_t k = 0; k < sizeof forms / sizeof *forms; k++) {
        if (!sv_parameter(r, forms[k].name))
            continue;
        if (i->form != ESDB_IMPORT_JSON)
            return sv_invalid(r, "--lines, --raw, --csv and --tsv are mutually exclusive");
        i->form = forms[k].form;
    }
    i->content_type = fmt_text(sv_parameter(r, "content-type"));
    i->event_type = fmt_text(sv_parameter(r, "type"));
    i->ignore_unknown = sv_parameter(r, "ignore-unknown");
    if (i->content_type.at && i->content_type.len == 0)
        return sv_invalid(r, "--content-type: is empty");
    return !i->event_type.at || i->event_type.len > 0 || sv_invalid(r, "--type: the event type is empty");
}

static bool take_maps(struct http_request *r, struct http_append_options *o) {
    struct esdb_import_options *i = &o->import;
    const char *value, *equals;

    for (size_t at = 0; (value = sv_next_parameter(r, "map", &at)) != NULL;) {
        if (!(equals = strchr(value, '=')))
            return sv_invalid(r, "--map: '%s' must be KEY=PATH, as in event_type=.kind", value);
        if (strncmp(value, "epoch_us=", 9) == 0)
            return sv_deny(r, "--map epoch_us: the times of events cannot be set over HTTP");
        i->maps = o->maps = sv_grow(o->maps, (i->map_count + 1) * sizeof *o->maps);
        o->maps[i->map_count++] = (struct esdb_import_map){{value, (size_t)(equals - value)}, fmt_text(equals + 1)};
    }
    for (size_t at = 0; (value = sv_next_parameter(r, "text", &at)) != NULL;) {
        i->text_columns = o->columns = sv_grow(o->columns, (i->text_column_count + 1) * sizeof *o->columns);
        o->columns[i->text_column_count++] = fmt_text(value);
    }
    return true;
}

/* The parser gets such an event in JSON. That its body is the data is also what `raw` says. */
static bool take_binary_cloudevent(struct http_request *r, struct http_append_options *o) {
    struct esdb_import_options *i = &o->import;

    o->is_binary_cloudevent = sv_is_binary_cloudevent(r);
    if (!o->is_binary_cloudevent)
        return true;
    if ((i->form != ESDB_IMPORT_JSON && i->form != ESDB_IMPORT_RAW) || i->map_count > 0 || !i->atomic)
        return sv_invalid(r, "with ce-specversion, the body is the data of one CloudEvent: lines, csv, tsv, map and "
                             "batch cannot be used");
    i->form = ESDB_IMPORT_JSON;
    i->content_type = fmt_text(NULL);
    return true;
}

/* ---- frames and retries ---- */

static bool take_retries(struct http_request *r, struct http_append_options *o) {
    const char *source = sv_parameter(r, "source"), *colon = source ? strrchr(source, ':') : NULL;
    struct esdb_import_options *i = &o->import;

    i->idempotent = sv_parameter(r, "idempotent");
    if (source && (!colon || colon == source || !es_digits_parse(fmt_text(colon + 1), &i->source_position)))
        return sv_invalid(r, "--source: '%s' must be NAME:POSITION", source);
    if (source && colon - source > 255)
        return sv_invalid(r, "--source: the name is longer than 255 bytes");
    if (source)
        i->source = (struct esdb_text){source, (size_t)(colon - source)};
    if (!(o->key = sv_header(r, "Idempotency-Key")))
        return true;
    if (*o->key == '\0' || strlen(o->key) > KEY_MAX)
        return sv_invalid(r, "Idempotency-Key must have 1 to %d bytes", KEY_MAX);
    return !source || sv_invalid(r, "Idempotency-Key and source are mutually exclusive");
}

static bool take_frames(struct http_request *r, struct http_append_options *o) {
    const char *on_error = sv_parameter(r, "on-error");
    struct esdb_import_options *i = &o->import;
    uint64_t batch = i->batch_events, linger_ms = i->linger_ms;

    o->timeout_ms = HTTP_LOCK_MS;
    if (!sv_number(r, "batch", 1, 1u << 20, &batch) || !sv_milliseconds(r, "linger", HTTP_WAIT_MAX_MS, &linger_ms) ||
        !sv_milliseconds(r, "timeout", HTTP_WAIT_MAX_MS, &o->timeout_ms))
        return false;
    if (on_error && strcmp(on_error, "stop") != 0 && strcmp(on_error, "skip") != 0)
        return sv_invalid(r, "--on-error: invalid value '%s'; use stop, skip", on_error);
    i->batch_events = (uint32_t)batch;
    i->linger_ms = (uint32_t)linger_ms;
    i->skip_bad = on_error && strcmp(on_error, "skip") == 0;
    i->atomic = !sv_parameter(r, "batch");
    if (i->atomic && (i->skip_bad || sv_parameter(r, "linger")))
        return sv_invalid(r, "linger and on-error=skip require batch=N: otherwise the body is one frame");
    if (!i->atomic && sv_header(r, HTTP_SEEN))
        return sv_invalid(r, HTTP_SEEN " makes one frame: --batch and --linger cannot be used with it");
    if (!i->atomic && (i->source.at || o->key || sv_parameter(r, "atomic")))
        return sv_invalid(r, "%s makes one frame: --batch and --linger cannot be used with it",
                          o->key         ? "Idempotency-Key"
                          : i->source.at ? "--source"
                                         : "--atomic");
    return true;
}

bool sv_parse_append(struct http_request *r, struct http_append_options *o) {
    struct esdb_error err;

    err.code = 0;
    esdb_import_options_init(&o->import);
    o->import.stream_id = fmt_text(r->names[0]);
    return take_form(r, &o->import) && take_maps(r, o) && take_metadata(r, o) && take_retries(r, o) &&
           take_frames(r, o) && take_binary_cloudevent(r, o) && sv_parse_expected(r, &o->expected) &&
           (esdb_import_options_check(&o->import, &err) == 0 || sv_invalid(r, "%s", err.text));
}
