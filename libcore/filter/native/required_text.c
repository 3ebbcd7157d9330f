/* required_text.c: see required_text.h. */
#include "libcore/filter/native/required_text.h"

#include "libcore/filter/native/pattern_piece.h"

struct esdb_text es_required_text(struct esdb_text pattern) {
    const struct esdb_text none = {pattern.at, 0};
    struct esdb_text rest = pattern, run = none, longest = none;
    struct es_pattern_piece p = {0};
    unsigned depth = 0;
    while (rest.len > 0) {
        if (!es_pattern_take_piece(&rest, false, &p) || depth > ES_PATTERN_DEPTH_MAX ||
            (depth == 0 && (p.kind == ES_PIECE_BAR || p.kind == ES_PIECE_CLOSE)))
            return none;
        depth += p.kind == ES_PIECE_OPEN;
        depth -= p.kind == ES_PIECE_CLOSE;
        if (!p.literal.at || depth > 0 || p.least != 1 || p.may_be_more)
            continue;
        if (run.at + run.len != p.literal.at)
            run = (struct esdb_text){p.literal.at, 0};
        run.len += p.literal.len;
        if (run.len > longest.len)
            longest = run;
    }
    return depth == 0 ? longest : none;
}
