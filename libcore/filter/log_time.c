/* log_time.c: see log_time.h. */
#include "libcore/filter/log_time.h"
#include "libcore/base/event_doubt.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "format/text/digits.h"
#include "format/text/utf8.h"
#include "libcore/base/advice.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/pool.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/own_time.h"

#define PATHS_MAX ES_LOG_TIME_PATHS_MAX
#define STREAM_SLOTS 1024u
#define BEGINNING ES_LOGGED_TIME_BEGINNING

/* Lines that inherit a time although they show a clock are many if there is one for every ten times that were read. The count of
 * those stops early, so that threads do not contend for it, and so that a hundred such lines are always many. */
#define TIMES_PER_UNREAD_CLOCK 10u
#define TIMES_COUNTED 1000u

#define JUMP_US UINT64_C(86400000000) /* a day, which is more than a wrong time zone explains */
#define TIMES_IN_TRACE_MAX 4u         /* a trace may repeat a date for each cause; more lines are a log of their own */

#define UNTIMED_EXAMINED 1000u /* events without a time that are read again in each order of a date */
#define SEARCHED_SLOTS 128u    /* of streams and of types, in whose first such events a time is sought at other paths */

#define NEEDS_ORDER "--log-time needs the order of day, month and year to read these dates; give it %s"
#define ORDERS 3u
static const char *const orders[ORDERS] = {"DMY", "MDY", "YMD"};

enum doubt {
    MISSING_ORDER,
    MISSING_PATH,
    FOREIGN_ZONE,
    UNKNOWN_ZONE,
    AMBIGUOUS_TIME,
    DOUBTFUL_PM,
    UNREAD_PM,
    FLAWED_FORMAT,
    UNMATCHED_FORMAT,
    UNREAD_CLOCKS,
    NUMBER_AND_DATE,
    DATE_IN_TRACE,
    DOUBTS
};

struct source {
    struct esdb_text text;    /* of the path */
    struct esdb_text program; /* in jq, which reads at least the value at the path */
    struct es_path path;
    const char *order; /* of the date; NULL: the text must show it */
    bool is_line;      /* the path is the whole text of a line, not a field that was meant for a time */
};

struct es_log_time {
    struct es_pool memory; /* of the paths' texts */
    struct source sources[PATHS_MAX];
    size_t count;
    uint64_t since_us, until_us;
    struct es_time_format format;
    bool is_format_only;
    struct es_offset_cache offsets;
    _Atomic bool has_am[STREAM_SLOTS], has_doubtful_pm[STREAM_SLOTS]; /* by the hash of the stream */
    _Atomic bool has_new_half_day; /* one of these was set since the last look at them */
    _Atomic bool format_has_matched, format_has_missed, format_has_left_pm;
    _Atomic bool has_number_alone, has_number_and_date; /* of lines whose first field may be a Unix time */
    _Atomic uint64_t date_in_trace;                     /* the position of such a line, plus 1; 0: none */
    _Atomic bool has_mixed_logs;
    _Atomic unsigned times_read;
    struct es_event_count unread_clocks;
    unsigned untimed_examined;
    const struct source *lacks_order; /* the first whose date an order would have made readable; NULL: none */
    unsigned dates_in_order[ORDERS];  /* how many of its dates each order can read */
    /* How many events, by the hash of their stream and of their type. Very many streams use up all slots of the first. */
    uint8_t searched_streams[SEARCHED_SLOTS], searched_types[SEARCHED_SLOTS];
    struct es_own_time unread_time; /* of the first event that no path suits; its path is empty if there is none */
    uint64_t unread_position;
    bool has_warned[DOUBTS];
};

/* ---- writing and compiling ---- */

