/* selection.c: see selection.h. */
#include "libcore/options/selection.h"

#include <sys/param.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/filter/grep.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/parse.h"
#include "libcore/filter/union.h"
#include "libcore/index/time_search.h"

#define AS_OF                                                                  \
    {0,                                                                        \
     "as-of",                                                                  \
     "WHEN",                                                                   \
     "read the store as it was at a TIME, or when pos:N was its newest event", \
     ES_OPT_AS_OF,                                                             \
     .flags = ES_REMOTE | ES_BY_TOOL,                                          \
     .rest_help = "the store as it was at a time, or when pos:N was its newest event"}

const struct es_option es_selection_options[] = {
    {'a', "all", NULL, "select all streams", ES_OPT_ALL, .flags = ES_REMOTE, .rest_help = "all streams",
     .other_names = "--all-streams --everything"},
    {0, "link", "NAME", "select this derived stream (esdb-link)", ES_OPT_LINK, .flags = ES_REMOTE | ES_ONCE,
     .rest_help = "the events of this link, instead of streams"},
    {0, "system", NULL, "let --all and patterns match system streams ($...)", .id = ES_OPT_SYSTEM},
    {0, "literal", NULL, "take stream names literally: *, ? and \\ are ordinary characters", ES_OPT_LITERAL,
     .flags = ES_REMOTE, .rest_help = "stream names are not patterns"},
    {0, "regex", NULL, "stream names are POSIX extended regular expressions", ES_OPT_REGEX,
     .flags = ES_REMOTE | ES_BY_TOOL},
    {0, "partition", "K/N", "only streams in partition K of N; see esdb-stream partition", ES_OPT_PARTITION,
     .flags = ES_REMOTE, .rest_help = "only streams of partition K of N"},
    {0},
};

const struct es_option es_filter_options[] = {
    {'t', "type", "TYPE", "only events of this type or pattern; if repeated, any must match", ES_OPT_TYPE,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "of this event type, or pattern; several: any of them",
     .other_names = "--event-type --event --types --kind --level --priority"},
    {0, "where", "KEY=VALUE", "only events with this metadata field; if repeated, all must match", ES_OPT_WHERE,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "with this member in the metadata; several: all of them",
     .other_names = "--meta --metadata --header --correlation-id --causation-id"},
    {0, "tag", "TAG", "only events with TAG in metadata.tags; if repeated, any must match", ES_OPT_TAG,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "with this element of metadata.tags; several: any of them",
     .other_names = "--tags --label"},
    {0, "all-tags", NULL, "require all tags instead of any", ES_OPT_ALL_TAGS, .flags = ES_REMOTE,
     .rest_help = "require all tags"},
    /* Not a parameter, since HTTP clients reorder those: `match` has "$or". */
    {0, "union", NULL, "begin another set of --type, --tag and --all-tags; any set must match", ES_OPT_UNION,
     .flags = ES_BY_ADDRESS},
    {0, "id", "EVENT_ID", "only events with this id; repeatable; needs neither STREAM nor --all", ES_OPT_ID,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "with this event id; several: any of them",
     .other_names = "--event-id --uuid"},
    {0, "grep", "TEXT", "only events whose data contains this plain text; if repeated, any must match", ES_OPT_GREP,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "whose data contains this plain text; several: any of them",
     .other_names = "-g -F --search --contains --text --find --pattern --like --fixed-strings"},
    {0, "exclude", "TEXT", "leave out events whose data contains this plain text; repeatable", ES_OPT_EXCLUDE,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "whose data does not contain this plain text; several: none of them",
     .other_names = "--except --without --invert-grep --grep-v"},
    {'i', "ignore-case", NULL, "with --grep and --exclude: upper and lower case are the same", ES_OPT_IGNORE_CASE,
     .flags = ES_REMOTE, .rest_help = "with grep and exclude: upper and lower case are the same",
     .other_names = "--case-insensitive --insensitive --nocase --regexp-ignore-case"},
    {'E', "extended-regexp", NULL, "the texts of --grep and --exclude are regular expressions, as in jq",
     ES_OPT_EXTENDED_REGEXP, .flags = ES_REMOTE | ES_BY_TOOL,
     .rest_help = "the texts of grep and exclude are regular expressions, as in jq",
     .other_names = "-P --regexp --perl-regexp --egrep --grep-regex"},
    {0, "match", "JSON", "only events that contain this JSON, like {\"data\":{\"total\":{\"$gt\":100}}}", ES_OPT_MATCH,
     .flags = ES_REMOTE | ES_ONCE, .rest_help = "that contain this JSON"},
    {0, "select", "EXPR", "only events for which this jq expression is true, like '.data.total > 100'", ES_OPT_SELECT,
     .flags = ES_REMOTE | ES_BY_TOOL | ES_ONCE, .rest_help = "for which this jq expression is true",
     .other_names = "--filter --query --condition --expr --if --exclude-type --not-type"},
    {0, "select-file", "FILE", "read the expression of --select from FILE", ES_OPT_SELECT_FILE, .flags = ES_ONCE},
    {0, "select-timeout", "TIME", "CPU time limit for one event; default 1s", ES_OPT_SELECT_TIMEOUT,
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "processor time for one event; default 1s"},
    {'v', "invert-match", NULL, "only events that do not pass these filters together", ES_OPT_INVERT,
     .flags = ES_REMOTE, .other_names = "--not"},
    {0},
};

