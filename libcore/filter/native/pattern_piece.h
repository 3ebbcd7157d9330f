/* pattern_piece.h: reads a regular expression piece by piece. It knows only the most common syntax, and refuses all the rest. */
#ifndef ES_FILTER_NATIVE_PATTERN_PIECE_H
#define ES_FILTER_NATIVE_PATTERN_PIECE_H

#include "libcore/filter/native/byte_sequences.h"

#define ES_PATTERN_DEPTH_MAX 16u /* of groups; the callers count them */

enum es_piece_kind { ES_PIECE_CHARACTER, ES_PIECE_ANCHOR, ES_PIECE_BAR, ES_PIECE_OPEN, ES_PIECE_CLOSE };

struct es_pattern_piece {
    enum es_piece_kind kind;
    bool has_met_final_anchor; /* so far in the pattern: one that ends an alternative */
    /* Of a character, or of the group that is closed: */
    unsigned least; /* repetitions */
    bool may_be_more;
    /* Of a character: */
    struct esdb_text literal; /* in the pattern, if it matches only itself; otherwise absent */
    struct es_byte_set ascii; /* the ASCII characters that it matches */
    bool exceeds_ascii;       /* it may match others too */
};

/* Replaces *p, which is zero at first, by the next piece of a pattern in UTF-8. False: the syntax is wrong or unknown.
 * If case is ignored, characters outside ASCII are unknown, even in brackets, because one may stand for several ASCII letters. */
bool es_pattern_take_piece(struct esdb_text *rest, bool ignores_case, struct es_pattern_piece *p);

#endif
