/* esdb-jq: runs a jq program on JSON texts for its only client, libcore/filter/libjq/jq_child.c (protocol: jq_wire.h). It is
 * the only program that links libjq. Nothing here is trusted: libjq aborts when allocation fails, and programs can crash
 * it or loop forever. The process is therefore sandboxed (sandbox.c) before the program is even compiled.
 *
 * Programs with regular expressions are evaluated natively where that is certain to give the same (jq/native_program.h).
 *
 * Works with jq 1.6 to 1.8.
 */
#include <errno.h>
#include <fenv.h>
#include <jq.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/helpers/jq/answer_cache.h"
#include "cmd/helpers/jq/bytes.h"
#include "cmd/helpers/jq/large_number.h"
#include "cmd/helpers/jq/native_program.h"
#include "cmd/helpers/jq/reason.h"
#include "cmd/helpers/jq/searches.h"
#include "cmd/helpers/jq/time_limit.h"
#include "cmd/helpers/jq/updates.h"
#include "cmd/helpers/sandbox.h"
#include "cmd/helpers/socket.h"
#include "libcore/filter/libjq/jq_wire.h"

#define COMPILE_MS 5000u  /* processor time that a program may take to compile */
#define TRANSFER_MS 5000u /* and that sending an answer and receiving the next batch may take */
#define GUARD_AFTER 500u  /* inputs; for fewer, compiling the guard takes longer than it saves */
#define GUARD_CREDIT \
    16 /* the guard rests until the next batch once it has passed this many more inputs than it stopped */

enum verdict { NO, YES, FAILED, UNDECIDED }; /* as enum es_jq_verdict; the last is never sent */

struct program {
    jq_state *jq;                                /* NULL: not compiled */
    enum verdict (*run)(jq_state *jq, jv value); /* consumes the value */
    struct native_program *native;               /* NULL: libjq gets every input */
    enum verdict (*run_natively)(struct native_program *native, struct esdb_text json);
    struct answer_cache cache;
};

static struct es_jq_start start;
static struct program program, guard;
static struct searches searches;
static char *source; /* the text of the program */
static jv arguments;
static jv_parser *parser;
static uintptr_t heap_begin;

/* The current batch, and the reply under construction. */
static struct bytes input, output, reasons;
static unsigned char *verdicts;
static uint32_t *output_counts;
static struct es_jq_answer answer;
static int guard_credit;

/* The current input. */
static uint32_t output_count;
static struct es_mixed_types mixed_types;
static bool has_needed_libjq;
static jv event; /* reducing: what `input` returns next; otherwise invalid */

/* ---- the socket ---- */

/* All but the output goes in one write, because each write wakes the parent. */
static void reply(uint32_t kind) {
    static struct bytes head;

    if (answer.failed == 0) /* the largest buffers are outside the heap */
        answer.memory_kib = (uint32_t)(((uintptr_t)sbrk(0) - heap_begin + input.room + output.room) >> 10);
    answer.kind = kind;
    answer.failure_len = (uint32_t)reasons.len;
    answer.output_len = (uint32_t)output.len;
    head.len = 0;
    add_bytes(&head, (const char *)&answer, sizeof answer);
    if (start.mode != ES_JQ_SELECT)
        add_bytes(&head, (const char *)output_counts, answer.count * sizeof *output_counts);
    add_bytes(&head, (const char *)verdicts, answer.count);
    add_bytes(&head, reasons.at, reasons.len);
    socket_put(head.at, head.len);
    socket_put(output.at, output.len);
}

static void refuse(uint32_t kind) {
    answer = (struct es_jq_answer){.kind = kind, .failure_len = (uint32_t)reason.len};
    socket_put(&answer, sizeof answer);
    socket_put(reason.at, reason.len);
    _exit(0);
}

/* ---- time ---- */

static void allow_time_for(size_t len) {
    time_limit_set(start.timeout_ms + (uint64_t)start.timeout_more * (len >> 20));
}

static void begin_input(size_t len) {
    static const struct es_jq_answer working = {.kind = ES_JQ_WORKING};

    if (start.flags & ES_JQ_TIMES_BATCH)
        return;
    allow_time_for(len);
    if (time_limit_is_report_due())
        socket_put(&working, sizeof working);
}

/* ---- compiling ---- */

static void on_no_memory(void *unused) {
    (void)unused;
    _exit(ES_JQ_EXIT_MEMORY);
}

static jv next_input(jq_state *state, void *unused) {
    jv next = event;

    (void)state;
    (void)unused;
    event = jv_invalid(); /* "No more inputs" */
    return next;
}

