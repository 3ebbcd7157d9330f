/* event_options.c: see event_options.h. */
#include "cmd/append/event_options.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/append/append_remote.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"

void cmd_event_options_release(struct cmd_event_options *e) {
    cmd_object_release(&e->data);
    cmd_object_release(&e->metadata);
    cmd_object_release(&e->tags);
    cmd_object_release(&e->event);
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

void cmd_event_option(struct cmd_event_options *e, const struct cmd_args *args, int id) {
    switch (id) {
    case CMD_OPT_TEXT:
        if (!strchr(args->value, '=')) {
            e->columns = cmd_grow(e->columns, (e->column_count + 1) * sizeof *e->columns);
            e->columns[e->column_count++] = fmt_text(args->value);
            break;
        } /* fall through */
    case 'd':
        cmd_object_add_option(&e->data, args, id == 'd');
        e->given = "-d";
        break;
    case CMD_OPT_DATA_JSON:
        e->data_json = check_json(&(struct cmd_args){.option = args->option, .value = once(e->data_json, args)});
        e->given = "--data-json";
        break;
    case CMD_OPT_NO_DATA:
        e->no_data = true;
        e->given = "--no-data";
        break;
    case CMD_OPT_EVENT_ID:
        e->event_id = once(e->event_id, args);
        break;
    case CMD_OPT_TAG:
        cmd_array_add(&e->tags, fmt_text(once(NULL, args)));
        break;
    case CMD_OPT_CAUSED_BY:
        e->caused_by = once(e->caused_by, args);
        break;
    case 'm':
        cmd_object_add_option(&e->metadata, args, false);
        break;
    }
}

static struct esdb_text stripped(const char *json, char *room) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    fmt_json_scan(json, strlen(json), &v, &err);
    return (struct esdb_text){room, fmt_json_strip(&v, room)};
}

/* False: the object already has the key. */
static bool add_string(struct cmd_object *o, const char *key, struct esdb_text string) {
    char *json = cmd_alloc(6 * string.len + 2);
    size_t len = fmt_json_escape(string.at, string.len, json + 1);
    bool added;

    json[0] = json[len + 1] = '"';
    added = cmd_object_add(o, fmt_text(key), (struct esdb_text){json, len + 2});
    free(json);
    return added;
}

void cmd_event_options_check(struct cmd_event_options *e) {
    char *room = e->data_json ? cmd_alloc(strlen(e->data_json)) : NULL;

    if (e->tags.text.at && !cmd_object_add(&e->metadata, fmt_text("tags"), e->tags.text))
        cmd_usage_error("-m tags=... cannot be used with --tag");
    if ((e->data.text.at != NULL) + (e->data_json != NULL) + e->no_data > 1)
        cmd_usage_error("-d or --text, --data-json and --no-data are mutually exclusive");
    if (e->event_id && !e->given)
        cmd_usage_error("--event-id requires -d, --data-json or --no-data");
    if (e->event_id)
        add_string(&e->event, "event_id", fmt_text(e->event_id));
    if (e->data_json)
        cmd_object_add(&e->event, fmt_text("data"), stripped(e->data_json, room));
    else if (e->data.text.at)
        cmd_object_add(&e->event, fmt_text("data"), e->data.text);
    else if (e->no_data && !e->event.text.at)
        e->event.text = fmt_text("{}");
    free(room);
}

/* Adds the correlation id of the cause or, if there is none, the id of the cause. -m correlation_id=... takes
 * precedence. */
static void add_correlation(struct cmd_event_options *e, const struct esdb_event *cause) {
    struct esdb_text value;

    if (!fmt_json_member(cause->metadata, fmt_text("correlation_id"), &value) || *value.at == 'n')
        add_string(&e->metadata, "correlation_id", cause->event_id);
    else if (*value.at == '"')
        cmd_object_add(&e->metadata, fmt_text("correlation_id"), value);
    else /* a number is stored as a string */
        add_string(&e->metadata, "correlation_id", value);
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
    if (!add_string(&e->metadata, "causation_id", id))
        cmd_usage_error("-m causation_id=... cannot be used with --caused-by");
    if (rc == 0)
        add_correlation(e, &cause);
    esdb_cursor_close(cursor);
    *is_gone = rc == ESDB_END;
    return *is_gone ? 0 : cmd_report(rc, &err);
}
