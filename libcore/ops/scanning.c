#include "libcore/ops/scanning.h"

#include "libcore/archive/cursor/archive_read.h"
#include "libcore/base/event_json.h"
#include "libcore/filter/jq_transform.h"
#include "libcore/filter/log_time.h"
#include "libcore/fold/fold.h"
#include "libcore/fold/tally.h"
#include "libcore/os/read_budget.h"
#include "libcore/query/cursor.h"
#include "libcore/query/read_ahead.h"

#define FEW_EVENTS 65536u

static void prepare_json(const void *context, void *state, const struct esdb_event *e, struct es_buffer *out) {
    (void)context;
    (void)state;
    es_event_json(e, out);
}

static void prepare_jq(const void *context, void *room, const struct esdb_event *e, struct es_buffer *out) {
    const struct es_scan_transform *t = context;
    struct esdb_event logged = *e;
    logged.epoch_us = es_log_time_or_epoch(t->log_time, e);
    struct esdb_text lines = es_jq_at_once(t->jq, &logged, room, ES_JQ_ROOM);
    if (lines.at)
        es_buffer_add_text(out, lines.len > 0 ? lines : FMT_TEXT("\n"));
}

/* A tally prints no events, so --parse need only make the fields that something reads. */
static void parse_only_for(const esdb_tally *t, const struct es_filter *f) {
    struct esdb_text programs[ES_TALLY_PARTS_MAX + ES_TALLY_STATISTICS_MAX + ES_LOG_TIME_PATHS_MAX + 1];
    size_t count = es_tally_programs(t, programs);
    if (f->log_time)
        count += es_log_time_paths(f->log_time, programs + count);
    if (f->program.at)
        programs[count++] = f->program;
    if (!f->match)
        es_parser_serve_only(f->parser, programs, count);
}

static struct es_preparer preparer_for(enum es_scan_purpose purpose, const void *subject) {
    if (purpose == ES_SCAN_TALLY)
        return es_tally_preparer(subject);
    if (purpose == ES_SCAN_CUSTOM)
        return *(const struct es_preparer *)subject;
    if (purpose == ES_SCAN_JQ)
        return (struct es_preparer){.prepare = prepare_jq, .context = subject, .state_size = ES_JQ_ROOM};
    return (struct es_preparer){.prepare = purpose == ES_SCAN_JSON ? prepare_json : NULL};
}

static bool is_export(const struct es_filter *filter, enum es_scan_purpose purpose) {
    return !filter->any && purpose != ES_SCAN_TALLY && purpose != ES_SCAN_JQ;
}

void es_cursor_use_threads(esdb_cursor *c, unsigned threads, enum es_scan_purpose purpose, const void *subject) {
    if (purpose == ES_SCAN_TALLY && c->filter.parser)
        parse_only_for(subject, &c->filter);
    struct esdb_cursor *reader = c->stored ? c->stored : c;
    bool by_name = !(reader->flags & (ESDB_ALL | ESDB_REGEX)); /* regular expressions write to a cache */
    struct es_sieve sieve = {.filter = reader->filter,
                             .streams = by_name ? &reader->streams : NULL,
                             .to_position = reader->to_position,
                             .until_us = reader->until_us,
                             .is_export = is_export(&reader->filter, purpose)};
    bool is_merge = reader->state == MERGE;
    bool wants_each = !reader->filter.any && (is_merge || reader->flags & ESDB_ALL);
    if ((reader->state != SCAN && !is_merge) || (c->left < FEW_EVENTS && wants_each))
        return;
    if (!c->stored)
        sieve.preparer = preparer_for(purpose, subject);
    if (purpose == ES_SCAN_TALLY && es_cursor_interleaves(c) && es_tally_has_statistics(subject))
        sieve.preparer.summarize = NULL; /* the tally would accept none */
    if (is_merge)
        reader->merge.paths.ahead = es_stream_ahead_new(&sieve, threads, reader->merge.room, ES_READ_AHEAD_AFTER);
    else
        reader->scan.ahead = es_read_ahead_new(&sieve, threads);
}

void es_archive_cursor_use_threads(esdb_archive_cursor *c, unsigned threads, enum es_scan_purpose purpose,
                                   const void *subject) {
    const struct es_filter *filter = es_archive_cursor_filter(c);
    if (purpose == ES_SCAN_TALLY && filter->parser)
        parse_only_for(subject, filter);
    const struct es_read_budget budget = es_read_budget(threads, is_export(filter, purpose));
    es_archive_cursor_read_ahead(c, budget.threads, preparer_for(purpose, subject));
}

void es_cursor_use_threads_for_archives(esdb_cursor *c, unsigned threads, enum es_scan_purpose purpose,
                                        const void *subject) {
    if (es_cursor_merged(c))
        es_archive_cursor_use_threads(es_cursor_merged(c), threads, purpose, subject);
}

struct esdb_text es_cursor_prepared(const esdb_cursor *c, const struct esdb_event *e) {
    const struct es_kept *kept = es_cursor_kept(c);
    return kept && kept->position == e->position ? kept->prepared : (struct esdb_text){0};
}

int es_cursor_count_ahead(esdb_cursor *c, const struct esdb_event *e, esdb_tally *t, uint64_t *count,
                          struct esdb_error *err) {
    struct es_summary *s = es_cursor_summary(c, e);
    if (!s || !es_tally_accepts_summary(t, s->text, !es_cursor_interleaves(c)))
        return 0;
    es_cursor_take_summary(c, s);
    *count += s->count;
    return es_tally_add_summary(t, s->text, err);
}
