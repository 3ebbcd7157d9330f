/* own_time.c: see own_time.h. */
#include "libcore/filter/own_time.h"

#include <stdio.h>

#include "format/text/json_path.h"
#include "libcore/base/advice.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/logged_time.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/os/c_locale.h"

/* These bound the search in an event of any size. */
#define MEMBERS_MAX 100
#define DEPTH_MAX 3

/* What logs call the time of an entry. Only letters are compared, in lower case, so "@timestamp" and "eventTime" are among them. */
static const char *const time_names[] = {
    "time",       "timestamp",   "ts",           "t",         "date",    "datetime",   "day",
    "epoch",      "epochms",     "epochus",      "eventtime", "logtime", "occurredat", "realtimetimestamp",
    "timemillis", "timestampms", "timeunixnano", "unixtime"};

enum form { NO_TIME, DATE, NUMBER, DATE_AND_CLOCK };

struct candidate {
    bool is_named; /* as the time of the entry */
    unsigned depth;
    struct esdb_text value;
    enum form form;
    bool has_zone; /* or is a Unix time */
    uint64_t logged_us;
};

struct choice {
    struct candidate best;
    struct es_own_time found;
};

struct search {
    const struct esdb_event *e;
    bool is_parsed;
    struct choice near, recent, old;
    bool has_near_time; /* within a day of the append */
    bool may_be_prompt; /* one of those has a time of day, and is not certainly an hour earlier */
    unsigned members;
};

static bool is_number(struct esdb_text json) {
    for (size_t i = 0; i < json.len; i++)
        if (!fmt_is_digit(json.at[i]) && !strchr("\".eE+", json.at[i]))
            return false;
    return true;
}

static bool is_time_name(struct esdb_text key) {
    char letters[32] = "";
    size_t len = 0;

    for (size_t i = 0; i < key.len && len < sizeof letters - 1; i++)
        if ((key.at[i] >= 'a' && key.at[i] <= 'z') || (key.at[i] >= 'A' && key.at[i] <= 'Z'))
            letters[len++] = key.at[i];
    for (size_t i = 0; i < sizeof time_names / sizeof *time_names; i++)
        if (es_strcasecmp(letters, time_names[i]) == 0)
            return true;
    return false;
}

bool es_ends_in_time_name(struct esdb_text path) {
    size_t begin = path.len;

    while (begin > 0 && path.at[begin - 1] != '.' && path.at[begin - 1] != '[')
        begin--;
    return is_time_name((struct esdb_text){path.at + begin, path.len - begin});
}

/* Length decides last, because a time is shorter than a message that contains one. */
static bool is_better(const struct candidate *a, const struct candidate *b) {
    if (a->is_named != b->is_named)
        return a->is_named;
    if ((a->form == DATE) != (b->form == DATE))
        return b->form == DATE;
    if (a->depth != b->depth)
        return a->depth < b->depth;
    if (a->form != b->form)
        return a->form > b->form;
    return a->value.len < b->value.len;
}

/* Completes the candidate by reading the value at the path as --log-time would. */
static void read_time(const struct search *s, const char *path, struct candidate *c) {
    const struct esdb_event *e = s->e;
    const struct esdb_text text = fmt_text(path);
    struct es_buffer json = {0};
    struct es_log_time *t = NULL;

    es_log_time_put(&json, &text, 1, fmt_text(NULL), false, 0, UINT64_MAX);
    if (!json.failed && es_log_time_open(es_buffer_text(&json), &t, NULL) == 0) {
        if (s->is_parsed)
            es_log_time_follow_line(t);
        if (es_logged_is_found(es_log_time_read(t, e, &c->logged_us)))
            c->form = es_log_time_is_date_alone(t, e) ? DATE : es_shows_clock(c->value) ? DATE_AND_CLOCK : NUMBER;
        c->has_zone = !es_log_time_has_assumed_zone(t);
    }
    es_log_time_close(t);
    es_buffer_release(&json);
}

