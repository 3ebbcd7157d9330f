/* park_mode.c: see park_mode.h. */
#include "libcore/subscription/park_mode.h"

#include <assert.h>

#include "libcore/subscription/subscription.h"

const char *es_park_mode_name(enum es_park_mode mode) {
    static const char *const names[ES_PARK_MODES] = {"event", "stream", "stop"};
    return names[mode];
}

enum es_park_mode es_sub_park_mode(const esdb_subscription *s) {
    return s->record.park;
}

int es_sub_save_park_mode(esdb_subscription *s, enum es_park_mode mode, struct esdb_error *err) {
    assert(s->part == 0);
    for (int i = 0; i < ES_SUB_CONFLICTS_MAX; i++) {
        int rc = esdb_subscription_look(s, err);
        enum es_park_mode saved = s->record.park;
        if (rc < 0 || saved == mode)
            return rc;
        s->record.park = mode;
        if ((rc = es_sub_restate(s, err)) != 0)
            s->record.park = saved;
        if (rc != ES_SUB_OVERTAKEN)
            return rc < 0 ? rc : es_sub_catch_up(s, err);
        if ((rc = es_sub_catch_up(s, err)) < 0)
            return rc;
    }
    return es_system_contended(es_sub_name(s), err);
}
