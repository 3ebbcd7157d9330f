/* sub_change.c: esdb-sub create, ack, seek, remove and parked. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/output/text_table.h"
#include "cmd/process/served.h"
#include "cmd/select/as_of.h"
#include "cmd/select/file_names.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/time_hints.h"
#include "cmd/sub/sub.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/second_look.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/subscription/lost_selector.h"
#include "libcore/subscription/parked.h"
#include "libcore/subscription/seek.h"

/* With --json, reports what was done. key: of the position that it concerns; NULL: none. */
static void say(const struct sub_request *r, const char *name, const char *done, const char *key, uint64_t position) {
    if (!r->json)
        return;

    struct es_buffer *b = cmd_record();

    es_put_string(b, "name", name);
    es_put_string(b, "done", done);
    if (key)
        es_put_number(b, key, position);
    cmd_print_record(b);
}

static int open_for_change(esdb *db, const char *name, bool needs_selector, esdb_subscription **out,
                           struct esdb_error *err) {
    struct es_change_look look = {.db = db};
    int rc;

    do
        rc = needs_selector ? esdb_subscription_open(db, fmt_text(name), 0, out, &look.why)
                            : es_sub_open_even_without_selector(db, fmt_text(name), out, &look.why);
    while (es_needs_second_look(&look, &rc));
    return es_pass_on(err, rc, &look.why);
}

int cmd_sub_create(esdb *db, const struct sub_request *r, char **operands, int count) {
    const char *name = operands[0];
    struct esdb_error err = {0};
    esdb_subscription *s = NULL;
    uint64_t start;
    int rc = es_confirm_before_look(db, &err);

    (void)count; /* the others are in the query */
    if (rc == 0)
        rc = cmd_find_from(db, &r->from, &start, &err);
    if (rc == 0)
        rc = esdb_subscription_create(db, fmt_text(name), &r->query, start,
                                      r->group ? ESDB_GROUP_PARTS : r->query.partitions, r->group, &s, &err);
    esdb_subscription_close(s);
    if (rc == 0) {
        es_warn_of_absent_link_stream(db, &r->query);
        cmd_hint_at_file_names(db, &r->query);
        cmd_suggest_for_follower(db, &r->query);
        cmd_hint_at_start_time(db, &r->query, r->from.epoch_us);
        say(r, name, "create", "checkpoint", start);
    }
    return cmd_report(rc, &err);
}

int cmd_sub_remove(esdb *db, const struct sub_request *r, char **names, int count) {
    int status = 0;

    for (int i = 0; i < count; i++) {
        struct esdb_error err = {0};
        esdb_subscription *s = NULL;
        int rc = open_for_change(db, names[i], false, &s, &err);

        if (rc == 0 && (rc = esdb_subscription_remove(s, r->force ? ESDB_FORCE : 0, &err)) == 0)
            say(r, names[i], "remove", NULL, 0);
        esdb_subscription_close(s);
        cmd_report(rc, &err);
        status = status ? status : esdb_exit_status(rc);
    }
    return status;
}

static uint64_t parse_position(const char *text) {
    uint64_t position;

    if (!cmd_parse_position(text, &position) || position > INT64_MAX)
        cmd_usage_error("'%s' is not a POSITION", text);
    return position;
}

static struct es_from parse_seek(const char *text) {
    struct esdb_error err = {0};
    struct es_from from;

    if (es_parse_from(text, &from, &err) != 0)
        cmd_usage_error("seek: %s", err.text);
    return from;
}

int cmd_sub_ack(esdb *db, const struct sub_request *r, char **operands, int count) {
    const char *name = operands[0];
    const uint64_t position = parse_position(operands[count - 1]);
    struct esdb_subscription_info info;
    struct esdb_error err = {0};
    esdb_subscription *s = NULL;
    int rc = open_for_change(db, name, true, &s, &err);

    if (rc == 0)
        rc = esdb_subscription_ack(s, position, &err);
    if (rc == 0 && r->json && (rc = esdb_subscription_info(s, &info, &err)) == 0)
        say(r, name, "ack", "checkpoint", info.position);
    esdb_subscription_close(s);
    return cmd_report(rc, &err);
}

