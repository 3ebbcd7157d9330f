/* column_names.c: see column_names.h. */
#include "cmd/output/column_names.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"

static uint32_t hash_of(struct esdb_text name) {
    return (uint32_t)fmt_checksum(name.at, name.len);
}

bool cmd_column_find(const struct cmd_column_names *c, struct esdb_text name, uint32_t *number) {
    uint32_t hash = hash_of(name);

    for (uint32_t at = hash; es_hash_index_next(&c->by_name, hash, &at, number);)
        if (fmt_text_equal(c->at[*number], name))
            return true;
    return false;
}

uint32_t cmd_column_add(struct cmd_column_names *c, struct esdb_text name) {
    assert(c->count < CMD_COLUMNS_MAX);
    if (es_hash_index_reserve(&c->by_name) != 0)
        exit(cmd_report(-ENOMEM, &(struct esdb_error){0}));
    if (!c->at)
        c->at = cmd_alloc(CMD_COLUMNS_MAX * sizeof *c->at);
    c->at[c->count] = (struct esdb_text){memcpy(cmd_alloc(name.len + 1), name.at, name.len), name.len};
    es_hash_index_add(&c->by_name, hash_of(name), c->count);
    return c->count++;
}
