/* doubts.c: see doubts.h. */
#include "cmd/read/doubts.h"

#include <inttypes.h>

#include "cmd/options/arguments.h"
#include "cmd/options/parser.h"
#include "cmd/process/served.h"
#include "cmd/select/any_event.h"
#include "cmd/select/misspelt.h"
#include "libcore/base/advice.h"
#include "libcore/base/warning.h"
#include "libcore/filter/native/path.h"
#include "libcore/fold/tally.h"
#include "libcore/ops/reader_checks.h"

static bool has_hinted_at_text;

static bool is_number(const char *text) {
    return text && *text && !text[strspn(text, "0123456789")];
}

/* ---- statistics ---- */

/* The sum of a number is a way to count. */
void cmd_warn_of_constant_statistics(void) {
    const bool is_route = cmd_client_variable("ROUTE");

    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        const char *name = g->row->name;

        if (!is_number(g->value) || !name || !es_has_word("last min max mean distinct", name))
            continue;
        if (strcmp(name, "last") == 0)
            es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                       "%slast is a statistic of a field, such as .data.ms; for the newest events, use %s%s",
                       is_route ? "" : "--", is_route ? "reverse&limit=" : "--reverse --limit ", g->value);
        else
            es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                       "%s%s is a statistic of a field, such as .data.ms, but %s is the same for every event",
                       is_route ? "" : "--", name, g->value);
    }
}

/* The first dot is optional, but metadata.x is no member of the data. */
static bool names_member_of_data(const char *keys) {
    for (const char *at = strstr(keys, "data."); at; at = strstr(at + 1, "data."))
        if (at == keys || !es_is_name(at[-1]))
            return true;
    return false;
}

void cmd_hint_at_text_data(const struct esdb_event *e) {
    struct es_value data;
    struct es_path path;

    if (!cmd_has("count-by") || !names_member_of_data(cmd_text("count-by")) || !es_is_watched())
        return;
    if (es_path_parse(FMT_TEXT(".data"), &path, NULL) != 0 || !es_path_find(&path, e, &data) || data.kind != ES_STRING)
        return;
    es_hint("the data of the first event is text, which has no members; to split it into fields, "
            "add an option like --parse '<first> <rest>'");
    has_hinted_at_text = true;
}

void cmd_hint_at_absent_keys(const esdb_tally *t) {
    if (!es_is_watched() || has_hinted_at_text)
        return;
    for (size_t i = 0; es_tally_key_text(t, i).at; i++) {
        const struct esdb_text key = es_tally_key_text(t, i);

        if (es_tally_key_is_absent(t, i))
            es_hint("none of the counted events has a value for %.*s; print one of them to check the name of the field",
                    (int)key.len, key.at);
    }
}

static bool has_event_beyond(esdb *db, const struct esdb_query *q, uint64_t position) {
    struct esdb_query rest = *q;

    if (position == (q->flags & ESDB_REVERSE ? q->from_position : q->to_position))
        return false;
    if (q->flags & ESDB_REVERSE)
        rest.to_position = position - 1;
    else
        rest.from_position = position + 1;
    rest.limit = 1;
    rest.step_max = 0;
    return cmd_selects_any_event(db, &rest);
}

static bool counts_events(void) {
    return cmd_has("count") || cmd_has("count-by");
}

/* Statistics without keys get no hint: they have one row, so -n can only be meant for their events. */
static bool may_mistake_limit(void) {
    return es_is_watched() && cmd_has("limit") && (counts_events() || cmd_has("top"));
}

void cmd_hint_at_limit(uint64_t limit) {
    const bool may_mean_top = cmd_has("count-by") && !cmd_has("top");

    if (!may_mistake_limit())
        return;
    es_hint("%s ended the read after %llu event%s, so the others were not %s; %s",
            cmd_client_variable("ROUTE") ? "limit" : "-n", (unsigned long long)limit, limit == 1 ? "" : "s",
            counts_events() ? "counted" : "ranked",
            may_mean_top ? ES_ADVICE("for the largest groups, use --top N instead") : "leave it out to include them");
}

void cmd_hint_if_limit_cuts(esdb *db, const struct esdb_query *q, uint64_t last_position) {
    if (may_mistake_limit() && has_event_beyond(db, q, last_position))
        cmd_hint_at_limit(q->limit);
}

/* Beside keys or other statistics, it is plain that a number is wanted. */
static void hint_at_distinct(void) {
    unsigned columns = 0;

    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        columns += g->row->name && es_has_word("count-by sum min max mean distinct last percentile", g->row->name);
    if (columns == 1 && cmd_has("distinct"))
        es_hint("--distinct counts the different values; to list them, use --count-by instead");
}

/* ---- ranges ---- */

/* The numbers could be versions of the only stream, and its versions differ from its positions. pos:N says what it means. */
static void hint_at_versions(esdb *db, const struct esdb_query *q) {
    const char *from = is_number(cmd_text("from")) ? cmd_text("from") : "0";
    const char *to = is_number(cmd_text("to")) ? cmd_text("to") : "";
    struct esdb_stream_info info;

    if ((strcmp(from, "0") == 0 && !*to) || cmd_has("versions") || q->stream_count != 1 || q->flags & ESDB_REGEX ||
        esdb_stream_info(db, q->streams[0], &info, NULL) != 0)
        return;
    if (info.last_position != info.last_version && (*to ? q->to_position : q->from_position) <= info.last_version)
        es_hint("--from and --to are positions in the whole store; for versions of this stream, use --versions %s..%s",
                from, to);
}

bool cmd_wants_only_hints(const struct esdb_query *q) {
    return q->limit == 0 && cmd_client_variable("ROUTE") && cmd_client_variable("WATCHED");
}

/* Once the web page has found nothing, it asks why, with a request for hints that counts nothing. */
void cmd_hint_at_names(esdb *db, const struct esdb_query *q, uint64_t count) {
    const bool explains_empty_page = cmd_wants_only_hints(q) && !cmd_has("count-by");

    if ((count == 0 && q->limit > 0) || explains_empty_page)
        cmd_suggest_for_empty(db, q);
    else
        cmd_suggest_for_found(db, q);
}

void cmd_hint_at_archives(const struct esdb_query *q, uint64_t unpacked) {
    enum { MANY = 100000 }; /* fewer take no time that a person would notice */
    const bool has_start = cmd_has("since") || cmd_has("from") || cmd_has("versions");

    if (unpacked >= MANY && (q->match.at || q->select.at) && !has_start && !cmd_has("with-archive") &&
        !cmd_has("explain"))
        es_hint("archives have no index, so this search has unpacked %" PRIu64
                " archived events; " CMD_LEAVE_OUT_ARCHIVES,
                unpacked);
}

void cmd_hint_at_result(esdb *db, const struct esdb_query *q) {
    if (!es_is_watched() || q->limit == 0) /* no result was wanted */
        return;
    hint_at_distinct();
    hint_at_versions(db, q);
}
