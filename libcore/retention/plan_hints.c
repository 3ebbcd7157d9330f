/* plan_hints.c: what only a person is told about a plan; see needs.h. */
#include <sys/param.h>

#include "libcore/base/each.h"
#include "libcore/files/segment.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/retention.h"

uint64_t es_plan_count_hidden(esdb *db, const esdb_plan *p, bool will_compact) {
    struct es_horizon visible;
    struct es_segment *active;
    uint64_t hidden = 0;
    if (es_horizon(db, &visible, NULL) != 0 || es_segment_open(db, visible.segment, &active, NULL) != 0)
        return 0;
    const uint64_t sealed_end = will_compact ? active->header.first_position : 0;
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        int64_t sealed = -1; /* the last version before the active segment */
        if (cut->before > cut->from &&
            (sealed_end == 0 || es_stream_version_before(db, cut->stream_id, sealed_end, &sealed, NULL) == 0))
            hidden += cut->before - MIN(cut->before, MAX(cut->from, (uint64_t)(sealed + 1)));
    }
    return hidden;
}