__attribute__((format(printf, 1, 2))) static void print_line(const char *format, ...) {
    char text[ES_WARNING_ROOM];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cmd_out_printf(cmd_stdout(), "%s\n", text);
}

static void print_effect_record(const char *name, uint64_t position, const struct es_seek_effect *effect,
                                bool is_held) {
    struct es_buffer *b = cmd_record();

    es_put_string(b, "name", name);
    es_put_bool(b, "dry_run", true);
    es_put_number(b, "previous", effect->previous);
    es_put_number(b, "checkpoint", position);
    es_put_number(b, "skipped", effect->skipped);
    es_put_number(b, "replayed", effect->repeated);
    es_put_bool(b, "lacks_removed", effect->lacks_removed);
    es_put_bool(b, "lacks_archived", effect->lacks_archived);
    es_put_bool(b, "held", is_held);
    cmd_print_record(b);
}

static int preview_seek(esdb_subscription *s, const struct sub_request *r, const char *name, const struct es_seek *seek,
                        struct esdb_error *err) {
    struct esdb_subscription_info info;
    struct es_seek_effect effect;
    int rc = es_seek_preview(s, seek, &effect, err);

    if (rc != 0 || (rc = esdb_subscription_info(s, &info, err)) != 0)
        return rc;
    if (r->json) {
        print_effect_record(name, seek->position, &effect, info.held);
        return 0;
    }
    print_line("%s: would move from position %llu to %llu", name, (unsigned long long)effect.previous,
               (unsigned long long)seek->position);
    es_seek_describe(&effect, name, print_line);
    if (info.held && !r->force)
        print_line("%s: a process holds it; stop that first, or add --force", name);
    return 0;
}

static void hint_at_times(esdb *db, esdb_subscription *s, uint64_t start_us) {
    struct esdb_subscription_info info;
    esdb_selector *selector;

    if (!es_is_watched() || esdb_subscription_info(s, &info, NULL) != 0 ||
        esdb_selector_read(info.selector, &selector, NULL) != 0)
        return;
    cmd_hint_at_start_time(db, esdb_selector_query(selector), start_us);
    esdb_selector_close(selector);
}

int cmd_sub_seek(esdb *db, const struct sub_request *r, char **operands, int count) {
    const char *name = operands[0];
    const struct es_from from = parse_seek(operands[count - 1]);
    struct es_seek seek = {.epoch_us = from.epoch_us,
                           .flags = (r->force ? ESDB_FORCE : 0) | (r->no_archive ? ESDB_NO_ARCHIVE : 0)};
    struct esdb_error err = {0};
    esdb_subscription *s = NULL;
    int rc = r->dry_run ? 0 : es_confirm_before_look(db, &err);

    if (rc == 0)
        rc = esdb_subscription_open(db, fmt_text(name), 0, &s, &err);
    if (rc == 0)
        rc = cmd_find_from(db, &from, &seek.position, &err);
    if (rc == 0 && r->dry_run)
        rc = preview_seek(s, r, name, &seek, &err);
    else if (rc == 0 && (rc = es_seek_carry_out(s, &seek, &err)) == 0)
        say(r, name, "seek", "checkpoint", seek.position);
    if (rc == 0)
        hint_at_times(db, s, from.epoch_us);
    esdb_subscription_close(s);
    return cmd_report(rc, &err);
}

/* ---- parked ---- */

/* Adds the members of the record of a parked event. ESDB_END: it no longer exists. */
static int put_record(struct es_buffer *b, esdb *db, struct esdb_text stream, uint64_t version, bool *is_notice,
                      struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc;

    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM | ESDB_LITERAL;
    q.streams = &stream;
    q.stream_count = 1;
    q.from_version = q.to_version = version;
    if ((rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err)) != 0)
        return rc;
    if ((rc = esdb_cursor_next(cursor, &e, err)) == 0 && e.data.len >= 2) {
        es_buffer_add(b, e.data.at + 1, e.data.len - 2);
        es_put_number(b, "parked_us", e.epoch_us);
        *is_notice = fmt_json_get(e.data, "notice").at != NULL;
    }
    esdb_cursor_close(cursor);
    return rc;
}

