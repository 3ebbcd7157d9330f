#include "format/entry.h"

#include "format/checksum.h"
#include "format/system_streams.h"

/* Frozen, and therefore no column of the table of system streams: a change would alter roots that were signed. */
static const char *const unproven[] = {
    FMT_SNAPSHOT_PREFIX,   FMT_DS_PREFIX,     FMT_DS_PRODUCER_PREFIX, FMT_SUB_PREFIX,        FMT_SUB_PART_PREFIX,
    FMT_SUB_ACKS_PREFIX,   FMT_PARKED_PREFIX, FMT_FOLD_PREFIX,        FMT_LINK_PREFIX,       FMT_LINK_DEFINITION_PREFIX,
    FMT_LINK_STATE_PREFIX, FMT_IMPORT_PREFIX, FMT_REMOVED_IDS_STREAM, FMT_CHECKPOINTS_STREAM};

/* Reduces the name of a system stream to that of the user's stream with which it is removed. False: there is none. */
static bool find_owner(struct esdb_text *name) {
    if (fmt_text_skip(name, FMT_POLICY_PREFIX)) {
        fmt_text_skip(name, FMT_SNAPSHOT_PREFIX);
        return !fmt_is_system(*name) && !fmt_has_wildcards(*name);
    }
    return fmt_text_skip(name, FMT_META_PREFIX) && !fmt_is_system(*name);
}

bool fmt_entry_begin(struct esdb_text stream_id, uint64_t version, struct fmt_entry *out) {
    *out = (struct fmt_entry){0};
    if (fmt_is_system(stream_id)) {
        for (size_t i = 0; i < sizeof unproven / sizeof *unproven; i++)
            if (fmt_text_begins(stream_id, unproven[i]))
                return false;
        version = find_owner(&stream_id) ? FMT_ENTRY_WITH_STREAM : FMT_ENTRY_PERMANENT;
    }
    out->version = version;
    out->stream = version == FMT_ENTRY_PERMANENT ? 0 : fmt_checksum(stream_id.at, stream_id.len);
    return true;
}

struct esdb_text fmt_entries_take(struct esdb_text *list, uint64_t before) {
    struct esdb_text taken = {list->at, 0};
    while (list->len > 0 && fmt_get64(list->at) < before) {
        *list = (struct esdb_text){list->at + FMT_KEPT_ENTRY_SIZE, list->len - FMT_KEPT_ENTRY_SIZE};
        taken.len += FMT_KEPT_ENTRY_SIZE;
    }
    return taken;
}