const struct es_option es_time_options[] = {
    {0, "since", "TIME", "from this time on: 2025-11-23T15:04, @SECONDS, -2h, yesterday", ES_OPT_SINCE,
     .flags = ES_REMOTE, .rest_help = "from this time on: 2025-11-23T15:04Z, @SECONDS, -2h",
     .other_names = "--after --newer-than --start-time --from-time --from-date --within --today --date"},
    {0, "until", "TIME", "up to this time, inclusive; a date alone means 00:00 of that day", ES_OPT_UNTIL,
     .flags = ES_REMOTE, .rest_help = "up to this time, inclusive",
     .other_names = "-U --before --older-than --end-time --to-time --to-date"},
    {0, "log-time", "PATH", "use the time at PATH, like .data.time, or .data for lines of text; repeatable",
     ES_OPT_LOG_TIME, .flags = ES_REMOTE | ES_BY_TOOL | ES_REPEATS,
     .rest_help = "use the time at this path, not that of the append; several: the first that has one",
     .other_names = "--time-field --timestamp-field --time-key --event-time"},
    {0, "log-time-format", "FORMAT", "with --log-time: also read times in this strptime format, like '%y%m%d %H%M%S'",
     ES_OPT_LOG_TIME_FORMAT, .flags = ES_REMOTE | ES_BY_TOOL | ES_ONCE,
     .rest_help = "with log-time: also read times in this strptime format"},
    {0, "log-time-only", NULL, "only --log-time-format, at the beginning of the value, is a time", ES_OPT_LOG_TIME_ONLY,
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "only log-time-format, at the beginning of the value, is a time"},
    AS_OF,
    {0},
};

const struct es_option es_parse_options[] = {
    {0, "parse", "PATTERN", "split lines into fields of .data: '<ip> <_> [<time>] <rest>', combined or logfmt",
     ES_OPT_PARSE, .flags = ES_REMOTE | ES_BY_TOOL | ES_ONCE,
     .rest_help = "split lines of text into fields of the data: a pattern with <name> and <_>, combined or logfmt",
     .other_names = "--extract --grok --logfmt"},
    {0},
};

const struct es_option es_upcast_options[] = {
    {0, "upcast", NULL, "events in their current version (esdb-schema); filters see the result", ES_OPT_UPCAST,
     .flags = ES_REMOTE, .rest_help = "events in the current version of their schemas; filters see the result"},
    {0},
};

