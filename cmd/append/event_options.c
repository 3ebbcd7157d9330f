/* event_options.c: see event_options.h. */
#include "cmd/append/event_options.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/append/append_remote.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/base/json_object.h"
#include "libcore/request/append_options.h"
#include "libcore/request/value.h"

void cmd_event_options_release(struct cmd_event_options *e) {
    es_buffer_release(&e->data);
    es_buffer_release(&e->metadata);
    es_buffer_release(&e->tags);
    es_buffer_release(&e->event);
    free(e->columns);
}

static const char *once(const char *earlier, const struct cmd_args *args) {
    if (earlier)
        cmd_usage_error("%s is given twice", args->option);
    if (*args->value == '\0')
        cmd_usage_error("%s: is empty", args->option);
    if (!fmt_utf8_valid(args->value, strlen(args->value), NULL))
        cmd_usage_error("%s: '%s' is not valid UTF-8", args->option, args->value);
    return args->value;
}

static const char *check_json(const struct cmd_args *args) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    if (fmt_json_scan(args->value, strlen(args->value), &v, &err) != FMT_JSON_OK)
        cmd_usage_error("%s: byte %zu: invalid JSON: %s", args->option, err.offset + 1, err.what);
    return args->value;
}

/* Returns whether the text is a JSON number, true, false or null. */
static bool is_scalar(struct esdb_text text) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    return fmt_json_scan(text.at, text.len, &v, &err) == FMT_JSON_OK && v.len == text.len && !strchr("{[\"", v.kind);
}

/* Adds the KEY=VALUE of the current option as a string; `typed`: a scalar keeps its type. */
static void add_pair(struct es_buffer *object, const struct cmd_args *args, bool typed) {
    struct esdb_error err = {0};
    struct esdb_text key, value;

    if (typed && *args->value == '{')
        cmd_usage_error("%s takes KEY=VALUE; use --data-json for JSON", args->option);
    if (es_parse_pair(args->value, &key, &value, &err) != 0)
        cmd_usage_error("%s: %s", args->option, err.text);
    once(NULL, args);
    if (!(typed && is_scalar(value) ? es_object_add_json(object, key, value) : es_object_add_text(object, key, value)))
        cmd_usage_error("%s: '%s' repeats a key", args->option, args->value);
}

void cmd_event_option(struct cmd_event_options *e, const struct cmd_args *args, int id) {
    switch (id) {
    case OPT_TEXT:
        if (!strchr(args->value, '=')) {
            e->columns = cmd_grow(e->columns, (e->column_count + 1) * sizeof *e->columns);
            e->columns[e->column_count++] = fmt_text(args->value);
            break;
        } /* fall through */
    case 'd':
        add_pair(&e->data, args, id == 'd');
        e->given = "-d";
        break;
    case OPT_DATA_JSON:
        e->data_json = check_json(&(struct cmd_args){.option = args->option, .value = once(e->data_json, args)});
        e->given = "--data-json";
        break;
    case OPT_NO_DATA:
        e->no_data = true;
        e->given = "--no-data";
        break;
    case OPT_EVENT_ID:
        e->event_id = once(e->event_id, args);
        break;
    case OPT_TAG:
        es_array_add_text(&e->tags, fmt_text(once(NULL, args)));
        break;
    case OPT_CAUSED_BY:
        e->caused_by = once(e->caused_by, args);
        break;
    case 'm':
        add_pair(&e->metadata, args, false);
        break;
    }
}

static struct esdb_text stripped(const char *json, char *room) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    fmt_json_scan(json, strlen(json), &v, &err);
    return (struct esdb_text){room, fmt_json_strip(&v, room)};
}

void cmd_event_options_check(struct cmd_event_options *e) {
    char *room = e->data_json ? cmd_alloc(strlen(e->data_json)) : NULL;

    if (e->tags.len > 0 && !es_object_add_json(&e->metadata, fmt_text("tags"), es_buffer_text(&e->tags)))
        cmd_usage_error("-m tags=... cannot be used with --tag");
    if ((e->data.len > 0) + (e->data_json != NULL) + e->no_data > 1)
        cmd_usage_error("-d or --text, --data-json and --no-data are mutually exclusive");
    if (e->event_id && !e->given)
        cmd_usage_error("--event-id requires -d, --data-json or --no-data");
    if (e->event_id)
        es_object_add_text(&e->event, fmt_text("event_id"), fmt_text(e->event_id));
    if (e->data_json)
        es_object_add_json(&e->event, fmt_text("data"), stripped(e->data_json, room));
    else if (e->data.len > 0)
        es_object_add_json(&e->event, fmt_text("data"), es_buffer_text(&e->data));
    else if (e->no_data && e->event.len == 0)
        es_buffer_add_string(&e->event, "{}");
    free(room);
    if (e->data.failed || e->metadata.failed || e->tags.failed || e->event.failed)
        exit(cmd_finish(cmd_report(-ENOMEM, &(struct esdb_error){0})));
}

/* Close *cursor even after a failure. */
static int find(esdb *db, struct esdb_text id, esdb_cursor **cursor, struct esdb_event *out, struct esdb_error *err) {
    struct esdb_query q;
    int rc;

    if (!db) {
        out->event_id = id;
        return cmd_remote_find(id, "correlation_id", &out->metadata, err);
    }
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.ids = &id;
    q.id_count = 1;
    rc = esdb_cursor_open(db, &q, cursor, err);
    return rc != 0 ? rc : esdb_cursor_next(*cursor, out, err);
}

int cmd_event_find_cause(struct cmd_event_options *e, esdb *db, bool *is_gone) {
    struct esdb_text id = fmt_text(e->caused_by);
    struct esdb_error err = {0};
    struct esdb_event cause;
    esdb_cursor *cursor = NULL;
    int rc;

    if (!e->caused_by)
        return 0;
    rc = find(db, id, &cursor, &cause, &err);
    if (!es_object_add_text(&e->metadata, fmt_text("causation_id"), id))
        cmd_usage_error("-m causation_id=... cannot be used with --caused-by");
    if (rc == 0)
        es_object_add_correlation(&e->metadata, &cause);
    esdb_cursor_close(cursor);
    if (e->metadata.failed)
        rc = -ENOMEM;
    *is_gone = rc == ESDB_END;
    return *is_gone ? 0 : cmd_report(rc, &err);
}
