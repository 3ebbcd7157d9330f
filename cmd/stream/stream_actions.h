/* stream_actions.h: the actions of esdb-stream. Each returns an exit status, after the messages. */
#ifndef CMD_STREAM_ACTIONS_H
#define CMD_STREAM_ACTIONS_H

#include "cmd/common/cmd.h"

enum cmd_stream_action {
    LIST,
    INFO,
    VERSION,
    EXISTS,
    DELETE,
    UNDELETE,
    TRUNCATE,
    SET,
    PARTITION,
    HASH,
    STREAM_ACTIONS
};

/* The parsed command line. */
struct cmd_stream_request {
    enum cmd_stream_action action;
    unsigned flags; /* list: of esdb_stream_list_open */
    bool json, count, exit_status, only_archived;
    bool has_at; /* version */
    uint64_t at_us;
    bool hard; /* delete */
    int64_t expected;
    struct esdb_text reason;
    bool has_before; /* truncate */
    uint64_t before;
    bool has_max_age, has_max_count, has_max_size, update; /* set */
    uint64_t max_age_us, max_count, max_size;
    bool archive, no_archive, declares_logs, removes;
    const char *directory; /* of the archives; NULL: the store's own */
    uint64_t seed;         /* hash */
};

int cmd_stream_list(esdb *db, const struct cmd_stream_request *r, char **patterns, int count);

/* info, version, exists */
int cmd_stream_about(esdb *db, const struct cmd_stream_request *r, char **streams, int count);

/* delete, undelete, truncate */
int cmd_stream_change(esdb *db, const struct cmd_stream_request *r, const char *stream);

/* set: sets the policy, the size limit or the archive policy of `pattern`; NULL: prints all of them. */
int cmd_stream_policy(esdb *db, const struct cmd_stream_request *r, const char *pattern);

/* partition and hash need no store. */
int cmd_stream_partition(const struct cmd_stream_request *r, char **streams, int count, const char *partitions);
int cmd_stream_hash(const struct cmd_stream_request *r, char **streams, int count);

#endif
