/* sub.h: the actions of esdb-sub. Each returns an exit status, after the messages. */
#ifndef CMD_SUB_H
#define CMD_SUB_H

#include "cmd/common/cmd.h"
#include "cmd/select/link_option.h"

enum sub_action { CREATE, LIST, INFO, LAG, CHECK, EXISTS, ACK, SEEK, REMOVE, PARKED };

enum { NAGIOS_OK, NAGIOS_WARNING, NAGIOS_CRITICAL, NAGIOS_UNKNOWN }; /* exit statuses with --nagios */

/* The parsed command line. */
struct sub_request {
    enum sub_action action;
    bool json, force, no_archive, dry_run, all, nagios, exit_status;
    bool has_max, has_warn;
    uint64_t max, warn;
    struct esdb_query query; /* create: the selector */
    struct es_from from;     /* create */
    bool group;
};

/* list, info, lag, check, exists */
int cmd_sub_show(esdb *db, const struct sub_request *r, char **names, int count);
int cmd_sub_exists(esdb *db, const struct sub_request *r, char **names, int count);

int cmd_sub_create(esdb *db, const struct sub_request *r, char **operands, int count);
int cmd_sub_ack(esdb *db, const struct sub_request *r, char **operands, int count);
int cmd_sub_seek(esdb *db, const struct sub_request *r, char **operands, int count);
int cmd_sub_remove(esdb *db, const struct sub_request *r, char **names, int count);

/* parked list|show|retry|drop NAME [POSITION...] */
int cmd_sub_parked(esdb *db, const struct sub_request *r, char **operands, int count);

#endif
