/* log_time.c: see log_time.h. */
#include "libcore/filter/log_time.h"

#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/pool.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/native/path.h"

#define PATHS_MAX ES_LOG_TIME_PATHS_MAX
#define STREAM_SLOTS 1024u
#define BEGINNING ES_LOGGED_TIME_BEGINNING

struct source {
    struct esdb_text text; /* of the path */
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
    struct es_offset_cache offsets;
    _Atomic bool has_am[STREAM_SLOTS], has_doubtful_pm[STREAM_SLOTS]; /* by the hash of the stream */
    bool has_warned, has_warned_of_zone;
};

/* ---- writing and compiling ---- */

static int parse_source(struct esdb_text text, struct source *out, struct esdb_error *err) {
    static const char *const orders[] = {"DMY", "MDY", "YMD"};
    out->order = NULL;
    for (size_t i = 0; i < sizeof orders / sizeof *orders && !out->order; i++) {
        struct esdb_text rest = text;
        if (fmt_text_skip(&rest, orders[i]) && fmt_text_skip(&rest, " ")) {
            out->order = orders[i];
            text = rest;
        }
    }
    out->text = text;
    int rc = es_path_parse(text, &out->path, err);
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
                     uint64_t since_us, uint64_t until_us) {
    es_put_object(b, NULL);
    es_put_array(b, "paths");
    for (size_t i = 0; i < count; i++)
        es_put_text(b, NULL, paths[i]);
    es_put_array_end(b);
    if (format.at)
        es_put_text(b, "format", format);
    if (since_us > 0)
        es_put_number(b, "since_us", since_us);
    if (until_us < UINT64_MAX)
        es_put_number(b, "until_us", until_us);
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
    known += take_bound(json, "since_us", &t->since_us);
    known += take_bound(json, "until_us", &t->until_us);
    if (!list.at || fmt_json_count(list) == 0 || fmt_json_count(json) != known)
        return ESDB_EINVALID;
    if (fmt_json_count(list) > PATHS_MAX)
        return es_fail(err, ESDB_EUSAGE, "--log-time takes at most %u paths", PATHS_MAX);
    int rc = es_pool_strings(&t->memory, list, &paths, &t->count);
    for (size_t i = 0; rc == 0 && i < t->count; i++)
        rc = parse_source(paths[i], &t->sources[i], err);
    return rc == 0 && format.at ? take_format(t, format, err) : rc;
}

int es_log_time_open(struct esdb_text json, struct es_log_time **out, struct esdb_error *err) {
    struct es_log_time *t = calloc(1, sizeof *t);
    int rc = t ? take_members(t, json, err) : -ENOMEM;
    if (rc == 0) {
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
static void note_half_day(struct es_log_time *t, struct esdb_text stream, enum es_logged found) {
    size_t slot = fmt_checksum(stream.at, stream.len) % STREAM_SLOTS;
    _Atomic bool *seen = found == ES_LOGGED_AM ? &t->has_am[slot] : &t->has_doubtful_pm[slot];
    if (!*seen)
        *seen = true;
}

static enum es_logged read_source(struct es_log_time *t, const struct source *s, const struct esdb_event *e,
                                  uint64_t *epoch_us) {
    char room[BEGINNING];
    struct esdb_text text = text_at(&s->path, e, room);
    if (!text.at)
        return ES_LOGGED_NONE;
    if (text.len > BEGINNING)
        text.len = BEGINNING;
    enum es_logged found = ES_LOGGED_NONE;
    if (*t->format.whole)
        found = es_formatted_time(text, &t->format, e->epoch_us, &t->offsets, epoch_us);
    if (found == ES_LOGGED_NONE)
        found = es_logged_time(text, s->order, e->epoch_us, &t->offsets, epoch_us);
    if (found == ES_LOGGED_AM || found == ES_LOGGED_DOUBTFUL_PM) {
        note_half_day(t, e->stream_id, found);
        found = ES_LOGGED_FOUND;
    }
    return es_logged_is_found(found) && !s->is_line ? ES_LOGGED_IN_FIELD : found;
}

enum es_logged es_log_time_read(struct es_log_time *t, const struct esdb_event *e, uint64_t *epoch_us) {
    enum es_logged best = ES_LOGGED_NONE;
    for (size_t i = 0; i < t->count && !es_logged_is_found(best); i++) {
        enum es_logged found = read_source(t, &t->sources[i], e, epoch_us);
        best = found > best ? found : best;
    }
    return best;
}

static bool doubts_pm(const struct es_log_time *t) {
    for (size_t i = 0; i < STREAM_SLOTS; i++)
        if (t->has_doubtful_pm[i] && !t->has_am[i])
            return true;
    return false;
}

void es_log_time_warn(struct es_log_time *t) {
    if (t->offsets.foreign_zone && !t->has_warned_of_zone) {
        t->has_warned_of_zone = true;
        es_warn_once(ES_WARN_TIME_ZONE,
                     "--log-time: times in %s were read as local time, which differs; set TZ to the log's zone",
                     t->offsets.foreign_zone);
    }
    if (t->has_warned || !doubts_pm(t))
        return;
    t->has_warned = true;
    es_warn(ES_WARN_GUESSED_TIME,
            "--log-time: \"PM:\" after a time was read as the afternoon, but it may begin a message; "
            "describe the log's date and time with --log-time-format, where %%T has 24 hours and %%r has AM or PM");
}

void es_log_time_follow_line(struct es_log_time *t) {
    for (struct source *s = t->sources; s < t->sources + t->count; s++)
        if (s->is_line) {
            s->text = FMT_TEXT(".data.line");
            s->path.step[s->path.count++] = (struct es_path_step){.name = FMT_TEXT("line")};
        }
}

size_t es_log_time_paths(const struct es_log_time *t, struct esdb_text *out) {
    for (size_t i = 0; i < t->count; i++)
        out[i] = t->sources[i].text;
    return t->count;
}

uint64_t es_log_time_or_epoch(struct es_log_time *t, const struct esdb_event *e) {
    if (!t)
        return e->epoch_us;
    uint64_t logged_us = es_logged_us(e);
    return logged_us > 0 || es_logged_is_found(es_log_time_read(t, e, &logged_us)) ? logged_us : e->epoch_us;
}

bool es_log_time_is_in_bounds(const struct es_log_time *t, uint64_t epoch_us) {
    return epoch_us >= t->since_us && epoch_us <= t->until_us;
}
