/* sorter.h: orders records by their keys, stably, in a fixed amount of memory. A record is a key and some texts.
 *
 * Records are collected until the memory is full, and then written as a sorted run to a temporary file. The file has no name, so it
 * disappears however the process ends. At the end, all runs are merged in one pass that only reads: a full disk shows before the
 * first record comes out. An input that fits into the memory needs no file, and neither does one of which only a few records are wanted. */
#ifndef ES_BASE_SORTER_H
#define ES_BASE_SORTER_H

#include "libcore/esdb.h"

#define ES_SORT_MEMORY (32u << 20) /* 10 GB are then merged in reads of about 64 KiB */

struct es_sort_key {
    uint64_t major, minor;
};

struct es_sorter_options {
    size_t memory;  /* it uses about so many bytes, and room for the largest record */
    size_t texts;   /* of each record */
    uint64_t limit; /* only so many of the first records come out; at least 1 */
    /* For errors, and static: what the records are sorted for, and what the user can do about a lack of room besides TMPDIR. */
    const char *purpose, *advice;
};

struct es_sorter;

struct es_sorter *es_sorter_open(const struct es_sorter_options *o); /* NULL: out of memory */
void es_sorter_close(struct es_sorter *s);                           /* NULL is allowed */

/* Copies a record. An absent text stays absent. These functions return 0 or -errno. */
int es_sorter_add(struct es_sorter *s, struct es_sort_key key, const struct esdb_text *texts, struct esdb_error *err);

/* Call once, after the last record. */
int es_sorter_finish(struct es_sorter *s, struct esdb_error *err);

/* Returns how many records have yet to come out. */
uint64_t es_sorter_left(const struct es_sorter *s);

/* Gets the first of the records that are left, whose texts are not aligned, and are valid until the next call; removes it. */
int es_sorter_first(struct es_sorter *s, struct es_sort_key *key, struct esdb_text *texts, struct esdb_error *err);
int es_sorter_remove(struct es_sorter *s, struct esdb_error *err);

#endif
