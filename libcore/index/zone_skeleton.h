/* zone_skeleton.h: tells quickly whether a JSON value differs from an earlier one only in its leaves, which are its strings and scalars.
 *
 * The skeleton is the text between the leaves, so it has all keys and brackets. A value that fits it has the same members as the
 * earlier one, and a string or a natural number wherever that had one. */
#ifndef ES_INDEX_ZONE_SKELETON_H
#define ES_INDEX_ZONE_SKELETON_H

#include "format/zone.h"

#define ES_SKELETON_LEAVES_MAX 128u

/* A leaf, and the text between it and the previous one. That text includes the quotes of both. */
struct es_skeleton_leaf {
    uint16_t at, len; /* in es_skeleton.text */
    uint8_t kind;     /* enum fmt_zone_kind */
};

struct es_skeleton {
    unsigned count; /* 0: nothing fits. Otherwise the last leaf is empty, and stands for the end */
    struct es_skeleton_leaf leaves[ES_SKELETON_LEAVES_MAX];
    char text[2048];
};

/* An empty value has FMT_KIND_OTHER. */
static inline enum fmt_zone_kind es_zone_kind_of(struct esdb_text value) {
    if (value.len > 0 && *value.at == '"')
        return FMT_KIND_STRING;
    if (value.len > 0 && *value.at == '{')
        return FMT_KIND_OBJECT;
    if (value.len == 0 || value.len > FMT_NATURAL_DIGITS_MAX)
        return FMT_KIND_OTHER;
    for (size_t i = 0; i < value.len; i++)
        if (!fmt_is_digit(value.at[i]))
            return FMT_KIND_OTHER;
    return FMT_KIND_NATURAL;
}

/* Takes the skeleton of an object, if there is room for it. Nothing fits that of any other value. */
void es_skeleton_learn(struct es_skeleton *s, struct esdb_text json);

bool es_skeleton_fits(const struct es_skeleton *s, struct esdb_text json);

#endif