const struct es_option es_erasure_options[] = {
    {0, "erasures", NULL, "include notices of erasures ($event-erased) and permanent deletions ($stream-closed)",
     ES_OPT_ERASURES, .flags = ES_REMOTE},
    {0},
};

const struct es_option es_as_of_options[] = {AS_OF, {0}};

const struct es_option es_stream_operands[] = {
    {0, "stream", "PATTERN", "name or pattern of streams; default: all", ES_OPT_STREAM,
     .flags = ES_REST | ES_REPEATS | ES_OPERAND},
    {0},
};

static int set_flag(struct es_selection *s, unsigned flag) {
    s->q.flags |= flag;
    return 0;
}

static int set_text(const char *value, const char *what, struct esdb_text *out, struct esdb_error *err) {
    *out = fmt_text(value);
    return out->len > 0 ? 0 : es_fail(err, ESDB_EUSAGE, "the %s is empty", what);
}

static int add_text(const char *value, const char *what, struct es_buffer *list, const struct esdb_text **texts,
                    size_t *count, struct esdb_error *err) {
    struct esdb_text text;
    int rc = set_text(value, what, &text, err);

    if (rc != 0)
        return rc;
    if (es_buffer_add(list, &text, sizeof text) != 0)
        return es_fail(err, -ENOMEM, "the %s", what);
    *texts = (const void *)list->at;
    ++*count;
    return 0;
}

static int add_checked(struct es_buffer *list, const char *value, int (*check)(struct esdb_text, struct esdb_error *),
                       struct esdb_error *err) {
    struct esdb_text text = fmt_text(value);
    int rc = check(text, err);

    if (rc == 0 && es_buffer_add(list, &text, sizeof text) != 0)
        return es_fail(err, -ENOMEM, "the filters");
    return rc;
}

static int set_parse(struct es_selection *s, const char *value, struct esdb_error *err) {
    int rc = es_parser_check(fmt_text(value), err);

    if (rc != 0)
        return rc;
    es_buffer_clear(&s->parse_json);
    es_put_string(&s->parse_json, NULL, value);
    return s->parse_json.failed ? es_fail(err, -ENOMEM, "the pattern") : 0;
}

static int add_where(struct es_selection *s, const char *value, struct esdb_error *err) {
    struct esdb_where where;

    if (!strchr(value, '=') && strpbrk(value, "<> "))
        return es_fail(err, ESDB_EUSAGE,
                       "takes KEY=VALUE of the metadata; for a condition, use --select '.data.total > 100'");

    int rc = es_parse_pair(value, &where.key, &where.value, err);

    if (rc != 0)
        return rc;
    if (es_buffer_add(&s->wheres, &where, sizeof where) != 0)
        return es_fail(err, -ENOMEM, "the condition");
    s->q.where = (const void *)s->wheres.at;
    s->q.where_count++;
    return 0;
}

static int set_timeout(struct esdb_query *q, const char *value, struct esdb_error *err) {
    uint64_t ms;
    int rc = es_parse_duration(value, &ms, err);

    if (rc != 0)
        return rc;
    q->select_timeout_ms = (uint32_t)ms;
    return ms > 0 ? 0 : es_fail(err, ESDB_EUSAGE, "must be longer than 0");
}

static int set_as_of(struct es_selection *s, const char *value, struct esdb_error *err) {
    bool is_position;
    uint64_t n;
    int rc = es_parse_position_or_time(value, &is_position, &n, err);

    if (rc != 0)
        return rc;
    s->has_as_of_time = !is_position;
    if (is_position)
        s->q.as_of = n;
    else
        s->as_of_us = n;
    return 0;
}

/* Moves the types and tags that were taken so far into the union. A set requires all of its tags, so without --all-tags
 * each tag gets its own. */
