/* sorter.h: orders events by their times, stably, in a fixed amount of memory.
 *
 * Events are collected until the memory is full, and then written as a sorted run to a temporary file. The file has no name, so it
 * disappears however the process ends. At the end, all runs are merged in one pass that only reads: a full disk shows before the
 * first event comes out. An input that fits into the memory needs no file. */
#ifndef ES_IMPORT_SORTER_H
#define ES_IMPORT_SORTER_H

#include "libcore/esdb.h"

#define ES_SORT_MEMORY (32u << 20) /* 10 GB are then merged in reads of about 64 KiB */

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

struct es_sorter;

/* It uses about `memory` bytes, and room for the largest event. NULL: out of memory. */
struct es_sorter *es_sorter_open(size_t memory);
void es_sorter_close(struct es_sorter *s); /* NULL is allowed */

/* Copies a valid event of a stream that is no system stream. These functions return 0 or -errno. */
int es_sorter_add(struct es_sorter *s, const struct esdb_new_event *e, struct es_sorter_origin origin,
                  struct esdb_error *err);

/* Call once, after the last event. */
int es_sorter_finish(struct es_sorter *s, struct esdb_error *err);

/* Returns how many events were added and not removed. */
uint64_t es_sorter_left(const struct es_sorter *s);

/* Gets the earliest of the events that are left, whose texts are valid until the next call; removes it. */
int es_sorter_first(struct es_sorter *s, struct esdb_new_event *e, struct es_sorter_origin *origin,
                    struct esdb_error *err);
int es_sorter_remove(struct es_sorter *s, struct esdb_error *err);

#endif
