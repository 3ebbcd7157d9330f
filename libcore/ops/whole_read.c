/* whole_read.c: the public form of the decisions in reader_checks.h. */
#include "libcore/base/warning.h"
#include "libcore/ops/reader_checks.h"

bool esdb_query_needs_archives(esdb *db, const struct esdb_query *q) {
    return es_read_needs_archives(db, q);
}

static int check_question(esdb *db, const struct esdb_query *q, struct esdb_archive *a, enum es_question_kind kind,
                          struct esdb_error *err) {
    const int rc = es_check_missing_events(db, q, es_question_of(q, kind, NULL, NULL, NULL), a, false);

    return rc == 0 ? 0 : es_audience_check(es_audience(), err);
}

int esdb_query_check_missing(esdb *db, const struct esdb_query *q, struct esdb_archive *a, bool decides,
                             struct esdb_error *err) {
    return check_question(db, q, a, decides ? ES_DECIDES : ES_NEEDS_ALL, err);
}

int esdb_query_check_end(esdb *db, const struct esdb_query *q, struct esdb_archive *a, struct esdb_error *err) {
    return check_question(db, q, a, ES_LISTS, err);
}
