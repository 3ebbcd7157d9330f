#include "libcore/filter/libjq/jq_queue.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/event_doubt.h"
#include "libcore/filter/libjq/jq_numbers.h"
#include "libcore/filter/libjq/jq_search.h"
#include "libcore/filter/libjq/jq_wire.h"
#include "libcore/filter/native/mixed_types.h"
#include "libcore/filter/native/number.h"
#include "libcore/filter/prune/pruner.h"
#include "libcore/filter/syntax/lexer.h"

#define ENVELOPE_SIZE 112u  /* the keys and numbers in the line of an event */
#define PATH_ROOM 256u      /* for a path in a program */
#define NUMBER_SHOWN_MAX 60 /* bytes of a number in a message */

/* Its line and its note begin where those of the previous entry end. */
struct entry {
    uint64_t position;
    size_t line_end, note_end;
};

static size_t entry_count(const struct es_jq_entries *b) {
    return b->entries.len / sizeof(struct entry);
}

static struct entry entry_at(const struct es_jq_entries *b, size_t i) {
    return ((const struct entry *)(const void *)b->entries.at)[i];
}

static struct entry entry_before(const struct es_jq_entries *b, size_t i) {
    return i > 0 ? entry_at(b, i - 1) : (struct entry){0};
}

static bool has_line(const struct es_jq_entries *b, size_t i) {
    return entry_at(b, i).line_end > entry_before(b, i).line_end;
}

static struct esdb_text part_of(const struct es_buffer *b, size_t begin, size_t end) {
    return (struct esdb_text){b->at ? b->chars + begin : NULL, end - begin};
}

/* ---- jq ---- */

static int need_pruner(struct es_jq_queue *q) {
    assert(q->takes_events);
    if (!q->pruner)
        q->pruner = es_pruner_open(q->program, q->options.transform ? ES_JQ_PRINTS : ES_JQ_DECIDES);
    return q->pruner ? 0 : -ENOMEM;
}

int es_jq_queue_start(struct es_jq_queue *q, struct esdb_error *err) {
    if (q->jq)
        return 0;
    struct es_jq_options options = q->options;
    /* The lines of a slow batch then get the whole time one by one, and the caller can do other work between them. */
    options.times_batch = q->retry == ES_JQ_RETRY_CRASHES;
    if (q->takes_events) {
        if (need_pruner(q) < 0)
            return es_fail(err, -ENOMEM, "a jq program");
        options.marks_native = true;
        options.is_pure = es_pruner_is_pure(q->pruner);
        options.guard_len = (uint32_t)es_pruner_guard_len(q->pruner);
    }
    return es_jq_open(q->program, &options, &q->jq, err);
}

static void stop(struct es_jq_queue *q) {
    es_jq_close(q->jq);
    q->jq = NULL;
}

static void release_entries(struct es_jq_entries *b) {
    es_buffer_release(&b->lines);
    es_buffer_release(&b->notes);
    es_buffer_release(&b->entries);
}

void es_jq_queue_release(struct es_jq_queue *q) {
    stop(q);
    release_entries(&q->open);
    for (unsigned i = 0; i < ES_JQ_IN_FLIGHT; i++)
        release_entries(&q->sent[i]);
    es_buffer_release(&q->copy);
    es_pruner_close(q->pruner);
    *q = (struct es_jq_queue){.program = q->program,
                              .options = q->options,
                              .retry = q->retry,
                              .takes_events = q->takes_events,
                              .follows = q->follows,
                              .ignores_rounding = q->ignores_rounding};
}

static int has_failed(const struct es_jq_queue *q, struct esdb_error *err) {
    return es_fail(err, q->failed, "the jq program has already failed");
}

/* Returns whether a line may be to blame for an error of jq, and is to be looked for. */
static bool is_crash(const struct es_jq_queue *q, int rc) {
    if (q->retry == ES_JQ_RETRY_FAULTS)
        return rc < 0 && es_jq_has_faulted(q->jq);
    return rc == ESDB_EUSAGE || rc == ESDB_EDENIED || rc == ESDB_EINVALID;
}

