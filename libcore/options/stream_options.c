/* stream_options.c: the options of esdb-stream. */
#include "libcore/options/tools.h"

const struct es_option es_stream_list_options[] = {
    {0, "system", NULL, "include system streams ($...)", .actions = "list", .other_names = "--all -a"},
    {0, "literal", NULL, "take PATTERN literally: *, ? and \\ are ordinary characters", .flags = ES_REMOTE,
     .rest_help = "stream names are not patterns", .actions = "list"},
    {0, "regex", NULL, "stream names are POSIX extended regular expressions", .flags = ES_REMOTE, .actions = "list"},
    {0, "archived", NULL, "only streams of which retention has archived events", .flags = ES_REMOTE, .actions = "list"},
    {0, "count", NULL, "print the number of streams only", .flags = ES_REMOTE,
     .rest_help = "the number of streams only", .actions = "list", .other_names = "-c"},
    {0, "exit-status", NULL, "exit with status 4 if nothing matched", .flags = ES_REMOTE,
     .rest_help = "404 if nothing matched", .actions = "list"},
    {0},
};

static const struct es_option options[] = {
    {0, "json", NULL, "print JSON objects, one per line, even on a terminal", .flags = ES_BY_ADDRESS,
     .actions = "list, info, set, partition and hash"},
    {0},
};

static const struct es_option link_options[] = {
    {0, "link", "NAME", "instead of STREAM: this derived stream (esdb-link)", .flags = ES_BY_ADDRESS,
     .actions = "info and version and exists and set"},
    {0},
};

const struct es_option es_stream_version_options[] = {
    {0, "at", "TIME", "print the version at that time; -1: the stream did not exist", .flags = ES_REMOTE,
     .rest_help = "the version at that time; -1: no stream", .actions = "version"},
    {0},
};

const struct es_option es_stream_delete_options[] = {
    {'e', "expect", "VERSION", "delete only if the stream is at this version: N, exists or any", .flags = ES_REMOTE,
     .rest_help = "only if the stream is at this version: N, exists or any", .actions = "delete",
     .other_names = "--version --expected-version --if-match"},
    {0, "hard", NULL, "delete permanently: the name cannot be reused", .flags = ES_REMOTE,
     .rest_help = "permanently: the name cannot be reused", .actions = "delete",
     .other_names = "--permanent --purge --tombstone"},
    {0, "confirm", "STREAM", "with --hard: repeat the name of the stream", .flags = ES_REMOTE,
     .rest_help = "with hard: the name of the stream again", .actions = "delete", .other_names = "--force --yes -f -y"},
    {0, "reason", "TEXT", "record why, for esdb-proof verify to show", .flags = ES_REMOTE, .actions = "delete"},
    {0, "keep-state", "[NAME]",
     "with --hard: keep the saved states that cannot be computed again, or this one; repeatable",
     .flags = ES_REMOTE | ES_REPEATS,
     .rest_help = "with hard: keep the saved states that cannot be computed again, or this one", .actions = "delete"},
    {0},
};

const struct es_option es_stream_loss_options[] = {
    {0, "no-require-snapshot", NULL,
     "accept that saved states lose their events, or are lost; set: streams without snapshots are logs",
     .flags = ES_REMOTE,
     .rest_help =
         "accept that saved states lose their events, or are lost; in a policy: streams without snapshots are logs",
     .actions = "delete, truncate and set"},
    {0},
};

const struct es_option es_stream_truncate_options[] = {
    {0, "before", "VERSION", "the first version to keep", .flags = ES_REMOTE | ES_REQUIRED, .rest_argument = "N",
     .actions = "truncate", .other_names = "--version --before-version --to --upto"},
    {0, "ignore-subscriptions", NULL, "include events that a subscription or link has not processed yet",
     .flags = ES_REMOTE, .actions = "truncate"},
    {0},
};

const struct es_option es_stream_set_options[] = {
    {0, "max-age", "AGE", "let esdb-scavenge remove older events when it runs: 90d, 12h; 0: no limit",
     .flags = ES_REMOTE, .actions = "set", .other_names = "--ttl --retention --older-than --expire"},
    {0, "max-count", "N", "let esdb-scavenge remove all but the newest N events when it runs; 0: no limit",
     .flags = ES_REMOTE, .actions = "set", .other_names = "--keep --keep-last --maxlen --max-events"},
    {0, "max-size", "SIZE", "let esdb-scavenge remove the oldest events while the store is larger: 20G; 0: no limit",
     .flags = ES_REMOTE, .actions = "set", .other_names = "--max-bytes --vacuum-size"},
    {0, "archive", "[DIRECTORY]", "every scavenge archives the events before it removes them; default: STORE/archive",
     .actions = "set"},
    {0, "no-archive", NULL, "take back --archive for this PATTERN, or stop archiving where the last scavenge did",
     .actions = "set"},
    {0, "remove", NULL, "drop the limits of this PATTERN, and its --no-require-snapshot", .flags = ES_REMOTE,
     .rest_help = "drop the limits of this pattern, and its no-require-snapshot", .actions = "set"},
    {0, "update", NULL, "keep the limit that is not given, instead of dropping it", .flags = ES_REMOTE,
     .rest_help = "keep the limit that is not given", .actions = "set"},
    {0},
};

static const struct es_option hash_options[] = {
    {0, "seed", "N", "the seed of xxh64 and xxh3; default 0, which partitions use", .flags = ES_ON_CLIENT,
     .actions = "hash"},
    {0},
};

static const struct es_option table_options[] = {ES_TABLE_OPTIONS("list and set"), {0}};

const struct es_option_group es_stream_groups[] = {{"Options for list", es_stream_list_options},
                                                   {"Options for list, info, set, partition and hash", options},
                                                   {"Options for info, version and exists", link_options},
                                                   {"Options for version", es_stream_version_options},
                                                   {"Options for delete", es_stream_delete_options},
                                                   {"Options for truncate", es_stream_truncate_options},
                                                   {"Options for delete, truncate and set", es_stream_loss_options},
                                                   {"Options for set", es_stream_set_options},
                                                   {"Options for hash", hash_options},
                                                   ES_GROUP_FRESH,
                                                   ES_GROUP_STORE,
                                                   ES_GROUP_COLOR,
                                                   {"Options for list, and for set without a PATTERN", table_options},
                                                   ES_GROUP_WARNINGS,
                                                   {0}};