/* Adds the event at a position, or null if it was deleted. */
static int put_event(struct es_buffer *b, esdb *db, uint64_t position, bool is_notice, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | (is_notice ? ESDB_WITH_ERASURES : ESDB_WITH_SYSTEM | ESDB_WITH_ARCHIVES);
    q.from_position = q.to_position = position;
    if ((rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err)) != 0)
        return rc;
    es_put_key(b, FMT_TEXT("event"));
    if ((rc = esdb_cursor_next(cursor, &e, err)) != 0)
        es_put_null(b, NULL);
    else if (es_buffer_reserve(b, esdb_event_json_room(&e)) == 0)
        b->len += esdb_event_json(&e, b->chars + b->len);
    esdb_cursor_close(cursor);
    return rc == ESDB_END ? 0 : rc;
}

/* The positions that were given as operands. */
struct positions {
    uint64_t *given, *sorted; /* in one allocation */
    size_t count;
};

static struct positions parse_positions(char **operands, size_t count) {
    uint64_t *given = calloc(2 * count + 1, sizeof *given);

    if (!given)
        exit(cmd_report(-ENOMEM, &(struct esdb_error){0}));
    for (size_t i = 0; i < count; i++)
        given[i] = given[count + i] = parse_position(operands[i]);
    qsort(given + count, count, sizeof *given, es_by_number);
    return (struct positions){given, given + count, count};
}

static bool is_named(uint64_t position, const struct positions *p) {
    return bsearch(&position, p->sorted, p->count, sizeof position, es_by_number) != NULL;
}

static const struct esdb_parked_entry *find_listed(uint64_t position, const struct esdb_parked_entry *list, size_t n) {
    return n > 0 ? bsearch(&position, list, n, sizeof *list, es_by_number) : NULL;
}

static struct esdb_text last_line(struct esdb_text text) {
    while (text.len > 0 && text.at[text.len - 1] == '\n')
        text.len--;

    const char *end = text.len > 0 ? memrchr(text.at, '\n', text.len) : NULL;

    return end ? (struct esdb_text){end + 1, text.len - (size_t)(end + 1 - text.at)} : text;
}

/* ESDB_END: the record no longer exists. */
static int put_parked_row(esdb *db, const char *name, const struct esdb_parked_entry *entry, struct esdb_error *err) {
    static const struct cmd_table_column columns[] = {{.title = "position", .is_number = true},
                                                      {.title = "stream", .most = 20, .color = CMD_KEY},
                                                      {.title = "type", .most = 20},
                                                      {.title = "attempts", .is_number = true},
                                                      {.title = "reason"}};
    char position[20], attempts[20], *texts;
    struct es_buffer why = {0};
    struct esdb_parked p;
    int rc = esdb_parked_get(db, fmt_text(name), entry, &p, &texts, err);

    if (rc != 0)
        return rc;
    es_buffer_add_string(&why, entry->retry ? "(to be retried) " : "");
    es_buffer_add_text(&why, p.reason);
    if (last_line(p.stderr_tail).len > 0) {
        es_buffer_add_string(&why, ": ");
        es_buffer_add_text(&why, last_line(p.stderr_tail));
    }
    const struct esdb_text row[] = {{position, cmd_put_number(position, p.position)},
                                    p.stream_id,
                                    p.event_type,
                                    {attempts, cmd_put_number(attempts, p.attempts)},
                                    cmd_buffer_text(&why)};

    cmd_table_row(cmd_stdout(), columns, sizeof row / sizeof *row, row, '\n');
    es_buffer_release(&why);
    free(texts);
    return 0;
}

