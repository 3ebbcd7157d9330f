/* format_check.h: fails a read in which --parse or --log-time has understood none of the lines.
 *
 * A few odd lines are only a note. So at the end of a read that has met some, this looks for one line that is understood. It reads
 * the streams itself, so the verdict depends neither on what --grep and --select have left, nor on what threads have read ahead. */
#ifndef ES_QUERY_FORMAT_CHECK_H
#define ES_QUERY_FORMAT_CHECK_H

#include "libcore/filter/filter.h"

enum es_judged_events {
    ES_JUDGES_STORED,
    ES_JUDGES_OTHERS /* archived or upcast ones, which cannot be read again cheaply, so what the filter has seen counts too */
};

/* Prepares the check for a filter with --parse or --log-time, which owns the memory. Any other one is left alone. -ENOMEM. */
int es_format_check_attach(struct es_filter *f, esdb *db, const struct esdb_query *q, enum es_judged_events judged,
                           struct esdb_error *err);

/* For a read that continues a saved result: the lines before its first position belong to the answer too. */
void es_format_check_include_earlier(const struct es_filter *f);

/* For two filters that make one answer: the verdict is left to `whole`, and `part` must live until that has concluded. */
void es_format_check_join(const struct es_filter *whole, const struct es_filter *part);

/* Call it before es_filter_warn() when the events have ended, but not when a limit has. It does nothing for a follower. */
void es_format_check_conclude(struct es_filter *f);

#endif