static int go_one_by_one(struct es_jq_queue *q) {
    assert(q->given == 0); /* no answer of a batch is given twice */
    stop(q);
    q->is_one_by_one = true;
    return 0;
}

/* ---- sending ---- */

size_t es_jq_whole_size(const struct esdb_event *e) {
    return ENVELOPE_SIZE + e->stream_id.len + e->event_id.len + e->event_type.len + e->data.len + e->metadata.len;
}

void es_jq_queue_put_event(struct es_jq_queue *q, const struct esdb_event *e) {
    if (need_pruner(q) < 0)
        q->open.lines.failed = true;
    else
        es_pruner_put(q->pruner, e, ES_JQ_SEPARATOR, &q->open.lines);
    if (q->options.searches.at && !q->open.lines.failed) {
        q->open.lines.len--; /* the newline */
        es_jq_search_put(&q->open.lines, e);
    }
    if (q->options.transform)
        q->open.whole_size += es_jq_whole_size(e);
}

int es_jq_queue_add(struct es_jq_queue *q, uint64_t position, struct esdb_error *err) {
    struct es_jq_entries *b = &q->open;
    struct entry e = {position, b->lines.len, b->notes.len};
    if (b->lines.failed || b->notes.failed || es_buffer_add(&b->entries, &e, sizeof e) < 0)
        return q->failed = es_fail(err, -ENOMEM, "events for jq");
    b->asked += has_line(b, entry_count(b) - 1);
    return 0;
}

bool es_jq_queue_has_room(const struct es_jq_queue *q) {
    if (q->count == 0)
        return true;
    return q->count < ES_JQ_IN_FLIGHT && q->given == 0 && q->sent[q->first].asked > 0 && !q->is_one_by_one;
}

/* es_jq_send() keeps the buffer that it is given. */
static int send_copy(struct es_jq_queue *q, struct esdb_text lines, uint32_t count, struct esdb_error *err) {
    es_buffer_clear(&q->copy);
    if (es_buffer_add_text(&q->copy, lines) < 0)
        return es_fail(err, -ENOMEM, "events for jq");
    return es_jq_send(q->jq, &q->copy, count, err);
}

static int send_lines(struct es_jq_queue *q, struct es_jq_entries *b, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_jq_queue_start(q, err);
    if (rc < 0)
        return rc;
    if (q->retry == ES_JQ_RETRY_CRASHES && q->count == 1 && b->asked == 1) { /* it would use up its time twice */
        q->is_one_by_one = true;
        return 0;
    }
    rc = send_copy(q, es_buffer_text(&b->lines), b->asked, &why);
    return is_crash(q, rc) ? go_one_by_one(q) : es_pass_on(err, rc, &why);
}

int es_jq_queue_send(struct es_jq_queue *q, struct esdb_error *err) {
    assert(es_jq_queue_has_room(q));
    if (q->failed)
        return has_failed(q, err);
    if (entry_count(&q->open) == 0)
        return 0;
    struct es_jq_entries *b = &q->sent[(q->first + q->count) % ES_JQ_IN_FLIGHT], spare = *b;
    *b = q->open;
    spare.lines.len = spare.notes.len = spare.entries.len = spare.whole_size = spare.asked = 0;
    q->open = spare;
    q->count++;
    q->asked += b->asked;
    if (b->asked > 0)
        q->failed = send_lines(q, b, err);
    return q->failed;
}

/* ---- numbers ---- */

#define MAY_BE_INEXACT                                                                                    \
    "the result may be inexact (if that is fine, end the program with the comment \"" ES_ACCEPTS_ROUNDING \
    "\"): jq rounds numbers from 2^53 on, such as %.*s in the %s position %" PRIu64

