/* link_show.c: esdb-link list and info. */
#include <inttypes.h>
#include <stdlib.h>

#include "cmd/link/link_actions.h"
#include "cmd/output/text_table.h"
#include "cmd/select/consistency.h"
#include "format/text/json_path.h"

static const char *const states[] = {[ESDB_LINK_VIEW] = "view",
                                     [ESDB_LINK_STOPPED] = "stopped",
                                     [ESDB_LINK_STARTED] = "started",
                                     [ESDB_LINK_NO_RUNNER] = "no-runner",
                                     [ESDB_LINK_RUNNING] = "running"};

struct lag {
    uint64_t events, seconds;
};

static void put_text_or_null(struct es_buffer *b, const char *key, struct esdb_text text) {
    if (text.at)
        es_put_text(b, key, text);
    else
        es_put_null(b, key);
}

static void put_details(struct es_buffer *b, const struct esdb_link_info *i, const struct lag *lag) {
    es_put_number(b, "lag", lag->events);
    es_put_number(b, "lag_seconds", lag->seconds);
    es_put_number(b, "events_per_second", i->events_per_second);
    if (i->copied > 0) {
        es_put_object(b, "last_event");
        es_put_number(b, "position", i->last_position);
        es_put_number(b, "epoch_us", i->last_epoch_us);
        es_put_end(b);
    } else {
        es_put_null(b, "last_event");
    }
    if (i->state == ESDB_LINK_RUNNING) {
        es_put_object(b, "runner");
        es_put_number(b, "pid", i->pid);
        es_put_text(b, "host", i->host);
        es_put_end(b);
    } else {
        es_put_null(b, "runner");
    }
    es_put_number(b, "start", i->start);
    es_put_number(b, "created_us", i->created_us);
    es_put_json(b, "selector", i->selector);
    put_text_or_null(b, "program", i->program);
}

/* lag: NULL for the short form of list. */
static void print_json(const struct esdb_link_info *i, const struct lag *lag) {
    struct es_buffer *b = cmd_record();

    es_put_text(b, "name", i->name);
    es_put_string(b, "state", states[i->state]);
    es_put_number(b, "copied", i->copied);
    es_put_number(b, "skipped", i->skipped);
    es_put_number(b, "checkpoint", i->position);
    put_text_or_null(b, "stream_id", i->stream);
    if (lag)
        put_details(b, i, lag);
    cmd_print_record(b);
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

/* Returns a member of an object as text. Strings are decoded to *room, which is advanced. */
static struct esdb_text member_text(struct esdb_text object, const char *key, char **room) {
    struct esdb_text json = fmt_json_get(object, key), text = {*room, 0};
    const struct fmt_json_value string = {.at = json.at, .len = json.len, .kind = '"'};

    if (!json.at)
        return fmt_text("-");
    if (json.at[0] != '"' || fmt_json_unescape(&string, *room, &text.len) != 0)
        return json;
    *room += text.len;
    return text;
}

static void put_skipped_row(void *context, struct esdb_text json) {
    static const struct cmd_table_column columns[] = {{.title = "POSITION", .is_number = true},
                                                      {.title = "STREAM", .most = 20, .color = CMD_KEY},
                                                      {.title = "TYPE", .most = 20},
                                                      {.title = "REASON"}};
    static const char *const keys[] = {"position", "stream_id", "event_type", "reason"};
    struct esdb_text row[4];
    char *texts = cmd_alloc(json.len), *room = texts;

    for (int i = 0; i < 4; i++)
        row[i] = member_text(json, keys[i], &room);
    cmd_table_row(context, columns, 4, row, '\n');
    free(texts);
}

/* lag: NULL for the short form of list. */
static void print_link(const esdb_link *l, const struct link_request *r, const struct lag *lag) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_link_info info;

    esdb_link_info(l, &info);
    if (r->json || !out->terminal)
        print_json(&info, lag);
    else if (lag)
        put_page(out, &info, lag);
    else
        put_row(out, &info);
}

static int find_lag(const esdb_link *l, struct lag *lag, struct esdb_error *err) {
    uint64_t first_us, now = es_clock_us() / 1000000;
    int rc = esdb_link_lag(l, &lag->events, &first_us, err);

    if (rc == 0 && lag->events > 0 && now > first_us / 1000000)
        lag->seconds = now - first_us / 1000000;
    return rc;
}

static int show(esdb *db, const struct link_request *r, struct esdb_text name, bool is_brief) {
    struct esdb_error err = {0};
    struct lag lag = {0};
    esdb_link *l = NULL;
    int rc = esdb_link_open(db, name, &l, &err);

    if (rc == 0 && is_brief)
        print_link(l, r, NULL);
    else if (rc == 0 && r->skipped)
        rc = esdb_link_skipped(l, r->json || !cmd_stdout()->terminal ? put_skipped : put_skipped_row, cmd_stdout(),
                               &err);
    else if (rc == 0 && (rc = find_lag(l, &lag, &err)) == 0)
        print_link(l, r, &lag);
    if (rc == ESDB_EMISSING) /* only the lag is unknown */
        print_link(l, r, NULL);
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
    cmd_records_begin("name,state,copied,skipped,checkpoint,stream_id");
    for (size_t i = 0; i < count; i++) {
        int one = show(db, r, names[i], true);

        status = status ? status : one;
    }
    free(names);
    return status;
}

int cmd_link_info(esdb *db, const struct link_request *r) {
    int status = 0;

    (void)cmd_warn_if_stale(db); /* only the warning is wanted */
    for (int i = 0; i < r->count; i++) {
        if (i > 0 && cmd_stdout()->terminal && !r->json && !r->skipped)
            cmd_out_text(cmd_stdout(), "\n");

        int one = show(db, r, fmt_text(r->names[i]), false);

        status = status ? status : one;
    }
    return status;
}
