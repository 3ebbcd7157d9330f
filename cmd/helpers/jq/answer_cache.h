/* answer_cache.h: remembers a program's answers to small inputs. Once events are pruned, many of them are equal: a log has only
 * a few levels, hosts or status codes. The cache has a fixed size, and a new answer replaces the one in its slot. */
#ifndef CMD_HELPERS_JQ_ANSWER_CACHE_H
#define CMD_HELPERS_JQ_ANSWER_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "libcore/esdb/text.h"

#define ANSWER_CACHE_SLOTS 4096u
#define ANSWER_CACHE_ROOM 374u /* for an input with its answer; larger ones are seldom equal */

struct cached_answer {
    unsigned char verdict;
    uint32_t output_count;
    struct esdb_text output, reason;
};

/* All zero: empty. */
struct answer_cache {
    uint32_t hash[ANSWER_CACHE_SLOTS]; /* of the latest input for each slot */
    struct answer_slot {
        uint16_t input_len, output_len, reason_len, output_count, verdict;
        char bytes[ANSWER_CACHE_ROOM]; /* the three texts */
    } slot[ANSWER_CACHE_SLOTS];
};

/* The texts of *out are valid until the next call of answer_cache_offer(). */
bool answer_cache_find(const struct answer_cache *c, struct esdb_text input, struct cached_answer *out);

/* Copies the answer if it is small and its input has come before. Inputs that never repeat thus cost hardly anything. */
void answer_cache_offer(struct answer_cache *c, struct esdb_text input, const struct cached_answer *a);

#endif