static int end_set(struct es_selection *s, struct esdb_error *err) {
    struct esdb_query *q = &s->q;
    struct esdb_text types = es_buffer_text(&s->types), tags = es_buffer_text(&s->tags);
    bool is_one_set = q->flags & ESDB_ALL_TAGS || q->tag_count == 0;
    size_t count = is_one_set ? 1 : q->tag_count;

    if (q->type_count == 0 && q->tag_count == 0)
        return es_fail(err, ESDB_EUSAGE, "each side of --union needs --type or --tag");
    if (q->flags & ESDB_ALL_TAGS && q->tag_count == 0)
        return es_fail(err, ESDB_EUSAGE, "--all-tags needs --tag on the same side of --union");
    if (es_pool_keep(&s->memory, &types) != 0 || es_pool_keep(&s->memory, &tags) != 0)
        return es_fail(err, -ENOMEM, "the filters");

    struct es_event_set set = {
        .types = (const void *)types.at, .type_count = q->type_count, .tag_count = is_one_set ? q->tag_count : 1};

    for (size_t i = 0; i < count; i++) {
        set.tags = (const struct esdb_text *)(const void *)tags.at + i;
        if (es_buffer_add(&s->sets, &set, sizeof set) != 0)
            return es_fail(err, -ENOMEM, "the filters");
    }
    es_buffer_clear(&s->types);
    es_buffer_clear(&s->tags);
    q->type_count = q->tag_count = 0;
    q->flags &= ~(unsigned)ESDB_ALL_TAGS;
    return 0;
}

/* Ends the last set, and moves the union into `match`. */
static int end_union(struct es_selection *s, struct esdb_error *err) {
    struct es_union u;
    int rc = es_union_parse(&s->memory, s->q.match, &u, err);

    if (rc == 0)
        rc = end_set(s, err);
    if (rc != 0)
        return rc;
    if (u.count > 0)
        return es_fail(err, ESDB_EUSAGE, "--union and $or in --match are mutually exclusive; use only one of them");
    u.sets = (void *)s->sets.at;
    u.count = s->sets.len / sizeof *u.sets;
    rc = es_union_write(&s->memory, &u, &s->q.match, err);
    es_buffer_clear(&s->sets);
    return rc;
}

static size_t count_texts(const struct es_buffer *list) {
    return list->len / sizeof(struct esdb_text);
}

/* Adds the regular expressions of --grep and --exclude to the `select` of the finished query, which may end with a comment. */
static int extend_select(struct es_selection *s, struct esdb_query *q, struct esdb_error *err) {
    const bool has_both = s->greps.len > 0 && s->excludes.len > 0;
    struct es_buffer *b = &s->condition;
    struct es_union u;
    int rc = es_union_parse(&s->memory, q->match, &u, err);

    if (rc != 0)
        return rc;
    es_buffer_clear(b);
    es_buffer_add_string(b, has_both ? "(" : "");
    if (s->greps.len > 0)
        es_grep_put_condition(b, (void *)s->greps.at, count_texts(&s->greps), s->ignores_case, u.parse.at != NULL);
    es_buffer_add_string(b, has_both ? " and " : "");
    if (s->excludes.len > 0) {
        es_grep_put_condition(b, (void *)s->excludes.at, count_texts(&s->excludes), s->ignores_case,
                              u.parse.at != NULL);
        es_grep_negate_condition(b);
    }
    es_buffer_add_string(b, has_both ? ")" : "");
    if (q->select.at)
        es_buffer_printf(b, " and (\n%.*s\n)", (int)q->select.len, q->select.at);
    q->select = es_buffer_text(b);
    return b->failed ? es_fail(err, -ENOMEM, "the filters") : 0;
}

