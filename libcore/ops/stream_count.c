#include "libcore/ops/stream_count.h"

#include "libcore/files/handle.h"
#include "libcore/query/one_event.h"

static int count_event(void *count, const struct esdb_event *e) {
    (void)e;
    ++*(uint64_t *)count;
    return 0;
}

int es_stream_recount(esdb *db, struct esdb_stream_info *s, struct esdb_error *err) {
    if (!(db->settings.features_optional & ES_OPTION_SALVAGED))
        return 0;
    struct esdb_query q = es_stream_query(&s->stream_id, ESDB_WITH_SYSTEM);
    q.to_version = s->last_version;
    s->count = 0;
    return es_each_event(db, &q, count_event, &s->count, err);
}
