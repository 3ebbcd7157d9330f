/* snapshot_options.c: the options of esdb-snapshot. */
#include "libcore/options/tools.h"

const struct es_option es_snapshot_save_options[] = {
    {0, "version", "N", "version of the last event included in the state", .flags = ES_REMOTE | ES_REQUIRED,
     .actions = "save", .other_names = "--revision -v"},
    {'m', "metadata", "KEY=VALUE", "metadata to save with it, shown by list; repeatable",
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "metadata to save with it", .actions = "save"},
    {0, "raw", NULL, "save the bytes unchanged, even if they are JSON", .flags = ES_REMOTE, .actions = "save"},
    {0, "history", "MARK", "exit 9 unless the store has the history that load --json reported", .flags = ES_BY_ADDRESS,
     .actions = "save"},
    {0},
};

const struct es_option es_snapshot_choice_options[] = {
    {0, "at", "VERSION", "the snapshot of exactly this version", .flags = ES_REMOTE, .rest_argument = "N",
     .actions = "load and exists and delete"},
    {0, "kind", "KIND", "with delete: the snapshots of this kind, of all streams that match the pattern STREAM",
     .flags = ES_REMOTE | ES_ONCE, .rest_help = "only this kind of snapshot; the stream is then a pattern",
     .actions = "delete"},
    {0, "no-require-snapshot", NULL, "with --kind: also where it has the newest state, and older events are gone",
     .flags = ES_REMOTE, .rest_help = "with kind: also where it has the newest state, and older events are gone",
     .actions = "delete"},
    {0, "upto", "VERSION", "with load and exists: the latest snapshot up to this version", .flags = ES_REMOTE,
     .rest_help = "the latest snapshot up to this version", .rest_argument = "N", .actions = "load and exists",
     .other_names = "--to --before"},
    {0, "json", NULL,
     "with load: print version, time, metadata and state as an object; with list: JSON even on a terminal",
     .flags = ES_REMOTE, .rest_help = "an object with version, time, metadata and state", .actions = "load and list"},
    {0, "keep", "N", "with prune: number of snapshots to keep", .flags = ES_REMOTE | ES_REQUIRED,
     .rest_help = "number of snapshots to keep", .actions = "prune", .other_names = "--keep-last --retain -n"},
    {'q', "quiet", NULL, "with save, delete and prune: do not print a receipt", .flags = ES_BY_ADDRESS,
     .actions = "save and delete and prune"},
    {0},
};

static const struct es_option table_options[] = {ES_TABLE_OPTIONS("list"), {0}};

static const struct es_option link_options[] = {
    {0, "link", "NAME", "instead of STREAM: this derived stream (esdb-link)", .flags = ES_BY_ADDRESS | ES_ONCE},
    {0},
};

const struct es_option_group es_snapshot_groups[] = {
    {"Options for save", es_snapshot_save_options},
    {"Options for other actions", es_snapshot_choice_options},
    {"Time (load, list, exists)", es_as_of_options},
    ES_GROUP_FRESH,
    ES_GROUP_STORE,
    ES_GROUP_COLOR,
    {"Options for list", table_options},
    {"Links", link_options},
    ES_GROUP_WARNINGS,
    {0},
};
