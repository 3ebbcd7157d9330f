/* format_check.c: see format_check.h. */
#include "libcore/query/format_check.h"

#include <errno.h>
#include <inttypes.h>

#include "libcore/base/advice.h"
#include "libcore/query/one_event.h"

#define SAMPLE_LINES UINT64_C(10000) /* the newest ones, or those on each side of a line that was not understood */

struct es_format_check {
    esdb *db;
    struct esdb_query lines; /* the streams, types and ranges of the read */
    struct esdb_text match;
    enum es_judged_events judged;
    const struct es_format_check *part; /* NULL: none */
    bool is_part, is_concluded;
    struct es_event_count unmatched, untimed;
};

/* It has a filter of its own, so that lines which are not in the answer raise no doubts about it. */
struct search {
    struct es_filter filter;
    bool (*is_understood)(struct search *s, const struct esdb_event *e);
    bool is_found;
};

/* ---- preparing ---- */

static int keep_texts(struct es_pool *memory, const struct esdb_text **texts, size_t count) {
    if (count == 0)
        return 0;
    struct esdb_text *copy = es_pool_alloc(memory, count * sizeof *copy);
    int rc = copy ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        copy[i] = (*texts)[i];
        rc = es_pool_keep(memory, &copy[i]);
    }
    *texts = copy;
    return rc;
}

static struct esdb_query without_ranges(const struct esdb_query *q) {
    struct esdb_query whole;
    esdb_query_init(&whole);
    whole.flags = q->flags & (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX);
    whole.streams = q->streams;
    whole.stream_count = q->stream_count;
    whole.types = q->types;
    whole.type_count = q->flags & (ESDB_INVERT | ESDB_UPCAST) ? 0 : q->type_count;
    whole.as_of = q->as_of;
    return whole;
}

int es_format_check_attach(struct es_filter *f, esdb *db, const struct esdb_query *q, enum es_judged_events judged,
                           struct esdb_error *err) {
    if (!f->parser && !f->log_time)
        return 0;
    struct es_format_check *c = es_pool_alloc(&f->memory, sizeof *c);
    if (!c)
        return es_fail(err, -ENOMEM, "filters");
    *c = (struct es_format_check){.db = db, .lines = without_ranges(q), .match = q->match, .judged = judged};
    c->lines.from_position = q->from_position;
    c->lines.to_position = q->to_position;
    c->lines.from_version = q->from_version;
    c->lines.to_version = q->to_version;
    c->lines.since_us = q->since_us;
    c->lines.until_us = q->until_us;
    if (keep_texts(&f->memory, &c->lines.streams, c->lines.stream_count) < 0 ||
        keep_texts(&f->memory, &c->lines.types, c->lines.type_count) < 0 || es_pool_keep(&f->memory, &c->match) < 0)
        return es_fail(err, -ENOMEM, "filters");
    f->format_check = c;
    return 0;
}

void es_format_check_include_earlier(const struct es_filter *f) {
    if (f->format_check)
        f->format_check->lines.from_position = 0;
}

void es_format_check_join(const struct es_filter *whole, const struct es_filter *part) {
    if (!whole->format_check || !part->format_check)
        return;
    whole->format_check->part = part->format_check;
    part->format_check->is_part = true;
}

/* ---- searching ---- */

static bool has_time(struct search *s, const struct esdb_event *e) {
    uint64_t ignored;
    return es_logged_is_found(es_filter_read_time(&s->filter, *e, &s->filter.parsed, &ignored));
}

static bool matches(struct search *s, const struct esdb_event *e) {
    struct esdb_event parsed = *e;
    return es_parse_event(s->filter.parser, &parsed, &s->filter.parsed) == 0 && !s->filter.parsed.is_unmatched;
}

static bool matches_in_range(struct search *s, const struct esdb_event *e) {
    struct es_filter *f = &s->filter;
    uint64_t logged_us;
    if (!matches(s, e))
        return false;
    return !f->log_time || !es_logged_is_found(es_filter_read_time(f, *e, &f->parsed, &logged_us)) ||
           es_log_time_is_in_bounds(f->log_time, logged_us);
}

