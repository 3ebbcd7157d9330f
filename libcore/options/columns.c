/* columns.c: see columns.h. */
#include "libcore/options/columns.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/field_names.h"

#define COLUMNS_MAX 1000u /* bounds what a request can cost for each event */

static const char *name_of(enum es_field f) {
    return f == ES_FIELD_TIME ? "time" : es_field_name(f).at;
}

/* For an unknown field, suggests a similar one, such as metadata for "meta". */
static int find_field(struct esdb_text name, enum es_field *out, struct esdb_error *err) {
    const char *full_name = es_field_for_short_name(name);
    int len = (int)name.len;

    for (*out = 0; *out <= ES_FIELD_TIME; ++*out)
        if (fmt_text_is(name, name_of(*out)))
            return 0;
    if (full_name) {
        *out = es_field_by_name(fmt_text(full_name));
        return 0;
    }
    for (enum es_field f = 0; f <= ES_FIELD_TIME; f++)
        if (len > 1 && memmem(name_of(f), strlen(name_of(f)), name.at, name.len))
            return es_fail(err, ESDB_EUSAGE, "there is no field '%.*s'; did you mean %s?", len, name.at, name_of(f));
    return es_fail(
        err, ESDB_EUSAGE, "there is no field '%.*s'; a member of the data is data.%.*s%s", len, name.at, len, name.at,
        fmt_text_begins(name, "time") || fmt_text_begins(name, "date") ? ", and the event's time is time" : "");
}

struct esdb_text es_column_path(const struct es_event_column *c) {
    return (struct esdb_text){c->name.at, c->name.len - (c->is_spread ? FMT_LEN("[]") : 0)};
}

static int parse_column(struct es_event_column *c, const char *name, struct esdb_error *err) {
    c->name = fmt_text(name);
    c->is_spread = fmt_text_ends(c->name, "[]");

    size_t len = strcspn(name, ".[");
    struct es_path *p = &c->path;
    int rc = find_field((struct esdb_text){name, len}, &p->field, err);

    if (rc != 0)
        return rc;
    if (!fmt_utf8_valid(name, c->name.len, NULL))
        return es_fail(err, ESDB_EUSAGE, "a name is not UTF-8");
    if (len < c->name.len && p->field != ES_FIELD_DATA && p->field != ES_FIELD_METADATA)
        return es_fail(err, ESDB_EUSAGE, "%s: only data and metadata have members", name);
    if (es_path_parse_members(es_column_path(c), len, p->field, p, NULL) != 0)
        return es_fail(err, ESDB_EUSAGE, "'%s' is not a path like data.city, data.\"a, b\" or data.items[0].sku", name);
    return 0;
}

bool es_columns_have(const struct es_event_columns *c, struct esdb_text name) {
    for (int i = 0; i < c->count; i++)
        if (fmt_text_equal(c->at[i].name, name))
            return true;
    return false;
}

static int add_column(struct es_event_columns *c, const char *name, struct esdb_error *err) {
    if (es_columns_have(c, fmt_text(name)))
        return es_fail(err, ESDB_EUSAGE, "%s appears twice", name);
    return parse_column(&c->at[c->count++], name, err);
}

/* Ends the first name with a NUL. Returns the next one, or NULL. */
static char *split(char *at) {
    at += es_path_length_in_list(fmt_text(at));
    if (*at == '\0')
        return NULL;
    *at = '\0';
    return at + 1;
}

int es_columns_parse(struct es_event_columns *c, const char *list, struct esdb_error *err) {
    size_t most = 1;
    int rc = 0;

    es_columns_release(c);
    for (const char *at = list; *at != '\0'; at++)
        most += *at == ',';
    if (most > COLUMNS_MAX)
        return es_fail(err, ESDB_EUSAGE, "there are more than %u names", COLUMNS_MAX);
    c->text = strdup(list);
    c->at = calloc(most, sizeof *c->at);
    if (!c->text || !c->at)
        return es_fail(err, -ENOMEM, "the fields");
    for (char *name = c->text, *next; name && rc == 0; name = next) {
        next = split(name);
        rc = add_column(c, *name == '.' ? name + 1 : name, err); /* jq's dot is optional */
    }
    return rc;
}

void es_columns_release(struct es_event_columns *c) {
    free(c->at);
    free(c->text);
    *c = (struct es_event_columns){0};
}

bool es_column_value(const struct es_event_column *c, const struct esdb_event *e, struct es_value *out) {
    return es_path_find(&c->path, e, out);
}
