/* stream_list.c: esdb-stream list. */
#include <inttypes.h>
#include <stdlib.h>

#include "cmd/stream/stream_actions.h"
#include "libcore/base/error.h"
#include "libcore/ops/stream_count.h"

struct source {
    esdb_stream_list *list;
    struct esdb_stream_info info;
    bool ended;
};

/* Each of millions of streams passes here, so its JSON does not go through the writer, and its row is not held back. */
static void put_stream(struct cmd_out *out, const struct esdb_stream_info *s, bool json) {
    if (!json) {
        cmd_out_printf(out, "%10" PRIu64 " %10" PRIu64 " %10" PRIu64 "  ", s->count, s->first_version, s->last_version);
        cmd_out_plain(out, s->stream_id);
        cmd_out_add(out, "\n", 1);
        return;
    }
    if (cmd_csv_is_chosen()) {
        cmd_csv_text(cmd_csv_row(), s->stream_id);
        cmd_csv_number(cmd_csv_row(), s->count);
        cmd_csv_number(cmd_csv_row(), s->first_version);
        cmd_csv_number(cmd_csv_row(), s->last_version);
        cmd_csv_end_row();
        return;
    }
    cmd_out_text(out, "{\"stream_id\":");
    cmd_out_json(out, s->stream_id);
    cmd_out_text(out, ",\"count\":");
    cmd_out_number(out, s->count);
    cmd_out_text(out, ",\"first_version\":");
    cmd_out_number(out, s->first_version);
    cmd_out_text(out, ",\"last_version\":");
    cmd_out_number(out, s->last_version);
    cmd_out_text(out, "}\n");
}

/* Returns 1 if the streams that the pattern selects have archived events, 0, or an error. An absent pattern selects all. */
static int has_archives(esdb *db, struct esdb_text pattern, unsigned flags, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = pattern.at ? flags : ESDB_ALL | (flags & ESDB_WITH_SYSTEM);
    q.streams = &pattern;
    q.stream_count = pattern.at ? 1 : 0;
    const int rc = esdb_range_lacks(db, &q, ESDB_LACK_ARCHIVED, &why);
    return rc < 0 ? es_pass_on(err, rc, &why) : rc;
}

static int advance(esdb *db, struct source *s, const struct cmd_stream_request *r, struct esdb_error *err) {
    int is_wanted = 0;
    while (is_wanted == 0) {
        const int rc = esdb_stream_list_next(s->list, &s->info, err);
        s->ended = rc != 0;
        if (s->ended)
            return rc == ESDB_END ? 0 : rc;
        if (!r->only_archived)
            return 0;
        if (s->info.first_version > 0)
            is_wanted = has_archives(db, s->info.stream_id, ESDB_LITERAL | ESDB_WITH_SYSTEM, err);
    }
    return is_wanted < 0 ? is_wanted : 0;
}

static struct source *least(struct source *sources, int count) {
    struct source *best = NULL;
    for (int i = 0; i < count; i++)
        if (!sources[i].ended && (!best || fmt_text_compare(sources[i].info.stream_id, best->info.stream_id) < 0))
            best = &sources[i];
    return best;
}

/* Merges the sorted lists of all patterns. A stream that matches several of them is printed once. */
static int merge(esdb *db, struct source *sources, int count, const struct cmd_stream_request *r, uint64_t *printed,
                 struct esdb_error *err) {
    struct cmd_out *out = cmd_stdout();
    int rc = 0;
    for (int i = 0; i < count && rc == 0; i++)
        rc = advance(db, &sources[i], r, err);
    for (struct source *s; rc == 0 && !out->failed && (s = least(sources, count)) != NULL;) {
        if (!r->count && (rc = es_stream_recount(db, &s->info, err)) != 0)
            break;
        if (!r->count)
            put_stream(out, &s->info, r->json);
        if (++*printed == 1)
            cmd_out_flush(out); /* show the first line at once, however long the rest takes */
        for (struct source *t = sources; t < sources + count && rc == 0; t++)
            if (t != s && !t->ended && fmt_text_equal(t->info.stream_id, s->info.stream_id))
                rc = advance(db, t, r, err);
        if (rc == 0)
            rc = advance(db, s, r, err);
    }
    return rc;
}

int cmd_stream_list(esdb *db, const struct cmd_stream_request *r, char **patterns, int count) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    uint64_t printed = 0;
    int opened = 0, rc = 0, wanted = count ? count : 1;
    struct source *sources = cmd_alloc((size_t)wanted * sizeof *sources);

    cmd_records_begin("stream_id,count,first_version,last_version");
    for (int i = 0; i < wanted && rc == 0; i++) {
        struct esdb_text pattern = count ? fmt_text(patterns[i]) : (struct esdb_text){0};
        rc = r->only_archived ? has_archives(db, pattern, r->flags, &err) : 1; /* which may spare the whole list */
        if (rc == 1 && (rc = esdb_stream_list_open(db, pattern, r->flags, &sources[opened].list, &err)) == 0)
            opened++;
    }
    if (rc == 0 && !r->json && !r->count) {
        cmd_out_color(out, CMD_DIM);
        cmd_out_printf(out, "%10s %10s %10s  %s\n", "events", "first", "last", "stream");
        cmd_out_color(out, CMD_PLAIN);
    }
    if (rc == 0)
        rc = merge(db, sources, opened, r, &printed, &err);
    while (opened > 0)
        esdb_stream_list_close(sources[--opened].list);
    free(sources);
    if (rc != 0)
        return cmd_report(rc, &err);
    if (r->count)
        cmd_out_printf(out, "%" PRIu64 "\n", printed);
    return r->exit_status && printed == 0 ? ES_EXIT_NOT_FOUND : 0;
}