/* Makes the plain texts of an option the value of its member in `match`. That value points into `json`. */
static int put_texts(const struct es_selection *s, const char *name, const struct es_buffer *texts,
                     struct es_buffer *json, struct esdb_text *member, struct esdb_error *err) {
    if (texts->len == 0 || s->greps_for_patterns)
        return 0;
    if (member->at)
        return es_fail(err, ESDB_EUSAGE, "--%s and $%s in --match are mutually exclusive; use only one of them", name,
                       name);
    es_buffer_clear(json);
    es_grep_put(json, (void *)texts->at, count_texts(texts), s->ignores_case);
    *member = es_buffer_text(json);
    return json->failed ? es_fail(err, -ENOMEM, "the filters") : 0;
}

static bool has_texts(const struct es_selection *s) {
    return s->greps.len > 0 || s->excludes.len > 0;
}

/* Adds --grep, --exclude, --parse and --log-time to the `match` of the finished query. The bounds then apply to the log's own time. */
static int extend_match(struct es_selection *s, struct esdb_query *q, struct esdb_error *err) {
    size_t path_count = count_texts(&s->time_paths);
    struct es_union u;

    if ((!has_texts(s) || s->greps_for_patterns) && path_count == 0 && s->parse_json.len == 0)
        return 0;

    int rc = es_union_parse(&s->memory, q->match, &u, err);

    if (rc == 0)
        rc = put_texts(s, "grep", &s->greps, &s->grep_json, &u.grep, err);
    if (rc == 0)
        rc = put_texts(s, "exclude", &s->excludes, &s->exclude_json, &u.exclude, err);
    if (rc != 0)
        return rc;
    if (s->parse_json.len > 0) {
        if (u.parse.at)
            return es_fail(err, ESDB_EUSAGE,
                           "--parse and $parse in --match are mutually exclusive; use only one of them");
        u.parse = es_buffer_text(&s->parse_json);
    }
    if (path_count > 0) {
        if (u.log_time.at)
            return es_fail(err, ESDB_EUSAGE,
                           "--log-time and $log_time in --match are mutually exclusive; use only one of them");
        es_buffer_clear(&s->log_time_json);
        es_log_time_put(&s->log_time_json, (const void *)s->time_paths.at, path_count, s->time_format,
                        s->is_time_format_only, q->since_us, q->until_us);
        u.log_time = es_buffer_text(&s->log_time_json);
        q->since_us = 0;
        q->until_us = UINT64_MAX;
    }
    if (s->log_time_json.failed)
        return es_fail(err, -ENOMEM, "the filters");
    return es_union_write(&s->memory, &u, &q->match, err);
}

int es_selection_take(struct es_selection *s, int id, const char *value, struct esdb_error *err) {
    struct esdb_query *q = &s->q;

    switch (id) {
    case ES_OPT_STREAM:
        return add_text(value, "name", &s->streams, &q->streams, &q->stream_count, err);
    case ES_OPT_ALL:
        return set_flag(s, ESDB_ALL);
    case ES_OPT_LINK:
        s->link = value;
        return set_text(value, "name", &(struct esdb_text){0}, err);
    case ES_OPT_SYSTEM:
        return set_flag(s, ESDB_WITH_SYSTEM);
    case ES_OPT_LITERAL:
        return set_flag(s, ESDB_LITERAL);
    case ES_OPT_REGEX:
        return set_flag(s, ESDB_REGEX);
    case ES_OPT_PARTITION:
        return es_parse_partition(value, q, err);
    case ES_OPT_TYPE:
        return add_text(value, "event type", &s->types, &q->types, &q->type_count, err);
    case ES_OPT_WHERE:
        return add_where(s, value, err);
    case ES_OPT_TAG:
        return add_text(value, "tag", &s->tags, &q->tags, &q->tag_count, err);
    case ES_OPT_ALL_TAGS:
        return set_flag(s, ESDB_ALL_TAGS);
    case ES_OPT_UNION:
        return end_set(s, err);
    case ES_OPT_ID:
        return add_text(value, "event id", &s->ids, &q->ids, &q->id_count, err);
    case ES_OPT_GREP:
        return add_checked(&s->greps, value, es_grep_check, err);
    case ES_OPT_EXCLUDE:
        return add_checked(&s->excludes, value, es_grep_check, err);
    case ES_OPT_IGNORE_CASE:
        s->ignores_case = true;
        return 0;
    case ES_OPT_EXTENDED_REGEXP:
        s->greps_for_patterns = true;
        return 0;
    case ES_OPT_PARSE:
        return set_parse(s, value, err);
    case ES_OPT_MATCH:
        return set_text(value, "JSON", &q->match, err);
    case ES_OPT_SELECT:
        return set_text(value, "expression", &q->select, err);
    case ES_OPT_SELECT_TIMEOUT:
        return set_timeout(q, value, err);
    case ES_OPT_INVERT:
        return set_flag(s, ESDB_INVERT);
    case ES_OPT_UPCAST:
        return set_flag(s, ESDB_UPCAST);
    case ES_OPT_ERASURES:
        return set_flag(s, ESDB_WITH_ERASURES);
    case ES_OPT_SINCE:
        return es_parse_time(value, &q->since_us, err);
    case ES_OPT_UNTIL:
        return es_parse_time(value, &q->until_us, err);
    case ES_OPT_LOG_TIME:
        return add_checked(&s->time_paths, value, es_log_time_check, err);
    case ES_OPT_LOG_TIME_FORMAT:
        s->time_format = fmt_text(value);
        return es_log_time_check_format(s->time_format, err);
    case ES_OPT_LOG_TIME_ONLY:
        s->is_time_format_only = true;
        return 0;
    case ES_OPT_AS_OF:
        return set_as_of(s, value, err);
    default:
        return ESDB_END;
    }
}

