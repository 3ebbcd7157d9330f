/* verify_output.h: prints the findings and the progress of a verification, for esdb-verify and esdb-backup. */
#ifndef CMD_COMMON_VERIFY_OUTPUT_H
#define CMD_COMMON_VERIFY_OUTPUT_H

#include "cmd/common/cmd.h"
#include "libcore/archive/archive_audit.h"

struct cmd_verification {
    bool json;
    bool only_log;    /* omit notes on single files, and findings about derived files */
    uint64_t damaged; /* findings so far */
    struct cmd_progress progress;
};

/* Returns options that print each finding as a line or a JSON object, and update v->progress. */
struct esdb_verify_options cmd_verification_options(struct cmd_verification *v);

/* Returns whether rc is an error that the findings have not shown already. */
bool cmd_verification_failed(const struct cmd_verification *v, int rc);

/* Calls es_archives_verify() for a store or a backup, and says what to do about damage. */
int cmd_verify_archives(esdb *db, const struct es_audit_request *request, const struct esdb_verify_options *o,
                        struct esdb_verify_result *r, struct esdb_error *err);

/* Verifies the log, and then every byte of the archives. Returns what esdb_verify() does. */
int cmd_verify_all(esdb *db, const struct esdb_verify_options *o, struct esdb_verify_result *r, struct esdb_error *err);

/* Begins a summary with "ok" or "damaged". */
void cmd_put_verdict(bool is_damaged);

#endif