/* After halt_error, libjq 1.6 frees its message again for each later input, which damages their values. */
#define WITHOUT_HALT_ERROR "def halt_error: halt; def halt_error($status): halt; "

/* Compiles the first `len` bytes of the source. Returns NULL if they are no program. */
static jq_state *compile(size_t len) {
    jq_state *jq = jq_init();
    const char *prelude = start.mode == ES_JQ_REDUCE ? updates_prelude(source) : "";
    const char *halting = strstr(source, "halt_error") ? WITHOUT_HALT_ERROR : "";
    char *part;

    if (!jq || asprintf(&part, "%s%s%.*s", prelude, halting, (int)len, source) < 0)
        _exit(ES_JQ_EXIT_MEMORY);
    time_limit_set(COMPILE_MS);
    jq_set_nomem_handler(jq, on_no_memory, NULL); /* jq_next() installs it in place of main's */
    jq_set_error_cb(jq, reason_set_compile_error, NULL);
    jq_set_input_cb(jq, next_input, NULL);
    jq_set_attr(jq, jv_string("JQ_LIBRARY_PATH"), jv_array());
    if (!jq_compile_args(jq, part, jv_copy(arguments)))
        jq_teardown(&jq);
    free(part);
    return jq;
}

/* ---- one input ---- */

/* libjq's message quotes the text up to a NUL, whatever length it is given. Without one, it could read past the buffer. */
static jv parse_with_message(const char *line, size_t len) {
    char *terminated = grow(NULL, len + 1);

    memcpy(terminated, line, len);
    terminated[len] = '\0';
    jv value = jv_parse_sized(terminated, (int)len);

    free(terminated);
    return value;
}

/* Returns an invalid value and sets the message if libjq cannot parse the text, as when it is nested too deeply. */
static jv parse(const char *line, size_t len) {
    jv value;

    if (len > 0 && (*line == '{' || *line == '[')) {
        jv_parser_set_buf(parser, line, (int)len, 1);
        value = jv_parser_next(parser);
        if (jv_is_valid(value) && jv_parser_remaining(parser) == 0)
            return value;
        jv_free(value);
        jv_parser_free(parser);
        parser = jv_parser_new(0);
    }
    value = parse_with_message(line, len);
    if (jv_is_valid(value))
        return value;
    reason_set_value(jv_invalid_has_msg(jv_copy(value)) ? jv_invalid_get_msg(jv_copy(value))
                                                        : jv_string("not a JSON text"));
    jv_free(value);
    /* "Exceeds depth limit for parsing at line 1, column 600 (while parsing '...all of it...')" */
    const char *quotation = memmem(reason.at, reason.len, " (while parsing", strlen(" (while parsing"));
    if (quotation)
        reason.len = (size_t)(quotation - reason.at);
    return jv_invalid();
}

/* Consumes the end of the output. If the program has failed, its error becomes the message. */
static bool failed(jq_state *jq, jv last) {
    if (jq_halted(jq)) {
        jv_free(last);
        reason_set_string("halt is not available here");
        return true;
    }
    if (!jv_invalid_has_msg(jv_copy(last))) {
        jv_free(last);
        return false;
    }
    reason_set_value(jv_invalid_get_msg(last));
    return true;
}

/* Selecting: the first value that is neither false nor null decides. */
static enum verdict select_one(jq_state *jq, jv value) {
    jv v;

    jq_start(jq, value, 0);
    while (jv_is_valid(v = jq_next(jq))) {
        jv_kind kind = jv_get_kind(v);

        jv_free(v);
        if (kind != JV_KIND_FALSE && kind != JV_KIND_NULL)
            return YES;
    }
    return failed(jq, v) ? FAILED : NO;
}

/* For the guard, any output counts. */
static enum verdict guard_one(jq_state *jq, jv value) {
    jq_start(jq, value, 0);
    jv first = jq_next(jq);

    if (!jv_is_valid(first))
        return failed(jq, first) ? FAILED : NO;
    jv_free(first);
    return YES;
}

static void add_output_bytes(const char *at, size_t len) {
    if (len > ES_JQ_OUTPUT_MAX - output.len) {
        reason.len = 0;
        refuse(ES_JQ_TOO_LARGE);
    }
    add_bytes(&output, at, len);
}

/* Consumes a value. */
static void add_output(jv v) {
    jv line = jv_dump_string(v, 0);

    add_output_bytes(jv_string_value(line), (size_t)jv_string_length_bytes(jv_copy(line)));
    add_output_bytes("\n", 1);
    output_count++;
    jv_free(line);
}

