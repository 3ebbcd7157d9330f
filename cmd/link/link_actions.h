/* link_actions.h: the actions of esdb-link. Each returns an exit status, after its messages. */
#ifndef CMD_LINK_ACTIONS_H
#define CMD_LINK_ACTIONS_H

#include "cmd/common/cmd.h"
#include "cmd/select/link_option.h"

/* The parsed command line. */
struct link_request {
    enum link_action { LINK_CREATE, LINK_RUN, LINK_START, LINK_STOP, LINK_LIST, LINK_INFO, LINK_DELETE } action;
    char **names;
    int count;
    struct esdb_query selection;
    struct es_from from;
    const char *program; /* NULL: none */
    uint64_t timeout_ms, lease_ms;
    bool json, once, skipped, with_stream;
};

/* link_edit.c */
int cmd_link_create(esdb *db, const struct link_request *r);
int cmd_link_change(esdb *db, const struct link_request *r); /* start, stop, delete */

/* link_run.c */
int cmd_link_run(esdb *db, const struct link_request *r);

/* link_show.c */
int cmd_link_list(esdb *db, const struct link_request *r);
int cmd_link_info(esdb *db, const struct link_request *r);

#endif
