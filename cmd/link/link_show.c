/* link_show.c: esdb-link list and info. */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "cmd/common/text_table.h"
#include "cmd/link/link_actions.h"

static const char *const states[] = {[ESDB_LINK_VIEW] = "view",
                                     [ESDB_LINK_STOPPED] = "stopped",
                                     [ESDB_LINK_STARTED] = "started",
                                     [ESDB_LINK_NO_RUNNER] = "no-runner",
                                     [ESDB_LINK_RUNNING] = "running"};

struct lag {
    uint64_t events, seconds;
};

static void put_text_or_null(struct cmd_out *out, const char *key, struct esdb_text text) {
    cmd_out_printf(out, ",\"%s\":%s", key, text.at ? "" : "null");
    if (text.at)
        cmd_out_json(out, text);
}

/* lag: NULL for the short form of list. */
static void put_json(struct cmd_out *out, const struct esdb_link_info *i, const struct lag *lag) {
    cmd_out_text(out, "{\"name\":");
    cmd_out_json(out, i->name);
    cmd_out_printf(out, ",\"state\":\"%s\",\"copied\":%" PRIu64 ",\"skipped\":%" PRIu64 ",\"checkpoint\":%" PRIu64,
                   states[i->state], i->copied, i->skipped, i->position);
    put_text_or_null(out, "stream_id", i->stream);
    if (!lag) {
        cmd_out_text(out, "}\n");
        return;
    }
    cmd_out_printf(out, ",\"lag\":%" PRIu64 ",\"lag_seconds\":%" PRIu64 ",\"events_per_second\":%" PRIu64, lag->events,
                   lag->seconds, i->events_per_second);
    if (i->copied > 0)
        cmd_out_printf(out, ",\"last_event\":{\"position\":%" PRIu64 ",\"epoch_us\":%" PRIu64 "}", i->last_position,
                       i->last_epoch_us);
    else
        cmd_out_text(out, ",\"last_event\":null");
    if (i->state == ESDB_LINK_RUNNING) {
        cmd_out_printf(out, ",\"runner\":{\"pid\":%" PRIu64, i->pid);
        put_text_or_null(out, "host", i->host);
    }
    cmd_out_text(out, i->state == ESDB_LINK_RUNNING ? "}" : ",\"runner\":null");
    cmd_out_printf(out, ",\"start\":%" PRIu64 ",\"created_us\":%" PRIu64 ",\"selector\":", i->start, i->created_us);
    cmd_out_stored_json(out, i->selector);
    put_text_or_null(out, "program", i->program);
    cmd_out_text(out, "}\n");
}

static void put_line(struct cmd_out *out, const char *label, struct esdb_text text) {
    cmd_out_printf(out, "%-11s ", label);
    cmd_out_plain(out, text);
    cmd_out_text(out, "\n");
}

static void put_progress(struct cmd_out *out, const struct esdb_link_info *i, const struct lag *lag) {
    char time[CMD_TIME_ROOM];

    if (i->state == ESDB_LINK_RUNNING) {
        cmd_out_printf(out, "%-11s process %" PRIu64 " on ", "runner", i->pid);
        cmd_out_plain(out, i->host);
        cmd_out_text(out, "\n");
    }
    cmd_out_printf(out, "%-11s %" PRIu64 " events, %" PRIu64 " s\n", "lag", lag->events, lag->seconds);
    cmd_out_printf(out, "%-11s %" PRIu64 "\n%-11s %" PRIu64 "\n", "copied", i->copied, "skipped", i->skipped);
    if (i->copied > 0)
        cmd_out_printf(out, "%-11s position %" PRIu64 ", %.*s\n", "last event", i->last_position,
                       (int)cmd_put_time(time, i->last_epoch_us), time);
    cmd_out_printf(out, "%-11s %" PRIu64 " events/s\n%-11s %" PRIu64 "\n", "speed", i->events_per_second, "checkpoint",
                   i->position);
    put_line(out, "stream", i->stream);
    put_line(out, "program", i->program);
}

static void put_page(struct cmd_out *out, const struct esdb_link_info *i, const struct lag *lag) {
    char time[CMD_TIME_ROOM];

    put_line(out, "link", i->name);
    put_line(out, "state", fmt_text(states[i->state]));
    if (i->program.at)
        put_progress(out, i, lag);
    put_line(out, "selector", i->selector);
    cmd_out_printf(out, "%-11s %.*s, from position %" PRIu64 "\n", "created", (int)cmd_put_time(time, i->created_us),
                   time, i->start);
}

static void put_row(struct cmd_out *out, const struct esdb_link_info *i) {
    static const struct cmd_table_column columns[] = {{.title = "STATE"},
                                                      {.title = "COPIED", .is_number = true},
                                                      {.title = "SKIPPED", .is_number = true},
                                                      {.title = "LINK"}};
    char copied[20], skipped[20];
    const struct esdb_text texts[] = {fmt_text(states[i->state]),
                                      {copied, cmd_put_number(copied, i->copied)},
                                      {skipped, cmd_put_number(skipped, i->skipped)},
                                      i->name};

    cmd_table_row(out, columns, 4, texts, '\n');
}

static void put_skipped(void *context, struct esdb_text json) {
    cmd_out_stored_json(context, json);
    cmd_out_text(context, "\n");
}

/* The following show one link, and return a code. */

static int show_brief(const esdb_link *l, const struct link_request *r, struct esdb_error *err) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_link_info info;

    (void)err;
    esdb_link_info(l, &info);
    if (r->json || !out->terminal)
        put_json(out, &info, NULL);
    else
        put_row(out, &info);
    return 0;
}

static int show_whole(const esdb_link *l, const struct link_request *r, struct esdb_error *err) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_link_info info;
    struct lag lag = {0};
    uint64_t first_us, now = (uint64_t)time(NULL);
    int rc;

    if (r->skipped)
        return esdb_link_skipped(l, put_skipped, out, err);
    if ((rc = esdb_link_lag(l, &lag.events, &first_us, err)) != 0)
        return rc;
    if (lag.events > 0 && now > first_us / 1000000)
        lag.seconds = now - first_us / 1000000;
    esdb_link_info(l, &info);
    if (r->json || !out->terminal)
        put_json(out, &info, &lag);
    else
        put_page(out, &info, &lag);
    return 0;
}

static int show(esdb *db, const struct link_request *r, struct esdb_text name,
                int (*how)(const esdb_link *l, const struct link_request *r, struct esdb_error *err)) {
    struct esdb_error err = {0};
    esdb_link *l = NULL;
    int rc = esdb_link_open(db, name, &l, &err);

    if (rc == 0)
        rc = how(l, r, &err);
    esdb_link_close(l);
    return cmd_report(rc, &err);
}

int cmd_link_list(esdb *db, const struct link_request *r) {
    struct esdb_error err = {0};
    struct esdb_text *names;
    size_t count;
    int status = cmd_report(esdb_link_names(db, &names, &count, &err), &err);

    if (status != 0)
        return status;
    for (size_t i = 0; i < count; i++) {
        int one = show(db, r, names[i], show_brief);

        status = status ? status : one;
    }
    free(names);
    return status;
}

int cmd_link_info(esdb *db, const struct link_request *r) {
    int status = 0;

    for (int i = 0; i < r->count; i++) {
        if (i > 0 && cmd_stdout()->terminal && !r->json && !r->skipped)
            cmd_out_text(cmd_stdout(), "\n");

        int one = show(db, r, fmt_text(r->names[i]), show_whole);

        status = status ? status : one;
    }
    return status;
}
