/* config_file.h: parses one config.yaml (esdb-config(5)). It may have at most 64 KiB, and no anchors, aliases or tags.
 * Nothing is printed: problems are collected, so that the caller can report all of them, the first, or none. */
#ifndef CMD_CONFIG_CONFIG_FILE_H
#define CMD_CONFIG_CONFIG_FILE_H

#include "cmd/config/config_keys.h"

/* The files that a store with addresses may name. */
#define CMD_STORE_FILES 3
extern const struct cmd_store_file {
    const char *key, *variable;
} cmd_store_files[CMD_STORE_FILES];

/* A value. A key with a list has one entry for each item. */
struct cmd_config_entry {
    const struct cmd_key *key;    /* NULL: a store */
    char *store;                  /* its name; owned */
    char *value;                  /* owned; "~/" is replaced. Of a store: its directory, or its addresses with commas */
    char *files[CMD_STORE_FILES]; /* of a store; owned; NULL: not set */
    size_t file_lines[CMD_STORE_FILES];
    char *timeout; /* of a store, instead of defaults.timeout; owned; NULL: not set */
    size_t timeout_line;
    const char *variable; /* in the environment: where it is from */
    size_t line;          /* in a file */
};

struct cmd_config_problem {
    char *text;  /* with file and line; owned */
    char *store; /* the only store that cannot be used because of it; NULL: the file cannot be used. Owned */
    bool is_warning;
};

/* A file, or the environment. Initialise as {.name = ..., .path = ...}. */
struct cmd_config_source {
    const char *name; /* "environment", "file", "user" or "system" */
    const char *path; /* NULL: the environment */
    bool exists, is_unreadable;
    bool has_settings;                /* more than stores, or what looks like a misspelled setting */
    struct cmd_config_entry *entries; /* in the order of the file */
    struct cmd_config_problem *problems;
    size_t entry_count, problem_count;
};

/* Reads s->path. If there is no such file, that is a problem only if it is required. */
void cmd_config_read_file(struct cmd_config_source *s, bool is_required);
void cmd_config_parse(struct cmd_config_source *s, const char *text, size_t len);
void cmd_config_read_environment(struct cmd_config_source *s);
void cmd_config_source_release(struct cmd_config_source *s);

/* Returns the first problem that makes the source unusable, or NULL. */
const char *cmd_config_error(const struct cmd_config_source *s);

#endif
