/* event_options.c: see event_options.h. */
#include "cmd/append/event_options.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/append/append_remote.h"
#include "cmd/process/served.h"
#include "cmd/select/archive_option.h"
#include "format/text/json.h"
#include "libcore/base/json_object.h"
#include "libcore/base/shell_word.h"

void cmd_event_options_release(struct cmd_event_options *e) {
    es_buffer_release(&e->data);
    es_buffer_release(&e->event);
}

static const char *check_text(const struct cmd_given *g) {
    struct esdb_error err = {0};

    cmd_check_argument(g, es_parse_text(g->value, &err), &err);
    return g->value;
}

static const char *check_json(const struct cmd_given *g) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    if (fmt_json_scan(check_text(g), strlen(g->value), &v, &err) != FMT_JSON_OK)
        cmd_usage_error("%s: byte %zu: invalid JSON: %s", g->option, err.offset + 1, err.what);
    return g->value;
}

static bool is_json(const char *text) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    return fmt_json_scan(text, strlen(text), &v, &err) == FMT_JSON_OK;
}

/* Returns whether the text is a JSON number, true, false or null. */
static bool is_scalar(struct esdb_text text) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    return fmt_json_scan(text.at, text.len, &v, &err) == FMT_JSON_OK && v.len == text.len && !strchr("{[\"", v.kind);
}

/* Adds the KEY=VALUE of an option as a string; `typed`: a scalar keeps its type. */
static void add_pair(struct es_buffer *object, const struct cmd_given *g, bool typed) {
    struct esdb_error err = {0};
    struct esdb_text key, value;

    cmd_check_argument(g, es_parse_pair(g->value, &key, &value, &err), &err);
    check_text(g);
    if (!(typed && is_scalar(value) ? es_object_add_json(object, key, value) : es_object_add_text(object, key, value)))
        cmd_usage_error("%s: '%s' repeats a key", g->option, g->value);
}

/* Other programs read more into KEY=VALUE than a field with a scalar. */
static void hint_at_object(const struct cmd_given *g) {
    int key_len = (int)strcspn(g->value, "=");
    const char *value = g->value + key_len + 1;
    struct fmt_json_error err;
    struct fmt_json_value v;

    if (memchr(g->value, '.', (size_t)key_len) || value[-2] == ':')
        es_hint("\"%.*s\" is stored as one key; for nested data, give a JSON object, as in -d '{\"a\":{\"b\":1}}'",
                key_len, g->value);
    else if (fmt_json_scan(value, strlen(value), &v, &err) == FMT_JSON_OK && strchr("{[", v.kind))
        es_hint("the value of %.*s is stored as text; for nested data, give a JSON object, as in -d '{\"a\":[1,2]}'",
                key_len, g->value);
}

/* A hexadecimal id like 19360e42 is a valid number too, which jq prints as 1.936e+46. */
static void hint_at_id(const struct cmd_given *g) {
    int key_len = (int)strcspn(g->value, "=");
    const char *value = g->value + key_len + 1;

    if (is_scalar(fmt_text(value)) && value[strspn(value, "0123456789eE")] == '\0' && strpbrk(value, "eE"))
        es_hint("the value of %.*s is stored as a number with an exponent; if it is an id, use --text %s", key_len,
                g->value, ES_SHELL_WORD(g->value));
}

/* In curl and HTTPie, KEY=@FILE reads the file. */
static void hint_at_file(const struct cmd_given *g) {
    int key_len = (int)strcspn(g->value, "=");
    const char *value = g->value + key_len + 1;
    struct stat st;

    if (*value != '@' || !es_is_watched() || cmd_is_served() || stat(value + 1, &st) != 0 || !S_ISREG(st.st_mode))
        return;
    es_hint("the text %s is stored, and not the file; for its content, use --text %s=\"$(cat %s)\"",
            ES_SHELL_WORD(value), ES_SHELL_TEXT(((struct esdb_text){g->value, (size_t)key_len})),
            ES_SHELL_OPERAND(value + 1));
}

