/* range_before_store.c: see range_before_store.h. */
#include "libcore/ops/range_before_store.h"

#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/os/clock.h"

#define EXAMINED_MAX 20000 /* events, in search of the first one of a query */

int es_first_own_time(esdb *db, struct esdb_query q, unsigned banner_lines, bool is_parsed, struct es_own_time *out) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    esdb_cursor *cursor = NULL;
    struct esdb_event e;

    q.flags &= ~(unsigned)ESDB_REVERSE;
    q.limit = banner_lines + 1;
    q.step_max = EXAMINED_MAX;

    int rc = esdb_cursor_resume(db, &q, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL);

    if (rc == 0 && (rc = esdb_cursor_next(cursor, &e, NULL)) == 0) {
        do
            *out = es_find_own_time(&e, is_parsed);
        while (es_may_be_banner(&e, out) && esdb_cursor_next(cursor, &e, NULL) == 0);
    }
    esdb_cursor_close(cursor);
    es_audience_swap(user);
    return rc;
}

/* Neither -7d nor a Unix time, which a program has computed, is a slip in a young store. */
static bool read_date(const char *text, uint64_t *epoch_us) {
    return text && strspn(text, "0123456789") == strlen("2025") && text[4] == '-' &&
           esdb_time_parse(fmt_text(text), es_clock_us(), epoch_us, NULL) == 0;
}

static struct esdb_query of_streams(const struct esdb_query *q, bool is_all) {
    struct esdb_query whole;

    esdb_query_init(&whole);
    whole.flags = is_all ? ESDB_ALL : q->flags & (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX);
    whole.streams = is_all ? NULL : q->streams;
    whole.stream_count = is_all ? 0 : q->stream_count;
    return whole;
}

bool es_is_before_first_append(esdb *db, const struct esdb_query *q, bool may_read_all, uint64_t epoch_us) {
    struct es_own_time oldest;

    return es_first_own_time(db, of_streams(q, may_read_all), 0, false, &oldest) == 0 &&
           epoch_us < oldest.appended_us && !es_has_removed_until(db, epoch_us);
}

/* If the filters select nothing near the beginning, the first event of the streams stands for those that they select later. */
static bool has_earlier_own_time(esdb *db, const struct esdb_query *q, bool is_parsed, uint64_t epoch_us,
                                 struct es_own_time *own) {
    struct esdb_query at_any_time = *q;

    at_any_time.since_us = 0;
    at_any_time.until_us = UINT64_MAX;

    int rc = es_first_own_time(db, at_any_time, ES_BANNER_LINES_MAX, is_parsed, own);

    if (rc == ESDB_PAUSED)
        rc = es_first_own_time(db, of_streams(q, false), ES_BANNER_LINES_MAX, false, own);
    return rc == 0 && *own->path && own->logged_us < epoch_us;
}

static int refuse(const char *option, const struct es_own_time *own) {
    struct es_buffer advice = {0};

    es_add_log_time_option(&advice, own->path);

    const int rc = es_failure(ES_WARN_APPEND_TIME,
                              "%s is before the first event was appended, and applies to the times of the appends; "
                              "for the time in the log itself, add %.*s",
                              ES_ADVICE(option), (int)advice.len, advice.len > 0 ? advice.chars : "");

    es_buffer_release(&advice);
    return rc;
}

/* The same day for both ends is meant as that whole day. */
static bool read_end(struct es_written_range range, uint64_t *epoch_us) {
    if (!read_date(range.until, epoch_us))
        return false;
    if (range.since && strcmp(range.since, range.until) == 0 && strlen(range.until) == strlen("2025-01-31"))
        *epoch_us += ES_DAY_US - 1;
    return true;
}

/* A range may well begin on the day of the first append, because a date alone means its midnight. */
int es_check_append_time(esdb *db, const struct esdb_query *q, struct es_written_range range) {
    struct es_own_time own;
    uint64_t us;

    if (es_is_accepted(ES_WARN_APPEND_TIME))
        return 0;
    if (read_end(range, &us) && es_is_before_first_append(db, q, range.may_read_all, us) &&
        has_earlier_own_time(db, q, range.is_parsed, us + 1, &own))
        return refuse("--until", &own);
    if (read_date(range.since, &us) && es_is_before_first_append(db, q, range.may_read_all, us + ES_DAY_US) &&
        has_earlier_own_time(db, q, range.is_parsed, us, &own))
        return refuse("--since", &own);
    return 0;
}
