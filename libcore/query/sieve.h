/* sieve.h: what the threads that read ahead of a cursor are looking for (chunk.h). */
#ifndef ES_QUERY_SIEVE_H
#define ES_QUERY_SIEVE_H

#include "libcore/filter/filter.h"
#include "libcore/filter/native/needle.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/query/preparer.h"

/* The pointers are borrowed, and only read. */
struct es_sieve {
    struct es_filter filter;          /* a shallow copy, away from the memory that the cursor writes for each event */
    struct es_stream_filter *streams; /* NULL: keep the events of all */
    uint64_t to_position, until_us;   /* frames that go beyond these are left to the scan */
    struct es_preparer preparer;
    struct es_needle needle; /* for skim.h */
    bool is_export;          /* for es_read_budget() */
};

/* Chooses how events are ruled out, by a sample of the log. */
void es_sieve_tune(struct es_sieve *sieve, struct esdb_text sample);

#endif
