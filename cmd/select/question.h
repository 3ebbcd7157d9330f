/* question.h: the names that a command line uses for types and fields, and the words that it seeks in those fields.
 *
 * A name is listed only if it certainly is one: of a jq program, only the paths that begin at the event. */
#ifndef CMD_SELECT_QUESTION_H
#define CMD_SELECT_QUESTION_H

#include "libcore/base/pool.h"
#include "libcore/filter/native/path.h"

#define CMD_NAMES_MAX 32 /* of each kind; further ones are left out */

enum cmd_field_use { CMD_IN_FIELDS, CMD_IN_SELECT, CMD_IN_MATCH, CMD_IN_WHERE, CMD_IN_GREP };

struct cmd_named_field {
    struct es_path path;
    enum cmd_field_use use;
    struct esdb_text value; /* of --where */
};

struct cmd_sought_word {
    struct esdb_text text;
    size_t field; /* its index among the question's fields */
    bool ignores_case;
};

/* All zero: empty. The texts point into the command line, and into `memory`. */
struct cmd_question {
    struct esdb_text types[CMD_NAMES_MAX];
    struct cmd_named_field fields[CMD_NAMES_MAX];
    struct cmd_sought_word words[CMD_NAMES_MAX];
    size_t type_count, field_count, word_count;
    struct es_pool memory;
};

/* Adds the paths of --fields. */
void cmd_question_add_columns(struct cmd_question *question);

/* Adds the names and words of --type, --where, --grep, --match and --select. */
void cmd_question_add_filters(struct cmd_question *question);

bool cmd_is_same_path(const struct es_path *a, const struct es_path *b);

#endif
