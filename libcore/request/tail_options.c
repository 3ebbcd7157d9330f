/* tail_options.c: the options of esdb-tail. */
#include "libcore/request/tools.h"

const struct es_option es_tail_follow_options[] = {
    {'n', "lines", "N", "begin with the last N matching events; default 10", .flags = ES_REMOTE,
     .rest_help = "when following: begin with the last N matching events"},
    {'f', NULL, NULL, .help = "ignored, for compatibility with tail: the tool always follows"},
    {0, "from", "WHERE", "begin at: start, end, POSITION (or pos:POSITION), TIME", .flags = ES_BY_ADDRESS},
    {0, "since", "TIME", "begin at this time: 2025-11-23T15:04, @SECONDS, -2h, yesterday", ES_OPT_SINCE,
     .flags = ES_BY_ADDRESS},
    {0, "until-end", NULL, "stop at the current end of the store", .flags = ES_REMOTE,
     .rest_help = "when following: stop where the store ended at the start"},
    {0, "heartbeat", "[SECONDS]", "print a marker line when caught up, and every SECONDS (10) while idle",
     .flags = ES_REMOTE, .rest_help = "when following: a marker when all was sent, and every SECONDS (10) while idle"},
    {0, "cursor-file", "FILE", "save the position in FILE, and resume from it if it exists", .flags = ES_ON_CLIENT},
    {0},
};

const struct es_option es_tail_named_options[] = {
    {0, "name", "NAME", "save progress in the store under this name, and resume from it", .flags = ES_BY_ADDRESS},
    {0, "change", NULL, "replace the subscription's selector and, with --from, its position", .flags = ES_REMOTE,
     .rest_help = "replace the selector of an existing one, and with from its position"},
    {0, "group", NULL, "share the subscription with other processes that use --group", .flags = ES_BY_ADDRESS},
    {0, "wait", NULL, "if another process holds it, wait instead of exiting with status 6", .flags = ES_BY_ADDRESS},
    {0, "if-free", NULL, "if another process holds it, exit 0 without a message; for cron",
     .flags = ES_BY_ADDRESS | ES_NEWER},
    {0, "lease", "TIME",
     "in a cluster: how long this process may be silent before another host takes over; default 15s",
     .flags = ES_BY_ADDRESS},
    {0, "once", NULL, "stop when all events that existed at the start are processed", .flags = ES_BY_ADDRESS},
    {'e', "exit-status", NULL, "with --once: exit with status 4 if there was nothing to do", .flags = ES_BY_ADDRESS},
    {0, "ack", "HOW", "auto (default): an event is processed once printed; stdin: once acknowledged there",
     .flags = ES_BY_ADDRESS},
    {0, "max-queue", "N", "maximum number of waiting or unacknowledged events; default 1000", .flags = ES_BY_ADDRESS},
    {0, "overflow", "WHAT", "if the queue is full: block (default), drop-oldest, drop-newest, error",
     .flags = ES_BY_ADDRESS},
    {0, "warn-at", "N", "warn when N events are waiting", .flags = ES_BY_ADDRESS},
    {0, "pull", NULL, "print events only on request: 'demand N' on standard input", .flags = ES_BY_ADDRESS},
    {0, "ack-every", "N|TIME", "save the checkpoint after N events or a TIME; default 10000 and 1s",
     .flags = ES_BY_ADDRESS},
    {0},
};

const struct es_option es_tail_exec_options[] = {
    {0, "exec", NULL, "run the COMMAND after -- for each event, with the event as JSON on stdin",
     .flags = ES_ON_CLIENT},
    {0, "exec-loop", NULL, "run COMMAND once; it reads events and answers each with ok or fail", .flags = ES_ON_CLIENT},
    {0, "batch", "N", "with --exec: pass up to N events to each run", .flags = ES_BY_ADDRESS},
    {0, "window", "N", "with --exec-loop: allow N unanswered events; default 1", .flags = ES_BY_ADDRESS},
    {0, "workers", "N", "run N commands concurrently; default 1", .flags = ES_BY_ADDRESS},
    {0, "order", "WHAT", "what order workers keep: stream (default), none", .flags = ES_BY_ADDRESS},
    {0, "retries", "N", "retry a failed event up to N times; default 5", .flags = ES_BY_ADDRESS},
    {0, "backoff", "TIME", "delay before the first retry, doubled for each further one; default 1s",
     .flags = ES_BY_ADDRESS},
    {0, "backoff-max", "TIME", "maximum delay before a retry; default 1min", .flags = ES_BY_ADDRESS},
    {0, "timeout", "TIME", "time limit for an attempt; default: none", .flags = ES_BY_ADDRESS},
    {0, "stop-timeout", "TIME", "time for commands to finish after a signal; default 10s", .flags = ES_BY_ADDRESS},
    {0, "park", "WHAT", "after the last retry, park the event (default), its whole stream, or stop",
     .flags = ES_BY_ADDRESS},
    {0},
};

const struct es_option_group es_tail_groups[] = {
    ES_GROUP_SELECTION,
    ES_GROUP_FILTER,
    ES_GROUP_UPCAST,
    {"Following", es_tail_follow_options},
    {"Durable subscriptions", es_tail_named_options},
    {"Running a command", es_tail_exec_options},
    ES_GROUP_OUTPUT,
    ES_GROUP_CONSISTENT,
    ES_GROUP_STORE,
    {0},
};
