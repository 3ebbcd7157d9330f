/* tally_doubts.h: the reasons to doubt the result of a tally.
 *
 * Only the reader's thread notes doubts, in the order of the events, and the first example of each kind becomes the warning. */
#ifndef ES_FOLD_TALLY_DOUBTS_H
#define ES_FOLD_TALLY_DOUBTS_H

#include "libcore/base/warning.h"
#include "libcore/filter/native/path.h"

struct es_tally_plan;

/* An empty text of a warning means that there is no such doubt. */
struct es_tally_doubts {
    char text_order[ES_WARNING_ROOM];
    bool lacks_clock;
};

/* An option, such as "max", has ordered two texts. That is doubtful if they stand for numbers or times, unless their form makes
 * them sort as text. */
void es_tally_note_texts(struct es_tally_doubts *d, const char *option, struct esdb_text a, struct esdb_text b);

/* It has ordered this text against a number. */
void es_tally_note_mixture(struct es_tally_doubts *d, const char *option, struct esdb_text text);

/* Periods that are shorter than a day are doubtful if the logged time of the first event is only a date. */
void es_tally_note_first_time(struct es_tally_doubts *d, const struct es_tally_plan *t, const struct esdb_event *e);

void es_tally_warn_of_doubts(const struct es_tally_doubts *d);

#endif
