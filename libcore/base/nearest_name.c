#include "libcore/base/nearest_name.h"

#include <string.h>

static int lower(char c) {
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

static bool is_same(char a, char b) {
    return lower(a) == lower(b);
}

static unsigned least(unsigned a, unsigned b) {
    return a < b ? a : b;
}

unsigned es_edit_distance(struct esdb_text a, struct esdb_text b) {
    /* row[j] is the distance between the first i bytes of a and the first j of b. A swap looks back two rows. */
    unsigned rows[3][ES_NEAREST_NAME_MAX + 1];

    if (a.len > ES_NEAREST_NAME_MAX || b.len > ES_NEAREST_NAME_MAX)
        return ES_NEAREST_NAME_MAX;
    for (size_t j = 0; j <= b.len; j++)
        rows[0][j] = (unsigned)j;
    for (size_t i = 1; i <= a.len; i++) {
        unsigned *row = rows[i % 3];
        const unsigned *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];

        row[0] = (unsigned)i;
        for (size_t j = 1; j <= b.len; j++) {
            row[j] = least(above[j - 1] + !is_same(a.at[i - 1], b.at[j - 1]), least(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && is_same(a.at[i - 1], b.at[j - 2]) && is_same(a.at[i - 2], b.at[j - 1]))
                row[j] = least(row[j], two_above[j - 2] + 1);
        }
    }
    return rows[a.len % 3][b.len];
}

void es_nearest_name_offer(struct es_nearest_name *nearest, struct esdb_text candidate) {
    const struct esdb_text given = nearest->given;
    const unsigned edits_max = given.len > 4 && candidate.len > 4 ? 2 : 1;

    if (candidate.len > given.len + edits_max || given.len > candidate.len + edits_max)
        return;
    const unsigned distance = es_edit_distance(given, candidate);

    /* Names that have nothing in common, like "a" and "b", are not near, however short they are. */
    if (distance > edits_max || distance >= given.len || distance >= candidate.len)
        return;
    if (nearest->name[0] && distance >= nearest->distance)
        return;
    memcpy(nearest->name, candidate.at, candidate.len);
    nearest->name[candidate.len] = '\0';
    nearest->distance = distance;
}
