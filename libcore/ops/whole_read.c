/* whole_read.c: the public form of the decisions in reader_checks.h, for programs and bindings that merge archives themselves. */
#include "libcore/base/warning.h"
#include "libcore/ops/reader_checks.h"

bool esdb_query_needs_archives(esdb *db, const struct esdb_query *q) {
    return es_read_needs_archives(db, q, &(struct es_read_purpose){0});
}

int esdb_query_check_missing(esdb *db, const struct esdb_query *q, struct esdb_archive *a, bool decides,
                             struct esdb_error *err) {
    const int rc = es_check_missing_events(db, q, (struct es_read_purpose){.decides = decides}, a);

    return rc == 0 ? 0 : es_audience_check(es_audience(), err);
}
