/* query_options.c: options that select events: streams, filters, times. See cmd.h. */
#include <stdlib.h>
#include <string.h>

#include "cmd/common/internal.h"
#include "cmd/select/link_option.h"

const struct cmd_option cmd_selection_options[] = {
    {'a', "all", NULL, "select all streams", CMD_OPT_ALL},
    {0, "link", "NAME", "select the events of this link (esdb-link)", CMD_OPT_LINK | CMD_NEWER},
    {0, "system", NULL, "let --all and patterns match system streams ($...)", CMD_OPT_SYSTEM},
    {0, "literal", NULL, "take stream names literally: *, ? and \\ are ordinary characters", CMD_OPT_LITERAL},
    {0, "regex", NULL, "stream names are POSIX extended regular expressions", CMD_OPT_REGEX},
    {0, "partition", "K/N", "only streams in partition K of N; see esdb-stream partition", CMD_OPT_PARTITION},
    {0, NULL, NULL, NULL, 0},
};

const struct cmd_option cmd_filter_options[] = {
    {'t', "type", "TYPE", "only events of this type or pattern; if repeated, any must match", CMD_OPT_TYPE},
    {0, "where", "KEY=VALUE", "only events with this metadata member; if repeated, all must match", CMD_OPT_WHERE},
    {0, "tag", "TAG", "only events with TAG in metadata.tags; if repeated, any must match", CMD_OPT_TAG},
    {0, "all-tags", NULL, "require all tags instead of any", CMD_OPT_ALL_TAGS},
    {0, "id", "EVENT_ID", "only events with this id; repeatable; needs neither STREAM nor --all", CMD_OPT_ID},
    {0, "match", "JSON", "only events that contain this JSON, like {\"data\":{\"total\":{\"$gt\":100}}}",
     CMD_OPT_MATCH},
    {0, "select", "EXPR", "only events for which this jq expression is true, like '.data.total > 100'", CMD_OPT_SELECT},
    {0, "select-file", "FILE", "read the expression of --select from FILE", CMD_OPT_SELECT_FILE},
    {0, "select-timeout", "TIME", "CPU time limit per batch of events; default 1s", CMD_OPT_SELECT_TIMEOUT},
    {'v', "invert-match", NULL, "only events that do not pass these filters", CMD_OPT_INVERT},
    {0, NULL, NULL, NULL, 0},
};

const struct cmd_option cmd_time_options[] = {
    {0, "since", "TIME", "from this time on: 2025-11-23T15:04, @SECONDS, -2h, yesterday", CMD_OPT_SINCE},
    {0, "until", "TIME", "up to this time, inclusive; a date alone means 00:00 of that day", CMD_OPT_UNTIL},
    {0, "as-of", "WHEN", "read the store as it was at a TIME, or when pos:N was its newest event", CMD_OPT_AS_OF},
    {0, NULL, NULL, NULL, 0},
};

const struct cmd_option cmd_upcast_options[] = {
    {0, "upcast", NULL, "events in their current version (esdb-schema); filters see the result",
     CMD_OPT_UPCAST | CMD_NEWER},
    {0, NULL, NULL, NULL, 0},
};

const struct cmd_option cmd_as_of_options[] = {
    {0, "as-of", "WHEN", "read the store as it was at a TIME, or when pos:N was its newest event", CMD_OPT_AS_OF},
    {0, NULL, NULL, NULL, 0},
};

/* A list of texts from the command line; owned. */
struct list {
    struct esdb_text *at;
    size_t count;
};

static struct esdb_query chosen = {.until_us = UINT64_MAX, .as_of = UINT64_MAX}; /* flags and single values */
static bool has_as_of_time;
static uint64_t as_of_us;
static struct list types, streams, tags, ids;
static struct esdb_where *wheres;
static size_t where_count;
static const char *link_name;
static char *select_file; /* the expression in that file; owned */

/* Warns of \d, which means the letter d in a POSIX expression. */
static void check_expression(const char *text) {
    const char *found = strstr(text, "\\d");

    if (found && (found == text || found[-1] != '\\'))
        cmd_message("--regex: \\d is the letter d in a POSIX expression; a digit is [0-9]");
}

static struct esdb_text take_text(const struct cmd_args *args, const char *what) {
    if (*args->value == '\0')
        cmd_usage_error("%s: the %s is empty", args->option, what);
    return fmt_text(args->value);
}

static void add(struct list *l, struct esdb_text text) {
    l->at = cmd_grow(l->at, (l->count + 1) * sizeof *l->at);
    l->at[l->count++] = text;
}

static void add_where(const struct cmd_args *args) {
    const char *equals = strchr(args->value, '=');

    if (!equals || equals == args->value)
        cmd_usage_error("%s: '%s' must be KEY=VALUE", args->option, args->value);
    wheres = cmd_grow(wheres, (where_count + 1) * sizeof *wheres);
    wheres[where_count++] = (struct esdb_where){{args->value, (size_t)(equals - args->value)}, fmt_text(equals + 1)};
}

