#include "cmd/helpers/jq/answer_cache.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

static uint32_t hash_of(struct esdb_text input) {
    return (uint32_t)XXH3_64bits(input.at, input.len);
}

bool answer_cache_find(const struct answer_cache *c, struct esdb_text input, struct cached_answer *out) {
    if (input.len == 0 || input.len > ANSWER_CACHE_ROOM)
        return false;
    uint32_t hash = hash_of(input), i = hash % ANSWER_CACHE_SLOTS;
    const struct answer_slot *s = &c->slot[i];
    if (c->hash[i] != hash || s->input_len != input.len || memcmp(s->bytes, input.at, input.len) != 0)
        return false;
    *out = (struct cached_answer){.verdict = (unsigned char)s->verdict,
                                  .output_count = s->output_count,
                                  .output = {s->bytes + s->input_len, s->output_len},
                                  .reason = {s->bytes + s->input_len + s->output_len, s->reason_len}};
    return true;
}

static uint16_t put(char **to, struct esdb_text text) {
    if (text.len > 0)
        *to = mempcpy(*to, text.at, text.len);
    return (uint16_t)text.len;
}

void answer_cache_offer(struct answer_cache *c, struct esdb_text input, const struct cached_answer *a) {
    if (input.len + a->output.len + a->reason.len > ANSWER_CACHE_ROOM)
        return;
    uint32_t hash = hash_of(input), i = hash % ANSWER_CACHE_SLOTS;
    if (c->hash[i] != hash) {
        c->hash[i] = hash;
        return;
    }
    struct answer_slot *s = &c->slot[i];
    char *to = s->bytes;
    s->input_len = put(&to, input);
    s->output_len = put(&to, a->output);
    s->reason_len = put(&to, a->reason);
    s->output_count = (uint16_t)a->output_count;
    s->verdict = a->verdict;
}