/* Shows libjq a number. The helper does not compile the program ".", which is what takes the time. */
enum es_numbers es_jq_ask_about_numbers(void) {
    struct es_jq_queue q = {.program = FMT_TEXT("."), .options = {.transform = true, .helpers = 1}};
    enum es_numbers numbers = ES_NUMBERS_OTHER;
    struct es_jq_reply r;
    es_buffer_add_string(&q.open.lines, ES_NUMBERS_SAMPLE "\n");
    if (es_jq_queue_add(&q, 0, NULL) == 0 && es_jq_queue_send(&q, NULL) == 0 && es_jq_queue_next(&q, &r, NULL) == 0 &&
        r.output.len > 0)
        numbers = es_numbers_of_sample((struct esdb_text){r.output.at, r.output.len - 1});
    es_jq_queue_release(&q);
    return numbers;
}

/* An input is rounded if a double does not keep it. An output may be rounded already, but one with an exponent, such as 6.02e+23,
 * claims no last digit. */
static bool may_be_rounded(struct esdb_text n, bool is_input) {
    return is_input ? !es_number_survives_double(n) : !memchr(n.at, 'e', n.len) && !memchr(n.at, 'E', n.len);
}

/* Finds a number of 2^53 or more that may be rounded. */
static bool find_large_number(struct esdb_text json, bool is_input, struct esdb_text *out) {
    while (es_json_next_number(&json, out))
        if (!es_number_is_short(*out) && es_number_is_beyond_doubles(*out) && may_be_rounded(*out, is_input))
            return true;
    return false;
}

static bool has_arithmetic(struct esdb_text program) {
    for (struct es_jq_words w = {.rest = program}; es_jq_words_next(&w);)
        if (es_jq_word_is_among(w.word, "+ - * / % += -= *= /= %= add"))
            return true;
    return false;
}

/* Finds a large number at a path whose remainder the program takes, as in .data.id % 2. */
static bool find_large_dividend(struct esdb_text program, struct esdb_text line, struct esdb_text *out) {
    for (struct es_jq_words w = {.rest = program}; es_jq_words_next(&w);) {
        char path[PATH_ROOM];
        if (!es_jq_word_is(w.word, "%") || w.previous.kind != ES_JQ_WORD_PATH || w.previous.text.len >= sizeof path)
            continue;
        snprintf(path, sizeof path, "%.*s", (int)w.previous.text.len, w.previous.text.at);
        struct esdb_text value = line;
        for (char *rest = path + 1; rest && value.at;)
            value = fmt_json_get(value, strsep(&rest, "."));
        if (value.at && find_large_number(value, true, out))
            return true;
    }
    return false;
}

static int shown_length(struct esdb_text number) {
    return number.len > NUMBER_SHOWN_MAX ? NUMBER_SHOWN_MAX : (int)number.len;
}

/* The line has only what the program may read. From version 1.7 on, libjq
 * rounds only what it computes with, and a correct job may well pass one number on and compute with another. */
static void warn_of_rounding(struct es_jq_queue *q, struct esdb_text line, const struct es_jq_reply *r) {
    struct esdb_text n;
    if (q->options.searches.at) /* a search rounds nothing */
        line.len = (size_t)((const char *)rawmemchr(line.at, ES_JQ_SEPARATOR) - line.at);
    const bool is_in_output = find_large_number(r->output, false, &n);
    const char *place = is_in_output ? "output for" : "event at";
    if (!is_in_output && !find_large_number(line, true, &n))
        return;
    q->ignores_rounding = true;
    if (fmt_text_find(q->program, FMT_TEXT(ES_ACCEPTS_ROUNDING)))
        return;
    const bool is_first = !q->libjq_keeps_numbers;
    struct esdb_text dividend;
    if (is_first)
        q->libjq_keeps_numbers = es_jq_ask_about_numbers() == ES_NUMBERS_KEPT;
    if (!q->libjq_keeps_numbers) {
        es_failure_once(ES_WARN_ROUNDED_NUMBER, MAY_BE_INEXACT, shown_length(n), n.at, place, r->position);
    } else if (find_large_dividend(q->program, line, &dividend)) {
        es_failure_once(ES_WARN_ROUNDED_NUMBER, MAY_BE_INEXACT, shown_length(dividend), dividend.at, "event at",
                        r->position);
    } else {
        q->ignores_rounding = !memchr(q->program.at, '%', q->program.len); /* a later event may have a large dividend */
        if (is_first && has_arithmetic(q->program))
            es_hint(MAY_BE_INEXACT ", if it computes with them", shown_length(n), n.at, place, r->position);
    }
}

