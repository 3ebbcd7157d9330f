/* nearest_name.h: picks the candidate that a misspelt name most likely means, for "did you mean". */
#ifndef ES_BASE_NEAREST_NAME_H
#define ES_BASE_NEAREST_NAME_H

#include "format/text/compare.h"

#define ES_NEAREST_NAME_MAX 255 /* bytes; a longer name is near to nothing */

/* Set `given`, and zero the rest. Then offer each candidate. */
struct es_nearest_name {
    struct esdb_text given;
    char name[ES_NEAREST_NAME_MAX + 1]; /* a copy of the nearest candidate so far; empty: none is near enough */
    unsigned distance;                  /* of that candidate */
};

/* A candidate is near enough if it takes one edit, or two if both names have more than four bytes. Case is ignored. Of
 * equally near ones, the first is kept. */
void es_nearest_name_offer(struct es_nearest_name *nearest, struct esdb_text candidate);

/* Returns how many insertions, deletions, substitutions and swaps of neighbours turn one name into the other, ignoring the
 * case of ASCII letters. Returns ES_NEAREST_NAME_MAX if a name is longer than that. */
unsigned es_edit_distance(struct esdb_text a, struct esdb_text b);

#endif