static void offer(struct choice *choice, const char *path, const struct candidate *c) {
    const bool is_credible = c->is_named || c->form == DATE_AND_CLOCK;

    if (!is_credible || (choice->best.form != NO_TIME && !is_better(c, &choice->best)))
        return;
    choice->best = *c;
    choice->found.is_date_alone = c->form == DATE;
    choice->found.logged_us = c->logged_us;
    snprintf(choice->found.path, sizeof choice->found.path, "%s", path);
}

static void try_path(struct search *s, const char *path, struct candidate c) {
    const uint64_t appended_us = s->e->epoch_us;

    read_time(s, path, &c);
    if (c.form == NO_TIME || c.logged_us > appended_us + ES_DAY_US)
        return;

    const uint64_t length_us = c.form == DATE ? ES_DAY_US : 0;

    if (c.logged_us + length_us + ES_DAY_US < appended_us) {
        offer(&s->old, path, &c);
        return;
    }
    s->has_near_time = true;
    if (c.form == DATE)
        return;
    offer(&s->near, path, &c);
    if (c.has_zone && c.logged_us + ES_HOUR_US < appended_us)
        offer(&s->recent, path, &c);
    else
        s->may_be_prompt = true;
}

/* Returns a key, which has its quotes, as a step of a path. */
static struct esdb_text step_of(struct esdb_text key) {
    const struct esdb_text name = fmt_json_body(key);

    return name.len > 0 && es_jq_name_length(name) == name.len ? name : key;
}

static void try_members(struct search *s, const char *parent, struct esdb_text object, unsigned depth) {
    char path[ES_TIME_PATH_ROOM];
    struct esdb_text key, value;
    struct fmt_json_walk walk;

    fmt_json_walk_init(&walk, object);
    while (s->members++ < MEMBERS_MAX && fmt_json_next_member(&walk, &key, &value)) {
        const struct esdb_text step = step_of(key);

        if (snprintf(path, sizeof path, "%s.%.*s", parent, (int)step.len, step.at) >= (int)sizeof path)
            continue;
        if (*value.at != '{')
            try_path(s, path, (struct candidate){.is_named = is_time_name(key), .depth = depth, .value = value});
        else if (depth < DEPTH_MAX)
            try_members(s, path, value, depth + 1);
    }
}

struct es_own_time es_find_own_time(const struct esdb_event *e, bool is_parsed) {
    struct search s = {.e = e, .is_parsed = is_parsed};
    struct es_own_time own = {0};

    /* A line of text needs no name, unless it is only a number. */
    try_path(&s, ".data", (struct candidate){.is_named = !is_number(e->data), .value = e->data});
    if (!e->binary && fmt_text_begins(e->data, "{"))
        try_members(&s, ".data", e->data, 1);
    if (s.recent.best.form != NO_TIME && !s.may_be_prompt) {
        own = s.recent.found;
        own.kind = ES_OWN_TIME_IS_RECENT;
    } else if (s.has_near_time) {
        own = s.near.found;
        own.kind = ES_OWN_TIME_IS_NEAR;
        own.is_date_alone = !s.may_be_prompt;
    } else if (s.old.best.form != NO_TIME) {
        own = s.old.found;
        own.kind = ES_OWN_TIME_IS_OLD;
    }
    own.appended_us = e->epoch_us;
    return own;
}

bool es_may_be_banner(const struct esdb_event *e, const struct es_own_time *own) {
    return own->kind == ES_NO_OWN_TIME && fmt_text_begins(e->data, "\"");
}

void es_add_log_time_option(struct es_buffer *b, const char *path) {
    if (*ES_ADVICE("--log-time PATH") == '-') {
        es_buffer_printf(b, "%s--log-time %s", b->len > 0 ? " " : "", ES_SHELL_WORD(path));
        return;
    }
    es_buffer_printf(b, "%slog-time=", b->len > 0 ? "&" : "");
    for (const char *at = path; *at; at++)
        es_buffer_printf(b, es_is_name(*at) || *at == '.' ? "%c" : "%%%02X", (unsigned char)*at);
}