/* Takes a filter that can be given only once, because a second one would have to be ignored. */
static void take_once(const struct cmd_args *args, const char *what, struct esdb_text *out) {
    if (out->at)
        cmd_usage_error("%s is given twice", args->option);
    *out = take_text(args, what);
}

static void take_select_file(const struct cmd_args *args) {
    if (select_file)
        cmd_usage_error("%s is given twice", args->option);
    if (chosen.select.at)
        cmd_usage_error("--select and --select-file are mutually exclusive");
    select_file = cmd_read_program(args);
    chosen.select = fmt_text(select_file);
}

uint64_t cmd_time(const struct cmd_args *args) {
    struct esdb_error err = {0};
    uint64_t us;

    if (esdb_time_parse(fmt_text(args->value), es_clock_us(), &us, &err) != 0)
        cmd_usage_error("%s: '%s': %s", args->option, args->value, err.text);
    return us;
}

uint64_t cmd_first_time(const struct cmd_args *args) {
    uint64_t us = cmd_time(args);

    return us > 0 ? us : 1;
}

bool cmd_position_or_time(const struct cmd_args *args, uint64_t *out) {
    size_t len = strspn(args->value, "0123456789");
    bool is_number = len > strspn(args->value, "0") && len < 15 && args->value[len] == '\0'; /* otherwise epoch_us */

    if (strncmp(args->value, "pos:", 4) != 0 && !is_number) {
        *out = cmd_time(args);
        return false;
    }
    if (!cmd_parse_position(args->value, out))
        cmd_usage_error("%s: invalid value '%s'; use TIME, pos:POSITION", args->option, args->value);
    if (is_number && (len == 4 || len == 8) &&
        (strncmp(args->value, "19", 2) == 0 || strncmp(args->value, "20", 2) == 0))
        cmd_usage_error("%s: '%s' may be a time or a position; write %.4s-%s or pos:%s", args->option, args->value,
                        args->value, len == 4 ? "01-01" : "MM-DD", args->value);
    return true;
}

static void take_as_of(const struct cmd_args *args) {
    uint64_t value;

    has_as_of_time = !cmd_position_or_time(args, &value);
    if (has_as_of_time)
        as_of_us = value;
    else
        chosen.as_of = value;
}

static void take_partition(const struct cmd_args *args) {
    const char *slash = strchr(args->value, '/');
    char first[16] = "";
    uint64_t k, n;

    if (slash && (size_t)(slash - args->value) < sizeof first)
        memcpy(first, args->value, (size_t)(slash - args->value));
    if (!slash || !cmd_parse_number(first, &k) || !cmd_parse_number(slash + 1, &n) || k < 1 || k > n || n > UINT32_MAX)
        cmd_usage_error("%s: '%s' must be K/N with K of 1 .. N", args->option, args->value);
    chosen.partition = (uint32_t)k;
    chosen.partitions = (uint32_t)n;
}

static void take_timeout(const struct cmd_args *args) {
    uint64_t ms = cmd_milliseconds(args);

    if (ms == 0)
        cmd_usage_error("%s: must be longer than 0", args->option);
    chosen.select_timeout_ms = (uint32_t)ms;
}

static bool take_filter(const struct cmd_args *args, int id) {
    switch (id) {
    case CMD_OPT_TYPE:
        add(&types, take_text(args, "event type"));
        return true;
    case CMD_OPT_WHERE:
        add_where(args);
        return true;
    case CMD_OPT_TAG:
        add(&tags, take_text(args, "tag"));
        return true;
    case CMD_OPT_ALL_TAGS:
        chosen.flags |= ESDB_ALL_TAGS;
        return true;
    case CMD_OPT_ID:
        add(&ids, take_text(args, "event id"));
        return true;
    case CMD_OPT_MATCH:
        take_once(args, "JSON", &chosen.match);
        return true;
    case CMD_OPT_SELECT:
        if (select_file)
            cmd_usage_error("--select and --select-file are mutually exclusive");
        take_once(args, "expression", &chosen.select);
        return true;
    case CMD_OPT_SELECT_FILE:
        take_select_file(args);
        return true;
    case CMD_OPT_SELECT_TIMEOUT:
        take_timeout(args);
        return true;
    case CMD_OPT_INVERT:
        chosen.flags |= ESDB_INVERT;
        return true;
    default:
        return false;
    }
}