static int list_parked(esdb *db, const struct sub_request *r, const char *action, const char *name,
                       const struct esdb_parked_entry *list, size_t n, const struct positions *named) {
    char room[FMT_NAME_ROOM];
    struct esdb_text stream = fmt_name_join(room, FMT_PARKED_PREFIX, fmt_text(name));
    struct esdb_error err = {0};
    int rc = 0;

    for (size_t i = 0; i < n && rc >= 0; i++) {
        struct es_buffer *b = cmd_record();

        if (named->count > 0 && !is_named(list[i].position, named))
            continue;
        if (!r->json && strcmp(action, "list") == 0) {
            rc = put_parked_row(db, name, &list[i], &err);
            continue;
        }

        bool is_notice = false;

        rc = put_record(b, db, stream, list[i].version, &is_notice, &err);
        if (rc != 0)
            continue;
        es_put_bool(b, "retry", list[i].retry);
        if (strcmp(action, "show") == 0)
            rc = put_event(b, db, list[i].position, is_notice, &err);
        cmd_print_record(b);
    }
    return rc >= 0 ? 0 : cmd_report(rc, &err);
}

static int report_missing(const char *name, uint64_t position) {
    cmd_message("%s: no parked event at position %llu", name, (unsigned long long)position);
    return ES_EXIT_NOT_FOUND;
}

/* Reports positions that were named but are not parked: exit status 4. */
static int find_missing(const char *name, const struct esdb_parked_entry *list, size_t n,
                        const struct positions *named) {
    int status = 0;

    for (size_t i = 0; i < named->count; i++)
        if (!find_listed(named->given[i], list, n))
            status = report_missing(name, named->given[i]);
    return status;
}

/* Collects decisions about parked events, so that one append records many. */
struct decisions {
    esdb *db;
    const struct sub_request *r;
    const char *name;
    enum esdb_parked_mark as;
    uint64_t positions[ES_MARKS_MAX];
    size_t count;
    struct esdb_error err;
};

static int record_decisions(struct decisions *d) {
    int rc = es_parked_mark_all(d->db, fmt_text(d->name), d->positions, d->count, d->as, &d->err);

    for (size_t i = 0; rc == 0 && i < d->count; i++)
        say(d->r, d->name, d->as == ESDB_PARKED_RETRY ? "retry" : "drop", "position", d->positions[i]);
    d->count = 0;
    return rc;
}

static int decide(struct decisions *d, uint64_t position) {
    d->positions[d->count++] = position;
    return d->count == ES_MARKS_MAX ? record_decisions(d) : 0;
}

/* Events that were parked only behind retried ones do not count, because the holder releases them. */
static int warn_of_new_failures(struct decisions *d) {
    struct esdb_parked_entry *list = NULL;
    size_t n = 0, failed = 0;
    int rc = es_parked_candidates(d->db, fmt_text(d->name), &list, &n, &d->err);

    for (size_t i = 0; rc >= 0 && i < n; i++) {
        struct esdb_parked p;
        char *texts = NULL;

        if (!list[i].retry && (rc = esdb_parked_get(d->db, fmt_text(d->name), &list[i], &p, &texts, &d->err)) == 0)
            failed += !fmt_text_is(p.reason, ES_PARKED_BEHIND);
        free(texts);
    }
    free(list);
    if (failed > 0)
        es_warn(ES_WARN_PARKED_EVENTS, "%s: %zu %s parked; see: esdb-sub parked list -S %s %s", d->name, failed,
                failed == 1 ? "event has failed meanwhile and stays" : "events have failed meanwhile and stay",
                ES_SHELL_WORD(esdb_path(d->db)), ES_SHELL_OPERAND(d->name));
    return rc < 0 ? rc : 0;
}

static int decide_every(struct decisions *d, const struct esdb_parked_entry *list, size_t n) {
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < n; i++)
        rc = decide(d, list[i].position);
    if (rc == 0)
        rc = record_decisions(d);
    if (rc == 0 && d->as == ESDB_PARKED_RETRY)
        rc = warn_of_new_failures(d);
    return cmd_report(rc, &d->err);
}