static enum verdict transform_one(jq_state *jq, jv value) {
    jv v;

    jq_start(jq, value, 0);
    while (jv_is_valid(v = jq_next(jq)))
        add_output(v);
    return failed(jq, v) ? FAILED : YES;
}

/* The program "." is not compiled: libjq takes up to 30 ms for any. */
static enum verdict print_one(jq_state *unused, jv value) {
    (void)unused;
    add_output(value);
    return YES;
}

static enum verdict select_natively(struct native_program *native, struct esdb_text json) {
    int result = native_program_select(native, json, &mixed_types);

    if (result == ES_PREDICATE_ASK)
        return UNDECIDED;
    return result == ES_PREDICATE_YES ? YES : NO;
}

static enum verdict guard_natively(struct native_program *native, struct esdb_text json) {
    struct esdb_text lines = native_program_print(native, json);

    if (!lines.at)
        return UNDECIDED;
    return lines.len > 0 ? YES : NO;
}

static enum verdict transform_natively(struct native_program *native, struct esdb_text json) {
    struct esdb_text lines = native_program_print(native, json);

    if (!lines.at)
        return UNDECIDED;
    add_output_bytes(lines.at, lines.len);
    for (const char *at = lines.at; at < lines.at + lines.len; at = (const char *)rawmemchr(at, '\n') + 1)
        output_count++;
    return YES;
}

static enum verdict run(const struct program *p, struct esdb_text json) {
    jv value = parse(json.at, json.len);

    return jv_is_valid(value) ? p->run(p->jq, value) : FAILED;
}

static enum verdict run_or_recall(struct program *p, struct esdb_text json) {
    struct cached_answer a = {0};
    size_t output_begin = output.len;

    if (p->native) {
        begin_input(json.len);
        a.verdict = p->run_natively(p->native, json);
        if (a.verdict != UNDECIDED)
            return a.verdict;
    }
    has_needed_libjq = true;
    begin_input(json.len); /* anew: the attempt must not use up the time of an input that libjq would finish */
    if (!(start.flags & ES_JQ_IS_PURE))
        return run(p, json);
    if (answer_cache_find(&p->cache, json, &a)) {
        add_output_bytes(a.output.at, a.output.len);
        output_count = a.output_count;
        reason_set_text(a.reason.at, a.reason.len);
        return a.verdict;
    }
    a.verdict = run(p, json);
    a.output_count = output_count;
    if (output_count > 0)
        a.output = (struct esdb_text){output.at + output_begin, output.len - output_begin};
    if (a.verdict == FAILED)
        a.reason = (struct esdb_text){reason.at, reason.len};
    answer_cache_offer(&p->cache, json, &a);
    return a.verdict;
}

static void prepare_program(void) {
    if (start.mode == ES_JQ_TRANSFORM && strcmp(source, ".") == 0) {
        program.run = print_one;
        return;
    }
    program.run = start.mode == ES_JQ_SELECT ? select_one : transform_one;
    program.jq = compile(start.program_len);
    if (!program.jq) {
        if (reason.len == 0)
            reason_set_string("it does not compile");
        refuse(ES_JQ_REFUSED);
    }
    if (start.mode != ES_JQ_REDUCE)
        program.native = native_program_open((struct esdb_text){source, start.program_len},
                                             start.flags & ES_JQ_SEARCHES && start.flags & ES_JQ_REPORTS_MIXED_TYPES);
    program.run_natively = start.mode == ES_JQ_SELECT ? select_natively : transform_natively;
}

/* ---- lines of several texts ---- */

/* Removes the first text from a line, and returns it. */
static struct esdb_text take_text(struct esdb_text *line) {
    const char *separator = memchr(line->at, ES_JQ_SEPARATOR, line->len);
    struct esdb_text first = {line->at, separator ? (size_t)(separator - line->at) : line->len};
    size_t taken = separator ? first.len + 1 : first.len;

    *line = (struct esdb_text){line->at + taken, line->len - taken};
    return first;
}

static bool guard_stops(struct esdb_text json) {
    if (!guard.jq || guard_credit == 0 || json.len == 0)
        return false;
    bool stops = run_or_recall(&guard, json) == NO;

    guard_credit += stops ? 1 : -1;
    return stops;
}