bool cmd_selection_option(const struct cmd_args *args, int id) {
    switch (id) {
    case CMD_OPT_ALL:
        chosen.flags |= ESDB_ALL;
        return true;
    case CMD_OPT_UPCAST:
        chosen.flags |= ESDB_UPCAST;
        return true;
    case CMD_OPT_LINK:
        if (link_name)
            cmd_usage_error("%s is given twice", args->option);
        link_name = take_text(args, "name").at;
        return true;
    case CMD_OPT_SYSTEM:
        chosen.flags |= ESDB_WITH_SYSTEM;
        return true;
    case CMD_OPT_LITERAL:
        chosen.flags |= ESDB_LITERAL;
        return true;
    case CMD_OPT_REGEX:
        chosen.flags |= ESDB_REGEX;
        return true;
    case CMD_OPT_PARTITION:
        take_partition(args);
        return true;
    case CMD_OPT_SINCE:
        chosen.since_us = cmd_first_time(args);
        return true;
    case CMD_OPT_UNTIL:
        chosen.until_us = cmd_time(args);
        return true;
    case CMD_OPT_AS_OF:
        take_as_of(args);
        return true;
    default:
        return take_filter(args, id);
    }
}

void cmd_selection_release(void) {
    struct list *lists[] = {&types, &streams, &tags, &ids};

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        free(lists[i]->at);
        *lists[i] = (struct list){NULL, 0};
    }
    free(wheres);
    wheres = NULL;
    free(select_file);
    select_file = NULL;
    where_count = 0;
    cmd_link_option_release();
}

static void set_filters(struct esdb_query *q) {
    q->types = types.at;
    q->type_count = types.count;
    q->ids = ids.at;
    q->id_count = ids.count;
    q->where = wheres;
    q->where_count = where_count;
    q->tags = tags.at;
    q->tag_count = tags.count;
    q->match = chosen.match;
    q->select = chosen.select;
    q->select_timeout_ms = chosen.select_timeout_ms;
}

static bool has_filter(void) {
    struct esdb_query q = {0};

    set_filters(&q);
    return esdb_query_has_filter(&q);
}

/* Exits 2 if options contradict each other, or if one lacks the option that it applies to. */
static void check_options(int stream_count) {
    bool all = chosen.flags & ESDB_ALL, invert = chosen.flags & ESDB_INVERT;

    if (link_name && (stream_count > 0 || chosen.flags & (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX)))
        cmd_usage_error("--link cannot be used with a STREAM, --all, --system, --literal or --regex");
    if (stream_count == 0 && !all && !link_name && (ids.count == 0 || invert))
        cmd_usage_error("no streams given; name them or use --all");
    if (stream_count > 0 && all)
        cmd_usage_error("--all and a stream's name are mutually exclusive");
    if (chosen.flags & ESDB_REGEX && chosen.flags & ESDB_LITERAL)
        cmd_usage_error("--regex and --literal are mutually exclusive");
    if (chosen.flags & ESDB_REGEX && stream_count == 0)
        cmd_usage_error("--regex needs a STREAM: the expression");
    if (chosen.flags & ESDB_ALL_TAGS && tags.count == 0)
        cmd_usage_error("--all-tags needs --tag");
    if (chosen.select_timeout_ms > 0 && !chosen.select.at)
        cmd_usage_error("--select-timeout needs --select or --select-file");
    if (invert && !has_filter())
        cmd_usage_error("-v needs a filter: --type, --where, --tag, --id, --match or --select");
    if (chosen.since_us > chosen.until_us)
        cmd_usage_error("--since is after --until");
}

void cmd_select(struct esdb_query *q, char *const *names, int count) {
    check_options(count);
    for (int i = 0; i < count; i++) {
        if (names[i][0] == '\0')
            cmd_usage_error("a stream's name is empty");
        if (chosen.flags & ESDB_REGEX)
            check_expression(names[i]);
        add(&streams, fmt_text(names[i]));
    }
    q->streams = streams.at;
    q->stream_count = streams.count;
    set_filters(q);
    q->partition = chosen.partition;
    q->partitions = chosen.partitions;
    q->since_us = chosen.since_us;
    q->until_us = chosen.until_us;
    q->as_of = chosen.as_of;
    q->flags |= chosen.flags | (count == 0 && !link_name ? ESDB_ALL : 0);
    if (link_name)
        cmd_select_link(q, link_name);
}

bool cmd_selection_given(int count) {
    const unsigned modifiers =
        ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX | ESDB_INVERT | ESDB_ALL | ESDB_ALL_TAGS | ESDB_UPCAST;

    return count > 0 || link_name || has_filter() || chosen.flags & modifiers || chosen.select_timeout_ms > 0;
}

bool cmd_range_given(void) {
    return chosen.since_us > 0 || chosen.until_us < UINT64_MAX || chosen.as_of < UINT64_MAX || has_as_of_time ||
           chosen.partitions > 0;
}

void cmd_partition(uint32_t *k, uint32_t *n) {
    *k = chosen.partition;
    *n = chosen.partitions;
}

uint64_t cmd_since(void) {
    return chosen.since_us;
}

bool cmd_as_of_time(uint64_t *epoch_us) {
    *epoch_us = as_of_us;
    return has_as_of_time;
}
