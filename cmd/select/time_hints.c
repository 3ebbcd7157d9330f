/* time_hints.c: see time_hints.h. */
#include "cmd/select/time_hints.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "cmd/options/parser.h"
#include "cmd/select/query_options.h"
#include "cmd/select/sample.h"
#include "format/text/json_path.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"
#include "libcore/filter/own_time.h"
#include "libcore/filter/syntax/named_field.h"
#include "libcore/fold/tally.h"
#include "libcore/ops/range_before_store.h"

/* How a command uses time. */
struct use {
    const char *bound; /* an option that names a time which may lie before the store began; NULL: there is none */
    uint64_t bound_us;
    uint64_t end_us;    /* of the selected appends; UINT64_MAX: they have no end */
    const char *remedy; /* what the advised option follows; NULL: the command does not use time */
    bool is_empty;
};

static struct es_own_time first;
static const esdb_tally *tally;
static bool has_first, is_done;

/* ---- the command ---- */

/* -7d is no slip in a young store. */
static bool since_names_date(void) {
    return cmd_was_given("since") && fmt_is_digit(*cmd_text("since"));
}

static struct use use_of_reader(const struct esdb_query *q, bool is_empty) {
    struct use u = {.end_us = q->until_us, .is_empty = is_empty};
    const bool has_range = cmd_has("since") || cmd_has("until");
    uint64_t as_of_us;

    if (cmd_has("until") || (!has_range && q->until_us < UINT64_MAX)) {
        u.bound = has_range ? "--until" : "--to";
        u.bound_us = q->until_us;
    } else if (since_names_date()) {
        u.bound = "--since";
        u.bound_us = q->since_us;
    }
    if (cmd_as_of_time(&as_of_us))
        u.end_us = MIN(u.end_us, as_of_us);
    if (has_range)
        u.remedy = "add";
    else if (q->since_us > 0 || u.end_us < UINT64_MAX)
        u.remedy = "use --since and --until with";
    else if (cmd_counts_by_period())
        u.remedy = "add";
    return u;
}

static bool has_log_time(const struct esdb_query *q) {
    return cmd_was_given("log-time") || es_names_field(q->match, "log_time");
}

static bool reads_archives(void) {
    return cmd_was_given("with-archive") || strcmp(cmd_tool_name(), "esdb-archive") == 0;
}

/* ---- the events ---- */

void cmd_note_first_event(const struct esdb_event *e) {
    if (!es_is_watched())
        return;
    first = es_find_own_time(e, cmd_was_given("parse"));
    has_first = !es_may_be_banner(e, &first);
}

static int sample(esdb *db, struct esdb_query q, struct es_own_time *out) {
    return es_first_own_time(db, q, ES_BANNER_LINES_MAX, cmd_was_given("parse"), out);
}

void cmd_note_tally(const esdb_tally *t) {
    tally = t;
}

/* Returns whether a selected event was logged before the range, or in another period than that of its append. */
static bool is_misplaced(const struct es_own_time *own, const struct esdb_query *q) {
    return own->logged_us < q->since_us || (tally && es_tally_separates_times(tally, own->logged_us, own->appended_us));
}

/* Examines the first event after the range. Its time counts as earlier only if it is before the end of that range. */
static struct es_own_time own_time_of_missed(esdb *db, const struct esdb_query *q, uint64_t end_us) {
    struct es_own_time own = {0};
    struct esdb_query later = *q;

    later.since_us = end_us;
    later.until_us = later.as_of = UINT64_MAX;
    if (end_us == UINT64_MAX || sample(db, later, &own) != 0)
        return own;
    if (own.kind == ES_OWN_TIME_IS_NEAR && own.is_date_alone) /* that does not show a prompt import */
        own.kind = ES_NO_OWN_TIME;
    else if (own.kind != ES_OWN_TIME_IS_NEAR && own.logged_us > end_us)
        own.kind = own.kind == ES_OWN_TIME_IS_RECENT ? ES_OWN_TIME_IS_NEAR : ES_NO_OWN_TIME;
    return own;
}

/* Examines the first event of the result, or else the one that the range has missed. A recent time that changes nothing counts
 * as a near one. */
static struct es_own_time own_time_of_first(esdb *db, const struct esdb_query *q, const struct use *u) {
    struct es_own_time own = first;

    if (!has_first && (u->is_empty || sample(db, *q, &own) == ESDB_END))
        return own_time_of_missed(db, q, u->end_us);
    if (own.kind != ES_OWN_TIME_IS_RECENT || is_misplaced(&own, q))
        return own;
    own = own_time_of_missed(db, q, u->end_us);
    if (own.kind == ES_NO_OWN_TIME)
        own.kind = ES_OWN_TIME_IS_NEAR;
    return own;
}

struct raise_search {
    uint64_t least_us;
    bool is_found;
};

static bool seek_raise(void *context, const struct esdb_event *e) {
    struct raise_search *search = context;
    uint64_t original_us;

    search->is_found = fmt_text_begins(e->metadata, "{") &&
                       es_json_number(e->metadata, "original_epoch_us", &original_us) && original_us <= e->epoch_us &&
                       e->epoch_us - original_us >= search->least_us;
    return !search->is_found;
}