/* Consumes the state, so that libjq can change it in place. Returns the next one, or an invalid value after a failure. */
static jv reduce_one(jv state, struct esdb_text json) {
    jv v, next = jv_invalid();
    size_t count = 0;

    event = parse(json.at, json.len);
    if (!jv_is_valid(event)) {
        jv_free(state);
        return jv_invalid();
    }
    feclearexcept(FE_INEXACT); /* see reduce_line() */
    jq_start(program.jq, state, 0);
    for (; jv_is_valid(v = jq_next(program.jq)); count++) {
        jv_free(next);
        next = v;
    }
    if (!failed(program.jq, v)) {
        if (count == 1)
            return next;
        reason_set_value(jv_string_fmt("the program must return one state, not %zu", count));
    }
    jv_free(next);
    return jv_invalid();
}

/* The caller checks only the last state of a line, and after a failure sends the events one by one. So the line fails if an
 * earlier state has a large number that may have been rounded. The processor tells whether anything was rounded. Fractions
 * nearly always are, so the search may visit only as many values as the line has bytes: it must not take quadratic time. */
static enum verdict reduce_line(struct esdb_text line) {
    const size_t whole_len = line.len;
    size_t visits_left = whole_len;
    struct esdb_text first = take_text(&line);

    begin_input(first.len);
    jv state = parse(first.at, first.len);

    while (jv_is_valid(state) && line.len > 0) {
        struct esdb_text json = take_text(&line);

        begin_input(first.len + json.len);
        state = reduce_one(state, json);
        if (line.len > 0 && fetestexcept(FE_INEXACT) && has_large_number(jv_copy(state), &visits_left)) {
            jv_free(state);
            reason_set_value(jv_string("a number was rounded"));
            return FAILED;
        }
    }
    if (!jv_is_valid(state))
        return FAILED;
    begin_input(whole_len);
    if (has_nan(jv_copy(state))) { /* it would be printed as null */
        jv_free(state);
        reason_set_string("the state would contain NaN (not a number), which JSON cannot represent");
        return FAILED;
    }
    add_output(state);
    return YES;
}

static enum verdict search_line(struct esdb_text line) {
    const struct esdb_text json = take_text(&line);

    begin_input(line.len);
    const enum es_regex_result result = searches_run(&searches, line);

    if (result == ES_SEARCH_FAILED)
        return FAILED;
    if (result == ES_SEARCH_NOT_FOUND)
        return start.mode == ES_JQ_SELECT ? NO : YES; /* a transformation succeeds without an output */
    if (json.len == 0)
        return YES;
    if (!program.run)
        prepare_program();
    return run_or_recall(&program, json);
}

static enum verdict do_line(struct esdb_text line) {
    output_count = 0;
    mixed_types.is_found = false;
    has_needed_libjq = start.mode == ES_JQ_REDUCE;
    if (start.mode == ES_JQ_REDUCE)
        return reduce_line(line);
    if (start.flags & ES_JQ_SEARCHES)
        return search_line(line);
    if (start.guard_len > 0 && guard_stops(take_text(&line)))
        return YES;
    return run_or_recall(&program, line);
}

/* ---- batches ---- */

static void prepare_guard(uint32_t count) {
    static uint64_t inputs;

    if (start.guard_len > 0 && !program.native && inputs < GUARD_AFTER && inputs + count >= GUARD_AFTER) {
        guard.jq = compile(start.guard_len);
        guard.run = guard_one;
        guard.native = guard.jq ? native_program_open((struct esdb_text){source, start.guard_len}, false) : NULL;
        guard.run_natively = guard_natively;
    }
    inputs += count;
    guard_credit = GUARD_CREDIT;
}

static void add_failure(uint32_t i) {
    if (answer.failed++ == 0)
        answer.first_failed = i;
    add_bytes(&reasons, reason.at, reason.len);
    add_bytes(&reasons, "\n", 1);
}

static void add_mixed_types(uint32_t i) {
    const char kind = (char)('0' + mixed_types.kind);

    verdicts[i] |= ES_JQ_HAS_MIXED_TYPES;
    add_bytes(&reasons, &kind, 1);
    for (const char *at = mixed_types.beginning; *at; at++)
        add_bytes(&reasons, (unsigned char)*at < ' ' ? " " : at, 1);
    add_bytes(&reasons, "\n", 1);
}

