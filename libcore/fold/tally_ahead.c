/* tally_ahead.c: see tally_ahead.h. */
#include "libcore/fold/tally_ahead.h"

#include <stddef.h>

#include "libcore/fold/tally_values.h"

#define RECENT_SLOTS 1024u /* keys that share a slot only make the summary longer */

struct thread_state {
    struct es_tally_cache cache;
    /* By the hash of the first key: 1 + the offset of plain values in the summary; 0: none. */
    uint32_t recent[RECENT_SLOTS];
};

/* An event with a failure or a doubt is left to the reader's thread, which knows whether it counts. */
static void prepare(const void *plan, void *state, const struct esdb_event *e, struct es_buffer *out) {
    struct es_tally_cache *cache = &((struct thread_state *)state)->cache;
    const size_t begin = out->len;
    cache->mixed_types.is_found = false;
    es_tally_evaluate((struct es_tally_plan *)plan, cache, e, out, NULL);
    if (cache->mixed_types.is_found)
        out->len = begin;
}

static bool count_if_same(char *earlier_at, struct esdb_text keys) {
    struct es_tally_values earlier;
    memcpy(&earlier, earlier_at, sizeof earlier);
    if (!fmt_text_equal((struct esdb_text){earlier_at + sizeof earlier, earlier.keys_len}, keys))
        return false;
    const uint32_t events = earlier.events + 1;
    memcpy(earlier_at + offsetof(struct es_tally_values, events), &events, sizeof events);
    return true;
}

static bool summarize(void *state, struct esdb_text prepared, struct es_buffer *summary) {
    struct thread_state *s = state;
    struct esdb_text inputs, keys, rest = prepared;
    const struct es_tally_values v = es_tally_next_values(&rest, &inputs, &keys);
    if (v.needs_jq)
        return false;
    if (keys.len == 0)
        return true;
    if (summary->len == 0)
        memset(s->recent, 0, sizeof s->recent);
    if (inputs.len == 0) {
        rest = keys;
        uint32_t *recent = &s->recent[es_tally_next_key(&rest).hash % RECENT_SLOTS];
        if (*recent > 0 && count_if_same(summary->chars + *recent - 1, keys))
            return true;
        *recent = (uint32_t)summary->len + 1;
    }
    return es_buffer_add_text(summary, prepared) == 0;
}

struct es_preparer es_tally_ahead(const struct es_tally_plan *plan) {
    return (struct es_preparer){prepare, plan, sizeof(struct thread_state), summarize};
}
