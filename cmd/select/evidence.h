/* evidence.h: what some events show about the names of a question.
 *
 * A name is in doubt only if none of the events has it, and one of them has what was probably meant instead. */
#ifndef CMD_SELECT_EVIDENCE_H
#define CMD_SELECT_EVIDENCE_H

#include "cmd/select/question.h"
#include "libcore/base/nearest_name.h"

struct cmd_type_evidence {
    bool exists;
    struct es_nearest_name similar;
};

struct cmd_field_evidence {
    bool exists;
    bool is_in_other_part;          /* the data instead of the metadata, or the reverse */
    size_t steps_found;             /* the most that an event has of the path */
    struct es_nearest_name similar; /* to the step after those */
};

struct cmd_word_evidence {
    bool is_in_field;
    char type[ES_NEAREST_NAME_MAX + 1]; /* that is equal to the word; empty: none */
};

/* All zero at first. The arrays correspond to those of the question. */
struct cmd_evidence {
    struct cmd_type_evidence types[CMD_NAMES_MAX];
    struct cmd_field_evidence fields[CMD_NAMES_MAX];
    struct cmd_word_evidence words[CMD_NAMES_MAX];
    uint64_t events;
};

/* Adds what an event shows. Returns whether anything is still missing, so that further events matter. */
bool cmd_gather_evidence(struct cmd_evidence *evidence, const struct cmd_question *question,
                         const struct esdb_event *e);

/* As es_nearest_name_offer(), but passes over a name that differs in the way that two right names often do. */
void cmd_offer_similar_name(struct es_nearest_name *nearest, struct esdb_text candidate);

/* Returns the path in the data for one in the metadata, and the reverse. */
struct es_path cmd_path_in_other_part(const struct es_path *path);

#endif