static int parse_source(struct esdb_text text, struct source *out, struct esdb_error *err) {
    out->order = NULL;
    for (size_t i = 0; i < ORDERS && !out->order; i++) {
        struct esdb_text rest = text;
        if (fmt_text_skip(&rest, orders[i]) && fmt_text_skip(&rest, " ")) {
            out->order = orders[i];
            text = rest;
        }
    }
    out->text = text;
    out->program = es_path_parse(text, &out->path, NULL) == 0 ? text : FMT_TEXT(".");
    int rc = es_path_parse_option(text, &out->path, err);
    if (rc == 0 && out->path.field == ES_FIELD_LOGGED_US)
        return es_fail(err, ESDB_EUSAGE, ".logged_us is the result of --log-time; name the field that has the time");
    out->is_line = rc == 0 && out->path.field == ES_FIELD_DATA && out->path.count == 0;
    return rc;
}

int es_log_time_check(struct esdb_text path, struct esdb_error *err) {
    struct source source;
    if (!fmt_utf8_valid(path.at, path.len, NULL))
        return es_fail(err, ESDB_EUSAGE, "the path is not UTF-8");
    return parse_source(path, &source, err);
}

static int compile_format(struct esdb_text text, struct es_time_format *out, struct esdb_error *err) {
    const char *wrong =
        fmt_utf8_valid(text.at, text.len, NULL) ? es_time_format_compile(text, out) : "the format is not UTF-8";
    return wrong ? es_fail(err, ESDB_EUSAGE, "%s", wrong) : 0;
}

int es_log_time_check_format(struct esdb_text format, struct esdb_error *err) {
    struct es_time_format compiled;
    return compile_format(format, &compiled, err);
}

void es_log_time_put(struct es_buffer *b, const struct esdb_text *paths, size_t count, struct esdb_text format,
                     bool is_format_only, uint64_t since_us, uint64_t until_us) {
    es_put_object(b, NULL);
    es_put_array(b, "paths");
    for (size_t i = 0; i < count; i++)
        es_put_text(b, NULL, paths[i]);
    es_put_array_end(b);
    if (format.at)
        es_put_text(b, "format", format);
    if (is_format_only)
        es_put_bool(b, "only", true);
    if (since_us > 0)
        es_put_number(b, "since_us", since_us);
    if (until_us < UINT64_MAX)
        es_put_number(b, "until_us", until_us);
    es_put_end(b);
}

void es_log_time_put_unbounded(struct es_buffer *b, struct esdb_text json) {
    static const char *const keys[] = {"paths", "format", "only"};
    struct esdb_text value;
    es_put_object(b, NULL);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (fmt_json_find(json, keys[i], &value))
            es_put_json(b, keys[i], value);
    es_put_end(b);
}

static bool take_bound(struct esdb_text json, const char *key, uint64_t *out) {
    struct esdb_text value;
    return fmt_json_find(json, key, &value) && es_digits_parse(value, out);
}

static int take_format(struct es_log_time *t, struct esdb_text string, struct esdb_error *err) {
    char *text = es_pool_alloc(&t->memory, string.len);
    if (!text)
        return -ENOMEM;
    return compile_format((struct esdb_text){text, fmt_json_decode(string, text, string.len)}, &t->format, err);
}

/* ESDB_EINVALID, without a message: the JSON has another form. */
static int take_members(struct es_log_time *t, struct esdb_text json, struct esdb_error *err) {
    struct esdb_text list = fmt_json_get(json, "paths"), format = fmt_json_get(json, "format");
    const struct esdb_text *paths;
    size_t known = format.at && *format.at == '"' ? 2 : 1;
    t->until_us = UINT64_MAX;
    t->is_format_only = format.at && fmt_text_is(fmt_json_get(json, "only"), "true");
    known += t->is_format_only || fmt_text_is(fmt_json_get(json, "only"), "false");
    known += take_bound(json, "since_us", &t->since_us);
    known += take_bound(json, "until_us", &t->until_us);
    if (!list.at || fmt_json_count(list) == 0 || fmt_json_count(json) != known)
        return ESDB_EINVALID;
    if (fmt_json_count(list) > PATHS_MAX)
        return es_fail(err, ESDB_EUSAGE, "--log-time takes at most %u paths", PATHS_MAX);
    int rc = es_pool_strings(&t->memory, list, &paths, &t->count);
    for (size_t i = 0; rc == 0 && i < t->count; i++) {
        rc = parse_source(paths[i], &t->sources[i], err);
        if (rc == 0 && t->is_format_only && t->sources[i].order)
            rc = es_fail(err, ESDB_EUSAGE, "with --log-time-only, the format gives the order of the date; leave out %s",
                         t->sources[i].order);
    }
    return rc == 0 && format.at ? take_format(t, format, err) : rc;
}