/* ---- receiving ---- */

/* Only an answer that is given counts, so that it does not matter how far the queue has read ahead of a caller that stops. */
static void count_failure(struct es_jq_queue *q, const struct es_jq_reply *r) {
    if (q->failures.count++ > 0)
        return;
    q->failures.position = r->position;
    snprintf(q->failures.text, sizeof q->failures.text, "%.*s", (int)r->failure.len, r->failure.at);
}

void es_jq_queue_fail(struct es_jq_queue *q, struct es_jq_reply *r, struct esdb_text why) {
    r->verdict = ES_JQ_FAILED;
    r->failure = why;
    r->output.len = r->output_count = 0;
    count_failure(q, r);
}

struct answer {
    struct es_jq_queue *queue;
    struct esdb_text line;
    const struct es_jq_reply *reply;
};

static void warn_of_answer(void *answer) {
    const struct answer *a = answer;
    warn_of_rounding(a->queue, a->line, a->reply);
}

static void check_rounding(struct es_jq_queue *q, struct esdb_text line, struct es_jq_reply *r) {
    static_assert(sizeof q->crash >= ES_DOUBT_ROOM, "it also holds a doubt");
    if (!es_doubts_fail_events(q->follows)) {
        warn_of_rounding(q, line, r);
    } else if (r->verdict != ES_JQ_FAILED && es_catch_failure(warn_of_answer, &(struct answer){q, line, r}, q->crash)) {
        q->ignores_rounding = false;
        es_jq_queue_fail(q, r, fmt_text(q->crash));
    }
}

static void warn_of_mixed_types(void *reply) {
    const struct es_jq_reply *r = reply;
    struct es_mixed_types t = {.is_found = true, .position = r->position};
    if (r->mixed_types.len > 0) {
        t.kind = r->mixed_types.at[0] - '0';
        snprintf(t.beginning, sizeof t.beginning, "%.*s", (int)r->mixed_types.len - 1, r->mixed_types.at + 1);
    }
    es_mixed_types_warn(&t);
}

static void check_mixed_types(struct es_jq_queue *q, struct es_jq_reply *r) {
    if (!es_doubts_fail_events(q->follows)) {
        q->has_told_mixed_types = true;
        warn_of_mixed_types(r);
    } else if (es_catch_failure(warn_of_mixed_types, r, q->crash)) {
        es_jq_queue_fail(q, r, fmt_text(q->crash));
    }
}

static int receive_batch(struct es_jq_queue *q, const struct es_jq_entries *b, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_jq_receive(q->jq, &q->results, &why);
    if (is_crash(q, rc))
        return go_one_by_one(q);
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    assert(rc == 0 && q->results.count == b->asked); /* jq_child.c refuses other answers */
    q->result = 0;
    return 0;
}

/* Removes lines from the beginning of a text, and returns them. jq_child.c has checked that they are there. */
static struct esdb_text take_lines(struct esdb_text *text, uint32_t count) {
    const char *end = text->at;
    for (uint32_t n = 0; n < count; n++)
        end = (const char *)rawmemchr(end, '\n') + 1;
    struct esdb_text lines = {text->at, (size_t)(end - text->at)};
    *text = (struct esdb_text){end, text->len - lines.len};
    return lines;
}

