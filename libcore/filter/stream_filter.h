/* stream_filter.h: selects streams by names, patterns, regular expressions, and partition. */
#ifndef ES_FILTER_STREAM_FILTER_H
#define ES_FILTER_STREAM_FILTER_H

#include <locale.h>
#include <regex.h>

#include "libcore/base/error.h"
#include "libcore/base/pattern.h"

struct es_stream_filter {
    unsigned flags;             /* enum esdb_query_flags */
    struct es_pattern *streams; /* owned */
    size_t stream_count;
    locale_t utf8;    /* owned: makes regular expressions match characters instead of bytes; 0: none */
    regex_t *regexes; /* owned; with ESDB_REGEX: one for each stream */
    size_t regex_count;
    uint32_t partition, partitions;
    uint64_t seed;
    uint64_t *decided; /* owned; with ESDB_REGEX: a cache of results by hash: see stream_filter.c */
};

/* ESDB_EUSAGE: no stream given, invalid regular expression, or no such partition. */
int es_stream_filter_init(struct es_stream_filter *f, const struct esdb_query *q, struct esdb_error *err);
void es_stream_filter_release(struct es_stream_filter *f);

bool es_stream_filter_wants(struct es_stream_filter *f, struct esdb_text stream);
bool es_stream_filter_may_want_system(const struct es_stream_filter *f);

/* If all streams are given by name, returns the names without duplicates, in byte order; *names is the caller's, the
 * strings are the filter's. NULL: there are patterns, or all streams are wanted. -ENOMEM. */
int es_stream_filter_names(struct es_stream_filter *f, struct esdb_text **names, size_t *count);

#endif