int es_log_time_open(struct esdb_text json, struct es_log_time **out, struct esdb_error *err) {
    struct es_log_time *t = calloc(1, sizeof *t);
    int rc = t ? take_members(t, json, err) : -ENOMEM;
    if (rc == 0) {
        es_offset_cache_watch_range(&t->offsets, t->since_us, t->until_us);
        *out = t;
        return 0;
    }
    es_log_time_close(t);
    if (rc == ESDB_EINVALID)
        return es_fail(err, ESDB_EUSAGE,
                       "match: $log_time must be like {\"paths\":[\".data.time\"],\"since_us\":N,\"until_us\":N}");
    return es_fail(err, rc, "--log-time");
}

void es_log_time_close(struct es_log_time *t) {
    if (t)
        es_pool_release(&t->memory);
    free(t);
}

/* ---- reading ---- */

static struct esdb_text decode_beginning(struct esdb_text string, char room[BEGINNING]) {
    const size_t character_max = 4;
    struct esdb_text body = fmt_json_body(string);
    const char *at = body.at, *end = body.at + body.len;
    if (!memchr(at, '\\', body.len < BEGINNING ? body.len : BEGINNING))
        return body;
    size_t len = fmt_json_decode_part(&at, end, room, BEGINNING - (character_max - 1));
    if (at < end && len + character_max <= BEGINNING) /* an escape that did not fit */
        len += fmt_json_next_character(&at, end, room + len);
    return (struct esdb_text){room, len};
}

/* Returns the string or number at the path; at == NULL: there is none. A line that is not UTF-8 is stored as binary data. */
static struct esdb_text text_at(const struct es_path *path, const struct esdb_event *e, char room[BEGINNING]) {
    struct es_value v;
    if (e->binary && path->field == ES_FIELD_DATA && path->count == 0)
        return e->data;
    if (!es_path_find(path, e, &v) || (v.kind != ES_NUMBER && v.kind != ES_STRING))
        return fmt_text(NULL);
    if (v.kind == ES_NUMBER)
        return es_value_number_text(&v, room);
    return v.stored ? decode_beginning(v.text, room) : v.text;
}

/* Writes only what is new, so that threads do not contend. */
static void note(_Atomic bool *fact) {
    if (!*fact)
        *fact = true;
}

static void note_half_day(struct es_log_time *t, struct esdb_text stream, enum es_logged found) {
    size_t slot = fmt_checksum(stream.at, stream.len) % STREAM_SLOTS;
    _Atomic bool *seen = found == ES_LOGGED_AM ? &t->has_am[slot] : &t->has_doubtful_pm[slot];
    if (*seen)
        return;
    *seen = true;
    t->has_new_half_day = true;
}

