/* config_keys.h: the settings of config.yaml, in one table. A new setting is a row there, a paragraph in
 * esdb-config(5), and a line in packaging/etc/config.yaml. */
#ifndef CMD_CONFIG_CONFIG_KEYS_H
#define CMD_CONFIG_CONFIG_KEYS_H

#include "cmd/process/process.h"
#include "libcore/options/option.h"

enum cmd_key_kind {
    CMD_KEY_TEXT,
    CMD_KEY_LIST, /* one text or several */
    CMD_KEY_PATH, /* begins with / or ~/ */
    CMD_KEY_BOOLEAN,
    CMD_KEY_CHOICE,
    CMD_KEY_NUMBER,
    CMD_KEY_TIME,
    CMD_KEY_AGE,
    CMD_KEY_CODEC,   /* or a boolean */
    CMD_KEY_ARCHIVE, /* a path, exec:COMMAND, file:URL, or a boolean */
    CMD_KEY_TRACE,   /* a path, unix:PATH, 2, or a boolean; its variable may also have a relative path */
};

struct cmd_key {
    const char *name; /* with its sections: "defaults.retention.max_age"; NULL ends the table */
    enum cmd_key_kind kind;
    const char *choices;  /* CMD_KEY_CHOICE: "auto, always, never" */
    uint64_t least, most; /* CMD_KEY_NUMBER; CMD_KEY_TIME, in milliseconds */
    const char *variable; /* of the environment, which overrides the files; NULL: none */
    const char *builtin;  /* what the tools do if it is not set, for esdb-config; NULL: nothing */
    const char *tools;    /* that get it as the option named like its last part, with - for _; NULL: none */
    const char *unless;   /* options and $VARIABLES that keep it from being used */
};

extern const struct cmd_key cmd_keys[];

const struct cmd_key *cmd_key_find(const char *name); /* NULL: none */
bool cmd_key_is_section(const char *name);

#define CMD_KEY_ROOM 256 /* for names, and for texts about them */

/* Returns whether the key can have this value; if not, `why` says what it can have. */
bool cmd_key_accepts(const struct cmd_key *key, const char *value, char why[CMD_KEY_ROOM]);

/* Describes a name that is no key, with the key that was probably meant, or else those of its section. Returns whether
 * a section of settings, or a default, was probably meant. */
bool cmd_key_explain_unknown(const char *name, char out[CMD_KEY_ROOM]);

/* Returns whether a path begins with / or ~/. */
bool cmd_is_absolute(const char *value);

static inline bool cmd_is_true(const char *value) {
    return es_has_word("true True TRUE yes Yes YES on On ON", value);
}
static inline bool cmd_is_false(const char *value) {
    return es_has_word("false False FALSE no No NO off Off OFF", value);
}

#endif
