#include "libcore/query/interest.h"

#include "format/system_streams.h"
#include "libcore/query/cursor.h"

/* The streams or the types of a query. Each of its events matches one of them, unless there are none. */
struct patterns {
    enum fmt_channel_kind kind;
    const struct es_pattern *at;
    size_t count;
};

/* False: the interest is full. */
static bool add(struct es_interest *interest, uint16_t channel) {
    for (uint32_t i = 0; i < interest->count; i++)
        if (interest->channels[i] == channel)
            return true;
    if (interest->count == ES_INTEREST_MAX)
        return false;
    interest->channels[interest->count++] = channel;
    return true;
}

/* False: the patterns do not narrow the events down, or are too many. */
static bool cover(struct patterns patterns, bool takes_prefixes, struct es_interest *out) {
    *out = (struct es_interest){0};
    for (size_t i = 0; i < patterns.count; i++) {
        struct esdb_text name = es_pattern_prefix(&patterns.at[i]);
        if (!patterns.at[i].literal) {
            if (!takes_prefixes || name.len == 0)
                return false;
            if (name.len > FMT_CHANNEL_PREFIX_MAX)
                name.len = FMT_CHANNEL_PREFIX_MAX;
            out->prefix_lengths |= 1u << (name.len - 1);
        }
        if (!add(out, fmt_channel(patterns.kind, name)))
            return false;
    }
    return out->count > 0;
}

struct es_interest es_cursor_interest(const esdb_cursor *c) {
    if (c->upcaster)
        return es_cursor_interest(c->stored);
    if (c->to_position != UINT64_MAX || c->until_us != UINT64_MAX) /* any event may end the range */
        return (struct es_interest){0};
    const struct es_stream_filter *s = &c->streams;
    const struct patterns streams = {FMT_CHANNEL_STREAM, s->streams,
                                     s->flags & (ESDB_ALL | ESDB_REGEX) ? 0 : s->stream_count};
    const struct patterns types = {FMT_CHANNEL_TYPE, c->filter.types, c->filter.invert ? 0 : c->filter.type_count};
    struct es_interest interest;
    /* Whole names come first, because they usually have fewer events than prefixes. */
    if (cover(streams, false, &interest) || cover(types, false, &interest) || cover(streams, true, &interest) ||
        cover(types, true, &interest))
        return interest;
    if (es_stream_filter_may_want_system(s))
        return (struct es_interest){0};
    return (struct es_interest){.count = 1, .channels = {FMT_CHANNEL_OF_USERS}};
}

void es_interest_add_stream(struct es_interest *interest, struct esdb_text stream_id) {
    if (interest->count > 0 && !add(interest, fmt_channel(FMT_CHANNEL_STREAM, stream_id)))
        *interest = (struct es_interest){0};
}