/* Tries the forms that esdb knows. A date counts before a number in the first field, which in a table may be an id. */
static enum es_logged guess(struct es_log_time *t, const struct source *s, struct esdb_text text,
                            const struct esdb_event *e, uint64_t *epoch_us) {
    enum es_logged found = es_logged_time(text, s->order, e->epoch_us, &t->offsets, epoch_us);
    uint64_t number_us;
    if (found == ES_LOGGED_AM || found == ES_LOGGED_DOUBTFUL_PM) {
        if (found == ES_LOGGED_AM || es_is_near_range(&t->offsets, *epoch_us))
            note_half_day(t, e->stream_id, found);
        found = ES_LOGGED_FOUND;
    }
    bool may_tell_more = found == ES_LOGGED_NONE || (found == ES_LOGGED_FOUND && !t->has_number_and_date);
    if (s->order || !may_tell_more || !es_unix_time_in_first_field(text, &number_us))
        return found;
    if (found == ES_LOGGED_FOUND) {
        note(&t->has_number_and_date);
        return found;
    }
    note(&t->has_number_alone);
    *epoch_us = number_us;
    return ES_LOGGED_NUMBER;
}

static bool seems_to_have_time(struct esdb_text line) {
    return line.len > 0 && !es_may_be_trace(line) && (fmt_is_digit(*line.at) || es_shows_clock(line));
}

static enum es_logged read_with_format(struct es_log_time *t, const struct source *s, struct esdb_text text,
                                       const struct esdb_event *e, uint64_t *epoch_us) {
    enum es_logged found = es_formatted_time(text, &t->format, t->is_format_only, e->epoch_us, &t->offsets, epoch_us);
    if (found != ES_LOGGED_NONE) {
        note(&t->format_has_matched);
        if (found != ES_LOGGED_DOUBTFUL_PM)
            return found;
        if (es_is_near_range(&t->offsets, *epoch_us))
            note(&t->format_has_left_pm);
        return ES_LOGGED_FOUND;
    }
    if (!t->is_format_only)
        found = guess(t, s, text, e, epoch_us);
    if (!t->format_has_matched && !t->format_has_missed &&
        (found != ES_LOGGED_NONE || !s->is_line || seems_to_have_time(text)))
        t->format_has_missed = true;
    return found;
}

static enum es_logged read_source(struct es_log_time *t, const struct source *s, const struct esdb_event *e,
                                  uint64_t *epoch_us) {
    char room[BEGINNING];
    struct esdb_text text = text_at(&s->path, e, room);
    if (!text.at)
        return ES_LOGGED_NONE;
    if (text.len > BEGINNING)
        text.len = BEGINNING;
    bool has_format = *t->format.whole && s->path.field != ES_FIELD_EPOCH_US;
    enum es_logged found = has_format ? read_with_format(t, s, text, e, epoch_us) : guess(t, s, text, e, epoch_us);
    return es_logged_is_found(found) && !s->is_line ? ES_LOGGED_IN_FIELD : found;
}

enum es_logged es_log_time_read(struct es_log_time *t, const struct esdb_event *e, uint64_t *epoch_us) {
    enum es_logged best = ES_LOGGED_NONE;
    for (size_t i = 0; i < t->count && !es_logged_is_found(best); i++) {
        enum es_logged found = read_source(t, &t->sources[i], e, epoch_us);
        best = found > best ? found : best;
    }
    if (t->times_read < TIMES_COUNTED && es_logged_is_found(best))
        t->times_read++;
    return best;
}

void es_log_time_follow_line(struct es_log_time *t) {
    for (struct source *s = t->sources; s < t->sources + t->count; s++)
        if (s->is_line) {
            s->program = FMT_TEXT(".data.line");
            s->path.step[s->path.count++] = (struct es_path_step){.name = FMT_TEXT("line")};
        }
}

size_t es_log_time_paths(const struct es_log_time *t, struct esdb_text *out) {
    for (size_t i = 0; i < t->count; i++)
        out[i] = t->sources[i].program;
    return t->count;
}

uint64_t es_log_time_or_epoch(struct es_log_time *t, const struct esdb_event *e) {
    if (!t)
        return e->epoch_us;
    uint64_t logged_us = es_logged_us(e);
    return logged_us > 0 || es_logged_is_found(es_log_time_read(t, e, &logged_us)) ? logged_us : e->epoch_us;
}

