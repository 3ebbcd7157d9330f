/* archive_actions.h: the actions of esdb-archive. Each returns an exit status, after printing any messages. */
#ifndef CMD_ARCHIVE_ACTIONS_H
#define CMD_ARCHIVE_ACTIONS_H

#include "cmd/common/cmd.h"

enum cmd_archive_action { LIST, READ, VERIFY, RESTORE, EXISTS, DELETE, RELOCATE, PARSE_KEY, ACTIONS };

/* The parsed command line. */
struct cmd_archive_request {
    enum cmd_archive_action action;
    const char *archive, *into, *erasures, *before;
    bool new_times, quiet, json, count_only, exit_status, dry_run;
    struct esdb_consent consent;
    struct esdb_query q;
};

/* Prints the JSON object that list has for an archive. */
void cmd_archive_print_key(const char *key, struct esdb_text stream, uint64_t from, uint64_t to);

int cmd_archive_parse_keys(const struct cmd_archive_request *r, char **keys, int count);

/* delete --lost: gives up the keys, or without any, the location. */
int cmd_archive_give_up(const struct cmd_archive_request *r, char **keys, int count);

/* Opens the location of --archive with these flags, or else all locations for reading. */
int cmd_archive_open_requested(esdb *db, const struct cmd_archive_request *r, unsigned flags, esdb_archive **out);

/* Reports the result of es_archive_check_searched(). It is only a warning if the action has found archives elsewhere. */
int cmd_archive_report_left_out(int rc, const struct esdb_error *why, bool has_found);

/* Returns whether there is an archive of the query's streams (NULL: all). */
bool cmd_archive_has_any(esdb_archive *a, const struct esdb_query *q, struct esdb_error *err);

int cmd_archive_relocate(const struct cmd_archive_request *r, const char *from, const char *to);

/* delete --before */
int cmd_archive_delete_old(esdb *db, const struct cmd_archive_request *r);

/* Every other action. */
int cmd_archive_act(esdb *db, struct cmd_archive_request *r, char **operands, int count);

#endif
