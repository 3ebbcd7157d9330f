#include "libcore/ops/access_path.h"

#include <inttypes.h>
#include <stdio.h>

#include "libcore/query/cursor.h"

static const char *general_reason(const struct esdb_cursor *c) {
    if (c->keys.db)
        return "only events with that key can match";
    if (c->merge.paths.hash_count > 0)
        return "the named streams are short, or the key is too frequent for its index to read less";
    if (c->merge.reader)
        return "the streams are named, and no index applies to the filters";
    if (!c->scan.names && c->from_position >= c->back.below)
        return "there were no earlier events in the range";
    if (c->scan.matches.asked || c->back.matches.asked)
        return "the index of streams would not read less for this pattern, or cannot be used";
    return "the streams are not given by name, and no index applies to the filters";
}

void es_cursor_reason(const esdb_cursor *c, char out[ES_REASON_SIZE]) {
    const struct esdb_cursor *reader = c->stored ? c->stored : c;
    const struct es_merge_paths *p = &reader->merge.paths;
    const uint64_t indexed = reader->scan.matches.segments + reader->back.matches.segments;
    if (indexed > 0)
        snprintf(out, ES_REASON_SIZE,
                 "the index of streams finds the pattern's events in %" PRIu64 " of %" PRIu64 " segments", indexed,
                 reader->scan.segments + reader->back.segments);
    else if (p->by_key > 0)
        snprintf(out, ES_REASON_SIZE, "the index rules out %" PRIu64 " events of the named streams", p->by_key);
    else
        snprintf(out, ES_REASON_SIZE, "%s%s", general_reason(reader),
                 p->by_threads > 0 ? "; there are enough events to read ahead" : "");
}

uint64_t es_cursor_skipped_zones(const esdb_cursor *c, uint64_t *all) {
    const struct es_zone_counts counts = es_leaps_counts(c->stored ? c->stored->leaps : c->leaps);
    *all = counts.all;
    return counts.skipped;
}