bool es_log_time_is_date_alone(struct es_log_time *t, const struct esdb_event *e) {
    uint64_t ignored;
    return es_logged_is_found(es_log_time_read(t, e, &ignored)) && t->offsets.has_date_alone;
}

bool es_log_time_has_read_any(const struct es_log_time *t) {
    return t->times_read > 0;
}

bool es_log_time_has_assumed_zone(const struct es_log_time *t) {
    return t->offsets.has_local_time;
}

bool es_log_time_is_before_bounds(const struct es_log_time *t, uint64_t epoch_us) {
    return epoch_us < t->since_us;
}

bool es_log_time_is_in_bounds(const struct es_log_time *t, uint64_t epoch_us) {
    return epoch_us >= t->since_us && epoch_us <= t->until_us;
}

/* ---- warnings ---- */

/* Searches the whole value, as it is stored. */
static bool shows_own_clock(const struct es_path *path, const struct esdb_event *e) {
    char room[BEGINNING];
    struct es_value v;
    bool is_string = es_path_find(path, e, &v) && v.kind == ES_STRING && v.stored;
    if (is_string && fmt_text_begins(v.text, "\"\\t")) /* most lines of traces */
        return false;
    struct esdb_text whole = is_string ? v.text : text_at(path, e, room);
    return whole.at && es_shows_clock(whole) && !es_may_be_trace(text_at(path, e, room));
}

static bool begins_with_digit(const struct es_path *path, const struct esdb_event *e) {
    char room[BEGINNING];
    const struct esdb_text text = text_at(path, e, room);
    return text.len > 0 && fmt_is_digit(*text.at);
}

/* With --log-time-only, a time in a message is no reason for doubt, but one that begins the value shows a wrong format. */
void es_log_time_note_inherited(struct es_log_time *t, const struct esdb_event *e) {
    if (t->unread_clocks.count * TIMES_PER_UNREAD_CLOCK > TIMES_COUNTED)
        return;
    for (size_t i = 0; i < t->count; i++)
        if ((!t->is_format_only || begins_with_digit(&t->sources[i].path, e)) &&
            shows_own_clock(&t->sources[i].path, e)) {
            es_event_count_add(&t->unread_clocks, (struct es_event_count){1, e->position});
            return;
        }
}

static void try_orders(struct es_log_time *t, const struct source *s, const struct esdb_event *e) {
    struct es_offset_cache offsets = {0}; /* so that a trial raises no doubts */
    char room[BEGINNING];
    struct esdb_text text = text_at(&s->path, e, room);
    uint64_t ignored;
    if (text.len > BEGINNING)
        text.len = BEGINNING;
    if (!text.at || es_logged_is_found(es_logged_time(text, NULL, e->epoch_us, &offsets, &ignored)))
        return;
    for (size_t i = 0; i < ORDERS; i++)
        if (es_logged_is_found(es_logged_time(text, orders[i], e->epoch_us, &offsets, &ignored))) {
            t->lacks_order = s;
            t->dates_in_order[i]++;
        }
}

static bool has_any_path(const struct es_log_time *t, const struct esdb_event *e) {
    char room[BEGINNING];
    for (const struct source *s = t->sources; s < t->sources + t->count; s++)
        if (text_at(&s->path, e, room).at)
            return true;
    return false;
}

/* Returns whether the paths were meant for such a time. Those of the other kind, for text instead of JSON or the reverse, say nothing
 * against that, and neither does another name for the time of an entry. But a question about .data.shipped may be meant only for the
 * events that have it. */
static bool is_meant(const struct es_log_time *t, const struct esdb_event *e, const struct es_own_time *own) {
    const bool is_object = !e->binary && fmt_text_begins(e->data, "{");
    const bool is_time_of_entry = !own->is_date_alone && es_ends_in_time_name(fmt_text(own->path));
    for (const struct source *s = t->sources; s < t->sources + t->count; s++)
        if (s->is_line != is_object && !(is_time_of_entry && es_ends_in_time_name(s->text)))
            return false;
    return true;
}

