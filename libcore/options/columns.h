/* columns.h: the value of --fields: fields of an event, its time as text, and paths like data.customer. */
#ifndef ES_OPTIONS_COLUMNS_H
#define ES_OPTIONS_COLUMNS_H

#include "libcore/filter/native/path.h"

#define ES_FIELD_TIME ES_FIELDS /* as path.field; the tool formats it */

struct es_event_column {
    struct esdb_text name; /* followed by a NUL */
    bool is_spread;        /* the name ends in `[]`, which stands for each member of the object at the path */
    struct es_path path;
};

/* All zero: none. */
struct es_event_columns {
    struct es_event_column *at; /* owned */
    int count;
    char *text; /* which names and paths refer to; owned */
};

/* Replaces *c by a list that is separated by commas. Release it even after a failure. ESDB_EUSAGE, -ENOMEM. */
int es_columns_parse(struct es_event_columns *c, const char *list, struct esdb_error *err);
void es_columns_release(struct es_event_columns *c);

bool es_columns_have(const struct es_event_columns *c, struct esdb_text name);

/* Returns the name without the `[]` at its end. */
struct esdb_text es_column_path(const struct es_event_column *c);

/* Finds the value in an event. Returns false if there is none, and for ES_FIELD_TIME. */
bool es_column_value(const struct es_event_column *c, const struct esdb_event *e, struct es_value *out);

/* Returns whether it is this field as a whole, rather than a part of it. */
static inline bool es_column_is(const struct es_event_column *c, enum es_field field) {
    return c->path.field == field && c->path.count == 0;
}

#endif
