/* scavenge_options.c: the options of esdb-scavenge. By address, the store's policies decide what is removed, and the settings of
 * its host where that is archived and how it is compressed. */
#include "libcore/options/tools.h"

static const struct es_option rules[] = {
    {0, "before", "TIME", .help = "events older than this: 2025-11-23, -90d, @SECONDS",
     .other_names = "--older-than --older --max-age --age --days --until --ttl --retention --keep-days --keep-within "
                    "--vacuum-time"},
    {0, "before-version", "N", .help = "versions 0 to N - 1", .other_names = "--version --upto"},
    {0, "keep", "N", .help = "all but the last N events of each stream",
     .other_names = "--keep-last --max-count --max-events --maxlen --retain --last"},
    {0, "require-snapshot", NULL, "only events covered by a snapshot; the default, except for policies on logs",
     .id = ES_OPT_REQUIRE_SNAPSHOT},
    {0, "no-require-snapshot", NULL, "include events that no snapshot covers; when erasing, give up saved states",
     .id = ES_OPT_NO_REQUIRE_SNAPSHOT, .flags = ES_BY_ADDRESS, .other_names = "--force -f"},
    {0, "ignore-subscriptions", NULL, .help = "include events that a subscription has not processed yet"},
    {'a', "all", NULL, "all streams except system streams", .flags = ES_BY_ADDRESS},
    {0, "link", "NAME", "instead of PATTERN: this derived stream (esdb-link)", .flags = ES_BY_ADDRESS | ES_ONCE},
    {0, "literal", NULL, "take PATTERN literally: *, ? and \\ are ordinary characters", .flags = ES_BY_ADDRESS},
    {0},
};

static const struct es_option erasing[] = {
    {0, "erase", "EVENT_ID", "erase the events with this id; repeatable", .flags = ES_BY_ADDRESS,
     .other_names = "--event-id --event --delete --redact"},
    {0, "erase-selected", NULL, "like --erase, for the events that pass --match, --tag, --type, --where or --id",
     .flags = ES_BY_ADDRESS, .other_names = "--select --grep --filter"},
    {0, "source", "URI", "with --erase: only CloudEvents of this source", .flags = ES_BY_ADDRESS},
    {0, "reason", "TEXT", "with --erase: the reason to record", .flags = ES_BY_ADDRESS},
    {0, "keep-state", "[NAME]", "keep the saved states that cannot be computed again, or this one; repeatable",
     .flags = ES_BY_ADDRESS},
    {0},
};

/* An erasure takes only these of es_filter_options. */
static const struct es_option filters[] = {
    {'t', "type", "TYPE", "of this type or pattern; if repeated, any must match", ES_OPT_TYPE, .flags = ES_BY_ADDRESS},
    {0, "where", "KEY=VALUE", "with this metadata field; if repeated, all must match", ES_OPT_WHERE,
     .flags = ES_BY_ADDRESS},
    {0, "tag", "TAG", "with TAG in metadata.tags; if repeated, any must match", ES_OPT_TAG, .flags = ES_BY_ADDRESS},
    {0, "id", "EVENT_ID", "with this id; repeatable", ES_OPT_ID, .flags = ES_BY_ADDRESS},
    {0, "match", "JSON", "that contain this JSON, as in esdb-read", ES_OPT_MATCH, .flags = ES_BY_ADDRESS | ES_ONCE},
    {0},
};

static const struct es_option steps[] = {
    {'n', "dry-run", NULL, "only show what would be removed; with --compress, what each codec would save",
     .flags = ES_BY_ADDRESS, .other_names = "--preview --simulate --noop"},
    {0, "plan", NULL, .help = "only print a plan for --apply"},
    {0, "apply", "FILE", .help = "apply a plan; - is standard input"},
    {0, "archive", "[WHERE]",
     .help = "archive events first: to a directory, exec:CMD or file:URL; default: that of esdb-stream set, or "
             "STORE/archive"},
    {0, "compress", "[CODEC]",
     .help = "also compress sealed segments and new archives: zstd (default) or lz4, optionally with :LEVEL",
     .other_names = "--gzip --zstd --lz4 -z"},
    {0, "decompress", NULL, .help = "also decompress compressed segments"},
    {0, "compact-only", NULL, "only reclaim space, or compress: apply no policies, and keep every visible event",
     .flags = ES_BY_ADDRESS, .other_names = "--vacuum --gc"},
    {0, "allow-kept", NULL, "exit with status 0 even if snapshots or subscriptions keep events",
     .flags = ES_BY_ADDRESS},
    {0, "no-compact", NULL, "only hide the events; a later run reclaims the space", .flags = ES_BY_ADDRESS},
    {0, "every", "TIME", "keep running, and scavenge again this long after each run, even a failed one: 10min, 1h, 1d",
     .other_names = "--interval --repeat --loop --daemon --schedule --cron --watch"},
    {'q', "quiet", NULL, "print nothing", .flags = ES_BY_ADDRESS},
    {0, "json", NULL, "print JSON objects, one per line, even on a terminal", .flags = ES_BY_ADDRESS},
    {0},
};

const struct es_option_group es_scavenge_groups[] = {
    {"Rules (an event is removed only if it matches all of them)", rules},
    {"Single events", erasing},
    {"Filters, for --erase-selected", filters},
    {"Options", steps},
    ES_GROUP_STORE,
    ES_GROUP_COLOR,
    ES_GROUP_WARNINGS,
    {0}};