/* Moves the next result to *out. */
static void take_result(struct es_jq_queue *q, struct es_jq_reply *out) {
    struct es_jq_results *r = &q->results;
    uint32_t i = q->result++;
    out->verdict = r->verdict[i] & ES_JQ_VERDICT_BITS;
    out->is_native = r->verdict[i] & ES_JQ_IS_NATIVE;
    if (out->verdict == ES_JQ_FAILED || r->verdict[i] & ES_JQ_HAS_MIXED_TYPES) {
        struct esdb_text *reason = out->verdict == ES_JQ_FAILED ? &out->failure : &out->mixed_types;
        *reason = take_lines(&r->reasons, 1);
        reason->len--; /* the newline */
    }
    out->output_count = r->output_count ? r->output_count[i] : 0;
    out->output = take_lines(&r->output, out->output_count);
}

static int ask_alone(struct es_jq_queue *q, struct esdb_text line, struct es_jq_reply *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_jq_queue_start(q, err);
    if (rc < 0)
        return rc;
    rc = send_copy(q, line, 1, &why);
    if (rc == 0)
        rc = es_jq_receive(q->jq, &q->results, &why);
    out->was_alone = true;
    q->result = 0;
    if (rc == 0)
        take_result(q, out);
    if (!is_crash(q, rc))
        return es_pass_on(err, rc, &why);
    stop(q);
    snprintf(q->crash, sizeof q->crash, "%s", why.text);
    out->has_crashed = true;
    out->verdict = ES_JQ_FAILED;
    out->failure = fmt_text(q->crash);
    return 0;
}

static int give(struct es_jq_queue *q, const struct es_jq_entries *b, struct es_jq_reply *out, struct esdb_error *err) {
    int rc = q->given == 0 && b->asked > 0 && !q->is_one_by_one ? receive_batch(q, b, err) : 0;
    if (rc < 0)
        return rc;
    struct entry before = entry_before(b, q->given), e = entry_at(b, q->given);
    q->given++;
    *out = (struct es_jq_reply){.position = e.position,
                                .note = part_of(&b->notes, before.note_end, e.note_end),
                                .was_asked = e.line_end > before.line_end};
    if (out->was_asked && q->is_one_by_one)
        rc = ask_alone(q, part_of(&b->lines, before.line_end, e.line_end), out, err);
    else if (out->was_asked)
        take_result(q, out);
    if (rc == 0 && out->verdict == ES_JQ_FAILED)
        count_failure(q, out);
    if (rc == 0 && out->mixed_types.at && !q->has_told_mixed_types)
        check_mixed_types(q, out);
    if (rc == 0 && out->was_asked && !out->is_native && q->takes_events && !q->ignores_rounding)
        check_rounding(q, part_of(&b->lines, before.line_end, e.line_end), out);
    return rc;
}

int es_jq_queue_next(struct es_jq_queue *q, struct es_jq_reply *out, struct esdb_error *err) {
    assert(!es_jq_queue_is_empty(q));
    if (q->failed)
        return has_failed(q, err);
    if (q->given < entry_count(&q->sent[q->first]))
        return q->failed = give(q, &q->sent[q->first], out, err);
    q->given = 0;
    q->first = (q->first + 1) % ES_JQ_IN_FLIGHT;
    if (--q->count == 0)
        q->is_one_by_one = false;
    return ESDB_END;
}

static int take_next(struct es_jq_queue *q, es_jq_take take, void *context, struct esdb_error *err) {
    struct es_jq_reply reply;
    int rc = es_jq_queue_next(q, &reply, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    return take(context, &reply, err);
}

int es_jq_queue_run(struct es_jq_queue *q, bool all, es_jq_take take, void *context, struct esdb_error *err) {
    int rc = 0;
    if (!all && !es_jq_queue_is_full(q))
        return 0;
    while (rc == 0 && !es_jq_queue_has_room(q))
        rc = take_next(q, take, context, err);
    if (rc == 0)
        rc = es_jq_queue_send(q, err);
    while (rc == 0 && all && q->count > 0)
        rc = take_next(q, take, context, err);
    return rc;
}
