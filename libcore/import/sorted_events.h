/* sorted_events.h: with --sort, an import holds its events back in a sorter, which orders them by their times. */
#ifndef ES_IMPORT_SORTED_EVENTS_H
#define ES_IMPORT_SORTED_EVENTS_H

#include "libcore/base/sorter.h"

/* How an import is sorted. */
struct es_sorting {
    /* With rows and maps: a template, as for a map of epoch_us, whose time only gives the order. Borrowed. at == NULL:
     * the order is that of epoch_us, whether it is kept or not. */
    struct esdb_text by;
    size_t memory;
    /* Is told, with the context of the options, how many of the sorted events were appended. False ends the import there. */
    bool (*progress)(void *context, uint64_t done, uint64_t total);
};

/* Where an event comes from. */
struct es_sorter_origin {
    uint64_t line;
    uint64_t rank; /* gives the order that its stream had in the source, from 1 on; 0: it had none */
};

/* These are the functions of a sorter, for valid events of streams that are no system streams. */
struct es_sorter *es_sorted_events_open(size_t memory);
int es_sorted_events_add(struct es_sorter *s, const struct esdb_new_event *e, struct es_sorter_origin origin,
                         struct esdb_error *err);
int es_sorted_events_first(struct es_sorter *s, struct esdb_new_event *e, struct es_sorter_origin *origin,
                           struct esdb_error *err);

#endif
