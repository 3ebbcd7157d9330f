/* required_text.h: finds a text that every match of a regular expression contains. An event without it need not go to the
 * sandbox. Nothing is matched here. */
#ifndef ES_FILTER_NATIVE_REQUIRED_TEXT_H
#define ES_FILTER_NATIVE_REQUIRED_TEXT_H

#include "libcore/esdb.h"

/* Returns the longest such part of a pattern without flags. It is empty if none is known, and for every pattern that is not
 * certainly valid, because only jq can report what is wrong with it. */
struct esdb_text es_required_text(struct esdb_text pattern);

#endif
