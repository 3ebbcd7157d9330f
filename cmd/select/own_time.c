/* own_time.c: see own_time.h. */
#include "cmd/select/own_time.h"

#include <stdio.h>

#include "cmd/options/parser.h"
#include "cmd/process/process.h"
#include "format/text/json_path.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/syntax/lexer.h"

/* These bound the search in an event of any size. */
#define MEMBERS_MAX 100
#define DEPTH_MAX 3

enum form { NO_TIME, NUMBER, DATE, DATE_AND_CLOCK };

struct search {
    const struct esdb_event *e;
    struct cmd_own_time found;
    enum form form; /* of the old time that was found */
    bool has_near_time;
    unsigned members;
};

static bool is_number(struct esdb_text json) {
    for (size_t i = 0; i < json.len; i++)
        if (!fmt_is_digit(json.at[i]) && !strchr("\".eE+", json.at[i]))
            return false;
    return true;
}

/* Reads the value at the path as --log-time would. */
static enum form read_time(const struct esdb_event *e, const char *path, struct esdb_text value, uint64_t *logged_us) {
    const struct esdb_text text = fmt_text(path);
    struct es_buffer json = {0};
    struct es_log_time *t = NULL;
    enum form form = NO_TIME;

    es_log_time_put(&json, &text, 1, fmt_text(NULL), false, 0, UINT64_MAX);
    if (es_log_time_open(cmd_buffer_text(&json), &t, NULL) == 0) {
        if (cmd_was_given("parse"))
            es_log_time_follow_line(t);
        if (es_logged_is_found(es_log_time_read(t, e, logged_us)))
            form = is_number(value) ? NUMBER : es_log_time_is_date_alone(t, e) ? DATE : DATE_AND_CLOCK;
    }
    es_log_time_close(t);
    es_buffer_release(&json);
    return form;
}

static void try_path(struct search *s, const char *path, struct esdb_text value) {
    uint64_t logged_us;
    const enum form form = read_time(s->e, path, value, &logged_us);
    const uint64_t length_us = form == DATE ? CMD_DAY_US : 0;

    if (form == NO_TIME || logged_us > s->e->epoch_us + CMD_DAY_US)
        return;
    if (logged_us + length_us + CMD_DAY_US >= s->e->epoch_us) {
        s->has_near_time = true;
    } else if (form > s->form) {
        s->form = form;
        s->found.logged_us = logged_us;
        snprintf(s->found.path, sizeof s->found.path, "%s", path);
    }
}

/* Returns a key, which has its quotes, as a step of a path. */
static struct esdb_text step_of(struct esdb_text key) {
    const struct esdb_text name = fmt_json_body(key);

    return name.len > 0 && es_jq_name_length(name) == name.len ? name : key;
}

static void try_members(struct search *s, const char *parent, struct esdb_text object, unsigned depth) {
    char path[sizeof s->found.path];
    struct esdb_text key, value;
    struct fmt_json_walk walk;

    fmt_json_walk_init(&walk, object);
    while (s->members++ < MEMBERS_MAX && fmt_json_next_member(&walk, &key, &value)) {
        const struct esdb_text step = step_of(key);

        if (snprintf(path, sizeof path, "%s.%.*s", parent, (int)step.len, step.at) >= (int)sizeof path)
            continue;
        if (*value.at != '{')
            try_path(s, path, value);
        else if (depth < DEPTH_MAX)
            try_members(s, path, value, depth + 1);
    }
}

struct cmd_own_time cmd_find_own_time(const struct esdb_event *e) {
    struct search s = {.e = e, .found.appended_us = e->epoch_us};

    try_path(&s, ".data", e->data);
    if (!e->binary && fmt_text_begins(e->data, "{"))
        try_members(&s, ".data", e->data, 1);
    if (s.has_near_time)
        s.found.kind = CMD_OWN_TIME_IS_NEAR;
    else if (s.form != NO_TIME)
        s.found.kind = CMD_OWN_TIME_IS_OLD;
    return s.found;
}
