#include "format/channels.h"

#include <assert.h>

#include "format/checksum.h"
#include "format/head.h"
#include "format/system_streams.h"

static_assert(offsetof(struct fmt_channels, prefix_lengths) == 24, "layout");
static_assert(offsetof(struct fmt_channels, wake) == 64, "layout");
static_assert(offsetof(struct fmt_channels, wanted) == 1024, "layout");
static_assert(offsetof(struct fmt_channels, shared_wanted) == 1984, "layout");
static_assert(FMT_CHANNELS_OFFSET >= offsetof(struct fmt_head, rest), "after the other members of the head page");
static_assert(FMT_CHANNELS_OFFSET + sizeof(struct fmt_channels) <= FMT_HEAD_SIZE, "within the head page");

uint16_t fmt_channel(enum fmt_channel_kind kind, struct esdb_text name) {
    return (uint16_t)(1 + XXH3_64bits_withSeed(name.at, name.len, kind) % (FMT_CHANNELS - 1));
}

static size_t list_name(enum fmt_channel_kind kind, struct esdb_text name, uint32_t prefix_lengths, uint16_t *out) {
    size_t count = 0;
    out[count++] = fmt_channel(kind, name);
    for (size_t len = 1; prefix_lengths != 0 && len < name.len; len++, prefix_lengths >>= 1)
        if (prefix_lengths & 1)
            out[count++] = fmt_channel(kind, (struct esdb_text){name.at, len});
    return count;
}

size_t fmt_channels_of_event(struct esdb_text stream_id, struct esdb_text event_type, uint32_t prefix_lengths,
                             uint16_t out[FMT_EVENT_CHANNELS_MAX]) {
    size_t count = list_name(FMT_CHANNEL_STREAM, stream_id, prefix_lengths, out);
    count += list_name(FMT_CHANNEL_TYPE, event_type, prefix_lengths, out + count);
    if (!fmt_is_system(stream_id))
        out[count++] = FMT_CHANNEL_OF_USERS;
    return count;
}

bool fmt_event_wakes_all(struct esdb_text stream_id, struct esdb_text event_type) {
    static const char *const harmless_streams[] = {FMT_SUB_ACKS_PREFIX,   FMT_SNAPSHOT_PREFIX, FMT_FOLD_PREFIX,
                                                   FMT_LINK_PREFIX,       FMT_IMPORT_PREFIX,   FMT_DS_PREFIX,
                                                   FMT_DS_PRODUCER_PREFIX};
    static const char *const harmless_types[] = {"$sub-checkpoint", "$sub-renewed", "$sub-dropped", "$link-checkpoint"};
    if (!fmt_is_system(stream_id))
        return false;
    if (fmt_name_has_prefix(stream_id, FMT_ERASURE_PREFIX))
        return true;
    for (size_t i = 0; i < sizeof harmless_streams / sizeof *harmless_streams; i++)
        if (fmt_name_has_prefix(stream_id, harmless_streams[i]))
            return false;
    for (size_t i = 0; i < sizeof harmless_types / sizeof *harmless_types; i++)
        if (fmt_text_is(event_type, harmless_types[i]))
            return false;
    return true;
}
