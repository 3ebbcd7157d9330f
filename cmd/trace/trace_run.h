/* trace_run.h: the commands of esdb-trace. */
#ifndef CMD_TRACE_RUN_H
#define CMD_TRACE_RUN_H

#include "cmd/common/cmd.h"
#include "cmd/trace/trace_otlp.h"

/* What a command shows, where several share a function. */
enum cmd_trace_view {
    CMD_TRACE_EVENTS,
    CMD_TRACE_DIRECT, /* cmd_trace_causes: no indirect ones */
    CMD_TRACE_ACTOR,  /* cmd_trace_keyed: by actor_id, not by correlation_id */
    /* cmd_trace_graph */
    CMD_TRACE_JSON,
    CMD_TRACE_DOT,
    CMD_TRACE_TREE,
    CMD_TRACE_STATS,
    CMD_TRACE_TOPO,
    CMD_TRACE_ROOTS,
    CMD_TRACE_LEAVES,
};

struct cmd_trace_request {
    enum cmd_trace_view view;
    esdb *db;
    esdb_lookup *lookup; /* of db, with flags */
    unsigned flags;      /* of a query: ESDB_WITH_SYSTEM, ESDB_REVERSE */
    bool all;            /* effects: include indirect effects */
    bool json;           /* stats */
    enum { CMD_TRACE_BY_ANY, CMD_TRACE_BY_EVENT, CMD_TRACE_BY_CORRELATION } by; /* type of the id for graphs */
    bool exit_status;                                                           /* exit 4 if no event was printed */
    uint64_t limit;                                                             /* maximum number of events printed */
    uint64_t max;                                                               /* maximum number of events gathered */
    uint64_t printed;                                                           /* set by the command */
    struct cmd_otlp *otlp; /* collects the events instead; NULL: they are printed */
};

/* Each prints its results for ids[0] (cmd_trace_path: ids[0] and ids[1]) and returns the exit status, after a message
 * if it is not 0. */
int cmd_trace_effects(struct cmd_trace_request *r, char **ids);
int cmd_trace_causes(struct cmd_trace_request *r, char **ids);
int cmd_trace_chain(struct cmd_trace_request *r, char **ids);
int cmd_trace_path(struct cmd_trace_request *r, char **ids);
int cmd_trace_keyed(struct cmd_trace_request *r, char **ids);
int cmd_trace_graph(struct cmd_trace_request *r, char **ids);

#endif