static int examine(void *context, const struct esdb_event *e) {
    struct search *s = context;
    s->is_found = s->is_understood(s, e);
    return s->is_found ? ESDB_END : 0;
}

/* An error is no evidence against the lines. If it touches the answer, the read has reported it. */
static bool may_have_line(const struct es_format_check *c, const struct esdb_query *q,
                          bool (*is_understood)(struct search *s, const struct esdb_event *e)) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct search s = {.is_understood = is_understood};
    int rc = es_filter_init(&s.filter, &(struct esdb_query){.match = c->match}, NULL);
    if (rc == 0)
        rc = es_each_event(c->db, q, examine, &s, NULL);
    const bool has_failed = rc < 0 || s.filter.parsed.data.failed;
    es_filter_release(&s.filter);
    es_audience_swap(user);
    return s.is_found || has_failed;
}

/* Searches outwards from an odd line. Only if the filter has understood something is it worth going far. */
static bool may_have_line_around(const struct es_format_check *c, uint64_t position, bool has_understood,
                                 bool (*is_understood)(struct search *s, const struct esdb_event *e)) {
    struct esdb_query later = c->lines, earlier = c->lines;
    if (has_understood && c->judged == ES_JUDGES_OTHERS)
        return true;
    later.limit = earlier.limit = has_understood ? UINT64_MAX : SAMPLE_LINES;
    later.from_position = earlier.to_position = position;
    earlier.flags |= ESDB_REVERSE;
    return may_have_line(c, &later, is_understood) || may_have_line(c, &earlier, is_understood);
}

/* ---- concluding ---- */

/* A user's pattern often describes only some of the lines, so it may well miss all those of a quiet hour. */
static bool is_pattern_plausible(const struct es_filter *f) {
    const struct es_format_check *c = f->format_check;
    const bool has_range = f->log_time || c->lines.since_us > 0 || c->lines.from_position > 0;
    struct esdb_query newest = without_ranges(&c->lines);
    newest.flags |= ESDB_REVERSE;
    newest.limit = SAMPLE_LINES;
    return (es_parser_has_matched(f->parser) && !has_range) || may_have_line(c, &newest, matches);
}

static void conclude_parsing(struct es_filter *f, uint64_t position) {
    const char *name = es_parser_format_name(f->parser);
    if ((!name && is_pattern_plausible(f)) ||
        may_have_line_around(f->format_check, position, es_parser_has_matched(f->parser), matches_in_range))
        return;
    f->unmatched.count = 0; /* the failure takes the place of the note */
    es_failure_once(ES_WARN_WRONG_FORMAT,
                    "--parse: none of the lines matches %s%s; compare it with the line at position %" PRIu64,
                    name ? "the format " : "the pattern", name ? name : "", position);
}

static void conclude_times(struct es_filter *f, uint64_t position) {
    if (may_have_line_around(f->format_check, position, es_log_time_has_read_any(f->log_time), has_time))
        return;
    f->untimed.count = 0;                                                              /* likewise */
    if (!es_log_time_lacks_order(f->log_time) && !es_log_time_lacks_path(f->log_time)) /* which have better advice */
        es_failure_once(ES_WARN_UNREADABLE_TIMES,
                        "--log-time: none of the events has a readable time; compare the path with the event at "
                        "position %" PRIu64 ", or %s",
                        position, ES_ADVICE("describe its time with --log-time-format"));
}

void es_format_check_conclude(struct es_filter *f) {
    struct es_format_check *c = f->format_check;
    /* A strict program that calls the library counts as following, whatever it reads, so only its query can tell. */
    const bool follows = f->follows || (es_audience()->follows && es_audience()->sums_up);
    if (!c || c->is_concluded || f->is_silent || follows)
        return;
    c->is_concluded = true;
    c->unmatched = f->unmatched;
    c->untimed = f->untimed;
    if (c->is_part)
        return;
    if (c->part) {
        es_event_count_add(&c->unmatched, c->part->unmatched);
        es_event_count_add(&c->untimed, c->part->untimed);
    }
    if (c->unmatched.count > 0)
        conclude_parsing(f, c->unmatched.first_position);
    if (c->untimed.count > 0)
        conclude_times(f, c->untimed.first_position);
}
