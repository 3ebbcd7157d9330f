/* json_object.h: builds a JSON object from options: -d KEY=VALUE, -m KEY=VALUE, --tag TAG. */
#ifndef CMD_APPEND_JSON_OBJECT_H
#define CMD_APPEND_JSON_OBJECT_H

#include "cmd/common/cmd.h"

/* All zero: nothing was added, and text.at == NULL. Otherwise, `text` is JSON without white space. */
struct cmd_object {
    struct esdb_text text;
    char *room; /* memory of `text`; owned */
};

void cmd_object_release(struct cmd_object *o);

/* Adds a member whose value is JSON. Returns false, and adds nothing, if the object already has the key. */
bool cmd_object_add(struct cmd_object *o, struct esdb_text key, struct esdb_text value);

/* Adds the KEY=VALUE of the current option as a string; `typed`: a JSON number, true, false and null keep their type.
 * Exits 2 if it is invalid. */
void cmd_object_add_option(struct cmd_object *o, const struct cmd_args *args, bool typed);

/* Adds a string to an array. */
void cmd_array_add(struct cmd_object *o, struct esdb_text string);

#endif
