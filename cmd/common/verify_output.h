/* verify_output.h: prints the findings and the progress of a verification, for esdb-verify and esdb-backup. */
#ifndef CMD_COMMON_VERIFY_OUTPUT_H
#define CMD_COMMON_VERIFY_OUTPUT_H

#include "cmd/common/cmd.h"

struct cmd_verification {
    bool json;
    bool only_log;    /* omit notes, and findings about derived files */
    uint64_t damaged; /* findings so far */
    struct cmd_progress progress;
};

/* Returns options that print each finding as a line or a JSON object, and update v->progress. */
struct esdb_verify_options cmd_verification_options(struct cmd_verification *v);

/* Returns whether rc is an error that the findings have not shown already. */
bool cmd_verification_failed(const struct cmd_verification *v, int rc);

/* Begins a summary with "ok" or "damaged". */
void cmd_put_verdict(bool is_damaged);

#endif
