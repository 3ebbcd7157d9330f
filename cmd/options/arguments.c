/* arguments.c: see arguments.h. */
#include "cmd/options/arguments.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

static struct cmd_given *find(struct cmd_given *g, const struct es_option *row) {
    assert(row);
    while (g && g->row != row)
        g = g->next;
    return g;
}

struct cmd_given *cmd_first(const char *name) {
    return find(cmd_command_line()->given, cmd_find_option(name));
}

struct cmd_given *cmd_next(const struct cmd_given *g) {
    return find(g->next, g->row);
}

const struct cmd_given *cmd_last(const char *name) {
    const struct cmd_given *g = cmd_first(name);

    while (g && cmd_next(g))
        g = cmd_next(g);
    return g;
}

const struct cmd_given *cmd_first_of(const struct es_option *rows) {
    const struct cmd_given *g = cmd_command_line()->given;

    while (g && !es_option_find(rows, g->row->name))
        g = g->next;
    return g;
}

bool cmd_has(const char *name) {
    return cmd_first(name) != NULL;
}

unsigned cmd_flag(const char *name, unsigned flag) {
    return cmd_has(name) ? flag : 0;
}

const char *cmd_text(const char *name) {
    const struct cmd_given *g = cmd_last(name);

    return g ? g->value : NULL;
}

void cmd_refuse_both(const char *one, const char *other) {
    if (cmd_has(one) && cmd_has(other))
        cmd_usage_error("--%s and --%s are mutually exclusive; use only one of them", one, other);
}

void cmd_require(const char *name, const char *needed) {
    if (cmd_has(name) && !cmd_has(needed))
        cmd_usage_error("--%s requires --%s", name, needed);
}

/* ---- values ---- */

void cmd_check_argument(const struct cmd_given *g, int rc, const struct esdb_error *err) {
    if (rc == 0)
        return;
    if (rc == -ENOMEM)
        exit(cmd_report(rc, err));
    if (!g)
        cmd_usage_error("%s", err->text);
    cmd_usage_error("%s: %s", g->option, err->text);
}

uint64_t cmd_value_of(const struct cmd_given *g, cmd_parser *parser) {
    struct esdb_error err = {0};
    uint64_t n = 0;

    cmd_check_argument(g, parser(g->value, &n, &err), &err);
    return n;
}

uint64_t cmd_value(const char *name, cmd_parser *parser, uint64_t otherwise) {
    uint64_t n = otherwise;

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g))
        n = g->value ? cmd_value_of(g, parser) : otherwise;
    return n;
}

uint64_t cmd_number(const char *name, uint64_t otherwise) {
    return cmd_value(name, es_parse_number, otherwise);
}

uint64_t cmd_number_in(const char *name, uint64_t least, uint64_t most, uint64_t otherwise) {
    struct esdb_error err = {0};
    uint64_t n = otherwise;

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g))
        cmd_check_argument(g, es_parse_number_in(g->value, least, most, &n, &err), &err);
    return n;
}

uint64_t cmd_milliseconds(const char *name, uint64_t otherwise) {
    return cmd_value(name, es_parse_duration, otherwise);
}

uint64_t cmd_milliseconds_in(const char *name, uint64_t least, uint64_t most, uint64_t otherwise, const char *range) {
    uint64_t ms = otherwise;

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g)) {
        ms = g->value ? cmd_value_of(g, es_parse_duration) : otherwise;
        if (ms < least || ms > most)
            cmd_usage_error("%s: %s", g->option, range);
    }
    return ms;
}

uint64_t cmd_age(const char *name) {
    uint64_t age_us = 0;

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g)) {
        const char *unit = g->value + strspn(g->value, "0123456789");

        age_us = cmd_value_of(g, es_parse_age);
        if (age_us > 0 && *unit == '\0')
            cmd_message("%s %s: seconds; write %sd for days", g->option, g->value, g->value);
        else if (strcmp(unit, "m") == 0)
            cmd_message("%s %s: minutes, not months", g->option, g->value);
    }
    return age_us;
}

int cmd_choice_of(const struct cmd_given *g, const char *choices) {
    struct esdb_error err = {0};
    int index = 0;

    cmd_check_argument(g, es_parse_choice(g->value, choices, &index, &err), &err);
    return index;
}

int cmd_choice(const char *name, const char *choices) {
    int index = 0;

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g))
        index = g->value ? cmd_choice_of(g, choices) : 0;
    return index;
}

struct esdb_codec cmd_codec(const char *name) {
    struct esdb_codec codec = {ESDB_ZSTD, 0};
    struct esdb_error err = {0};

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g)) {
        codec = (struct esdb_codec){ESDB_ZSTD, 0};
        if (g->value)
            cmd_check_argument(g, esdb_codec_parse(g->value, &codec, &err), &err);
    }
    return codec;
}

struct es_from cmd_from(const char *name) {
    struct esdb_error err = {0};
    struct es_from from = {0};

    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g))
        cmd_check_argument(g, es_parse_from(g->value, &from, &err), &err);
    return from;
}
