/* column_names.h: the names of a table's columns when the data determines them, numbered in order of appearance. */
#ifndef CMD_OUTPUT_COLUMN_NAMES_H
#define CMD_OUTPUT_COLUMN_NAMES_H

#include "cmd/output/out.h"
#include "libcore/base/hash_index.h"

/* As many as esdb-append reads. If each row brought its own column, the table's size would be quadratic. */
#define CMD_COLUMNS_MAX 10000u

/* All zero: none. They are kept until the process ends. */
struct cmd_column_names {
    struct esdb_text *at; /* owned */
    uint32_t count;
    struct es_hash_index by_name;
};

/* Finds the number of a column. Returns false if there is none with this name. */
bool cmd_column_find(const struct cmd_column_names *c, struct esdb_text name, uint32_t *number);

/* Copies a new name, and returns its number. There must be fewer than CMD_COLUMNS_MAX. Exits 1 without memory. */
uint32_t cmd_column_add(struct cmd_column_names *c, struct esdb_text name);

#endif