static void add_data(struct es_buffer *data, const struct cmd_given *g) {
    struct esdb_error err = {0};
    int rc = es_append_take_object(data, g->value, &err);
    bool is_pair = strchr(g->value, '=') != NULL;

    if (rc != ESDB_END) {
        cmd_check_argument(g, rc, &err);
        return;
    }
    if (*g->value == '{') /* a key cannot begin like this, so say what is wrong with the object */
        check_json(g);
    if (!is_pair && (*g->value == '@' || strcmp(g->value, "-") == 0))
        cmd_usage_error("%s reads no file; use --json <FILE instead, or --raw <FILE if it is not JSON", g->option);
    if (is_json(g->value) || (!is_pair && (*g->value == '[' || *g->value == '"')))
        cmd_usage_error("%s takes KEY=VALUE or a JSON object; use --data-json for other JSON", g->option);
    add_pair(data, g, true);
    hint_at_object(g);
    hint_at_id(g);
    hint_at_file(g);
}

bool cmd_event_option(struct cmd_event_options *e, const struct cmd_given *g) {
    int id = g->row->id;

    if (id == 'd') {
        add_data(&e->data, g);
        e->given = "-d";
    } else if (id == OPT_TEXT && strchr(g->value, '=')) {
        add_pair(&e->data, g, false);
        e->given = "-d";
    } else if (id == OPT_DATA_JSON) {
        e->data_json = check_json(g);
        e->given = "--data-json";
    } else if (id == OPT_NO_DATA) {
        e->no_data = true;
        e->given = "--no-data";
    } else if (id == OPT_EVENT_ID) {
        e->event_id = check_text(g);
    } else if (id == OPT_CAUSED_BY) {
        e->caused_by = check_text(g);
    } else {
        return false;
    }
    return true;
}

static struct esdb_text stripped(const char *json, char *room) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    (void)fmt_json_scan(json, strlen(json), &v, &err); /* it was validated as an option */
    return (struct esdb_text){room, fmt_json_strip(&v, room)};
}

void cmd_event_options_check(struct cmd_event_options *e) {
    char *room = e->data_json ? cmd_alloc(strlen(e->data_json)) : NULL;

    if ((e->data.len > 0) + (e->data_json != NULL) + e->no_data > 1)
        cmd_usage_error("-d or --text, --data-json and --no-data are mutually exclusive; use only one of them");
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
    if (e->data.failed || e->event.failed)
        exit(cmd_finish(cmd_report(-ENOMEM, &(struct esdb_error){0})));
}

static int find_first(esdb *db, const struct esdb_query *q, esdb_cursor **cursor, struct esdb_event *out,
                      struct esdb_error *err) {
    esdb_cursor_close(*cursor);
    *cursor = NULL;

    const int rc = esdb_cursor_open(db, q, cursor, err);

    return rc == 0 ? esdb_cursor_next(*cursor, out, err) : rc;
}

/* Most causes are in the log, and need no search for archives. Close *cursor even after a failure. */
static int find(esdb *db, struct esdb_text id, esdb_cursor **cursor, struct esdb_event *out, struct esdb_error *err) {
    struct esdb_query q;

    if (!db) {
        out->event_id = id;
        return cmd_remote_find(id, "correlation_id", &out->metadata, err);
    }
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.ids = &id;
    q.id_count = 1;

    const int rc = find_first(db, &q, cursor, out, err);

    q.flags |= ESDB_WITH_ARCHIVES;
    es_use_archives(db, cmd_archive_open_all, false);
    return rc == ESDB_END ? find_first(db, &q, cursor, out, err) : rc;
}

int cmd_event_find_cause(const struct cmd_event_options *e, struct es_append_arguments *a, esdb *db, bool *is_gone) {
    struct esdb_text id = fmt_text(e->caused_by);
    struct esdb_error err = {0};
    struct esdb_event cause;
    esdb_cursor *cursor = NULL;
    int rc;

    if (!e->caused_by)
        return 0;
    rc = find(db, id, &cursor, &cause, &err);
    *is_gone = rc == ESDB_END;
    if (rc >= 0)
        rc = es_append_add_cause(a, id, *is_gone ? NULL : &cause, &err);
    esdb_cursor_close(cursor);
    if (rc != ESDB_EINCOMPLETE || !db)
        return cmd_report(rc, &err);
    cmd_message("--caused-by: the cause may be archived, but %s; to do without it, use -m causation_id=%s", err.text,
                ES_SHELL_WORD(e->caused_by));
    return ES_EXIT_INCOMPLETE;
}
