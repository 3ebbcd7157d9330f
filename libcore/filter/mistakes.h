/* mistakes.h: conditions that are valid, but cannot be meant.
 *
 * A mistake follows from the text of the condition alone, whatever the events are. So it is a failure, in every
 * interface. Anything that a correct condition could contain is left to the hints of the tools. */
#ifndef ES_FILTER_MISTAKES_H
#define ES_FILTER_MISTAKES_H

#include "libcore/esdb.h"
#include "libcore/filter/syntax/tree.h"

struct es_mistakes {
    const struct es_syntax *absent_field; /* like .ms: the result depends on it, and it has no alternative; or NULL */
    bool tests_assignment;                /* = stands where == was meant */
    bool compares_capture;                /* with a number, although a capture is text */
};

struct es_mistakes es_find_mistakes(const struct es_syntax *condition);

/* Gives a failure for each mistake in `select` and `where`. Returns like es_failure(). */
int es_warn_of_mistakes(const struct esdb_query *q);

/* The same for the filter of a fold, whose author may have meant a member of the state. Call it before the events are read: an
 * audience that sums up then hears this advice instead of the cursor's. */
int es_warn_of_mistakes_before_fold(const struct esdb_query *q);

/* Gives a failure if a reducer takes a member from $event that no event has. */
void es_warn_of_mistakes_in_reducer(struct esdb_text program);

/* Gives a failure for the forms of grep(1) that mean something else in a pattern of -E, and returns whether it has. */
bool es_warn_of_mistakes_in_pattern(struct esdb_text pattern);

/* For whoever is about to record the query, or to act on its events. ESDB_EINCOMPLETE: it has a mistake, or the audience has
 * failed for another reason. */
int es_refuse_mistakes(const struct esdb_query *q, struct esdb_error *err);

/* Returns whether the node takes a member from its input that no event has. */
bool es_is_absent_field(const struct es_syntax *s);

/* Says so in `room`, with what to write instead, and returns that. */
#define ES_ABSENT_FIELD_ROOM 400
const char *es_describe_absent_field(const struct es_syntax *s, char room[ES_ABSENT_FIELD_ROOM]);

#define ES_ASSIGNMENT_ADVICE "= assigns a value, which counts as true for every event; to compare, write =="

#endif
