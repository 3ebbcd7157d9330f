/* schema_actions.h: the actions of esdb-schema. Each returns an exit status. */
#ifndef CMD_SCHEMA_ACTIONS_H
#define CMD_SCHEMA_ACTIONS_H

#include "cmd/common/cmd.h"

#define CMD_SCHEMA_EXAMPLES_MAX 10000u /* more do not fit into a schema; this ends an endless input */

struct cmd_schema_request {
    char **operands; /* after the action */
    int count;
    struct esdb_schema def;       /* from the options of register and test */
    struct esdb_text description; /* at == NULL: not given */
    struct esdb_text type;        /* -t; at == NULL: none */
    uint64_t step;                /* get --program N; 0: not given */
    bool get_check;               /* get --program check */
    bool replace, off, json, quiet;
};

/* schema_show.c */
int cmd_schema_list(esdb_schemas *s, const struct cmd_schema_request *r);
int cmd_schema_get(esdb_schemas *s, const struct cmd_schema_request *r);
int cmd_schema_version(esdb_schemas *s, const struct cmd_schema_request *r);
int cmd_schema_list_enforced(esdb_schemas *s, const struct cmd_schema_request *r);
int cmd_schema_test_stored(esdb_schemas *s, const struct cmd_schema_request *r);
int cmd_schema_test(const struct esdb_schema *def, bool quiet);
struct es_buffer *cmd_schema_record(const struct esdb_schema *def); /* cmd_record(), with the type and version */

/* schema_filter.c. s == NULL: the store is at an address. */
int cmd_schema_check(esdb_schemas *s, const struct cmd_schema_request *r);
int cmd_schema_upcast(esdb_schemas *s, const struct cmd_schema_request *r);

#endif
