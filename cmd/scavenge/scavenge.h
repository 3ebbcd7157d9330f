/* scavenge.h: the steps of esdb-scavenge. */
#ifndef CMD_SCAVENGE_H
#define CMD_SCAVENGE_H

#include "cmd/common/cmd.h"
#include "libcore/retention/size_plan.h"

/* The parsed command line. */
struct cmd_scavenge_request {
    struct esdb_retention r;
    bool all, dry_run, plan, no_compact, compress, decompress, quiet, json;
    bool archive, has_codec, allows_kept;
    bool archives_in_doubt;  /* nobody has asked for `archive` */
    struct esdb_codec codec; /* of --compress=CODEC */
    const char *where;       /* of archives; NULL: the default */
    const char *inherited;   /* the configured directory, if a restored store leaves it alone; or NULL */
    const char *apply, *reason, *source;
    const char **ids; /* to be erased; owned */
    size_t id_count;
    struct esdb_consent consent;   /* of an erasure */
    struct esdb_text *kept_states; /* to which that refers; owned */
    bool erases;                   /* ids, or else a selection */
    bool has_rule;
    const char *after_archive, *after_compress; /* the operand that follows the option; NULL: none */
};

/* The archives that a run has written. Those of a stream are together. */
struct cmd_written {
    char *where; /* of --archive; owned; NULL: none */
    char **keys; /* owned */
    size_t count;
};

/* The compactions of a run, which are reported together. */
struct cmd_compactions {
    uint64_t usable_before; /* es_usable_space() */
    struct esdb_compaction sum;
    int rc; /* of the last one, like err and sum.left */
    struct esdb_error err;
};

/* Each returns an exit status, after printing any messages. */
int cmd_scavenge(esdb *db, const struct cmd_scavenge_request *q);
int cmd_scavenge_erase(esdb *db, const struct cmd_scavenge_request *q);

/* Applies a plan, unless it is only to be shown, and prints it. Returns an exit status. *has_failed: nothing was removed. */
int cmd_carry_out(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p, bool *has_failed);

/* Sets the bytes of the cuts, if they will be printed. */
void cmd_measure_cuts(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p);

void cmd_compact(esdb *db, const struct cmd_scavenge_request *q, bool are_archives_current, struct cmd_compactions *c);

/* Compacts once, prints what that did, and waits for the space on a full disk. Returns the library's result, for the next function. */
int cmd_compact_and_show(esdb *db, const struct cmd_scavenge_request *q, bool are_archives_current,
                         struct esdb_error *err);

/* Reports a result of compacting, and names the locations that erasures have yet to reach. Returns an exit status. */
int cmd_report_compaction(esdb *db, int rc, const struct esdb_error *err);

struct cmd_unexamined {
    esdb *db;
    unsigned count;
    bool needs_option; /* one of them is to be named with --archive */
};

/* Names a location of archives that was not examined, says what to do, and counts it. */
void cmd_show_unexamined(struct cmd_unexamined *u, const char *where);

/* ---- scavenge_size.c: each returns an exit status, which is 9 if the store stays over a size limit ---- */

/* After a compaction: removes events until the store fits. */
int cmd_shrink_to_size(esdb *db, const struct cmd_scavenge_request *q, struct cmd_compactions *c);

/* After the compaction for a saved plan, beyond which nothing may be removed. */
int cmd_check_applied_size(esdb *db, const struct cmd_scavenge_request *q, struct cmd_compactions *c);

int cmd_show_size_obstacles(esdb *db, const struct es_size_outcome *outcome);

/* ---- scavenge_output.c ---- */

/* Prints the cuts. Returns 9 if some of the events that should be removed remain. */
int cmd_show_cuts(esdb *db, const struct cmd_scavenge_request *q, const esdb_plan *p,
                  const struct cmd_written *written);

/* Prints what each codec would save. Returns 0, or an exit status after a message. */
int cmd_show_estimates(esdb *db, const struct cmd_scavenge_request *q);

void cmd_show_erased(const struct cmd_scavenge_request *q, struct esdb_text id, uint64_t count);
void cmd_show_selected(const struct cmd_scavenge_request *q, const struct esdb_event *e);

/* Counts the events of an applied plan that will still take space, if a person is to be told. Call it before the compaction. */
uint64_t cmd_count_hidden(esdb *db, const struct cmd_scavenge_request *q, const esdb_plan *p);

/* Says that number, and when the space comes back. Returns whether there are any. */
bool cmd_show_hidden(const struct cmd_scavenge_request *q, uint64_t hidden);

/* has_hidden: as cmd_show_hidden() has returned. */
void cmd_show_compaction(const struct cmd_scavenge_request *q, const struct esdb_compaction *c, bool has_hidden);

#endif
