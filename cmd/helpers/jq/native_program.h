/* native_program.h: evaluates a program that has regular expressions without libjq, which would compile them again for each
 * input. Other programs of a common form are evaluated by the parent, and only come here with inputs that need libjq. */
#ifndef CMD_HELPERS_JQ_NATIVE_PROGRAM_H
#define CMD_HELPERS_JQ_NATIVE_PROGRAM_H

#include "libcore/filter/native/mixed_types.h"
#include "libcore/filter/native/predicate.h"

struct native_program;

/* The installed libjq must have accepted the program. Returns NULL if it has to evaluate it, too. A program that follows
 * searches needs no regular expression of its own. */
struct native_program *native_program_open(struct esdb_text program, bool follows_searches);
void native_program_close(struct native_program *p); /* NULL is allowed */

/* Returns ES_PREDICATE_NO, ES_PREDICATE_YES or ES_PREDICATE_ASK for any text. `noted` is as for es_predicate_eval_noting(). */
int native_program_select(struct native_program *p, struct esdb_text json, struct es_mixed_types *noted);

/* Returns the outputs as lines, which are valid until the next call. Absent: libjq must make them. */
struct esdb_text native_program_print(struct native_program *p, struct esdb_text json);

#endif
