/* sample.c: see sample.h. */
#include "cmd/select/sample.h"

#include "cmd/process/served.h"
#include "cmd/select/link_option.h"
#include "cmd/select/query_options.h"
#include "libcore/base/warning.h"

#define UPCAST_EVENTS 2000       /* each of them may need jq */
#define SAMPLE_BYTES (32u << 20) /* for large events */

bool cmd_may_read_all(void) {
    return !cmd_client_variable("TOKEN") || cmd_client_variable("reads_all");
}

bool cmd_may_read_selection(void) {
    return cmd_may_read_all() || cmd_selection()->stream_count > 0 || cmd_link_selected();
}

struct esdb_query cmd_query_of_all(void) {
    struct esdb_query all;

    esdb_query_init(&all);
    all.flags = ESDB_ALL;
    return all;
}

struct esdb_query cmd_query_of_streams(const struct esdb_query *q) {
    struct esdb_query whole = cmd_query_of_all();

    whole.flags = q->flags & (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX | ESDB_UPCAST);
    whole.streams = q->streams;
    whole.stream_count = q->stream_count;
    return whole;
}

void cmd_sample(esdb *db, const struct esdb_query *q, bool (*examine)(void *context, const struct esdb_event *e),
                void *context) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query newest = cmd_query_of_streams(q);
    struct es_pool memory = {0};
    esdb_cursor *cursor = NULL;
    struct esdb_event e;
    size_t bytes = 0;

    newest.flags |= ESDB_REVERSE;
    newest.limit = q->flags & ESDB_UPCAST ? UPCAST_EVENTS : CMD_SAMPLE_EVENTS;
    newest.step_max = 2 * CMD_SAMPLE_EVENTS; /* a scan also meets the events of other streams */
    if (cmd_may_read_selection() && es_match_keep_only_parse(&memory, q->match, &newest.match) == 0)
        (void)esdb_cursor_resume(db, &newest, NULL, 0, &cursor, NULL);
    while (cursor && bytes < SAMPLE_BYTES && esdb_cursor_next(cursor, &e, NULL) == 0 && examine(context, &e))
        bytes += e.data.len + e.metadata.len;
    esdb_cursor_close(cursor);
    es_pool_release(&memory);
    es_audience_swap(user);
}

int cmd_find_any_event(esdb *db, const struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query newest = *q;
    esdb_cursor *cursor = NULL;
    struct esdb_event e;

    newest.flags |= ESDB_REVERSE;

    int rc = esdb_cursor_resume(db, &newest, NULL, 0, &cursor, NULL);

    if (rc == 0)
        rc = esdb_cursor_next(cursor, &e, NULL);
    esdb_cursor_close(cursor);
    es_audience_swap(user);
    return rc;
}