/* Returns whether --raise-times has raised any of the newest events of the query's streams by at least so much. */
static bool has_raised_times(esdb *db, const struct esdb_query *q, uint64_t least_us) {
    struct esdb_query stored = cmd_query_of_streams(q);
    struct raise_search search = {.least_us = least_us};

    stored.flags &= ~(unsigned)ESDB_UPCAST;
    cmd_sample(db, &stored, seek_raise, &search);
    return search.is_found;
}

/* ---- the hints ---- */

/* A log that is imported as it is written may be raised by moments, which matters only to a range with a fixed bound. */
static bool has_misleading_raise(esdb *db, const struct esdb_query *q, const struct use *u) {
    for (const struct cmd_given *g = cmd_was_given("log-time") ? cmd_first("log-time") : NULL; g; g = cmd_next(g))
        if (strstr(g->value, "original_epoch_us"))
            return false;
    if (has_log_time(q))
        return u->is_empty && has_raised_times(db, q, 0);
    return has_raised_times(db, q, u->bound ? 0 : ES_DAY_US);
}

/* Events whose time was not raised have only .epoch_us. */
static void hint_at_raised_times(const struct use *u) {
    struct es_buffer options = {0};

    es_add_log_time_option(&options, ".metadata.original_epoch_us");
    es_add_log_time_option(&options, ".epoch_us");
    es_hint("--raise-times has changed the time of some events; for their own time, %s %.*s",
            ES_ADVICE(cmd_was_given("log-time") ? "use" : u->remedy), (int)options.len, cmd_buffer_text(&options).at);
    es_buffer_release(&options);
}

static void hint_at_log_time(esdb *db, const struct esdb_query *q, const struct use *u) {
    const struct es_own_time own = own_time_of_first(db, q, u);
    const bool is_earlier = own.kind == ES_OWN_TIME_IS_RECENT || own.kind == ES_OWN_TIME_IS_OLD;
    struct es_buffer option = {0};
    const char *caveat = is_earlier && own.is_date_alone
                             ? "; the following path has only days, so each event would count as 00:00 of its day"
                             : "";
    char reason[120];

    /* The day of the first event does not count, because a date alone means its midnight. */
    if (own.kind != ES_OWN_TIME_IS_NEAR && u->bound && !reads_archives() &&
        es_is_before_first_append(db, q, cmd_may_read_all(), u->bound_us + ES_DAY_US)) {
        snprintf(reason, sizeof reason, "%s is before the first event was appended", ES_ADVICE(u->bound));
    } else if (is_earlier) {
        const bool is_old = own.kind == ES_OWN_TIME_IS_OLD;
        const uint64_t count = (own.appended_us - own.logged_us) / (is_old ? ES_DAY_US : ES_HOUR_US);

        snprintf(reason, sizeof reason,
                 "times are those of the append, but one of the first events holds a time %" PRIu64 " %s%s earlier",
                 count, is_old ? "day" : "hour", count == 1 ? "" : "s");
    } else {
        return;
    }
    es_add_log_time_option(&option, is_earlier ? own.path : ".data");
    es_hint("%s%s; for the time in the log itself, %s %.*s%s", reason, caveat, ES_ADVICE(u->remedy), (int)option.len,
            cmd_buffer_text(&option).at, is_earlier ? "" : ", or a path such as .data.time");
    es_buffer_release(&option);
}

static void hint_once(esdb *db, const struct esdb_query *q, const struct use *u) {
    if (is_done || !u->remedy || !cmd_may_read_selection())
        return;
    is_done = true;
    if (has_misleading_raise(db, q, u))
        hint_at_raised_times(u);
    else if (!has_log_time(q))
        hint_at_log_time(db, q, u);
}

void cmd_check_append_time(esdb *db, const struct esdb_query *q) {
    const struct es_written_range range = {.since = cmd_was_given("since") ? cmd_text("since") : NULL,
                                           .until = cmd_was_given("until") ? cmd_text("until") : NULL,
                                           .is_parsed = cmd_was_given("parse"),
                                           .may_read_all = cmd_may_read_all()};

    if ((range.since || range.until) && !has_log_time(q) && cmd_may_read_selection())
        is_done = es_check_append_time(db, q, range) != 0;
}

void cmd_hint_at_times(esdb *db, const struct esdb_query *q, bool is_empty) {
    if (!es_is_watched())
        return;

    const struct use u = use_of_reader(q, is_empty);

    hint_once(db, q, &u);
}

void cmd_hint_at_start_time(esdb *db, const struct esdb_query *q, uint64_t start_us) {
    if (!es_is_watched() || start_us == 0)
        return;

    const struct use u = {.bound = since_names_date() ? "--since" : NULL,
                          .bound_us = start_us,
                          .end_us = UINT64_MAX,
                          .remedy = "use esdb-read with --since and"};
    struct esdb_query from_start = *q;

    from_start.since_us = start_us;
    hint_once(db, &from_start, &u);
}