static void seek_unread_time(struct es_log_time *t, const struct esdb_event *e) {
    uint8_t *searched = &t->searched_streams[fmt_checksum(e->stream_id.at, e->stream_id.len) % SEARCHED_SLOTS];
    if (*searched > ES_BANNER_LINES_MAX)
        searched = &t->searched_types[fmt_checksum(e->event_type.at, e->event_type.len) % SEARCHED_SLOTS];
    if (es_log_time_lacks_path(t) || *searched > ES_BANNER_LINES_MAX || has_any_path(t, e))
        return;
    ++*searched;
    const struct es_own_time own = es_find_own_time(e, false);
    if (!is_meant(t, e, &own))
        return;
    t->unread_time = own;
    t->unread_position = e->position;
}

bool es_log_time_lacks_path(const struct es_log_time *t) {
    return *t->unread_time.path;
}

/* The advice has all paths, in the form that the web page turns into a link. */
static void warn_of_path(const struct es_log_time *t) {
    struct es_buffer options = {0};
    for (const struct source *s = t->sources; s < t->sources + t->count; s++) {
        char path[ES_SHELL_WORD_ROOM];
        snprintf(path, sizeof path, "%s%s%.*s", s->order ? s->order : "", s->order ? " " : "", (int)s->text.len,
                 s->text.at);
        es_add_log_time_option(&options, path);
    }
    es_add_log_time_option(&options, t->unread_time.path);
    es_failure_once(ES_WARN_UNREADABLE_TIMES,
                    "--log-time: events such as that at position %" PRIu64 " were left out, although they have a time; "
                    "to include them, use %.*s",
                    t->unread_position, (int)options.len, options.len > 0 ? options.chars : "");
    es_buffer_release(&options);
}

void es_log_time_note_untimed(struct es_log_time *t, const struct esdb_event *e) {
    seek_unread_time(t, e);
    if (t->is_format_only || t->untimed_examined == UNTIMED_EXAMINED)
        return;
    t->untimed_examined++;
    for (const struct source *s = t->sources; s < t->sources + t->count; s++)
        if (!s->order && (!t->lacks_order || t->lacks_order == s))
            try_orders(t, s, e);
}

static unsigned most_dates_in_order(const struct es_log_time *t) {
    unsigned most = 0;
    for (size_t i = 0; i < ORDERS; i++)
        if (t->dates_in_order[i] > most)
            most = t->dates_in_order[i];
    return most;
}

/* One such date among many readable ones is an odd line, such as a banner. */
bool es_log_time_lacks_order(const struct es_log_time *t) {
    const unsigned most = most_dates_in_order(t);
    return most > (t->times_read > 0 ? 1 : 0) && most * TIMES_PER_UNREAD_CLOCK >= MIN(t->times_read, TIMES_COUNTED);
}

/* Names the orders that can read the most dates. */
static void warn_of_order(const struct es_log_time *t) {
    const struct esdb_text path = t->lacks_order->text;
    const unsigned most = most_dates_in_order(t);
    struct es_buffer choices = {0};
    for (size_t i = 0; i < ORDERS; i++) {
        char value[ES_SHELL_WORD_ROOM];
        if (t->dates_in_order[i] < most)
            continue;
        snprintf(value, sizeof value, "%s %.*s", orders[i], (int)path.len, path.at);
        es_buffer_printf(&choices, "%s%s", choices.len > 0 ? " or " : "", ES_SHELL_WORD(value));
    }
    const char *advice = choices.failed ? "DMY, MDY or YMD before the path" : choices.chars;
    if (es_log_time_lacks_order(t) && !es_doubts_fail_events(false))
        es_failure_once(ES_WARN_UNREADABLE_TIMES, NEEDS_ORDER, advice);
    else
        es_warn_once(ES_WARN_MISSING_TIME, NEEDS_ORDER, advice);
    es_buffer_release(&choices);
}

