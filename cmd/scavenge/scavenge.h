/* scavenge.h: the steps of esdb-scavenge. */
#ifndef CMD_SCAVENGE_H
#define CMD_SCAVENGE_H

#include "cmd/common/cmd.h"

/* The parsed command line. */
struct cmd_scavenge_request {
    struct esdb_retention r;
    bool all, dry_run, plan, no_compact, compress, decompress, quiet, json;
    bool archive, has_codec, allows_kept;
    struct esdb_codec codec; /* of --compress=CODEC */
    const char *where;       /* of archives; NULL: the default */
    const char *apply, *reason, *source;
    const char **ids; /* to be erased; owned */
    size_t id_count;
    bool erases; /* ids, or else a selection */
    bool has_rule;
    const char *after_archive, *after_compress; /* the operand that follows the option; NULL: none */
};

/* The archives that a run has written, in the order of the cuts. */
struct cmd_written {
    char *where; /* owned */
    char **keys; /* owned */
    size_t count;
};

/* Each returns an exit status, after printing any messages. */
int cmd_scavenge(esdb *db, const struct cmd_scavenge_request *q);
int cmd_scavenge_erase(esdb *db, const struct cmd_scavenge_request *q);

/* Prints the cuts. Returns 9 if some of the events that should be removed remain. */
int cmd_show_cuts(const struct cmd_scavenge_request *q, const esdb_plan *p, const struct cmd_written *written);

/* Prints what each codec would save. Returns 0, or an exit status after a message. */
int cmd_show_estimates(esdb *db, const struct cmd_scavenge_request *q);

void cmd_show_erased(const struct cmd_scavenge_request *q, struct esdb_text id, uint64_t count);
void cmd_show_selected(const struct cmd_scavenge_request *q, const struct esdb_event *e);
void cmd_show_compaction(const struct cmd_scavenge_request *q, const struct esdb_compaction *c);

#endif
