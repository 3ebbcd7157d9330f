/* read_options.h: which options make esdb-read print groups instead of events. */
#ifndef ES_OPTIONS_READ_OPTIONS_H
#define ES_OPTIONS_READ_OPTIONS_H

#include "libcore/options/option.h"

/* Returns whether this is esdb-read's --count-by or one of its statistics. Their values may contain jq programs. */
bool es_option_makes_groups(const struct es_option *o);

#endif
