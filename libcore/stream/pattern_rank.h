/* pattern_rank.h: of several policies that match a stream, the one with the most specific pattern applies. */
#ifndef ES_STREAM_PATTERN_RANK_H
#define ES_STREAM_PATTERN_RANK_H

#include "format/system_streams.h"
#include "libcore/esdb.h"

/* The exact name ranks highest, then the most characters that are not wildcards. 0: the pattern does not match, as "*" does not
 * match a system stream. */
static inline size_t es_pattern_rank(struct esdb_text pattern, struct esdb_text stream) {
    size_t n = 1;
    if (fmt_is_system(pattern) != fmt_is_system(stream) || !esdb_pattern_match(pattern, stream))
        return 0;
    if (fmt_text_equal(pattern, stream))
        return SIZE_MAX;
    for (size_t i = 0; i < pattern.len; i++)
        n += pattern.at[i] != '*' && pattern.at[i] != '?';
    return n;
}

#endif