/* Returns which options contradict each other, or lack the option that they apply to; NULL: none. */
static const char *contradiction(const struct es_selection *s) {
    const struct esdb_query *q = &s->q;

    if (q->stream_count > 0 && q->flags & ESDB_ALL)
        return "--all and a stream's name are mutually exclusive; use only one of them";
    if (q->flags & ESDB_REGEX && q->flags & ESDB_LITERAL)
        return "--regex and --literal are mutually exclusive; use only one of them";
    if (q->flags & ESDB_REGEX && q->stream_count == 0 && has_texts(s))
        return "--regex is for the names of streams; for a regular expression in --grep, use -E";
    if (q->flags & ESDB_REGEX && q->stream_count == 0)
        return "--regex needs a STREAM: the expression";
    if (q->flags & ESDB_ALL_TAGS && q->tag_count == 0)
        return "--all-tags needs --tag";
    if (q->select_timeout_ms > 0 && !q->select.at && !s->greps_for_patterns)
        return "--select-timeout needs --select or --select-file";
    if (s->time_format.at && s->time_paths.len == 0)
        return "--log-time-format needs --log-time";
    if (s->is_time_format_only && !s->time_format.at)
        return "--log-time-only needs --log-time-format";
    if (s->greps_for_patterns && !has_texts(s))
        return "-E needs --grep or --exclude, as in: -E --grep 'timeout|refused'";
    if (s->ignores_case && !has_texts(s))
        return "--ignore-case needs --grep or --exclude";
    if (q->flags & ESDB_INVERT && !esdb_query_has_filter(q) && !has_texts(s))
        return "-v needs a filter: --type, --where, --tag, --id, --grep, --exclude, --match or --select";
    return q->since_us > q->until_us ? "--since is after --until; swap them" : NULL;
}

