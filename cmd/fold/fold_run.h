/* fold_run.h: what esdb-fold does once its options are known. Each returns an exit status, after the messages. */
#ifndef CMD_FOLD_RUN_H
#define CMD_FOLD_RUN_H

#include "cmd/common/cmd.h"

struct cmd_fold_request {
    struct esdb_fold_options options;
    struct esdb_query query;
    bool has_kind, has_upto, merge, finalize_only, exit_status, records_seen;
    uint64_t save_every;     /* events; 0: no snapshot is saved */
    struct esdb_text absent; /* JSON: the state of a stream that is not there; at == NULL: none */
    const char *name;        /* of a projection; NULL: none */
    bool change, with_archive, keeps_state;
    const char *former_kind; /* the argument of --keep-state; NULL: none */
    const char *where;       /* location of the archives; NULL: the default */
    esdb_archive *archive;   /* that location, once it is open */
    bool selects;            /* streams or filters were given */
    struct cmd_progress progress;
};

/* The argument of the current option, which must be JSON, without white space; as long as the process. Exits 2. */
struct esdb_text cmd_fold_json(const struct cmd_given *g);

int cmd_fold_events(esdb *db, struct cmd_fold_request *r);

/* --merge, --finalize-only: the states come from standard input. */
int cmd_fold_states(const struct cmd_fold_request *r);

#endif