/* A script that retries the events of a stream one by one must not fail because the holder has released the next one already. */
static int decide_named(struct decisions *d, const struct esdb_parked_entry *list, size_t n,
                        const struct positions *named) {
    int rc = 0, status = 0;

    for (size_t i = 0; rc == 0 && i < named->count; i++) {
        bool is_known = find_listed(named->given[i], list, n) != NULL;

        if (!is_known && d->as == ESDB_PARKED_RETRY)
            rc = es_parked_was_released(d->db, fmt_text(d->name), named->given[i], &is_known, &d->err);
        if (rc == 0 && is_known)
            rc = decide(d, named->given[i]);
        else if (rc == 0)
            status = report_missing(d->name, named->given[i]);
    }
    if (rc == 0)
        rc = record_decisions(d);
    return rc != 0 ? cmd_report(rc, &d->err) : status;
}

/* A server has checked its client's grants against the events that were parked at that time. */
static uint64_t shown_end(void) {
    const char *text = cmd_client_variable("PARKED_END");
    uint64_t end;

    return text && cmd_parse_number(text, &end) ? end : UINT64_MAX;
}

/* Replaces *list with the events that were parked before `end`. */
static int load_parked(esdb *db, const char *name, uint64_t end, struct esdb_parked_entry **list, size_t *n,
                       struct esdb_error *err) {
    esdb_subscription *s = NULL;
    const int rc = es_sub_open_even_without_selector(db, fmt_text(name), &s, err);

    esdb_subscription_close(s);
    free(*list);
    *list = NULL;
    return rc == 0 ? esdb_parked_list_before(db, fmt_text(name), end, list, n, err) : rc;
}

/* Returns whether a record will be written for each event that is meant. With --every, the list cannot tell. */
static bool changes_all(enum esdb_parked_mark as, const struct esdb_parked_entry *list, size_t n,
                        const struct positions *named) {
    for (size_t i = 0; i < named->count; i++) {
        const struct esdb_parked_entry *e = find_listed(named->given[i], list, n);

        if (!e || (e->retry && as == ESDB_PARKED_RETRY))
            return false;
    }
    return named->count > 0;
}

int cmd_sub_parked(esdb *db, const struct sub_request *r, char **operands, int count) {
    const char *action = operands[0], *name = operands[1];
    bool prints = strcmp(action, "list") == 0 || strcmp(action, "show") == 0;
    enum esdb_parked_mark as = strcmp(action, "drop") == 0 ? ESDB_PARKED_DROPPED : ESDB_PARKED_RETRY;
    struct esdb_parked_entry *list = NULL;
    struct es_change_look look = {.db = db};
    size_t n = 0;
    int status = 0, rc;

    if (!prints && as == ESDB_PARKED_RETRY && strcmp(action, "retry") != 0)
        cmd_usage_error("parked: invalid value '%s'; use list, show, retry, drop", action);
    if (!prints && r->all == (count > 2))
        cmd_usage_error("parked %s: give either POSITIONs or --every", action);

    const struct positions named = parse_positions(operands + 2, (size_t)count - 2);

    do {
        rc = load_parked(db, name, prints ? shown_end() : UINT64_MAX, &list, &n, &look.why);
        if (rc == 0 && !prints && !changes_all(as, list, n, &named))
            rc = ESDB_END;
    } while (!prints && es_needs_second_look(&look, &rc));
    if (rc < 0) {
        free(named.given);
        free(list);
        return cmd_report(rc, &look.why);
    }
    cmd_records_begin(prints ? "position,stream_id,version,event_type,event_id,epoch_us,reason,attempts" : "");
    if (prints) {
        status = list_parked(db, r, action, name, list, n, &named);
        status = status != 0 ? status : find_missing(name, list, n, &named);
    } else {
        struct decisions d = {.db = db, .r = r, .name = name, .as = as};

        status = r->all ? decide_every(&d, list, n) : decide_named(&d, list, n, &named);
    }
    free(named.given);
    free(list);
    return status == 0 && r->exit_status && n == 0 ? ES_EXIT_NOT_FOUND : status;
}