int es_selection_finish(struct es_selection *s, struct esdb_query *q, struct esdb_error *err) {
    int rc = s->sets.len > 0 ? end_union(s, err) : 0;

    if (rc != 0)
        return rc;

    const char *why = contradiction(s);
    struct esdb_query own = *q;

    if (why)
        return es_fail(err, ESDB_EUSAGE, "%s", why);
    *q = s->q;
    q->flags = (q->flags & ~(unsigned)ESDB_ALL) | own.flags;
    if (q->stream_count == 0 && !s->link)
        q->flags |= ESDB_ALL;
    q->from_position = own.from_position;
    q->to_position = own.to_position;
    q->from_version = own.from_version;
    q->to_version = own.to_version;
    q->limit = own.limit;
    q->step_max = own.step_max;
    s->from_us = own.since_us;
    s->to_us = own.until_us;
    rc = extend_match(s, q, err);
    q->since_us = MAX(q->since_us, own.since_us); /* these stay times of the append, even with --log-time */
    q->until_us = MIN(q->until_us, own.until_us);
    return rc == 0 && s->greps_for_patterns ? extend_select(s, q, err) : rc;
}

int es_selection_change_times(struct es_selection *s, struct esdb_query *q, uint64_t since_us, uint64_t until_us,
                              struct esdb_error *err) {
    struct es_buffer json = {0};
    struct es_union u;

    if (s->time_paths.len == 0) {
        q->since_us = MAX(since_us, s->from_us);
        q->until_us = MIN(until_us, s->to_us);
        return 0;
    }

    int rc = es_union_parse(&s->memory, q->match, &u, err);

    if (rc != 0)
        return rc;
    es_log_time_put(&json, (const void *)s->time_paths.at, count_texts(&s->time_paths), s->time_format,
                    s->is_time_format_only, since_us, until_us);
    u.log_time = es_buffer_text(&json);
    rc = json.failed ? es_fail(err, -ENOMEM, "the filters") : es_union_write(&s->memory, &u, &q->match, err);
    es_buffer_release(&json);
    return rc;
}

int es_selection_drop_log_time(struct es_selection *s, struct esdb_query *q, struct esdb_error *err) {
    struct es_union u;
    const int rc = es_union_parse(&s->memory, q->match, &u, err);

    if (rc != 0)
        return rc;
    es_buffer_clear(&s->time_paths);
    u.log_time = (struct esdb_text){0};
    return es_union_write(&s->memory, &u, &q->match, err);
}

void es_selection_release(struct es_selection *s) {
    es_buffer_release(&s->streams);
    es_buffer_release(&s->types);
    es_buffer_release(&s->tags);
    es_buffer_release(&s->ids);
    es_buffer_release(&s->wheres);
    es_buffer_release(&s->sets);
    es_buffer_release(&s->greps);
    es_buffer_release(&s->excludes);
    es_buffer_release(&s->condition);
    es_buffer_release(&s->time_paths);
    es_buffer_release(&s->parse_json);
    es_buffer_release(&s->grep_json);
    es_buffer_release(&s->exclude_json);
    es_buffer_release(&s->log_time_json);
    es_pool_release(&s->memory);
}

int es_match_keep_only_parse(struct es_pool *pool, struct esdb_text match, struct esdb_text *out) {
    struct es_union given;
    const int rc = es_union_parse(pool, match, &given, NULL);

    return rc != 0 ? rc : es_union_write(pool, &(struct es_union){.parse = given.parse}, out, NULL);
}

int es_match_keep_parse_and_time(struct es_pool *pool, struct esdb_text match, struct esdb_text *out) {
    struct es_buffer unbounded = {0};
    struct es_union given;
    int rc = es_union_parse(pool, match, &given, NULL);

    if (rc == 0 && given.log_time.at) {
        es_log_time_put_unbounded(&unbounded, given.log_time);
        rc = es_buffer_check(&unbounded);
    }
    if (rc == 0)
        rc = es_union_write(pool, &(struct es_union){.parse = given.parse, .log_time = es_buffer_text(&unbounded)}, out,
                            NULL);
    es_buffer_release(&unbounded);
    return rc;
}

int es_find_from(esdb *db, const struct es_from *from, uint64_t *position, struct esdb_error *err) {
    if (from->epoch_us > 0)
        return es_find_time(db, from->epoch_us, position, err);
    if (from->position == ESDB_FROM_END)
        return esdb_end_position(db, position, err);
    *position = from->position;
    return 0;
}