static bool is_jump(uint64_t from_us, uint64_t to_us) {
    return (from_us < to_us ? to_us - from_us : from_us - to_us) > JUMP_US;
}

/* Returns the text of a line in which a time was found, but not in a field. */
static struct esdb_text text_of_line(const struct es_log_time *t, const struct esdb_event *e, char room[BEGINNING]) {
    const struct source *s = t->sources;
    while (!s->is_line)
        s++;
    return text_at(&s->path, e, room);
}

/* The sign of a date inside a trace is that the time jumps away among lines without one, and soon back to a line whose time
 * stands further to the left. A log that is merely out of order has its time in the same word of each line, and one
 * that mixes several logs also makes such jumps outside of traces. */
static void note_jump(struct es_log_time *t, struct es_recent_times *r, const struct esdb_event *e, uint64_t epoch_us) {
    char room[BEGINNING];
    const struct esdb_text line = text_of_line(t, e, room);
    const unsigned words = es_words_before_clock(line);
    if (r->times_since_jump <= TIMES_IN_TRACE_MAX && words < r->jump_words && !is_jump(r->before_jump_us, epoch_us)) {
        if (!r->is_jump_in_trace)
            note(&t->has_mixed_logs);
        else if (t->date_in_trace == 0 &&
                 (es_log_time_is_in_bounds(t, r->last_us) || es_log_time_is_in_bounds(t, epoch_us)))
            t->date_in_trace = r->jump_position + 1;
    }
    r->before_jump_us = r->last_us;
    r->jump_position = e->position;
    r->jump_words = words;
    r->times_since_jump = 0;
    r->is_jump_in_trace = r->is_after_untimed || es_may_be_trace(line);
}

void es_log_time_watch(struct es_log_time *t, struct es_recent_times *recent, const struct esdb_event *e,
                       enum es_logged found, uint64_t epoch_us) {
    if (t->is_format_only || found == ES_LOGGED_IN_FIELD || found == ES_LOGGED_UNREADABLE)
        return;
    const uint64_t stream = fmt_checksum(e->stream_id.at, e->stream_id.len);
    if (stream != recent->stream)
        *recent = (struct es_recent_times){.stream = stream};
    if (found == ES_LOGGED_NONE) {
        recent->is_after_untimed = recent->is_jump_in_trace = true;
        return;
    }
    if (recent->last_us > 0 && is_jump(recent->last_us, epoch_us))
        note_jump(t, recent, e, epoch_us);
    recent->last_us = epoch_us;
    recent->times_since_jump++;
    recent->is_after_untimed = false;
}

static bool has_many_unread_clocks(const struct es_log_time *t) {
    uint64_t weight = t->unread_clocks.count * TIMES_PER_UNREAD_CLOCK;
    return weight > 0 && (weight >= t->times_read || weight >= TIMES_COUNTED);
}

/* Returns whether "PM:" has changed a time, and no "AM" has shown that its stream has a clock of 12 hours. */
static bool doubts_pm(struct es_log_time *t) {
    if (!t->has_new_half_day)
        return false;
    t->has_new_half_day = false;
    for (size_t i = 0; i < STREAM_SLOTS; i++)
        if (t->has_doubtful_pm[i] && !t->has_am[i])
            return true;
    return false;
}

/* Returns true the first time for each doubt. */
static bool is_new(struct es_log_time *t, enum doubt d) {
    if (t->has_warned[d])
        return false;
    t->has_warned[d] = true;
    return true;
}

