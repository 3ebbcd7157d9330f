/* park_mode.h: what follows when a command has failed on an event for the last time. A subscription keeps it in its record. */
#ifndef ES_SUBSCRIPTION_PARK_MODE_H
#define ES_SUBSCRIPTION_PARK_MODE_H

#include "libcore/esdb.h"

enum es_park_mode {
    ES_PARK_EVENT,  /* the event is parked */
    ES_PARK_STREAM, /* and so are the later events of its stream */
    ES_PARK_STOP,   /* it is parked, and the holder stops */
    ES_PARK_MODES
};

const char *es_park_mode_name(enum es_park_mode mode);

enum es_park_mode es_sub_park_mode(const esdb_subscription *s);

/* Repeats the newest state with the new mode in its record. That disturbs no holder.
 * `s` is the handle of the whole. */
int es_sub_save_park_mode(esdb_subscription *s, enum es_park_mode mode, struct esdb_error *err);

#endif
