/* tagged.h: states made of tagged values, and how they are merged. esdb-fold(1), TAGGED VALUES.
 *
 * A state is an object. So is the data of an event, and the same rule holds for both, member by member:
 *
 *   in the later one      does to the earlier one
 *   missing               nothing
 *   {"$sum": N}           adds N to a number, or to nothing (null, missing); anything else is an error
 *   {"$overwrite": V}     replaces it
 *   V, anything else      replaces it; when V is an object and `deep`: its members go into the earlier object
 *
 * The rule is associative: events can be folded in groups, and the states of the groups be folded. A state therefore keeps
 * the tags: {"$sum": N} in it still adds to what may come before. Finalized, it has the plain values.
 *
 *   struct es_tagged state = {0}, patch = {0};
 *   es_tagged_parse(&keys, data, deep, &patch, why);      // borrows from data
 *   es_tagged_check(&keys, &state, &patch, why);          // changes the patch only
 *   es_tagged_apply(&state, &patch);                      // cannot fail but for memory
 */
#ifndef ES_FOLD_TAGGED_H
#define ES_FOLD_TAGGED_H

#include "libcore/base/buffer.h"
#include "libcore/base/decimal.h"
#include "libcore/base/hash_index.h"

/* ---- keys: names of members, each kept once for all states ---- */

struct es_key {
    size_t at; /* of its text in es_keys.text */
    uint32_t len;
};

struct es_keys {
    struct es_buffer text, keys; /* struct es_key */
    struct es_hash_index by_text;
};

/* The number of a key, given as the escaped text between its quotes. ES_KEY_NONE: no memory. */
#define ES_KEY_NONE UINT32_MAX
uint32_t es_key_number(struct es_keys *k, struct esdb_text body);
/* Its text, escaped; valid until the next es_key_number. */
struct esdb_text es_key_text(const struct es_keys *k, uint32_t key);
void es_keys_release(struct es_keys *k);

/* ---- states ---- */

enum es_tag {
    ES_TAG_PLAIN,
    ES_TAG_OVERWRITE,
    ES_TAG_SUM,
    ES_TAG_OBJECT /* deep only: members that go into what was before, or take its place (es_tagged.whole) */
};

struct es_tagged_entry {
    uint32_t key;
    uint8_t tag;     /* enum es_tag */
    bool is_decimal; /* the value is `number`; always with ES_TAG_SUM */
    uint32_t target; /* in a patch, once checked: the entry that it changes; ES_KEY_NONE: a new one */
    uint32_t room;   /* in a state: of text.at, which is owned then */
    union {
        struct esdb_text text;
        struct es_decimal number;
        struct es_tagged *object; /* owned */
    };
};

struct es_tagged {
    struct es_tagged_entry *at; /* in order of first appearance; owned */
    uint32_t count, room;
    struct es_hash_index by_key; /* only for many entries */
    bool whole;                  /* deep: takes the place of what was before */
    bool borrowed;               /* a patch: its texts are borrowed */
};

void es_tagged_release(struct es_tagged *t); /* empty afterwards, reusable */

/* Why something cannot be folded. */
struct es_tagged_why {
    char text[448];
};

/* Reads an object into a patch, which is cleared first. 0, ESDB_EINVALID (*why says which member), -ENOMEM. */
int es_tagged_parse(struct es_keys *k, struct esdb_text object, bool deep, struct es_tagged *patch,
                    struct es_tagged_why *why);

/* Checks that the patch can be merged into the state. Completes the patch for es_tagged_apply; the state stays as it is. 0 or
 * ESDB_EINVALID. */
int es_tagged_check(const struct es_keys *k, const struct es_tagged *state, struct es_tagged *patch,
                    struct es_tagged_why *why);

/* Merges a patch that was just checked. After -ENOMEM, the state can only be released. */
int es_tagged_apply(struct es_tagged *state, const struct es_tagged *patch);

/* Adds one to the sum of a key: for counting. 0, -ENOMEM. */
int es_tagged_count(struct es_tagged *state, uint32_t key);

/* Writes the state, with its tags or finalized, as the functions of json_writer.h do. */
void es_tagged_put(struct es_buffer *b, const char *key, const struct es_keys *k, const struct es_tagged *state,
                   bool finalize);

#endif