void es_log_time_warn(struct es_log_time *t) {
    if (t->lacks_order && is_new(t, MISSING_ORDER))
        warn_of_order(t);
    if (es_log_time_lacks_path(t) && is_new(t, MISSING_PATH))
        warn_of_path(t);
    if (t->offsets.foreign_zone && is_new(t, FOREIGN_ZONE))
        es_failure_once(ES_WARN_TIME_ZONE,
                        "--log-time: times in %s were read as local time, which differs; set TZ to the log's zone",
                        t->offsets.foreign_zone);
    if (t->offsets.lacks_local_zone && is_new(t, UNKNOWN_ZONE))
        es_failure_once(ES_WARN_TIME_ZONE, "--log-time: local times cannot be read, because TZ names no known zone; "
                                           "check its spelling, and that tzdata is installed");
    if (t->offsets.has_ambiguous_time && is_new(t, AMBIGUOUS_TIME))
        es_failure_once(ES_WARN_TIME_ZONE,
                        "--log-time: the clocks went back, and lines of the repeated hour were all taken for its first "
                        "occurrence; choose a range that includes both occurrences or neither");
    if (doubts_pm(t) && is_new(t, DOUBTFUL_PM))
        es_failure_once(
            ES_WARN_GUESSED_TIME,
            "--log-time: \"PM:\" after a time was read as the afternoon, but it may begin a message; %s",
            ES_ADVICE(
                "describe the log's date and time with --log-time-format, where %T has 24 hours and %r has AM or PM"));
    if (t->format_has_left_pm && is_new(t, UNREAD_PM))
        es_failure_once(ES_WARN_GUESSED_TIME, "--log-time-format: times that PM follows were read as before noon; "
                                              "add %%p to the format");
    if (t->format.flaw && t->format_has_matched && is_new(t, FLAWED_FORMAT))
        es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT, "--log-time-format: %s", t->format.flaw);
    if (t->format_has_missed && !t->format_has_matched && is_new(t, UNMATCHED_FORMAT))
        es_warn_once(ES_WARN_GUESSED_TIME, "--log-time-format matched none of the values that were read; %s",
                     ES_ADVICE(t->is_format_only ? "with --log-time-only, it must match from their first character on"
                                                 : "correct it, or leave it out if esdb knows their form"));
    if (has_many_unread_clocks(t) && is_new(t, UNREAD_CLOCKS))
        es_failure_once(ES_WARN_GUESSED_TIME,
                        "--log-time: lines such as that at position %" PRIu64 " got the time of an earlier line, "
                        "although they show a time of day; %s",
                        t->unread_clocks.first_position,
                        ES_ADVICE(t->is_format_only
                                      ? "check that --log-time-format describes them"
                                      : "describe it with --log-time-format or cut it out with --parse; "
                                        "if it is not their own, give the log's format and --log-time-only"));
    if (t->date_in_trace > 0 && !t->has_mixed_logs && is_new(t, DATE_IN_TRACE))
        es_failure_once(
            ES_WARN_GUESSED_TIME,
            "--log-time: a date inside the line at position %" PRIu64 " was read as its time, although it is "
            "far from the times around it; if it is part of a message, %s",
            t->date_in_trace - 1, ES_ADVICE("give the log's format with --log-time-format, and add --log-time-only"));
    if (t->has_number_alone && t->has_number_and_date && is_new(t, NUMBER_AND_DATE))
        es_failure_once(ES_WARN_GUESSED_TIME,
                        "--log-time: lines begin with a Unix time, but some also have a date, which was read instead; "
                        "cut the time out with --parse, or read seconds with --log-time-format %%s --log-time-only");
}

bool es_log_time_has_doubted_event(const struct es_log_time *t) {
    return t->offsets.foreign_zone || t->offsets.lacks_local_zone || t->offsets.has_ambiguous_time ||
           t->format_has_left_pm;
}

void es_log_time_forget_event(struct es_log_time *t) {
    t->offsets.foreign_zone = NULL;
    t->offsets.lacks_local_zone = t->offsets.has_ambiguous_time = t->format_has_left_pm = false;
    t->has_warned[FOREIGN_ZONE] = t->has_warned[UNKNOWN_ZONE] = false;
    t->has_warned[AMBIGUOUS_TIME] = t->has_warned[UNREAD_PM] = false;
}
