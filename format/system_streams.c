/* system_streams.c: see system_streams.h. */
#include "format/system_streams.h"

static const struct fmt_system_stream table[] = {
    {FMT_META_PREFIX, FMT_KEEPS_ALL, FMT_OWNER_STREAM, FMT_HOLDS_POSITIONS | FMT_HAS_SUMMARIES},
    {FMT_POLICY_PREFIX, FMT_KEEPS_ALL, FMT_OWNER_STREAM, 0},
    {FMT_CLOSED_PREFIX, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
    {FMT_SNAPSHOT_PREFIX, FMT_KEEPS_BY_POLICY_AND_LATEST, FMT_OWNER_STREAM, FMT_HOLDS_POSITIONS | FMT_HOLDS_COPIES},
    {FMT_DS_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_STREAM, FMT_HOLDS_POSITIONS | FMT_PART_OF_FRAME},
    {FMT_DS_PRODUCER_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_NONE, FMT_HOLDS_POSITIONS | FMT_PART_OF_FRAME},

    {FMT_SUB_PREFIX, FMT_KEEPS_NEWEST_AND_RECORD, FMT_OWNER_SUBSCRIPTION, FMT_HOLDS_POSITIONS | FMT_HOLDS_BACK},
    {FMT_SUB_PART_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_SUBSCRIPTION, FMT_HOLDS_POSITIONS | FMT_PART_OF_FRAME},
    {FMT_SUB_ACKS_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_SUBSCRIPTION, FMT_HOLDS_POSITIONS},
    {FMT_PARKED_PREFIX, FMT_KEEPS_BY_POLICY, FMT_OWNER_SUBSCRIPTION,
     FMT_HOLDS_POSITIONS | FMT_HOLDS_COPIES | FMT_SETTLES},
    {FMT_FOLD_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_SUBSCRIPTION, FMT_HOLDS_POSITIONS | FMT_HOLDS_COPIES},

    {FMT_LINK_DEFINITION_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_LINK, FMT_HOLDS_POSITIONS | FMT_HOLDS_BACK},
    {FMT_LINK_CREATIONS_STREAM, FMT_KEEPS_NEWEST, FMT_OWNER_NONE, 0},
    {FMT_LINK_STATE_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_LINK, FMT_HOLDS_POSITIONS | FMT_PART_OF_FRAME},
    {FMT_LINK_PREFIX, FMT_KEEPS_ALL, FMT_OWNER_NONE, FMT_HOLDS_POSITIONS | FMT_HOLDS_COPIES},
    {FMT_LINK_SKIPS_PREFIX, FMT_KEEPS_BY_POLICY, FMT_OWNER_LINK, FMT_HOLDS_POSITIONS | FMT_HOLDS_COPIES},

    {FMT_IMPORT_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_NONE, FMT_PART_OF_FRAME},
    {FMT_SCHEMA_PREFIX, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
    {FMT_SCHEMAS_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, FMT_PART_OF_FRAME},
    {FMT_ENFORCED_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
    {FMT_ORIGINS_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, FMT_PART_OF_FRAME},
    {FMT_ARCHIVES_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
    {FMT_ERASED_STATES_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
    {FMT_ERASURE_PREFIX, FMT_KEEPS_NEWEST, FMT_OWNER_NONE, FMT_HOLDS_POSITIONS},
    {FMT_REMOVED_IDS_STREAM, FMT_KEEPS_WEEK, FMT_OWNER_NONE, 0},
    {FMT_TOKENS_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
    {FMT_PROOFS_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, FMT_HOLDS_POSITIONS},
    {FMT_CHECKPOINTS_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, FMT_HOLDS_POSITIONS},
    {FMT_CLUSTER_STREAM, FMT_KEEPS_ALL, FMT_OWNER_NONE, 0},
};

struct esdb_text fmt_name_join(char room[FMT_NAME_ROOM], const char *prefix, struct esdb_text name) {
    size_t len = strlen(prefix);
    if (name.len > FMT_STREAM_NAME_MAX - len)
        return (struct esdb_text){NULL, 0};
    memcpy(room, prefix, len);
    if (name.len > 0)
        memcpy(room + len, name.at, name.len);
    room[len + name.len] = '\0';
    return (struct esdb_text){room, len + name.len};
}

const struct fmt_system_stream *fmt_system_stream_at(size_t nth) {
    return nth < sizeof table / sizeof *table ? &table[nth] : NULL;
}

static bool covers(const struct fmt_system_stream *row, struct esdb_text name) {
    if (name.len < 2 || name.at[1] != row->prefix[1]) /* rules out most rows cheaply */
        return false;
    bool is_prefix = row->prefix[strlen(row->prefix) - 1] == ':';
    return is_prefix ? fmt_name_has_prefix(name, row->prefix) : fmt_text_is(name, row->prefix);
}

const struct fmt_system_stream *fmt_system_stream_of(struct esdb_text name) {
    const struct fmt_system_stream *best = NULL;
    if (!fmt_is_system(name))
        return NULL;
    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        if (covers(&table[i], name) && (!best || strlen(table[i].prefix) > strlen(best->prefix)))
            best = &table[i];
    return best;
}

bool fmt_system_stream_has(struct esdb_text name, unsigned flags) {
    const struct fmt_system_stream *row = fmt_system_stream_of(name);
    return row && row->flags & flags;
}

struct esdb_text fmt_system_stream_owner(const struct fmt_system_stream *row, struct esdb_text name) {
    struct esdb_text rest = fmt_name_after(name, row->prefix);
    const char *colon = strcmp(row->prefix, FMT_SUB_PART_PREFIX) == 0 ? memchr(rest.at, ':', rest.len) : NULL;
    if (!colon)
        return rest;
    return (struct esdb_text){colon + 1, rest.len - (size_t)(colon + 1 - rest.at)};
}
