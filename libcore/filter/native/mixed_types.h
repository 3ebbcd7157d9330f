/* mixed_types.h: jq compares values of different types by their types alone. So `.data.bytes > 1000` is true for "-" and for "5",
 * `.data.bytes < 1000` is true for null, and 404 is not "404". The evaluator keeps such a result, and notes the comparison if the
 * result may depend on it. */
#ifndef ES_FILTER_NATIVE_MIXED_TYPES_H
#define ES_FILTER_NATIVE_MIXED_TYPES_H

#include "libcore/filter/native/json_value.h"

struct es_mixed_types {
    bool has_ordered_null; /* against a number, in the last evaluation */
    bool is_found;         /* false: the rest is not set */
    enum {
        ES_MIXED_ORDERED_TEXT,
        ES_MIXED_ORDERED_WORD, /* text that does not begin like a number, such as "-" or an empty cell */
        ES_MIXED_QUOTED_NUMBER,
        ES_MIXED_SMALL_NULL,
        ES_MIXED_DATES,
        ES_MIXED_TEXT_NUMBERS,
        ES_MIXED_OFFSETS,
    } kind;
    char beginning[40]; /* of the text */
    uint64_t position;
};

/* Notes a comparison of `other` with a number in this event, if it is doubtful and none is noted yet. `orders` has the
 * ES_COMPARE_... for which it holds, with `other` on the left. Null is doubtful only in a parsed line, where the user did not
 * write it. A word for which the comparison does not hold is rightly left out, and is noted in `left_out` instead. */
void es_mixed_types_note(struct es_mixed_types *t, struct es_mixed_types *left_out, const struct es_value *other,
                         unsigned orders, const struct es_value *number, const struct esdb_event *e);

/* The same for two strings that are ordered, if they are numbers or times whose own order gives another result. If it is unknown
 * which field of a date is the day, either reading counts. */
void es_mixed_types_note_texts(struct es_mixed_types *t, const struct es_value *a, unsigned orders,
                               const struct es_value *b, const struct esdb_event *e);

/* Call it if the event does not count, which is right for a word. */
void es_mixed_types_forget_word(struct es_mixed_types *t);

/* Returns whether a text could be the spelling of a number. A search for it must then find that number too. */
bool es_may_spell_number(struct esdb_text text);

void es_mixed_types_warn(const struct es_mixed_types *t);

#endif
