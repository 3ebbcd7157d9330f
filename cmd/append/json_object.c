/* json_object.c: see json_object.h. */
#include "cmd/append/json_object.h"

#include <stdlib.h>
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"

void cmd_object_release(struct cmd_object *o) {
    free(o->room);
    *o = (struct cmd_object){0};
}

/* Reopens the container, or creates it, with room for `more` bytes. Returns where they go. */
static char *reopen(struct cmd_object *o, char opening, size_t more) {
    size_t len = o->text.len;

    o->room = cmd_grow(o->room, len + more + 3);
    o->room[len == 0 ? 0 : len - 1] = len == 0 ? opening : ',';
    return o->room + (len == 0 ? 1 : len);
}

static void finish(struct cmd_object *o, char *end, char closing) {
    *end++ = closing;
    o->text = (struct esdb_text){o->room, (size_t)(end - o->room)};
}

static char *put_string(char *p, struct esdb_text text) {
    *p++ = '"';
    p += fmt_json_escape(text.at, text.len, p);
    *p++ = '"';
    return p;
}

bool cmd_object_add(struct cmd_object *o, struct esdb_text key, struct esdb_text value) {
    struct esdb_text earlier;
    char *p;

    if (o->text.at && fmt_json_member(o->text, key, &earlier))
        return false;
    p = put_string(reopen(o, '{', 6 * key.len + 3 + value.len), key);
    *p++ = ':';
    memcpy(p, value.at, value.len);
    finish(o, p + value.len, '}');
    return true;
}

void cmd_array_add(struct cmd_object *o, struct esdb_text string) {
    finish(o, put_string(reopen(o, '[', 6 * string.len + 2), string), ']');
}

/* Returns whether the text is a JSON number, true, false or null. */
static bool is_scalar(const char *text) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    return strchr("-0123456789tfn", text[0]) && fmt_json_scan(text, strlen(text), &v, &err) == FMT_JSON_OK &&
           v.len == strlen(text);
}

void cmd_object_add_option(struct cmd_object *o, const struct cmd_args *args, bool typed) {
    const char *equals = strchr(args->value, '=');
    size_t len = strlen(args->value);
    struct esdb_text value;
    char *string;
    bool added;

    if (typed && *args->value == '{')
        cmd_usage_error("%s takes KEY=VALUE; use --data-json for JSON", args->option);
    if (!equals || equals == args->value)
        cmd_usage_error("%s: '%s' must be KEY=VALUE", args->option, args->value);
    if (!fmt_utf8_valid(args->value, len, NULL))
        cmd_usage_error("%s: '%s' is not valid UTF-8", args->option, args->value);
    value = fmt_text(equals + 1);
    string = cmd_alloc(6 * value.len + 2);
    if (!typed || !is_scalar(value.at))
        value = (struct esdb_text){string, (size_t)(put_string(string, value) - string)};
    added = cmd_object_add(o, (struct esdb_text){args->value, (size_t)(equals - args->value)}, value);
    free(string);
    if (!added)
        cmd_usage_error("%s: '%s' repeats a key", args->option, args->value);
}