static void do_batch(const char *lines, const struct es_jq_batch *batch) {
    const char *at = lines, *end = lines + batch->len;

    answer = (struct es_jq_answer){.count = batch->count};
    reasons.len = output.len = 0;
    prepare_guard(batch->count);
    allow_time_for(batch->len);
    for (uint32_t i = 0; i < batch->count; i++) {
        const char *newline = at < end ? memchr(at, '\n', (size_t)(end - at)) : NULL;

        if (!newline)
            _exit(ES_JQ_EXIT_PROTOCOL);
        verdicts[i] = do_line((struct esdb_text){at, (size_t)(newline - at)});
        output_counts[i] = output_count;
        if (verdicts[i] == FAILED)
            add_failure(i);
        else if (mixed_types.is_found && start.flags & ES_JQ_REPORTS_MIXED_TYPES)
            add_mixed_types(i);
        if (verdicts[i] != FAILED && !has_needed_libjq && start.flags & ES_JQ_MARKS_NATIVE)
            verdicts[i] |= ES_JQ_IS_NATIVE;
        at = newline + 1;
    }
    time_limit_set(TRANSFER_MS);
    if (program.jq)
        jq_start(program.jq, jv_null(),
                 0); /* frees what is left of the last input: the next batch may have another user */
    reply(ES_JQ_RESULTS);
}

static void serve(void) {
    uint32_t room = 0;

    for (;;) {
        struct es_jq_batch batch;

        socket_get(&batch, sizeof batch);
        if (batch.len > ES_JQ_BATCH_MAX || batch.count > ES_JQ_COUNT_MAX)
            _exit(ES_JQ_EXIT_PROTOCOL);
        socket_get(reserve(&input, batch.len), batch.len);
        if (batch.count > room) {
            room = batch.count;
            verdicts = grow(verdicts, room);
            output_counts = grow(output_counts, room * sizeof *output_counts);
        }
        do_batch(input.at, &batch);
    }
}

/* ---- starting ---- */

/* The version is checked first, because another release may send a shorter message. */
static bool receive_start(void) {
    size_t head = offsetof(struct es_jq_start, mode);

    socket_get(&start, head);
    if (start.magic != ES_JQ_MAGIC || start.version < ES_JQ_VERSION_MIN || start.version > ES_JQ_VERSION)
        return false;
    socket_get((char *)&start + head, sizeof start - head);
    return start.mode <= ES_JQ_REDUCE && start.program_len <= ES_JQ_PROGRAM_MAX &&
           start.arguments_len <= ES_JQ_ARGUMENTS_MAX;
}

static char *get_text(uint32_t len) {
    char *at = grow(NULL, (size_t)len + 1);

    socket_get(at, len);
    at[len] = '\0';
    return at;
}

static void receive_program(void) {
    source = get_text(start.program_len);
    char *text = get_text(start.arguments_len);
    const bool has_searches = start.flags & ES_JQ_SEARCHES;

    if (has_searches)
        searches_init(&searches, (struct esdb_text){text, start.arguments_len});
    arguments = start.arguments_len > 0 && !has_searches ? jv_parse_sized(text, (int)start.arguments_len) : jv_object();
    free(text);
    if (jv_get_kind(arguments) != JV_KIND_OBJECT) {
        reason_set_string("the arguments are no JSON object");
        refuse(ES_JQ_REFUSED);
    }
    if (strlen(source) != start.program_len) {
        reason_set_string("the program holds a NUL character");
        refuse(ES_JQ_REFUSED);
    }
}

int main(void) {
    char *zone[] = {getenv("TZ") ? getenv("TZ") - strlen("TZ=") : NULL, NULL};
    const char *what;

    heap_begin = (uintptr_t)sbrk(0);
    socket_check("esdb-jq");
    if (!sandbox_begin())
        return ES_JQ_EXIT_PROTOCOL;
    if (!receive_start())
        return ES_JQ_EXIT_PROTOCOL;
    if (!sandbox_parent_lives(start.parent))
        return 0;
    time_limit_init();
    environ = zone;
    if (zone[0])
        tzset(); /* load the time zone while files can still be read; libc caches it as long as TZ is unchanged */
    mallopt(M_TRIM_THRESHOLD, 64 << 20); /* reuse freed memory across batches */
    mallopt(M_MMAP_THRESHOLD, 32 << 20);
    jv_nomem_handler(on_no_memory, NULL);
    what = sandbox_enter(start.memory_max);
    if (what) {
        int len = snprintf(reason.at, sizeof reason.at, "%s: %s", what, strerror(errno));
        reason.len = len < 0 ? 0 : (size_t)len;
        refuse(ES_JQ_NO_SANDBOX);
    }
    time_limit_set(COMPILE_MS);
    parser = jv_parser_new(0);
    event = jv_invalid();
    receive_program();
    if (!(start.flags & ES_JQ_COMPILES_LATE))
        prepare_program();
    reply(ES_JQ_READY);
    serve();
}
