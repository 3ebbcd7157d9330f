/* reads.h: works out which parts of an event a jq program can read. README.md says why the result is right. */
#ifndef ES_FILTER_PRUNE_READS_H
#define ES_FILTER_PRUNE_READS_H

#include <stdint.h>

#include "libcore/filter/syntax/tree.h"

#define ES_PLACES_MAX 64u /* a set of places is one word; beyond that, the enclosing value is read whole */

/* What a program is run for. */
enum es_jq_purpose {
    ES_JQ_DECIDES, /* its input is the event, and only the truth of its outputs matters */
    ES_JQ_PRINTS,  /* its input is the event */
    ES_JQ_REDUCES, /* its input is a state, and $event is the event */
};

/* A path that the program can reach. It can see the type of the value there, and all of a scalar. */
struct es_jq_place {
    struct esdb_text name;              /* of a member; points into the program */
    struct es_jq_place *members, *next; /* the list of the members that it reaches by name */
    struct es_jq_place *each;           /* stands for all elements or members; NULL: it does not iterate */
    bool reads_keys;                    /* or the number of elements */
    bool reads_all;
};

/* It points into itself, and so cannot be copied. */
struct es_reads {
    struct es_jq_place place[ES_PLACES_MAX]; /* the first is the event */
    unsigned count;
    bool is_pure; /* equal inputs certainly give equal answers */
};

/* If `program` is NULL or anything about it is in doubt, the result is that it reads all of the event and is not pure. */
void es_reads_find(const struct es_syntax *program, enum es_jq_purpose purpose, struct es_reads *out);

#endif
